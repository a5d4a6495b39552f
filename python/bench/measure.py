"""Measures one system once, and prints its figures as JSON: measure.py SCALE SCENARIO [ARGUMENT...]

scripts/dev/benchmarks/bench-all runs this. SCALE multiplies every count and duration. HIVED and RESTATE name the
servers' programs, and BENCH_CHECKOUT the checkout whose packages are measured.
"""

import argparse
import asyncio
import json
import math
import os
import subprocess
import sys
import time
from collections.abc import Awaitable, Callable
from pathlib import Path

from isolation import leave_network
from pacing import paced_async
from restate_node import restate_ingress
from rounds import FOLDER, SOURCE, Figures, check, child, hive_worker, percentile

sys.path.insert(0, SOURCE)

import entities
from queues import PLAIN, QUEUES, TIMED, Producer
from servers import SERVERS
from workflows import sequence

from hive_orchestration import set_client
from hive_orchestration.testing import Server

SCALE = float(sys.argv[1])
RATE = 100  # calls a second, for every latency
SAMPLES = math.ceil(300 * SCALE)
SECONDS = 1.5 * SCALE  # of a throughput run
BATCH = 500
CALLERS = 32


def scaled(count: int) -> int:
    """A count for this run, which is at least 2."""
    return max(round(count * SCALE), 2)


async def per_second(work: Callable[[int], Awaitable[None]], warm_up: int) -> float:
    """The rate of ``work(count)``. A warm-up doubles its count until it is long enough to size the run."""

    async def rate(count: int) -> float:
        began = time.monotonic()
        await work(count)
        return count / (time.monotonic() - began)

    count = scaled(warm_up)
    while count / (estimate := await rate(count)) < SECONDS / 4:
        count *= 2
    return await rate(math.ceil(estimate * SECONDS))


def start_latencies(samples: list[float]) -> Figures:
    """The figures for the time from a submit to the start of its work."""
    return {f"start_p{percent}_ms": percentile(samples, percent) for percent in (50, 99)}


async def time_tasks(producer: Producer, start_times: asyncio.StreamReader) -> Figures:
    """Throughput and latency, while a worker runs."""
    reading = asyncio.Lock()

    async def start_one() -> float:
        await producer.submit(TIMED)
        async with reading:
            return float(await start_times.readline())

    async def complete(count: int) -> None:
        for left in range(count, 0, -BATCH):
            await producer.submit_many([PLAIN] * min(left, BATCH))
        while await producer.has_unfinished():
            await asyncio.sleep(0.01)

    await start_one()
    rate = await per_second(complete, warm_up=BATCH)
    return {"tasks_per_second": rate, **start_latencies(await paced_async(start_one, SAMPLES, RATE))}


async def time_queue(queue: str, address: str, slots: str) -> Figures:
    """Measures with a worker process, and then lone submits without it."""
    producer = await QUEUES[queue](address, int(slots)).connect()
    command = [sys.executable, str(FOLDER / "queues.py"), queue, address, slots]
    environment = {**os.environ, "PYTHONPATH": SOURCE}
    worker = await asyncio.create_subprocess_exec(*command, env=environment, stdout=subprocess.PIPE)
    assert worker.stdout is not None
    try:
        figures = await time_tasks(producer, worker.stdout)
    finally:
        worker.kill()
        await worker.wait()

    async def submit(count: int) -> None:
        for _ in range(count):
            await producer.submit(PLAIN)

    return {**figures, "submits_per_second": await per_second(submit, warm_up=200)}


def measure_python(queue: str, server: str, slots: str) -> Figures:
    """A queue of queues.py."""
    with SERVERS[server]() as address:
        return asyncio.run(time_queue(queue, address, slots))


