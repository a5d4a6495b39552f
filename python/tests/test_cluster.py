"""Programs and workers go on when the leader of a cluster dies."""

import ast
import os
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import List

import pytest
from cluster import Cluster
from test_snippets import SNIPPETS
from unprefixed import task

from hive_orchestration import Client, EventBus, FailedPreconditionError, UnavailableError, Worker, wait_all
from hive_orchestration.testing import Server

PAUSE = ast.parse("print('half', flush=True); input()").body


def with_a_pause(program: str) -> str:
    """The same program, which stops halfway until it is told to go on."""
    tree = ast.parse(program)
    functions = [node for node in tree.body if isinstance(node, ast.AsyncFunctionDef)]
    body = functions[0].body if functions else tree.body
    body[len(body) // 2 : len(body) // 2] = PAUSE
    return ast.unparse(tree)


@pytest.mark.parametrize("snippet", SNIPPETS, ids=lambda path: str(path.stem))
@pytest.mark.sampled
def test_a_snippet_goes_on_when_the_leader_dies_halfway(snippet: Path) -> None:
    with Cluster() as cluster:
        environment = {**os.environ, "HIVE_URL": cluster.url, "PYTHONPATH": os.pathsep.join(sys.path)}
        arguments = [sys.executable, "-c", with_a_pause(snippet.read_text())]
        with subprocess.Popen(
            arguments, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        ) as process:
            assert process.stdout is not None
            assert process.stdout.readline() == "half\n"
            cluster.kill_leader()
            told, _ = process.communicate("\n", timeout=30)
        assert process.returncode == 0
        assert told.startswith("done task-")


@pytest.mark.long
def test_of_changes_that_expect_the_same_revision_one_is_made_whatever_node_is_asked() -> None:
    with Cluster() as cluster, ThreadPoolExecutor(12) as threads:
        for _ in range(10):
            task_id = cluster.nodes[0].client.create_task("a")
            revision = cluster.nodes[0].client.get_task(task_id).revision

            def start(node: Server, task_id: str = task_id, revision: str = revision) -> bool:
                try:
                    node.client.update_task_status(task_id, "running", expected_revision=revision)
                except FailedPreconditionError as refusal:
                    return refusal.field != "expected_revision"
                return True

            assert sum(threads.map(start, cluster.nodes * 4)) == 1


def test_workers_and_subscribers_follow_the_leader() -> None:
    begun, may_end = threading.Event(), threading.Event()

    @task
    def patient(number: int) -> int:
        begun.set()
        may_end.wait(20)
        return number

    with Cluster() as cluster:
        client = Client(cluster.url)
        ended: List[str] = []
        all_ended = threading.Event()

        def note(event: object) -> None:
            ended.append(event.task_id)  # type: ignore[attr-defined]
            if len(ended) == 20:
                all_ended.set()

        subscription = EventBus(client).subscribe("task.completed", note)
        with Worker(slots=4, url=cluster.url, tasks=[patient]):
            handles = patient.with_options(client=client).map(range(20))
            assert begun.wait(20)
            cluster.kill_leader()
            may_end.set()
            assert wait_all(handles, 30) == list(range(20))
            assert all_ended.wait(20)
        subscription.close()
        assert sorted(ended) == sorted(handle.task_id for handle in handles)
        client.close()


@pytest.mark.long
def test_each_node_may_die_and_come_back_while_tasks_run() -> None:
    runs: List[int] = []

    @task(max_attempts=10)
    def note(number: int) -> int:
        runs.append(number)
        return number

    with Cluster() as cluster:
        client = Client(cluster.url)
        with Worker("first", slots=4, url=cluster.url, tasks=[note]), Worker("second", url=cluster.url, tasks=[note]):
            for first, node in enumerate(cluster.nodes):
                numbers = range(first * 500, first * 500 + 500)
                handles = note.with_options(client=client).map(numbers)
                node.kill()
                assert wait_all(handles, 30) == list(numbers)
                node.start()
        client.close()
    assert set(runs) == set(range(1500))


def test_a_cluster_that_fails_to_start_leaves_no_node_running() -> None:
    cluster = Cluster()
    cluster.nodes[1]._arguments.append("--no-such-flag")
    with pytest.raises(UnavailableError, match="did not start"), cluster:
        pass
    assert [(node._process, node.folder.exists()) for node in cluster.nodes] == [(None, False)] * 3
