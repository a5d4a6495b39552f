"""The HTTP workloads of count-instructions: a whole node serves one request at a time.

Usage: count_requests.py WORKLOAD PROFILE_FOLDER. Prints the instructions and system calls of one task or step.
"""

import http.client
import itertools
import json
import re
import socket
import subprocess
import sys
import tempfile
import time
import uuid
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from bench_node import Node, workflow_offer

WARM_UP_ROUNDS = 50
COUNTED_ROUNDS = 300
# It is chance whether one of these periodic jobs falls into so short a run.
UNCOUNTED_JOBS = ("hive::persistence::write_checkpoint(*)", "hive::apps::history_watch::look(*)")


class Connection:
    """Sends each request in one write, as the SDKs do. http.client would send the body separately."""

    def __init__(self, node: Node) -> None:
        self._port = node.connect().port
        self._socket = socket.create_connection(("127.0.0.1", self._port), timeout=60)

    def send(self, path: str, body: object) -> None:
        text = json.dumps(body, separators=(",", ":"))
        self._socket.sendall(
            f"POST /api/v1{path} HTTP/1.1\r\nhost: 127.0.0.1:{self._port}\r\nuser-agent: count-instructions\r\n"
            f"content-type: application/json\r\ncontent-length: {len(text)}\r\n\r\n{text}".encode()
        )

    def receive(self) -> dict[str, Any]:
        response = http.client.HTTPResponse(self._socket)
        response.begin()
        answer: dict[str, Any] = json.load(response)
        if response.status >= http.client.BAD_REQUEST or any("status" in item for item in answer.get("items", [])):
            sys.exit(f"a request failed: {str(answer)[:500]}")
        return answer

    def post(self, path: str, body: object) -> dict[str, Any]:
        self.send(path, body)
        return self.receive()


class Application:
    """A client and a worker."""

    def __init__(self, node: Node) -> None:
        self._submits, self._claims, self._reports = Connection(node), Connection(node), Connection(node)
        worker = {"name": "counted", "slots": 8, **workflow_offer("order"), "task_types": ["greet", "order"]}
        self._session = "/sessions/" + self._claims.post("/sessions", worker)["session_id"]

    def claim_task(self, name: str) -> dict[str, Any]:
        """Submits a task to the waiting worker, and returns the attempt."""
        self._claims.send(self._session + "/claim?wait=20s", {"running": []})
        self._submits.post("/tasks", {"type": name, "payload": {"name": "Ada"}, "idempotency_key": uuid.uuid4().hex})
        (task,) = self._claims.receive()["tasks"]
        return {"task_id": task["task_id"], "attempt": task["attempt"]}

    def report(self, attempt: dict[str, Any], *reports: dict[str, Any]) -> None:
        self._reports.post(self._session + "/reports", {"reports": [{**attempt, **report} for report in reports]})


def run_tasks(application: Application) -> Iterator[None]:
    """Short tasks, whose start and end are reported together."""
    while True:
        application.report(application.claim_task("greet"), {"started": {}}, {"completed": {"result": "hello"}})
        yield


def run_steps(application: Application) -> Iterator[None]:
    """The steps of one workflow, which reports the end of each together with the start of the next."""
    attempt = application.claim_task("order")

    def record(done: int, **fields: object) -> dict[str, Any]:
        key = {"kind": "step", "name": "greet", "count": done + 1}
        return {"key": key, "seen_number": done, "position": done, **fields}

    application.report(attempt, {"started": {}}, {"record": record(0, open={}, is_quiet=True)})
    for done in itertools.count():
        end = record(done, step={"outcome": "completed", "value": "hello", "try_number": 1}, known_number=done)
        start = record(done + 1, open={}, is_quiet=True)
        after_step = {"key": end["key"], "number": done + 1}
        application.report(attempt, {"record": end}, {"record": start, "after_step": after_step})
        yield


WORKLOADS = {"http_task": run_tasks, "http_step": run_steps}


@contextmanager
def warm_node(workload: str, wrapper: list[str]) -> Iterator[tuple[int, Callable[[], object]]]:
    """Yields the node's process id, and a function that runs the counted rounds."""
    with tempfile.TemporaryDirectory() as folder:
        node = Node(Path(folder))
        try:
            # Valgrind cannot map a database of the default size.
            node.start(["env", f"HIVE_STORAGE_MAP_BYTES_MAX={1 << 30}", *wrapper])
            assert node.process is not None
            rounds = WORKLOADS[workload](Application(node))
            for _ in range(WARM_UP_ROUNDS):
                next(rounds)
            yield node.process.pid, lambda: list(itertools.islice(rounds, COUNTED_ROUNDS))
        finally:
            node.stop()


def count_instructions(workload: str, profile: Path) -> int:
    callgrind = ["valgrind", "--quiet", "--tool=callgrind", "--instr-atstart=no", f"--callgrind-out-file={profile}"]
    callgrind += [*(f"--toggle-collect={job}" for job in UNCOUNTED_JOBS), "--collect-atstart=yes"]
    with warm_node(workload, callgrind) as (pid, run_rounds):
        switch = ["vgdb", f"--pid={pid}", "instrumentation"]
        subprocess.run([*switch, "on"], check=True, capture_output=True)
        run_rounds()
        subprocess.run([*switch, "off"], check=True, capture_output=True)
    (total,) = re.findall(r"^totals: (\d+)", profile.read_text(), re.MULTILINE)
    return int(total) // COUNTED_ROUNDS


def count_system_calls(workload: str, trace: Path) -> int:
    strace = ["strace", "--daemonize", "--follow-forks", "-ttt", f"--output={trace}"]
    with warm_node(workload, strace) as (_, run_rounds):
        start = time.time()
        run_rounds()
        end = time.time()
    times = re.findall(r"^\d+ +([\d.]+) \w+\(", trace.read_text(), re.MULTILINE)
    return round(sum(start <= float(at) <= end for at in times) / COUNTED_ROUNDS)


if __name__ == "__main__":
    name, profiles = sys.argv[1], Path(sys.argv[2])
    instructions = count_instructions(name, profiles / f"{name}.callgrind")
    print(instructions, count_system_calls(name, profiles / f"{name}.strace"))
