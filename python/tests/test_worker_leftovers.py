"""Subprocesses and threads that a Python task with resources leaves behind."""

import asyncio
import os
import signal
import sys
import threading
from contextlib import suppress

import pytest
from programs import ended_task, hivectl, running
from unprefixed import new_app
from waiting_for import SECONDS, eventually, is_alive

from hive_orchestration.testing import Server

FUNCTIONS = """
import asyncio, os, subprocess, sys, threading
from pathlib import Path
from hive_orchestration import Hive

app = Hive("shop", processes=1, kill_grace=0.1, resources={"gpus": "[0]", "seats": 1})

def note(path, *pids):
    Path(path + ".new").write_text(" ".join(map(str, pids)))
    os.rename(path + ".new", path)

def start_child():
    return subprocess.Popen(["sleep", "600"], env={"PATH": os.defpath}, start_new_session=True).pid

def start_orphan():
    script = "import os, signal; print(os.getpid(), flush=True); signal.pause()"
    command = ["sh", "-c", '"$@" &', "sh", sys.executable, "-Sc", script]
    with subprocess.Popen(command, stdout=subprocess.PIPE, start_new_session=True) as shell:
        return int(shell.stdout.readline())

def hang(path, *pids):
    note(path, *pids)
    threading.Event().wait()

@app.task("completes", prefix=False)
def completes(path):
    note(path, start_child(), start_orphan())

@app.task("hangs", prefix=False)
def hangs(path):
    hang(path, start_child(), start_orphan())

@app.task("crashes", prefix=False)
def crashes(path):
    note(path, start_orphan())
    os._exit(1)

@app.task("awaits_thread", prefix=False)
async def awaits_thread(path):
    await asyncio.to_thread(hang, path, os.getpid(), start_orphan())
"""


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    """Has a worker with one child process."""
    functions = tmp_path_factory.mktemp("leftovers") / "functions.py"
    functions.write_text(FUNCTIONS)
    with Server() as server, running(server, sys.executable, "-m", "hive_orchestration", "worker", functions):
        yield server


@pytest.fixture
def start(node, tmp_path):
    """Starts a task, and returns its id and those of its processes."""
    started = []

    def start_task(name, pool):
        path = tmp_path / name
        task = node.client.create_task(name, {"path": str(path)}, resources={pool: 1}, max_attempts=1)
        eventually(path.exists, "the task has started its processes")
        pids = [int(pid) for pid in path.read_text().split()]
        started.extend(pids)
        return task, pids

    yield start_task
    for pid in filter(is_alive, started):
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)


@pytest.mark.parametrize("pool", ["gpus", "seats"])  # a child of its own, and a reused one
@pytest.mark.parametrize("name", ["hangs", "awaits_thread", "crashes"])
@pytest.mark.sampled
def test_a_stopped_task_ends_with_its_processes_and_spares_earlier_daemons(node, start, name, pool):
    earlier, daemons = start("completes", pool)
    assert ended_task(node, earlier)["state"] == "completed"
    task, pids = start(name, pool)
    if name != "crashes":
        node.client.cancel_task(task)
    assert ended_task(node, task)["state"] == ("failed" if name == "crashes" else "canceled")
    assert not any(map(is_alive, pids))
    assert all(map(is_alive, daemons))


@pytest.mark.parametrize("is_canceled", [True, False])
def test_a_thread_keeps_the_gpu_only_if_its_async_task_was_stopped(is_canceled):
    has_begun, may_end = threading.Event(), threading.Event()

    def train():
        has_begun.set()
        may_end.wait()

    def has_thread_ended():
        return may_end.is_set()

    async def first():
        job = asyncio.get_running_loop().run_in_executor(None, train)
        if is_canceled:
            await job

    with Server(environment={"HIVE_TASKS_CANCEL_GRACE_MS": "1"}) as server:
        client, app = server.client, new_app(url=server.url, slots=2, resources={"gpus": ["a"]})
        app.task("first", prefix=False)(first)
        app.task("second", prefix=False)(has_thread_ended)
        with app:
            try:
                task = client.create_task("first", resources={"gpus": 1})
                assert has_begun.wait(SECONDS)
                second = client.create_task("second", resources={"gpus": 1})
                if is_canceled:
                    client.cancel_task(task)
                    assert ended_task(server, task)["state"] == "canceled"
                    assert f"has not yet stopped {task}" in hivectl(server, "task", "explain", second)
                    may_end.set()
                assert client.get_task(second, wait=SECONDS).result is is_canceled
                assert client.get_task(second).attempt == 1
            finally:
                may_end.set()
