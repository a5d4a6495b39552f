#!/usr/bin/env python3
"""Measures the package beside Celery on Redis, with an fsync before each answer, and beside Dask, in turn.

    pip install 'celery[redis]' distributed    and Debian's redis-server; who is not installed is left out
    bench/compare.py [--tasks N] [--rounds N] [--baseline CHECKOUT [--baseline-hived PROGRAM]]

HIVED names hive's node, TMPDIR the disk. Each figure is the median of the rounds. Dask keeps nothing on disk, and its
submit has no answer of its own, so "one at a time" is there the whole way to the result.
"""

import argparse
import contextlib
import multiprocessing
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from importlib.util import find_spec
from typing import Any, Callable, Dict, Iterator, List
from unittest import mock

import figures
from figures import FOLDER, Figures, median_start, rate

sys.path.append(str(FOLDER.parent / "src/hive_orchestration/base"))  # a baseline may lack this module

from ports import reserve_port  # type: ignore[import-not-found]

ONE = "creates one at a time, 1/s"
BATCH = "creates in batches, 1/s"
LIFE = "noop from create to end, 1/s"
PLAIN = "plain noop, 8 threads, 1/s"
FORKED = "plain noop, 8 processes, 1/s"
START = "call to start, p50 ms"
POOLS = ("solo", "threads", "prefork")


def measure_hive(count: int) -> Figures:
    return {**measure_threads(count), FORKED: figures.measure_processes(count)}


def measure_threads(count: int) -> Figures:
    """What every release of the package can do."""
    found = figures.measure(count)
    return {
        ONE: found[ONE],
        BATCH: found[BATCH],
        LIFE: max(value for name, value in found.items() if name.startswith("noop")),
        PLAIN: found["noop from create to end, 8 slots, 1/s"],
        START: found[START],
    }


@contextlib.contextmanager
def process(*command: str) -> Iterator[None]:
    """A program that runs meanwhile."""
    with subprocess.Popen(command, cwd=FOLDER, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as started:
        try:
            yield
        finally:
            started.terminate()


def processes(count: int) -> ProcessPoolExecutor:
    """Python processes that begin anew."""
    return ProcessPoolExecutor(count, multiprocessing.get_context("spawn"))


@contextlib.contextmanager
def redis_server() -> Iterator[Any]:
    """Redis that answers when a write is on disk."""
    import redis

    port = reserve_port()
    with tempfile.TemporaryDirectory(prefix="compare-") as folder:
        options = f"--bind 127.0.0.1 --port {port} --dir {folder} --appendonly yes --appendfsync always".split()
        with process("redis-server", *options, "--save", ""):
            client = redis.Redis(port=port)
            while True:
                with contextlib.suppress(redis.ConnectionError):
                    client.ping()
                    break
                time.sleep(0.05)
            os.environ["COMPARE_REDIS"] = f"redis://127.0.0.1:{port}/0"
            yield client


def measure_celery(count: int) -> Figures:
    """Its best pool counts: one process with one task at a time, with 8 threads, or with 8 processes."""
    found: Figures = {LIFE: 0.0, START: float("inf")}
    with redis_server() as queue, processes(2) as producers:
        import celery_tasks  # which looks where Redis is

        def fill() -> None:
            """Two processes at once: its connection to Redis takes one task at a time."""
            list(producers.map(celery_tasks.fill, [count // 2] * 2))

        def run() -> None:
            fill()
            while queue.llen("compare") or queue.hlen("unacked"):
                time.sleep(0.005)

        celery_tasks.noop.delay()
        list(producers.map(celery_tasks.fill, [1, 1]))
        found[ONE] = rate(count, lambda: celery_tasks.fill(count))
        found[BATCH] = rate(count, fill)
        queue.delete("compare")
        for pool in POOLS:
            arguments = f"-A celery_tasks worker -P {pool} -c 8 --without-gossip --without-mingle --without-heartbeat"
            with process(sys.executable, "-m", "celery", *arguments.split()):
                celery_tasks.now.delay().get(timeout=60)
                pool_rate = rate(count, run)
                found[LIFE] = max(found[LIFE], pool_rate)
                if pool != "solo":
                    found[FORKED if pool == "prefork" else PLAIN] = pool_rate
                found[START] = min(found[START], median_start(lambda: partial(celery_tasks.now.delay().get, 60)))
    return found


def measure_dask(count: int) -> Figures:
    from distributed import Client, wait

    address = f"tcp://127.0.0.1:{reserve_port()}"
    scheduler = f"-m distributed.cli.dask_scheduler --host {address} --no-dashboard".split()
    worker = f"-m distributed.cli.dask_worker {address} --nworkers 1 --nthreads 8 --no-dashboard --no-nanny".split()
    with process(sys.executable, *scheduler), process(sys.executable, *worker), Client(address, timeout=60) as client:
        client.wait_for_workers(1)
        client.submit(time.time).result()
        return {
            ONE: rate(count // 10, lambda: [client.submit(abs, n, pure=False).result() for n in range(count // 10)]),
            LIFE: rate(count, lambda: wait(client.map(abs, range(count), pure=False))),
            START: median_start(lambda: client.submit(time.monotonic, pure=False).result),
        }


def main() -> None:
    options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    options.add_argument("--tasks", type=int, default=5_000, help="a figure (default 5000)")
    options.add_argument("--rounds", type=int, default=3)
    options.add_argument("--baseline", metavar="CHECKOUT", help="also measure the package of this checkout of hive")
    options.add_argument("--baseline-hived", metavar="PROGRAM", help="the node for that package (default: the same)")
    chosen = options.parse_args()
    systems: Dict[str, Callable[[int], Figures]] = {"hive": measure_hive}
    environments: Dict[str, Dict[str, str]] = defaultdict(dict)
    if chosen.baseline:
        source = os.path.abspath(os.path.join(chosen.baseline, "python/src"))
        if not os.path.isdir(source):
            options.error(f"--baseline: there is no {source}")
        systems["baseline"] = measure_threads
        environments["baseline"]["BENCH_SOURCE"] = source
        if chosen.baseline_hived:
            environments["baseline"]["HIVED"] = chosen.baseline_hived
    if find_spec("celery") and find_spec("redis") and shutil.which("redis-server"):
        systems["celery"] = measure_celery
    if find_spec("distributed"):
        systems["dask"] = measure_dask
    found: Dict[str, Dict[str, List[float]]] = {name: defaultdict(list) for name in systems}
    for _ in range(chosen.rounds):
        for name, measure in systems.items():
            with mock.patch.dict(os.environ, environments[name]), processes(1) as own:
                for figure, value in own.submit(measure, chosen.tasks).result().items():
                    found[name][figure].append(value)
    print(f"{'':32}" + "".join(f"{name:>36}" for name in systems))
    for figure in (ONE, BATCH, LIFE, PLAIN, FORKED, START):
        print(f"{figure:32}" + "".join(f"{spread(found[name][figure]):>36}" for name in systems))
    for figure, other in ((PLAIN, "baseline"), (FORKED, "celery")):
        if other in systems:
            ratio = statistics.median(found["hive"][figure]) / statistics.median(found[other][figure])
            print(f"{figure}: hive has {ratio:.2f} times the rate of {other}")


def spread(values: List[float]) -> str:
    if not values:
        return "-"
    return f"{statistics.median(values):,.2f} ({min(values):,.2f} to {max(values):,.2f})"


if __name__ == "__main__":
    main()
