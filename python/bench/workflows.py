"""The workflows that the benchmarks run. As a program, their worker: workflows.py URL SLOTS."""

import asyncio
import logging
import sys
import time

from apps import new_app

from hive_orchestration import Context, current_context

app = new_app(url=sys.argv[1], token="", slots=int(sys.argv[2])) if __name__ == "__main__" else new_app()


async def add(_ctx: Context, state: dict[str, int], amount: int) -> int:
    """Changes the state, and replies with the new total."""
    state["total"] += amount
    return state["total"]


@app.workflow
async def counter(ctx: Context, state: dict[str, int]) -> None:
    """An entity. restate_services.py has the same as a virtual object."""
    await ctx.serve(state, {"add": add})


async def read_clock() -> float:
    """A step that does nothing else."""
    return time.monotonic()


@app.workflow
async def sequence(ctx: Context, steps: int) -> list[float]:
    """Returns the times of its steps."""
    return [await ctx.step("clock", read_clock) for _ in range(steps)]


async def emit_ready() -> None:
    """Lets the reader find out that it is connected."""
    current_context().emit("ready")


async def emit_items(start_at: float, count: int, rate: int) -> None:
    """Emits each item's index and time. It keeps to a fixed schedule, so a late item does not delay the next."""
    ctx = current_context()
    start_at = max(start_at, time.monotonic())
    for index in range(count):
        await asyncio.sleep(start_at + index / rate - time.monotonic())
        ctx.emit([index, time.monotonic()])


@app.workflow
async def ticker(ctx: Context, count: int, rate: int) -> None:
    """Emits from the time that the signal ``start`` names."""
    await ctx.step("ready", emit_ready)
    start_at = await ctx.signal("start")
    await ctx.step("items", emit_items, start_at, count, rate)


if __name__ == "__main__":
    logging.basicConfig()
    app.run()
