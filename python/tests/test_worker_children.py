"""What the children of process mode inherit, and what happens when they end."""

import atexit
import contextlib
import json
import logging
import os
import socket
import sqlite3
import subprocess
import sys
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from unprefixed import new_app, task
from waiting_for import SECONDS, eventually

from hive_orchestration import Context, InvalidArgumentError, Worker, create_task, get_client, get_task
from hive_orchestration.worker import child

APP = """
import atexit, os, socket
from pathlib import Path
from hive_orchestration import Hive, create_task, set_client, Client

database = socket.socket()
database.bind(("127.0.0.1", 0))
hooks = []
atexit.register(Path(f"exited-{os.getpid()}").touch)

@Hive("shop").task(prefix=False)
def describe():
    print("captured")
    return {"pid": os.getpid(), "port": database.getsockname()[1], "hooks": hooks, "child": create_task("unused")}

def around(ctx):
    hooks.append("around")
    yield

def new_worker():
    worker = Hive("shop", tasks=[describe], processes=1, tasks_per_process_max=1, capture_output=True)
    worker.around_task(around)
    return worker
"""
SUBMIT = """
    import json
    set_client(Client(os.environ.pop("HIVE_URL")))
    with worker:
        handles = [describe.submit() for _ in range(2)]
        print(json.dumps([[one.task_id, one.result(timeout=60)] for one in handles]), file=open("results", "w"))
"""


def run_script(folder, text):
    (folder / "script.py").write_text(text)
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    command = [sys.executable, "script.py"]
    return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, timeout=90, check=False)


def check_spawned(folder, results, hooks):
    """Each child has imported the program, run its hooks, reached the node, and run its exit handlers."""
    assert len({result["pid"] for _, result in results}) == 2
    for task_id, result in results:
        assert result["hooks"] == hooks
        assert get_task(result["child"]).task_type == "unused"
        assert get_client().get_task_logs(task_id) == "captured\n"
        assert (folder / f"exited-{result['pid']}").exists()


@pytest.mark.parametrize(
    ("setup", "hooks"),
    [
        ('worker = new_worker()\nworker.on_start(lambda: hooks.append("start"))\nGUARD', ["start"]),
        ("GUARD\n    worker = new_worker()", []),
        ("worker = new_worker()\nGUARD\n    worker.around_task(around)", ["around"]),
    ],
    ids=["global worker", "worker under the guard", "hook under the guard"],
)
@pytest.mark.sampled
def test_spawned_children_import_a_script_themselves(hive_server, tmp_path, setup, hooks):
    ended = run_script(tmp_path, APP + setup.replace("GUARD", 'if __name__ == "__main__":') + SUBMIT)
    assert ended.returncode == 0, ended.stderr
    check_spawned(tmp_path, json.loads((tmp_path / "results").read_text()), [*hooks, "around"])


FAILING = """
from hive_orchestration import Hive, TaskFailedError

app = Hive("shop", processes=1)

class Declined(Exception): ...

@app.task(max_attempts=1)
def pay():
    raise Declined

if __name__ == "__main__":
    with app:
        try:
            pay.submit().result(timeout=60)
        except TaskFailedError as failure:
            print(failure.error_type)
"""


@pytest.mark.long
def test_an_exception_of_the_script_keeps_its_type_in_a_spawned_child(hive_server, tmp_path):
    ended = run_script(tmp_path, FAILING)
    assert ended.stdout == "__main__.Declined\n", ended.stderr


