#!/usr/bin/env python3
"""Measures the time from ``emit`` in a step to the reader of its stream.

One worker process emits all streams at a fixed rate. This process reads them: first as server-sent events, as browsers
do, and then through the Python client. HIVED names the node's program, and TMPDIR selects the disk. If the emitted rate
is below --rate, the worker was overloaded.
"""

import argparse
import asyncio
import functools
import json
import sys
import time
from collections.abc import AsyncIterator, Callable
from typing import Any

import aiohttp
from rounds import PATIENCE_SECONDS, SOURCE, Figures, add_size, check, hive_worker, new_parser, percentile, run_rounds

sys.path.insert(0, SOURCE)

from workflows import ticker

from hive_orchestration import Handle, set_client
from hive_orchestration.testing import Server

LEAD_SECONDS = 2.0
"""The time for all workflows to wake before the first item is due."""
Reader = Callable[[str, Handle[Any]], AsyncIterator[Any]]


async def read_events(url: str, run: Handle[Any]) -> AsyncIterator[Any]:
    """The values of a stream, from server-sent events."""
    timeout = aiohttp.ClientTimeout(sock_read=PATIENCE_SECONDS)
    async with aiohttp.ClientSession(headers={"Accept": "text/event-stream"}, timeout=timeout) as session:
        response = await session.get(f"{url}/api/v1/tasks/{run.task_id}/stream", raise_for_status=True)
        async for line in response.content:
            if line == b"event: end\n":
                return
            if line.startswith(b"data: "):
                item = json.loads(line.removeprefix(b"data: "))
                check("an item's kind", item.get("kind"), "value")
                yield item["value"]


async def read_pages(_url: str, run: Handle[Any]) -> AsyncIterator[Any]:
    """The same from the Python client, which makes a request for each page."""
    async for item in run.stream(timeout=PATIENCE_SECONDS):
        check("an item's kind", item.kind, "value")
        yield item.value


async def read(stream: AsyncIterator[Any], count: int) -> list[tuple[float, float]]:
    """Returns when each item was emitted and when it arrived. Linux has one monotonic clock for all processes."""
    times: list[tuple[float, float]] = []
    async for index, emitted_at in stream:
        arrived_at = time.monotonic()
        check("an item's index", index, len(times))
        times.append((emitted_at, arrived_at))
    check("the number of a stream's items", len(times), count)
    return times


async def measure(url: str, new_reader: Reader, streams: int, count: int, rate: int) -> Figures:
    """Starts the items once every reader is connected, with the streams spread evenly over one interval."""
    runs = [await ticker.submit_async(count, rate) for _ in range(streams)]
    readers = [new_reader(url, run) for run in runs]
    for reader in readers:
        check("a stream's first item", await reader.__anext__(), "ready")
    start_at = time.monotonic() + LEAD_SECONDS
    reading = asyncio.gather(*(read(reader, count) for reader in readers))
    await asyncio.gather(*(run.signal("start", start_at + index / streams / rate) for index, run in enumerate(runs)))
    times = [pair for pairs in await reading for pair in pairs]
    for run in runs:
        await run
    samples = [(arrived_at - emitted_at) * 1000 for emitted_at, arrived_at in times]
    seconds = max(emitted_at for emitted_at, _ in times) - start_at
    return {
        "emit to reader, p50 ms": percentile(samples, 50),
        "emit to reader, p99 ms": percentile(samples, 99),
        "emit to reader, maximum ms": max(samples),
        "items emitted per stream, 1/s": count / max(seconds, count / rate),
    }


def measure_round(new_reader: Reader, options: argparse.Namespace) -> Figures:
    """One round with a new node."""
    with Server() as node, hive_worker(node.url, options.streams):
        set_client(node.client)
        return asyncio.run(measure(node.url, new_reader, options.streams, options.seconds * options.rate, options.rate))


def main() -> None:
    """Prints the figures."""
    parser = new_parser(__doc__)
    add_size(parser, "--streams", 100, "Workflows that emit, each with one reader")
    add_size(parser, "--rate", 50, "Items per second in each stream")
    add_size(parser, "--seconds", 20, "How long they emit")
    options = parser.parse_args()
    readers = {"server-sent events": read_events, "Python client": read_pages}
    run_rounds({name: functools.partial(measure_round, one, options) for name, one in readers.items()}, options)


if __name__ == "__main__":
    main()
