"""Steps take a client that logs in at its first use.

"begin" runs the function until it is suspended, and prints its id. "finish ID" replays it in a process whose client has
logged in, and prints its result.
"""

import sys
import time
from dataclasses import dataclass

from hive_orchestration import Context, Worker, get_client, get_task, task


@dataclass
class Billing:
    is_logged_in: bool = False


billing = Billing(is_logged_in=sys.argv[1] == "finish")
invoices = iter(["deposit", "balance"])


def open_invoice(client: Billing) -> str:
    client.is_logged_in = True
    return next(invoices)


@task
def invoice(ctx: Context) -> list[str]:
    opened = [ctx.step("open", open_invoice, billing) for _ in range(2)]
    ctx.signal("paid")
    return opened


with Worker(tasks=[invoice]):
    if sys.argv[1] == "begin":
        task_id = invoice.submit().task_id
        while get_task(task_id).reason != "suspended":
            time.sleep(0.02)
        print(task_id)
    else:
        get_client().signal_task(sys.argv[2], "paid")
        print(get_task(sys.argv[2], wait=60).result)
