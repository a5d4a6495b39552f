#!/usr/bin/env python3
"""Measures the outbox with a temporary node and database, both of which sync their commits to disk.

The latency runs from just before COMMIT to the function's first line, with the relay inside the worker. The throughput
is that of one relay which empties a backlog. HIVED names the node's program, and TMPDIR selects the disk.
"""

import argparse
import os
import random
import statistics
import subprocess
import sys
import time
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any

FOLDER = Path(__file__).resolve().parent
sys.path[:0] = [str(FOLDER.parent / "src"), str(FOLDER.parent / "tests")]

from apps import new_app  # noqa: E402
from postgres_server import PostgresServer  # type: ignore[import-not-found]  # noqa: E402

from hive_orchestration import Worker, get_client, outbox  # noqa: E402
from hive_orchestration.outbox.databases import connector_of  # noqa: E402
from hive_orchestration.testing import Server  # noqa: E402

WARM_UP_COMMITS = 5
app = new_app()


@app.task
def started() -> None:
    """Tells the benchmark when it ran, through the worker's standard output."""
    os.write(1, f"{time.time()}\n".encode())


def measure_latency(connection: Any, url: str, commits: int) -> None:
    """Commits one row at a time, each to an idle relay."""
    samples = []
    with subprocess.Popen([sys.executable, __file__, "--worker", url], stdout=subprocess.PIPE) as worker:
        assert worker.stdout is not None
        try:
            for _ in range(WARM_UP_COMMITS + commits):
                outbox.submit(connection, started)
                before = time.time()
                connection.commit()
                samples.append((float(worker.stdout.readline()) - before) * 1000)
                time.sleep(random.uniform(0.01, 0.06))  # a fixed pause would fall in step with SQLite's polling
        finally:
            worker.terminate()
    percentiles = statistics.quantiles(samples[WARM_UP_COMMITS:], n=100, method="inclusive")
    print(f"commit to start: p50 {percentiles[49]:.1f} ms, p99 {percentiles[98]:.1f} ms")


def measure_throughput(connection: Any, url: str, count: int) -> None:
    """Fills the table, relays it, and checks the number of tasks on the node."""
    relay, function = outbox.Relay(url), started.with_options(queue="backlog")
    relay.drain()
    begun = time.perf_counter()
    for _ in range(count):
        outbox.submit(connection, function)
    connection.commit()
    filled = time.perf_counter()
    relay.drain()
    drained = time.perf_counter()
    assert len(get_client().list_tasks(queue="backlog", limit=count + 1)) == count
    print(f"submit, in one transaction: {count / (filled - begun):,.0f} rows/s")
    print(f"relay: {count / (drained - filled):,.0f} tasks/s")


def main() -> None:
    """Prints the figures of one run."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--tasks", type=int, default=50_000, help="Rows in the backlog (default: 50,000)")
    parser.add_argument("--commits", type=int, default=300, help="Samples of the latency (default: 300)")
    parser.add_argument("--sqlite", action="store_true", help="Use SQLite instead of PostgreSQL")
    parser.add_argument("--worker", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if arguments.tasks < 1 or arguments.commits < 2:
        parser.error("--tasks must be at least 1, and --commits at least 2")
    if arguments.worker:
        Worker(tasks=[started], outbox=arguments.worker).run()
        return
    with ExitStack() as stack:
        node = stack.enter_context(Server())
        os.environ["HIVE_URL"] = node.url
        url = f"sqlite:///{node.folder}/app.db"
        if not arguments.sqlite:
            url = stack.enter_context(PostgresServer(fsync=True)).url()
        connection = stack.enter_context(closing(connector_of(url, may_create=True)()))
        outbox.create_table(connection)
        connection.commit()
        measure_latency(connection, url, arguments.commits)
        measure_throughput(connection, url, arguments.tasks)


if __name__ == "__main__":
    main()
