"""Functions that are canceled, racing, or inside a step. Usage: interrupted.py WORKER_NAME STYLE; see apps.py.

Recorded journals replay against this code, so do not change its calls. The runs of release 1.4.0 began as plain tasks.
"""

import asyncio
import threading
from pathlib import Path

from apps import new_app
from hive_orchestration import Context, TaskStoppedError, current_context

app = new_app("task")


def note(step: str) -> None:
    ctx = current_context()
    with open("steps.txt", "a", encoding="utf-8") as lines:
        lines.write(f"ran {ctx.task_id} {ctx.attempt} {step} {ctx.step_key}\n")


@app.workflow("python_booking", prefix=False)
def booking(ctx: Context, survives: bool) -> str:
    """Cleans up without a shield, as a plain task may."""
    ctx.step("reserve", note, "reserve")
    try:
        ctx.signal("go")
    except TaskStoppedError:
        ctx.step("release", note, "release")
        ctx.signal("settled")
        ctx.step("notify", note, "notify")
        if not survives:
            raise
    return "survived"


@app.workflow("python_auction", prefix=False)
async def auction(ctx: Context) -> list[object]:
    """The race's loser goes on, and takes the first signal `close`. Only fixed code reads that one."""

    async def take(name: str) -> object:
        return await ctx.signal(name)

    rivals = [asyncio.create_task(take(name)) for name in ("bid", "close")]
    (winner,), (loser,) = await asyncio.wait(rivals, return_when=asyncio.FIRST_COMPLETED)
    await ctx.step("award", note, "award")
    await ctx.signal("go")
    taken = [loser.result()] if Path(f"fixed-{ctx.task_id}").exists() else []
    return [winner.result(), *taken, await ctx.signal("close")]


def pay(step: str, stops_in: str) -> None:
    note(step)
    if step == stops_in and Path("hang").exists():
        threading.Event().wait()


@app.workflow("python_payment", prefix=False)
def payment(ctx: Context, stops_in: str) -> str:
    """While the file `hang` exists, one of its steps never ends."""
    for step in ("authorize", "capture"):
        ctx.step(step, pay, step, stops_in)
    return "paid"


app.run()
