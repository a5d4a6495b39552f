"""A worker with workflows, an entity and a stream. Usage: workflows.py WORKER_NAME STYLE; see apps.py.

Recorded journals replay against this code, so do not change its calls.
"""

import random
from pathlib import Path

from apps import new_app
from hive_orchestration import Context

app = new_app("workflow")


def note(ctx: Context, step: str) -> int:
    """Notes that a step has run, and returns a number that a second run would not repeat."""
    with open("steps.txt", "a", encoding="utf-8") as lines:
        lines.write(f"ran {ctx.task_id} {ctx.attempt} {step}\n")
    return random.randrange(10**9)


@app.task("python_negate", prefix=False)
def negate(number: int) -> int:
    return -number


@app.workflow("python_trip", prefix=False)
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


@app.workflow("python_account", prefix=False)
def account(ctx: Context, state: dict[str, int] | None = None) -> None:
    ctx.serve({"balance": 0, **(state or {})}, {"deposit": deposit}, restart_every=2)


@app.workflow("python_story", prefix=False)
def story(ctx: Context) -> None:
    tries = []

    def tell(word: str) -> None:
        tries.append(note(ctx, word))
        ctx.emit(word)
        if word == "once" and len(tries) == 1:
            raise ConnectionError("cut off")

    ctx.step("tell", tell, "once", backoff=0.01)
    ctx.step("tell", tell, ctx.signal("go"))


app.run()
