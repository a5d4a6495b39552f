"""A deployment reorders steps that modify their arguments.

"record" runs the function, and prints its id. "replay ID" prints what each edit of the function gets from that journal.
"""

import sys
from contextlib import suppress

from hive_orchestration import Context, DivergedError, Worker, get_client, task, testing

results = []


def pay(order: dict) -> str:
    order["is_paid"] = True
    return order["name"]


@task
def payout(ctx: Context, names: str) -> None:
    results.clear()
    results.extend(ctx.step("pay", pay, {"name": name}) for name in names)


if sys.argv[1] == "record":
    with Worker(tasks=[payout]):
        run = payout.submit("abc")
        run.result()
    print(run.task_id)
else:
    for edit in ("cba", "cbad", "ca", "cxa"):
        with suppress(DivergedError):  # for the removed call
            testing.replay(payout, get_client().get_journal(sys.argv[2]), edit)
        print(edit, "gets", "".join(results))
