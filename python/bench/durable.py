#!/usr/bin/env python3
"""Measures workflows against a node on a temporary folder.

    bench/durable.py [--rounds N]

HIVED names the node's program, and TMPDIR decides about the disk. Worker and caller share this process. Each figure is
the median of the rounds.
"""

import argparse
import asyncio
import os
import statistics
import sys
import time
from collections.abc import Awaitable, Callable
from pathlib import Path

from pacing import paced_async

sys.path.insert(0, os.environ.get("BENCH_SOURCE", str(Path(__file__).resolve().parents[1] / "src")))

from apps import new_app

from hive_orchestration import Context, set_client
from hive_orchestration.testing import Server

WINDOW = 32
ENTRIES = 10_000
app = new_app(slots=WINDOW)


async def stamp() -> float:
    """A step that does nothing."""
    return time.monotonic()


@app.workflow
async def async_steps(ctx: Context, count: int) -> list[float]:
    """The times of the first and the last step."""
    stamps = [await ctx.step("stamp", stamp) for _ in range(count)]
    return [stamps[0], stamps[-1]]


@app.workflow
def plain_steps(ctx: Context, count: int) -> list[float]:
    """The same as a plain function."""
    stamps = [ctx.step("stamp", time.monotonic) for _ in range(count)]
    return [stamps[0], stamps[-1]]


@app.workflow
async def long_journal(ctx: Context) -> float:
    """Returns the time at which its replay has ended."""
    for _ in range(ENTRIES):
        await ctx.step("stamp", stamp)
    await ctx.approval("replay")
    return time.monotonic()


async def step_ms(submit: Callable[[int], Awaitable[Awaitable[list[float]]]]) -> float:
    """The time from one step to the next."""
    first, last = await (await submit(100))
    return (last - first) * 1000 / 99


async def functions_per_second(count: int = 1000) -> float:
    """Functions of five steps, until the caller has each result."""
    left = iter(range(count))

    async def caller() -> None:
        for _ in left:
            await (await async_steps.submit_async(5))

    began = time.monotonic()
    await asyncio.gather(*(caller() for _ in range(WINDOW)))
    return count / (time.monotonic() - began)


async def first_step_ms() -> float:
    """From when a call was due to the body of its first step, at 50 calls a second."""

    async def call() -> float:
        first, _ = await (await async_steps.submit_async(1))
        return first

    return statistics.median(await paced_async(call, count=100, rate=50))


def replay_seconds(server: Server) -> float:
    """From the answer that wakes a function to the end of its replay, with reading the journal."""
    handle = long_journal.submit()
    while server.client.get_task(handle.task_id).reason != "suspended":
        time.sleep(0.1)
    began = time.monotonic()
    handle.approve("replay")
    return handle.result() - began


def measure_speed(server: Server, rounds: int) -> None:
    """Prints the figures for steps and replays."""
    figures: dict[str, Callable[[], float]] = {
        "a step in async def, ms": lambda: asyncio.run(step_ms(async_steps.submit_async)),
        "a step in def, ms": lambda: asyncio.run(step_ms(plain_steps.submit_async)),
        "functions of five steps, 1/s": lambda: asyncio.run(functions_per_second()),
        "call to first step, p50 ms": lambda: asyncio.run(first_step_ms()),
    }
    with app:
        asyncio.run(functions_per_second(WINDOW))
        for name, measure in figures.items():
            print(f"{name}: {statistics.median(measure() for _ in range(rounds)):.2f}", flush=True)
        print(f"replay of {ENTRIES:,} entries, s: {replay_seconds(server):.2f}")


def main() -> None:
    """Runs what the arguments ask for."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    arguments = parser.parse_args()
    with Server() as server:
        set_client(server.client)
        measure_speed(server, arguments.rounds)


if __name__ == "__main__":
    main()