@pytest.mark.long
def test_the_command_line_spawns_children_with_connections_of_their_own(hive_server, tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as database:
        connect = f"database = socket.create_connection({database.getsockname()})\n"
        (tmp_path / "app.py").write_text(APP + connect + "worker = new_worker()\n")
        command = [sys.executable, "-m", "hive_orchestration", "worker", "app"]
        environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
        with subprocess.Popen(command, cwd=tmp_path, env=environment, stderr=subprocess.PIPE, text=True) as worker:
            try:
                ended = [get_task(create_task("describe"), wait=3 * SECONDS) for _ in range(2)]
            finally:
                worker.terminate()
                log = worker.communicate()[1]
    assert "WARNING" not in log
    assert ended[0].result["port"] != ended[1].result["port"]
    check_spawned(tmp_path, [(one.id, one.result) for one in ended], ["around"])


@pytest.mark.long
def test_a_script_without_a_guard_is_told_to_add_one(hive_server, tmp_path):
    ended = run_script(tmp_path, APP + "new_worker().run()")
    assert ended.returncode == 1
    assert 'start the worker under if __name__ == "__main__"' in ended.stderr


def test_a_function_that_no_child_can_import_is_refused_at_the_start():
    def local():
        pass

    with pytest.raises(InvalidArgumentError, match=r"cannot import a task function.*local.*top level of a module"):
        new_app(tasks=[local], processes=1).start()
    with pytest.raises(InvalidArgumentError, match=r'"fork" or "spawn".*start_method'):
        Worker(processes=1, start_method="clone")
    with pytest.raises(InvalidArgumentError, match="cannot import a task function"):
        Worker(tasks=[task(local)], processes=1).start()


@task
def nothing():
    pass


def test_each_inherited_connection_gets_one_warning(hive_server, tmp_path, caplog, request):
    worker = Worker(tasks=[nothing], processes=2, start_method="fork", tasks_per_process_max=1)
    with contextlib.ExitStack() as files:
        server = files.enter_context(socket.create_server(("127.0.0.1", 0)))
        *shared, reopened = (files.enter_context(socket.create_connection(server.getsockname())) for _ in range(3))
        worker.on_start(reopened.close)
        datagrams = files.enter_context(socket.socket(type=socket.SOCK_DGRAM))
        datagrams.connect(server.getsockname())
        pair = [files.enter_context(end) for end in socket.socketpair()]
        files.enter_context(contextlib.closing(sqlite3.connect(tmp_path / "db"))).execute("create table rows (a)")
        nothing.submit()  # opens a connection to the node
        socket.setdefaulttimeout(5)
        request.addfinalizer(lambda: socket.setdefaulttimeout(None))
        with worker:
            for _ in range(3):
                nothing.submit().result(timeout=SECONDS)
        found = [record.args for record in caplog.records if "open before the fork" in record.msg]
        numbers = [number for _, number, _ in found]
        peer = "{}:{}".format(*server.getsockname())
        assert [one for one in found if one[2] == peer] == [("a socket", one.fileno(), peer) for one in shared]
        assert not {one.fileno() for one in (server, datagrams, *pair)}.intersection(numbers)
        assert [kind for kind, _, peer in found if peer == str(tmp_path / "db")] == ["an SQLite connection"]
        assert not [peer for _, _, peer in found if hive_server.url.endswith(peer)]
        assert all(os.get_blocking(one.fileno()) for one in shared)
    warning = next(record for record in caplog.records if "open before the fork" in record.msg)
    assert warning.levelno == logging.WARNING
    assert 'start_method="spawn"' in warning.getMessage()


def test_a_child_runs_its_own_exit_handlers_and_no_inherited_one(hive_server, tmp_path, request):
    app = new_app(processes=1, start_method="fork", tasks_per_process_max=2)
    kept = []

    @app.task
    def register(number: int):
        atexit.register((tmp_path / f"own-{number}").touch)
        kept.append(tempfile.TemporaryDirectory(dir=tmp_path))

    inherited = atexit.register((tmp_path / "inherited").touch)
    request.addfinalizer(lambda: atexit.unregister(inherited))
    with tempfile.TemporaryDirectory(dir=tmp_path) as folder:
        with app:
            for number in range(3):
                register.submit(number).result(timeout=SECONDS)
        assert {path.name for path in tmp_path.iterdir()} == {"own-0", "own-1", "own-2", Path(folder).name}


def test_a_replaced_child_finishes_its_threads_while_the_next_task_runs(hive_server, tmp_path, monkeypatch):
    monkeypatch.setattr(child, "THREADS_SECONDS", SECONDS)
    app = new_app(processes=1, start_method="fork", tasks_per_process_max=1)
    pool = ThreadPoolExecutor(1)

    def send(name):
        eventually((tmp_path / "go").exists, "the next task has run")
        (tmp_path / name).touch()

    @app.task
    def hand_over():
        threading.Thread(target=send, args=["thread"]).start()
        for name in ("running", "queued"):
            pool.submit(send, name)
        atexit.register(lambda: (tmp_path / "seen").write_text(" ".join(sorted(os.listdir(tmp_path)))))

    @app.task
    def release():
        (tmp_path / "go").touch()

    with app:
        hand_over.submit().result(timeout=SECONDS)
        release.submit().result(timeout=SECONDS)
    assert (tmp_path / "seen").read_text() == "go queued running thread"


@pytest.mark.parametrize("is_for_one_task", [False, True])
def test_a_thread_that_never_ends_is_named_and_dropped(hive_server, tmp_path, monkeypatch, is_for_one_task):
    monkeypatch.setattr(child, "THREADS_SECONDS", 0.01)
    monkeypatch.setattr(child, "_ONE_TASK_THREADS_SECONDS", 0.01)
    (tmp_path / "memory.limit_in_bytes").touch()
    app = new_app(processes=1, start_method="fork", cgroup=str(tmp_path), resources={"memory": "1GiB"})

    @app.task(resources={"memory": "32MiB"} if is_for_one_task else None)
    def leave():
        logging.root.addHandler(logging.FileHandler(tmp_path / "log"))
        threading.Thread(target=threading.Event().wait, name="poller").start()
        atexit.register((tmp_path / "exited").touch)
        return 1

    with app:
        assert leave.submit().result(timeout=SECONDS) == 1
    assert "threads=poller" in (tmp_path / "log").read_text()
    assert (tmp_path / "exited").exists()


@pytest.mark.parametrize("is_durable", [False, True])
@pytest.mark.long
def test_an_attempt_fails_if_a_subprocess_was_killed_for_memory(hive_server, tmp_path, is_durable):
    """A folder stands for a cgroup of version 1, and the task writes there what the kernel would."""
    (tmp_path / "memory.limit_in_bytes").touch()
    app = new_app(processes=1, start_method="fork", cgroup=str(tmp_path), resources={"memory": "1GiB"})

    def count_lines():
        for group in tmp_path.glob("hive-*"):
            (group / "memory.oom_control").write_text("oom_kill_disable 0\nunder_oom 0\noom_kill 1\n")
        return 0

    @(app.workflow if is_durable else app.task)(resources={"memory": "32MiB"}, max_attempts=1)
    def pipeline(ctx: Context):
        return ctx.step("count", count_lines) if is_durable else count_lines()

    with app:
        task_id = pipeline.submit().task_id
        eventually(lambda: (seen := get_task(task_id)).is_final or seen.is_parked, "the attempt has ended")
    ended = get_task(task_id)
    assert (ended.state, ended.is_parked) == (("scheduled", True) if is_durable else ("failed", False))
    assert ended.message.endswith("out of memory: killed at its limit of 32MiB")
    assert not any(entry.outcome for entry in get_client().get_journal(task_id))
