#!/usr/bin/env python3
"""Measures requests to entities: the latency of one warm entity, and the throughput over many.

Each request adds 1 to a counter, and gets the new total. The node, the worker and the caller are three processes.
HIVED names the node's program, and TMPDIR selects the disk. --restate also measures a Restate virtual object, which
needs the packages restate-sdk and hypercorn. Both systems then run in a network namespace that has only loopback.
"""

import argparse
import asyncio
import os
import sys
import time
from collections.abc import Awaitable, Callable
from importlib.util import find_spec

from isolation import leave_network
from pacing import paced_async
from restate_node import restate_ingress
from rounds import PATIENCE_SECONDS, SOURCE, Figures, add_size, check, hive_worker, new_parser, percentile, run_rounds

sys.path.insert(0, SOURCE)

from workflows import counter

from hive_orchestration import set_client
from hive_orchestration.testing import Server

Add = Callable[[str], Awaitable[int]]


async def measure_latency(add: Add, count: int, rate: int) -> Figures:
    """Sends requests to one entity at a fixed rate, and times each from when it was due."""
    totals = [await add("warm")]

    async def request() -> float:
        totals.append(await add("warm"))
        return time.monotonic()

    samples = await paced_async(request, count, rate)
    check("the warm entity's replies", sorted(totals), list(range(1, len(totals) + 1)))
    return {f"warm request, p{percent} ms": percentile(samples, percent) for percent in (50, 99)}


async def measure_throughput(add: Add, entities: int, passes: int, callers: int) -> Figures:
    """Goes round the entities. An untimed first pass creates them."""
    replies: dict[str, list[int]] = {f"entity-{number}": [] for number in range(entities)}

    async def send(count: int) -> None:
        keys = (key for _ in range(count) for key in replies)

        async def caller() -> None:
            for key in keys:
                replies[key].append(await add(key))

        await asyncio.gather(*(caller() for _ in range(callers)))

    await send(1)
    began = time.perf_counter()
    await send(passes)
    seconds = time.perf_counter() - began
    for key, totals in replies.items():
        check(f"the replies of {key}", sorted(totals), list(range(1, passes + 2)))
    return {"requests over many entities, 1/s": entities * passes / seconds}


async def measure(add: Add, options: argparse.Namespace) -> Figures:
    """The same calls for both systems."""
    figures: Figures = {}
    if options.only != "throughput":
        figures.update(await measure_latency(add, options.requests, options.rate))
    if options.only != "latency":
        figures.update(await measure_throughput(add, options.entities, options.passes, options.callers))
    return figures


def measure_hive(options: argparse.Namespace) -> Figures:
    """One round with a new node."""

    async def add(key: str) -> int:
        total: int = await counter.keyed(key, state={"total": 0}).request("add", 1, timeout=PATIENCE_SECONDS)
        return total

    with Server() as node, hive_worker(node.url, options.slots):
        set_client(node.client)
        return asyncio.run(measure(add, options))


async def measure_restate(options: argparse.Namespace) -> Figures:
    """One round with a new node."""
    async with restate_ingress(options.restate) as (_, call):
        await call("/counter/ready/add", 1)
        return await measure(lambda key: call(f"/counter/{key}/add", 1), options)


def main() -> None:
    """Prints the figures of each system."""
    parser = new_parser(__doc__)
    add_size(parser, "--requests", 1000, "Samples of the latency")
    add_size(parser, "--rate", 100, "Requests per second for the latency")
    add_size(parser, "--entities", 1000, "Entities for the throughput")
    add_size(parser, "--passes", 20, "Timed requests to each of those entities")
    add_size(parser, "--callers", 32, "Requests in flight for the throughput")
    add_size(parser, "--slots", 32, "Slots of hive's worker")
    parser.add_argument("--only", choices=("latency", "throughput"), help="Skip the other scenario")
    parser.add_argument("--restate", metavar="PROGRAM", help="The path of restate-server")
    parser.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    systems = {"hive": lambda: measure_hive(options)}
    if options.restate:
        if not os.path.isfile(options.restate) or not os.access(options.restate, os.X_OK):
            parser.error(f"--restate: {options.restate} is not a program")
        if not find_spec("restate") or not find_spec("hypercorn"):
            parser.error("--restate needs two more packages: pip install restate-sdk hypercorn")
        if not options.inside:
            leave_network()
        options.restate = os.path.abspath(options.restate)
        systems["Restate"] = lambda: asyncio.run(measure_restate(options))
    run_rounds(systems, options)


if __name__ == "__main__":
    main()