def measure_node(system: str, server: str, slots: str) -> Figures:
    """A system of typescript/bench/systems.js."""
    program = FOLDER.parents[1] / "typescript/bench/measure.js"
    with SERVERS[server]() as address:
        arguments = [program, system, address, slots, SECONDS, SAMPLES, RATE, scaled(BATCH)]
        return dict(json.loads(subprocess.check_output(["node", *map(str, arguments)])))


async def time_workflows(run: Callable[[int], Awaitable[list[float]]]) -> Figures:
    """``run(steps)`` runs a workflow to its end, and returns the times of its steps."""

    async def complete(count: int) -> None:
        left = iter(range(count))

        async def caller() -> None:
            for _ in left:
                check("the number of steps", len(await run(5)), 5)

        await asyncio.gather(*(caller() for _ in range(CALLERS)))

    async def start_one() -> float:
        return (await run(1))[0]

    await start_one()
    rate = await per_second(complete, warm_up=3 * CALLERS)
    runs = [await run(scaled(100)) for _ in range(5)]
    step_ms = percentile([(times[-1] - times[0]) * 1000 / (len(times) - 1) for times in runs], 50)
    samples = await paced_async(start_one, SAMPLES, RATE)
    return {"workflows_per_second": rate, "step_ms": step_ms, **start_latencies(samples)}


def measure_workflows(system: str) -> Figures:
    """The server, the worker and the caller are three processes."""

    async def with_restate() -> Figures:
        async with restate_ingress(os.environ["RESTATE"]) as (_, call):
            return await time_workflows(lambda steps: call("/sequence/run", steps))

    async def run(steps: int) -> list[float]:
        return await (await sequence.submit_async(steps))

    if system == "restate":
        return asyncio.run(with_restate())
    with Server() as node, hive_worker(node.url, CALLERS):
        set_client(node.client)
        return asyncio.run(time_workflows(run))


def measure_node_workflows(system: str) -> Figures:
    """The same workflows in TypeScript."""
    program = ["node", str(FOLDER.parents[1] / "typescript/bench/workflows.js")]

    def call(url: str) -> Figures:
        sizes = map(str, [CALLERS, SECONDS, SAMPLES, RATE, scaled(100)])
        return dict(json.loads(subprocess.check_output([*program, "call", system, url, *sizes])))

    async def with_restate() -> Figures:
        async with restate_ingress(os.environ["RESTATE"], [*program, "serve", system]) as (url, _):
            return call(url)

    if system == "restate":
        return asyncio.run(with_restate())
    with Server() as node, child([*program, "serve", system, node.url, str(CALLERS)], dict(os.environ)):
        return call(node.url)


def measure_entities(system: str) -> Figures:
    """One round of entities.py."""
    sizes = {"requests": SAMPLES, "entities": scaled(250), "passes": scaled(5), "callers": CALLERS, "slots": CALLERS}
    options = argparse.Namespace(**sizes, rate=RATE, only=None, restate=os.environ["RESTATE"])
    return asyncio.run(entities.measure_restate(options)) if system == "restate" else entities.measure_hive(options)


def run_program(command: str, *more: str) -> bytes:
    """Runs one of the programs beside HIVED, and returns its output."""
    program, *arguments = command.split()
    return subprocess.check_output([Path(os.environ["HIVED"]).with_name(program), *arguments, *more])


def hive_bench(arguments: str) -> Figures:
    """The figures of a scenario of hive-bench."""
    return dict(json.loads(run_program(f"hive-bench {arguments} -o json"))["figures"])


def measure_native(nodes: str) -> Figures:
    """The figures of a task queue, through the C++ client."""
    count = scaled(100_000 if nodes == "1" else 50_000)
    lifecycle = hive_bench(f"lifecycle --nodes {nodes} --count {count} --warm-up {scaled(5000)}")
    create = hive_bench(f"create --nodes {nodes} --count {count}")
    latency = hive_bench(f"dispatch-latency --nodes {nodes} --rate {RATE} --count {SAMPLES} --warm-up 20")
    figures = {
        "tasks_per_second": lifecycle["lifecycle_tasks_per_second"],
        "submits_per_second": create["create_single_tasks_per_second"],
        **{f"start_p{percent}_ms": latency[f"dispatch_latency_p{percent}_us"] / 1000 for percent in (50, 99)},
    }
    if nodes != "1":
        figures["failover_ms"] = hive_bench(f"failover --tries {scaled(5)}")["failover_p50_seconds"] * 1000
    return figures


