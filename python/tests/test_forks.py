"""Processes that fork, as multiprocessing does."""

import os
import signal
import subprocess
import sys
import threading
from typing import Any, List, Tuple

import pytest
from fake_node import FakeNode, run_program

from hive_orchestration.client.handles import Handle
from hive_orchestration.testing import Server

SECONDS = 10.0

pytestmark = pytest.mark.skipif(not hasattr(os, "fork"), reason="there is no fork")

UNNAMED_WORKERS = """
import multiprocessing
from hive_orchestration import Hive

app = Hive("shop")

@app.task(prefix=False)
def nothing() -> None: ...

def work() -> None:
    app.start()
    assert app.wait_active(10)
    app.drain()
    app.wait()

children = [multiprocessing.get_context("fork").Process(target=work) for _ in range(2)]
for child in children:
    child.start()
for child in children:
    child.join()
"""


def test_a_worker_without_a_name_is_another_one_in_each_process() -> None:
    registered: List[Any] = []

    def answer(action: str, place: str, body: Any) -> Tuple[int, Any]:
        if place == "sessions":
            registered.append(body)
            return 201, {"session_id": "s", "grace_ms": 2000}
        return 200, {"tasks": [], "is_draining": True}

    with FakeNode(answer) as node:
        run_program(UNNAMED_WORKERS, node.url)
    first, second = registered
    assert first["name"] != second["name"]
    assert first["incarnation"] != second["incarnation"]


CHILDREN_OF_A_TASK = """
import multiprocessing, time
from hive_orchestration import Hive

app = Hive("shop")

@app.task(prefix=False)
def end_children() -> list:
    codes = []
    for pause in [0.0] * 20 + [0.1]:
        child = multiprocessing.get_context("fork").Process(target=time.sleep, args=(30,))
        child.start()
        time.sleep(pause)
        child.terminate()
        child.join(3)
        codes.append(child.exitcode)
        child.kill()
    return codes

app.run()
"""


@pytest.mark.long
def test_a_task_can_end_the_processes_that_it_starts(hive_server: Server) -> None:
    environment = {**os.environ, "HIVE_URL": hive_server.url, "PYTHONPATH": os.pathsep.join(sys.path)}
    with subprocess.Popen([sys.executable, "-c", CHILDREN_OF_A_TASK], env=environment) as worker:
        task_id = hive_server.client.create_task("end_children")
        try:
            codes = Handle[List[int]](task_id, hive_server.client).result(30)
        finally:
            worker.terminate()
        assert worker.wait(SECONDS) == 0
    assert set(codes) == {-signal.SIGTERM}


FORK_WHILE_A_THREAD_CREATES = """
import os, signal, threading
from hive_orchestration import create_task, get_client

threading.Thread(target=create_task, args=("parent",), daemon=True).start()
get_client().get_status()  # answered once that is on its way
child = os.fork()
if child == 0:
    signal.alarm(5)
    create_task("child")
    os._exit(0)
assert os.waitpid(child, 0)[1] == 0
"""


@pytest.mark.long
def test_a_forked_process_creates_although_a_thread_of_its_parent_did() -> None:
    has_begun, may_end = threading.Event(), threading.Event()

    def answer(action: str, place: str, body: Any) -> Tuple[int, Any]:
        if place == "status":
            has_begun.wait(SECONDS)
            return 200, {}
        if body[0]["type"] == "parent":
            has_begun.set()
            may_end.wait(SECONDS)
        return 200, {"items": [{"task_id": "task-0000000000001", "state": "queued"}]}

    with FakeNode(answer) as node:
        try:
            run_program(FORK_WHILE_A_THREAD_CREATES, node.url)
        finally:
            may_end.set()


FORK_WITH_EVERYTHING = """
import os, signal, sys
from hive_orchestration import Context, Hive

app = Hive("shop", slots=2)

@app.task(prefix=False)
def double(number: int) -> int:
    return 2 * number

@app.task(prefix=False)
def fork(ctx: Context) -> int:
    child = os.fork()
    if child == 0:
        signal.alarm(5)
        ctx.log("x" * 5_000_000)  # more than waits for the node
        ctx.progress(0.5)
        os._exit(0)
    return os.waitpid(child, 0)[1]

with app:
    assert double.submit(1).result(10) == 2
    assert fork.submit().result(10) == 0
    child = os.fork()
    if child == 0:
        signal.alarm(5)
        assert double.submit(2).result(10) == 4
        sys.exit()  # leaves the block of the parent's worker
    assert os.waitpid(child, 0)[1] == 0
    assert double.submit(3).result(10) == 6
"""


@pytest.mark.long
def test_a_forked_process_submits_and_ends(hive_server: Server) -> None:
    run_program(FORK_WITH_EVERYTHING, hive_server.url)


FORK_WHILE_CONNECTING = """
import os, socket, ssl, sys, threading
from hive_orchestration.transport.http_connection import HttpConnection

kind, method = (ssl.SSLSocket, "do_handshake") if sys.argv[1] == "https" else (socket.socket, "connect")
sockets, has_begun = [], threading.Event()

def stall(self, *_):
    sockets.append(self.fileno())
    has_begun.set()
    threading.Event().wait()

setattr(kind, method, stall)
with socket.create_server(("127.0.0.1", 0)) as server:
    arguments = f"{sys.argv[1]}://127.0.0.1:{server.getsockname()[1]}", ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), 10
    threading.Thread(target=HttpConnection, args=arguments, daemon=True).start()
    assert has_begun.wait(10)
    if not os.fork():
        os._exit(os.path.exists(f"/dev/fd/{sockets[0]}"))
    assert (os.wait()[1], os.path.exists(f"/dev/fd/{sockets[0]}")) == (0, True)
"""


@pytest.mark.parametrize("scheme", ["http", "https"])
@pytest.mark.long
def test_a_child_does_not_keep_the_socket_that_another_thread_is_connecting(scheme: str) -> None:
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    subprocess.run([sys.executable, "-c", FORK_WHILE_CONNECTING, scheme], env=environment, timeout=60, check=True)
