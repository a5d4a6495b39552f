"""Builds examples/actors against the installed SDK, and runs it through two failovers of a cluster with TLS.

HIVE_BUILD names the build folder.
"""

import os
import signal
import subprocess
from contextlib import ExitStack
from pathlib import Path

import pytest
from certificate_rig import make_authority, tls, variables
from waiting_for import eventually

from cluster import Cluster

EXAMPLE = Path(__file__).parents[2] / "examples" / "actors"
REQUESTS = 10_000
PATIENCE_SECONDS = 300


@pytest.fixture
def programs(tmp_path):
    sdk, build = tmp_path / "sdk", tmp_path / "build"
    for arguments in (
        ["--install", os.environ["HIVE_BUILD"], "--component", "sdk", "--prefix", sdk],
        ["-S", EXAMPLE, "-B", build, f"-DCMAKE_PREFIX_PATH={sdk}", "-DCMAKE_CXX_FLAGS=-Wall -Wextra -Werror"],
        ["--build", build],
    ):
        subprocess.run(["cmake", *arguments], check=True)
    return build


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    node = make_authority(tmp_path / "tls")
    for name, value in variables(tmp_path / "tls", "admin").items():
        monkeypatch.setenv(name, value)
    with Cluster(node) as three:
        monkeypatch.setenv("HIVE_ENDPOINT", ",".join(three.endpoints))
        yield three


def test_requests_and_events_survive_a_killed_and_a_frozen_leader(programs, cluster, tmp_path):
    def start(name, role, *arguments):
        tls(tmp_path / "tls", "issue", role, name)
        process = subprocess.Popen(
            [programs / name.rstrip("12"), *arguments],
            env={**os.environ, **variables(tmp_path / "tls", name)},
            stdin=subprocess.PIPE,
            stdout=stack.enter_context((tmp_path / name).open("w")),
            text=True,
        )
        stack.enter_context(process)
        stack.callback(process.kill)
        return process

    def lines_of(name):
        return (tmp_path / name).read_text().split("\n")[:-1]

    def request(numbers):
        """Returns when the first of them are answered, so that a fault meets the others on their way."""
        print(*numbers, file=producer.stdin, flush=True)
        eventually(lambda: len(lines_of("producer")) > numbers.start, "an answer comes", PATIENCE_SECONDS)

    with ExitStack() as stack:
        start("auditor", "client", "0")
        workers = [start(name, "worker") for name in ("worker1", "worker2")]
        producer = start("producer", "client")

        request(range(4_000))
        killed = cluster.leader()
        killed.kill()
        request(range(4_000, 5_000))
        killed.start()  # or the next fault would leave no quorum
        frozen = cluster.leader()
        request(range(5_000, 9_000))
        frozen._process.send_signal(signal.SIGSTOP)
        print(*range(9_000, REQUESTS), -1, file=producer.stdin)
        producer.stdin.close()

        assert producer.wait(PATIENCE_SECONDS) == 0
        right = [f"{number} squared is {number * number}" for number in range(REQUESTS)]
        refused = "-1: invalid_argument: must not be negative (field: length)"
        assert sorted(lines_of("producer")) == sorted([*right, refused])

        # The old leader wakes up. The event of one more task shows that no other is still on its way.
        frozen._process.send_signal(signal.SIGCONT)
        client = next(node for node in cluster.nodes if node is not frozen).client
        last = client.create_task("shapes.square", {"length": 1})
        eventually(lambda: last in (tmp_path / "auditor").read_text(), "the last event comes", PATIENCE_SECONDS)
        numbers, tasks = zip(*map(str.split, lines_of("auditor")), strict=True)
        assert len(tasks) == len(set(tasks)) == REQUESTS + 1
        assert list(numbers) == sorted(set(numbers), key=int)

        for worker in workers:
            worker.terminate()
        assert [worker.wait(PATIENCE_SECONDS) for worker in workers] == [0, 0]
