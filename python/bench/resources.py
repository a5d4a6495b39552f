#!/usr/bin/env python3
"""Measures the makespan of a seeded mix of sleeping processes with varied requests, on four workers of 16 cores.

    bench/resources.py [--tasks N] [--seed N] [--hyperqueue PYTHON] [--pools cpus|all]

The lower bound is the time that the busiest pool needs if it is never idle. --hyperqueue names a Python that has the
package hyperqueue, and runs the same mix there. Its workers can offer only cores. HyperQueue listens on all addresses,
so it runs in a network namespace. HIVED names the node's program. The machine should have nothing else to do.
"""

import argparse
import json
import os
import random
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from datetime import datetime
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "src"))

WORKERS = 4
POOLS = {"cpus": 16, "memory": 64_000, "gpus": 2}
PATIENCE_SECONDS = 600
Mix = list[tuple[float, dict[str, float]]]


def make_mix(count: int, seed: int, pools: list[str]) -> Mix:
    """The seconds and the request of each task."""
    chance = random.Random(seed)
    mix: Mix = []
    for _ in range(count):
        request = {
            "cpus": chance.choice((1, 1, 2, 4, 8)),
            "memory": chance.randint(500, 16_000),
            "gpus": chance.choice((0, 0, 0, 0, 0.5, 1)),
        }
        mix.append((round(chance.uniform(0.1, 0.3), 3), {name: request[name] for name in pools}))
    return mix


def run_hive(mix: Mix) -> float:
    """Seconds from the submission to the end of the last task."""
    from hive_orchestration.testing import Server, find_program

    with Server() as node, ExitStack() as workers:
        port = json.loads((node.folder / "data" / "ports.json").read_text())["clients"]
        command = [str(Path(find_program()).with_name("hive-worker")), f"--endpoint=127.0.0.1:{port}", "--cgroup=none"]
        # The cores have names, because the machine lacks them and processes must not be pinned.
        cores = ",".join(f"core{number}" for number in range(POOLS["cpus"]))
        command += [f"--resource=cpus=[{cores}]", f"--resource=memory={POOLS['memory']}", "--resource=gpus=[0,1]"]
        for _ in range(WORKERS):
            workers.callback(workers.enter_context(subprocess.Popen(command, stderr=subprocess.DEVNULL)).terminate)
        deadline = time.monotonic() + PATIENCE_SECONDS
        while len(node.client.get_active_workers()) < WORKERS and time.monotonic() < deadline:
            time.sleep(0.05)
        specs = [
            {"task_type": "process", "payload": {"argv": ["sleep", str(seconds)]}, "resources": request}
            for seconds, request in mix
        ]
        began_at = time.time()
        tasks = node.client.create_tasks(specs)
        for task in reversed(tasks):
            if node.client.get_task(task, wait=PATIENCE_SECONDS).state != "completed":
                raise RuntimeError(f"{task} did not complete")
        last = max(node.client.get_task(task).finished_at for task in tasks)
    return datetime.fromisoformat(last.replace("Z", "+00:00")).timestamp() - began_at


def run_hyperqueue(mix: Mix) -> float:
    """The same. A last task tells the time, because waiting for a job polls once a second."""
    from importlib import import_module

    hyperqueue, request_of = import_module("hyperqueue"), import_module("hyperqueue.ffi.protocol").ResourceRequest
    with tempfile.TemporaryDirectory() as folder, hyperqueue.LocalCluster(f"{folder}/server") as cluster:
        for _ in range(WORKERS):
            cluster.start_worker(hyperqueue.cluster.WorkerConfig(cores=POOLS["cpus"]))
        job = hyperqueue.Job(default_workdir=folder)
        tasks = [
            job.program(["sleep", str(seconds)], resources=request_of(cpus=request["cpus"]), stdout=None, stderr=None)
            for seconds, request in mix
        ]
        job.program(["date", "+%s.%N"], deps=tasks, stdout=f"{folder}/end", stderr=None)
        client = cluster.client()
        began_at = time.time()
        client.wait_for_jobs([client.submit(job)])
        return float(Path(folder, "end").read_text()) - began_at


def run_isolated(python: str) -> float:
    """Runs this program again, for HyperQueue."""
    namespaces = ["unshare", "--user", "--map-root-user", "--net", "--uts"]
    prepare = ["sh", "-c", 'hostname localhost && ip link set lo up && exec "$@"', "sh"]
    command = [*namespaces, *prepare, python, __file__, *sys.argv[1:], "--inside"]
    ended = subprocess.run(command, capture_output=True, text=True, check=False, env={**os.environ, "RUST_LOG": "warn"})
    if ended.returncode:
        raise RuntimeError(f"HyperQueue has failed: {ended.stderr[-2000:]}")
    return float(ended.stdout.split()[-1])


def main() -> None:
    """Prints one line for each system."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--tasks", type=int, default=2_000)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--pools", choices=("cpus", "all"), default="cpus", help="all adds memory and GPUs")
    parser.add_argument("--hyperqueue", metavar="PYTHON")
    parser.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.hyperqueue and options.pools != "cpus":
        parser.error("--hyperqueue needs --pools cpus")
    pools = list(POOLS) if options.pools == "all" else ["cpus"]
    mix = make_mix(options.tasks, options.seed, pools)
    if options.inside:
        print(run_hyperqueue(mix))
        return
    bound = max(sum(seconds * asked[name] for seconds, asked in mix) / (POOLS[name] * WORKERS) for name in pools)
    print(f"lower bound: {bound:.2f} s", flush=True)
    systems: dict[str, Any] = {"hive": lambda: run_hive(mix)}
    if options.hyperqueue:
        systems["HyperQueue"] = lambda: run_isolated(options.hyperqueue)
    for name, run in systems.items():
        seconds = run()
        print(f"{name}: {seconds:.2f} s, {seconds / bound:.3f} times the lower bound", flush=True)


if __name__ == "__main__":
    main()
