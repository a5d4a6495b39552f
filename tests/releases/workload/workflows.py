"""A worker with workflows, an entity and a stream. Usage: workflows.py WORKER_NAME.

Recorded journals replay against this code, so do not change its calls.
"""

import random
import sys
from pathlib import Path

from hive_orchestration import Context, Worker, task, workflow


def note(ctx: Context, step: str) -> int:
    """Notes that a step has run, and returns a number that a second run would not repeat."""
    with open("steps.txt", "a", encoding="utf-8") as lines:
        lines.write(f"ran {ctx.task_id} {ctx.attempt} {step}\n")
    return random.randrange(10**9)


@task("python_negate")
def negate(number: int) -> int:
    return -number


@workflow("python_trip")
def trip(ctx: Context) -> list[object]:
    """Waits for a signal, and is then parked until the file `fixed-python` exists."""

    def book(what: str) -> int:
        return note(ctx, what)

    numbers = [ctx.step("book", book, what) for what in ("flight", "hotel")]
    negated = ctx.call(negate, numbers[0])
    ctx.publish("booked", numbers)
    go = ctx.signal("go")
    if not Path("fixed-python").exists():
        raise TypeError("a bug")
    ctx.step("book", book, "taxi")
    return [*numbers, negated, go]


def deposit(ctx: Context, state: dict[str, int], cents: int) -> int:
    ctx.step("deposit", lambda: note(ctx, f"deposit-{cents}"))
    state["balance"] += cents
    return state["balance"]


@workflow("python_account")
def account(ctx: Context, state: dict[str, int] | None = None) -> None:
    ctx.serve({"balance": 0, **(state or {})}, {"deposit": deposit}, restart_every=2)


@workflow("python_story")
def story(ctx: Context) -> None:
    tries = []

    def tell(word: str) -> None:
        tries.append(note(ctx, word))
        ctx.emit(word)
        if word == "once" and len(tries) == 1:
            raise ConnectionError("cut off")

    ctx.step("tell", tell, "once", backoff=0.01)
    ctx.step("tell", tell, ctx.signal("go"))


Worker(sys.argv[1], tasks=[negate, trip, account, story], slots=4).run()
