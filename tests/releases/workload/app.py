"""An app with undo blocks, asks and an entity. Usage: app.py WORKER_NAME EDITION.

Recorded journals replay against this code, so do not change its calls.
"""

import json
import random
import sys
from pathlib import Path

from hive_orchestration import Context, Hive, TaskError, current_context

app = Hive("python", edition=json.loads(sys.argv[2]), worker_name=sys.argv[1], slots=8)


def note(step: str) -> int:
    """Notes that a step has run, and returns a number that a second run would not repeat."""
    ctx = current_context()
    with open("steps.txt", "a", encoding="utf-8") as lines:
        lines.write(f"ran {ctx.task_id} {ctx.attempt} {step}\n")
    return random.randrange(10**9)


def refund(payment: str) -> None:
    """Fails while the file `outage` exists."""
    if Path("outage").exists():
        raise ConnectionError("the bank is down")
    note(f"refund-{payment}")


@app.workflow
def order(ctx: Context, currency: str = "EUR") -> list[object]:
    """Ends one undo block, and then waits inside two others."""
    payment = ctx.uuid()
    with ctx.undo("withdraw", note, "withdraw"):
        ctx.step("offer", note, "offer")
    with ctx.undo("refund", refund, payment):
        charged = [payment, ctx.step("charge", note, "charge"), currency]
        with ctx.undo("release", note, "release"):
            ctx.step("reserve", note, "reserve")
            ctx.publish("charged", charged)
            if ctx.signal("go") == "fail":
                raise TaskError("undeliverable", is_retryable=False)
    ctx.step("ship", note, "ship")
    return charged


async def add(ctx: Context, state: dict[str, int], count: int) -> int:
    await ctx.step("add", note, f"add-{count}")
    state["count"] += count
    return state["count"]


async def book(ctx: Context, state: dict[str, int], count: int) -> int:
    async with ctx.undo("remove", note, "remove"):
        total = await add(ctx, state, count)
        await ctx.signal("confirm")
    return total


@app.workflow
async def stock(ctx: Context, state: dict[str, int] | None = None) -> None:
    await ctx.serve({"count": 0, **(state or {})}, {"add": add, "book": book}, restart_every=2)


@app.workflow
async def buyer(ctx: Context, count: int) -> object:
    return await ctx.ask(stock.keyed("asked:python"), "book", count)


if __name__ == "__main__":
    app.run()
