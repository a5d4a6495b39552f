#!/usr/bin/env python3
"""Measures the package against a node on a temporary folder.

    bench/figures.py [--tasks N] [--rounds N]

HIVED names the node's program, and TMPDIR decides about the disk: every answer waits for an fsync. Each figure is the
median of the rounds. The machine should have nothing else to do.
"""

import argparse
import asyncio
import os
import signal
import statistics
import subprocess
import sys
import time
from collections import defaultdict
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Callable, Dict, Iterator, List

from pacing import paced

FOLDER = Path(__file__).resolve().parent
SOURCE = os.environ.get("BENCH_SOURCE", str(FOLDER.parent / "src"))  # of the package to measure
sys.path.insert(0, SOURCE)

from apps import new_app  # noqa: E402

from hive_orchestration import create_task, create_tasks, get_client, set_client  # noqa: E402
from hive_orchestration.testing import Server  # noqa: E402

Figures = Dict[str, float]
app = new_app()


@app.task(prefix=False)
def now() -> float:
    """When it runs, by this machine's clock."""
    return time.monotonic()


def measure(count: int) -> Figures:
    """One round against a new node."""
    figures: Figures = {}
    with Server() as server:
        os.environ["HIVE_URL"] = server.url
        set_client(None)
        with worker_process(1):
            now.submit().result(10)
            figures["call to start, p50 ms"] = median_start(lambda: partial(now.submit().result, 10))
        figures["creates one at a time, 1/s"] = rate(
            count // 10, lambda: [create_task("a") for _ in range(count // 10)]
        )
        figures["creates in batches, 1/s"] = rate(count, lambda: create_tasks([{"task_type": "a"}] * count))
        figures["creates gathered in coroutines, 1/s"] = rate(count, lambda: asyncio.run(gather_creates(count)))
        for slots in (1, 8):
            with worker_process(slots):
                now.submit().result(10)
                for task_type in ("noop", "async_noop"):
                    name = f"{task_type} from create to end, {slots} slots, 1/s"
                    figures[name] = rate(count, partial(run_all, task_type, count))
    return figures


def measure_processes(count: int) -> float:
    """No-op tasks a second from create to end, with 8 child processes."""
    with Server() as server:
        os.environ["HIVE_URL"] = server.url
        set_client(None)
        with worker_process(8, "processes"):
            now.submit().result(10)
            return rate(count, partial(run_all, "noop", count))


def rate(count: int, work: Callable[[], object]) -> float:
    """How many a second."""
    began = time.perf_counter()
    work()
    return count / (time.perf_counter() - began)


async def gather_creates(count: int) -> None:
    await asyncio.gather(*(create_task("a") for _ in range(count)))


def run_all(task_type: str, count: int) -> None:
    """Returns when all tasks have ended."""
    create_tasks([{"task_type": task_type}] * count)
    while get_client().list_tasks(status="pending", task_type=task_type, limit=1) or get_client().list_tasks(
        status="running", task_type=task_type, limit=1
    ):
        time.sleep(0.01)


def median_start(submit: Callable[[], Callable[[], float]]) -> float:
    """Milliseconds from when a call was due to the start of its function, at 100 calls a second."""
    return statistics.median(paced(submit, count=300, rate=100))


@contextmanager
def worker_process(slots: int, mode: str = "threads") -> Iterator[None]:
    """A Python process that works for the default node."""
    environment = {**os.environ, "PYTHONPATH": SOURCE}
    with subprocess.Popen([sys.executable, str(FOLDER / "worker.py"), str(slots), mode], env=environment) as process:
        try:
            yield
        finally:
            process.send_signal(signal.SIGTERM)


def main() -> None:
    options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    options.add_argument("--tasks", type=int, default=20_000, help="a figure (default 20000)")
    options.add_argument("--rounds", type=int, default=3)
    chosen = options.parse_args()
    figures: Dict[str, List[float]] = defaultdict(list)
    for _ in range(chosen.rounds):
        for name, value in measure(chosen.tasks).items():
            figures[name].append(value)
    for name, values in figures.items():
        print(f"{name:60} {statistics.median(values):10,.2f}   ({min(values):,.2f} to {max(values):,.2f})")


if __name__ == "__main__":
    main()