def measure_plans() -> Figures:
    """Plans and arrays, through the C++ client."""
    return {
        **hive_bench(f"plan-chain --count {scaled(200)}"),
        **hive_bench(f"plan-forkjoin --count {scaled(1000)}"),
        **hive_bench(f"array --count {scaled(100_000)} --workers 2 --slots 64"),
    }


def measure_ageing() -> Figures:
    """The first minute fills the database, the next five each replace its content, and the seventh is the last."""
    seconds = scaled(420)
    found = hive_bench(f"steady --rate {scaled(2000)} --duration {seconds} --retention {scaled(60)}")
    minutes = [value / 1000 for name, value in sorted(found.items()) if name.startswith("steady_minute_")]
    backup = slice(int(seconds / 2 // 60), int((seconds / 2 + found["steady_backup_seconds"]) // 60) + 1)
    others = minutes[: backup.start] + minutes[backup.stop :]
    second = minutes[:2][-1]  # a smoke run has only one minute
    return {
        "start_p50_ms": found["steady_dispatch_latency_p50_us"] / 1000,
        "outside_backup_ms": max(others or minutes),
        "backup_ms": max(minutes[backup]),
        "second_ms": second,
        "last_ms": minutes[-1],
        "slowdown": minutes[-1] / second,
        "memory_mb": found["steady_memory_end_bytes"] / 1e6,
        "files_mb": found["steady_disk_end_bytes"] / 1e6,
        **found,
    }


def measure_file_growth() -> Figures:
    """The mean size of three members' databases under an even load, and after their compaction.

    A long delay shows that the cluster fell behind, so that its files also held a backlog.
    """
    from cluster import Cluster  # type: ignore[import-not-found]

    figures, delays_us = {}, []
    with Cluster({f"HIVE_{kind}_RETENTION_MS": str(scaled(60) * 1000) for kind in ("TASKS", "EVENTS")}) as cluster:
        folders: list[Path] = [node.folder / "data" for node in cluster.nodes]

        def size_mb() -> float:
            return sum((folder / "data.mdb").stat().st_blocks * 512 for folder in folders) / len(folders) / 1e6

        ports = [json.loads((folder / "ports.json").read_text())["clients"] for folder in folders]
        nodes = ",".join(f"127.0.0.1:{port}" for port in ports)
        for minute in range(10, 61, 10):
            load = hive_bench(
                f"lifecycle --connect {nodes} --rate {scaled(2000)} --duration {scaled(600)} --payload-bytes 1024"
            )
            figures[f"minute_{minute}_mb"] = size_mb()
            delays_us.append(load["lifecycle_dispatch_latency_max_us"])
            print(figures, file=sys.stderr)  # a later failure then does not lose them
        for node in cluster.nodes:
            node.stop()
        for folder in folders:
            run_program("hivectl storage compact --data-dir", str(folder))
        return {**figures, "compacted_mb": size_mb(), "delay_max_seconds": max(delays_us) / 1e6}


SCENARIOS: dict[str, Callable[..., Figures]] = {
    "python": measure_python,
    "node": measure_node,
    "workflows": measure_workflows,
    "node-workflows": measure_node_workflows,
    "entities": measure_entities,
    "native": measure_native,
    "plans": measure_plans,
    "ageing": measure_ageing,
    "file-growth": measure_file_growth,
}

if __name__ == "__main__":
    leave_network()
    print(json.dumps(SCENARIOS[sys.argv[2]](*sys.argv[3:])))
