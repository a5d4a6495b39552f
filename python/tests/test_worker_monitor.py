"""Workers that own their processes: heartbeats from outside the interpreter, exits, and fresh processes."""

import os
import re
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import Any

import pytest
from certificate_rig import make_authority, variables
from fake_node import FakeNode
from scripted_node import Script, assignment
from waiting_for import SECONDS, START_SECONDS, eventually, is_alive

from hive_orchestration import Client, create_task, get_client, get_task, set_client
from hive_orchestration.messages.exchange import get
from hive_orchestration.resources.descendants import _children_of
from hive_orchestration.testing import Server

APP = """
import asyncio, atexit, ctypes, logging, os, re, signal, subprocess, sys, threading, time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from hive_orchestration import Hive
from hive_orchestration.worker import exiting, watchdog

exiting.THREADS_SECONDS = 0.1
app = Hive("shop", slots=4, kill_grace=0.05)

exec(os.environ.get("AT_IMPORT", ""))

def note(name):
    with open(name, "a") as file:
        file.write(".")

@app.task
def pid() -> int:
    return os.getpid()

@app.task
def hang(name: str) -> None:
    with ThreadPoolExecutor() as executor:
        executor.submit(lambda: (note(name), threading.Event().wait()))

@app.task
async def hang_in_pool(name: str) -> None:
    loop = asyncio.get_running_loop()
    await loop.run_in_executor(ThreadPoolExecutor(), lambda: (note(name), threading.Event().wait()))

lock, pool = threading.Lock(), ThreadPoolExecutor(1)

@app.task
def hang_with_lock_and_pool(name: str) -> None:
    pool.submit(lambda: (lock.acquire(), note(name), threading.Event().wait())).result()

@app.task
def needs_lock(name: str) -> None:
    note(name)
    with lock:
        pass

@app.task
async def needs_pool(name: str) -> None:
    note(name)
    await asyncio.get_running_loop().run_in_executor(pool, int)

@app.task
def run_code(name: str, code: str) -> None:
    note(name)
    exec(code)

@app.task
def detach() -> int:
    return subprocess.Popen(["sleep", "600"], start_new_session=True).pid

@app.task
def call(name: str) -> None:
    subprocess.run(["sh", "-c", f"trap '' TERM; sleep 600 & echo $! > new; mv new {name}; wait"])

@app.task
def wait(ctx, name: str) -> str:
    note(name)
    while not Path("release").exists():
        ctx.raise_if_canceled()
        ctx.canceled.wait(0.05)
    return "released"

@app.task("job", prefix=False)
def hold(number: int = 0, name: str = "held") -> None:
    note(name)
    ctypes.PyDLL(None).open(b"pipe", os.O_RDONLY)  # keeps the lock until the test opens the other end

@app.task
async def hold_on_loop() -> None:
    hold()

@app.task
async def match(name: str) -> None:
    note(name)
    re.match("(a+)+$", "a" * 99 + "b")

@app.task
async def sleep(name: str) -> None:
    note(name)
    await asyncio.sleep(600)

@app.task
def sleep_on_thread(name: str) -> None:
    note(name)
    time.sleep(600)

@app.task
async def block(ctx, name: str) -> None:
    if ctx.attempt < 5:
        re.match("(a+)+$", "a" * 99 + "b") if name == "lock" else threading.Event().wait()

@app.workflow
def parse(ctx) -> int:
    return ctx.step("parse", lambda: ctypes.PyDLL(None).sleep(600) if ctx.attempt == 1 else 7, step_timeout=1)

@app.workflow
def order(ctx, name: str) -> None:
    with ctx.undo("refund", note, "refund"):
        ctx.step("charge", lambda: (note(name), threading.Event().wait()), step_timeout=1, max_attempts=1)

@app.workflow
def outlast(ctx, name: str) -> None:
    def work():
        note(name)
        while not Path("release").exists():
            threading.Event().wait(0.05)
        hold()

    ctx.step("work", work, step_timeout=2)

if __name__ == "__main__":
    if os.environ.get("NO_PROCESSES"):
        sys.executable = "/nowhere"
    app.run()
    exec(os.environ.get("AT_END", ""))
"""
COMMAND = ("-m", "hive_orchestration", "worker", "app")


class Program:
    """A running worker of ``APP``."""

    def __init__(self, folder: Path, process: subprocess.Popen) -> None:
        self.folder, self.process = folder, process

    def output(self) -> str:
        return (self.folder / "output").read_text()

    def await_start(self, task_type: str, name: str, code: str = "", **options: Any) -> str:
        task_id = create_task(task_type, {"name": name, **({"code": code} if code else {})}, **options)
        eventually((self.folder / name).exists, f"{name} has started", START_SECONDS)
        return task_id

    def hang(self, task_type: str, name: str, code: str = "") -> str:
        task_id = self.await_start(task_type, name, code)
        get_client().cancel_task(task_id, grace=0.001)
        return task_id

    def release_lock(self) -> None:
        os.close(os.open(self.folder / "pipe", os.O_WRONLY))


@contextmanager
def program(folder: Path, *words: str, prefix: tuple[str, ...] = (), **more: str) -> Iterator[Program]:
    (folder / "app.py").write_text(APP)
    os.mkfifo(folder / "pipe")
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path), **more}
    with (folder / "output").open("wb") as output:
        command = [*prefix, sys.executable, *words]
        process = subprocess.Popen(
            command, cwd=folder, env=environment, stdout=output, stderr=output, start_new_session=True
        )
    try:
        yield Program(folder, process)
    finally:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()
        print((folder / "output").read_text())


def worker_pid() -> int:
    return get_task(create_task("shop.pid"), wait=START_SECONDS).result


def workers() -> list[dict]:
    return get_client().blocking.send(get("/workers")).json()["workers"]


def is_blocked() -> bool:
    return any(one.get("is_blocked") for one in workers())


def test_run_exits_with_status_75_at_the_bound(hive_server, tmp_path) -> None:
    with program(tmp_path, "app.py") as worker:
        innocent = worker.await_start("shop.wait", "innocent")
        for number in range(4):
            worker.hang("shop.hang", str(number))
        eventually(lambda: "the worker pauses" in worker.output(), "the bound is reached")
        (tmp_path / "release").touch()
        assert worker.process.wait(SECONDS) == 75
    assert (get_task(innocent).result, get_task(innocent).attempt) == ("released", 1)


@pytest.mark.parametrize(
    ("at_import", "held"),
    [("logging.basicConfig()", "logging.root.handlers[0].lock"), ("", "logging._lock")],
    ids=["handler", "module"],
)
def test_a_task_that_hangs_inside_logging_does_not_stall_the_worker(hive_server, tmp_path, at_import, held) -> None:
    with program(tmp_path, "app.py", AT_IMPORT=at_import) as worker:
        code = f"{held}.acquire(); logging.root.setLevel('INFO'); note('locked'); threading.Event().wait()"
        worker.hang("shop.run_code", "logger", code)
        eventually((tmp_path / "locked").exists, "it has the lock")
        eventually(lambda: workers()[0].get("hung_handlers"), "the node knows")
        for number in range(3):
            worker.hang("shop.hang", str(number))
        assert worker.process.wait(START_SECONDS) == 75


@pytest.mark.parametrize(
    "words",
    [COMMAND, *(pytest.param(one, marks=pytest.mark.long) for one in [("app.py",), ("-m", "gevent.monkey", "app.py")])],
)
def test_an_idle_process_with_a_hung_thread_exits_on_sigterm(hive_server, tmp_path, words) -> None:
    with program(tmp_path, *words) as worker:
        worker.hang("shop.hang", "hung")
        eventually(lambda: "a handler is hung" in worker.output(), "it is hung")
        worker.process.terminate()
        assert worker.process.wait(SECONDS) == 0


@pytest.mark.parametrize(
    ("at_end", "status"),
    [("sys.exit(3)", 3), ("sys.exit()", 0), ("sys.exit('no')", 1), ("1 / 0", 1), ("raise KeyboardInterrupt", 130)],
)
def test_a_hung_thread_leaves_the_program_its_exit_status(hive_server, tmp_path, at_end, status) -> None:
    with program(tmp_path, "app.py", AT_END=at_end) as worker:
        worker.hang("shop.hang", "hung")
        eventually(lambda: "a handler is hung" in worker.output(), "it is hung")
        worker.process.terminate()
        assert worker.process.wait(SECONDS) == status


def test_an_exit_handler_that_hangs_does_not_keep_the_process(hive_server, tmp_path) -> None:
    at_import = "exiting.EXIT_SECONDS = 1; atexit.register(threading.Event().wait)"
    with program(tmp_path, "app.py", AT_IMPORT=at_import) as worker:
        worker.hang("shop.hang", "hung")
        eventually(lambda: "a handler is hung" in worker.output(), "it is hung")
        worker.process.terminate()
        assert worker.process.wait(SECONDS) == 0


@pytest.mark.long
def test_a_hung_job_of_the_programs_own_thread_pool_is_named(hive_server, tmp_path) -> None:
    with program(tmp_path, "app.py") as worker:
        task_id = worker.hang("shop.hang_in_pool", "hung")
        eventually(lambda: f"a handler is hung task={task_id}" in worker.output(), "it is named")


def test_the_command_imports_the_program_once(hive_server, tmp_path) -> None:
    at_import = "import random; random.seed(input()); os.mkdir('claimed'); print('imported', os.getpid())"
    shell = "sh", "-c", 'echo secret > input; exec "$@" < input', "sh"
    with program(tmp_path, *COMMAND, prefix=shell, AT_IMPORT=at_import) as worker:
        assert worker_pid() != worker.process.pid
        code = "assert random.random() == random.Random('secret').random()"
        assert get_task(worker.await_start("shop.run_code", "draw", code), wait=SECONDS).state == "completed"
        worker.process.terminate()
        assert worker.process.wait(SECONDS) == 0
        assert re.findall(r"imported (\d+)", worker.output()) == [str(worker.process.pid)]


@pytest.mark.parametrize(
    ("what", "code"),
    [
        ("a thread", "threading.Thread(target=time.sleep, args=[600]).start()"),
        pytest.param("a timer", "signal.alarm(3600)", marks=pytest.mark.long),
        pytest.param("a process", "helper = subprocess.Popen('cat', stdin=-1)", marks=pytest.mark.long),
        pytest.param("a file lock", "import fcntl; fcntl.lockf(f := open('f', 'w'), 2)", marks=pytest.mark.long),
    ],
)
def test_the_command_starts_a_fresh_process_if_a_fork_would_lose_something(hive_server, tmp_path, what, code) -> None:
    with program(tmp_path, *COMMAND, AT_IMPORT=code) as worker:
        fresh = worker_pid()
        assert _children_of(worker.process.pid) == {fresh}
        assert worker.output().count(f"because an import has left {what}") == 1


@pytest.mark.long
def test_a_fresh_process_does_not_run_other_code_under_the_same_version(hive_server, tmp_path) -> None:
    with program(tmp_path, *COMMAND, "--version=v1") as worker:
        for number, source in enumerate([APP, APP + "# edited"]):
            pid = worker_pid()
            (tmp_path / "app.py").write_text(source)
            worker.hang("job", f"blocker-{number}")
            eventually(lambda pid=pid: not is_alive(pid), "the process is killed")
        assert worker.process.wait(START_SECONDS) == 1
        assert "the module app has changed on disk, so a fresh worker process cannot run as version" in worker.output()


@pytest.mark.long
def test_the_command_starts_a_fresh_process_at_the_bound(hive_server, tmp_path) -> None:
    with program(tmp_path, *COMMAND, HIVE_WORKER_NAME="named") as worker:
        first = worker_pid()
        for number in range(4):
            worker.hang("shop.hang", str(number))
        eventually(lambda: "starting a fresh worker process" in worker.output(), "the first process has ended")
        assert worker_pid() != first
        assert worker.output().count("the worker has started name=named ") == 2


def named_waiters(worker: Program) -> list[str]:
    return sorted(re.findall(r"may be waiting for a hung handler task=(\S+)", worker.output()))


def worker_notices() -> list[str]:
    notices = get_client().blocking.send(get("/status")).json()["notices"]
    return [one["text"] for one in notices if one["kind"] == "worker"]


@pytest.mark.long
def test_waiters_of_a_hung_handler_are_named_and_a_cancel_gets_the_process_replaced(hive_server, tmp_path) -> None:
    words = *COMMAND, "--drain-timeout=1ms", "--slots=3"
    with program(tmp_path, *words, AT_IMPORT="watchdog.STAY_SECONDS = 0") as worker:
        first, holder = worker_pid(), worker.await_start("shop.hang_with_lock_and_pool", "holder")
        waiters = [worker.await_start(f"shop.{name}", name) for name in ("needs_lock", "needs_pool")]
        get_client().cancel_task(holder, grace=0.001)
        waiters.append(worker.await_start("shop.needs_lock", "third"))
        behind = create_task("shop.pid")
        eventually(lambda: named_waiters(worker) == sorted(waiters), "each is named once")
        assert re.search(f"hung_tasks={holder}: .*give it a timeout, cancel it, or restart", worker.output())
        assert all(f"in {name}\n" in worker.output() for name in ("needs_lock", "needs_pool"))
        assert "Tasks are waiting for a hung or blocked worker" in eventually(worker_notices, "there is a notice")[0]
        for task_id in waiters:
            get_client().cancel_task(task_id, grace=0.001)
        eventually(lambda: not is_alive(first), "the process has ended", START_SECONDS)
        assert get_task(behind, wait=START_SECONDS).state == "completed"
        assert (named_waiters(worker), worker_notices()) == (sorted(waiters), [])


@pytest.mark.long
def test_a_waiter_with_a_timeout_gets_the_process_replaced_and_succeeds_in_the_next(hive_server, tmp_path) -> None:
    with program(tmp_path, *COMMAND, "--drain-timeout=1ms", AT_IMPORT="watchdog.STAY_SECONDS = 0") as worker:
        holder = worker.await_start("shop.hang_with_lock_and_pool", "holder")
        waiter = worker.await_start("shop.needs_lock", "waiter", run_timeout=5, max_attempts=100, backoff=0.001)
        get_client().cancel_task(holder, grace=0.001)
        assert get_task(waiter, wait=START_SECONDS).state == "completed"
        assert f"a handler is hung task={waiter}" in worker.output()
        assert waiter not in named_waiters(worker)


@pytest.mark.long
def test_a_silent_task_beside_a_hung_handler_runs_once_and_then_the_process_ends(hive_server, tmp_path) -> None:
    with program(tmp_path, *COMMAND, "--drain-timeout=1ms", AT_IMPORT="watchdog.STAY_SECONDS = 0") as worker:
        first, silent = worker_pid(), worker.await_start("shop.run_code", "silent", "open('pipe').read()")
        worker.hang("shop.hang", "hung")
        eventually(lambda: named_waiters(worker) == [silent], "it is named")
        assert (worker_pid(), is_blocked()) == (first, False)
        worker.release_lock()
        eventually(lambda: not is_alive(first), "the process has ended", START_SECONDS)
        assert (get_task(silent).state, (tmp_path / "silent").read_text()) == ("completed", ".")
        assert "hung=1: one has not ended in time" in worker.output()


def test_the_command_refuses_an_import_that_replaces_threads(hive_server, tmp_path) -> None:
    at_import = "from gevent import monkey; monkey.patch_all()"
    with program(tmp_path, *COMMAND, AT_IMPORT=at_import) as worker:
        assert worker.process.wait(START_SECONDS) == 1
        assert "an import has replaced Python's threads" in worker.output()


@pytest.mark.parametrize(
    ("blocker", "innocent"),
    [
        ("job", "shop.wait"),
        ("job", "shop.sleep"),
        ("job", "shop.sleep_on_thread"),
        pytest.param("shop.match", "shop.sleep", marks=pytest.mark.long),
    ],
)
def test_the_command_replaces_a_process_that_a_hung_handler_blocks(hive_server, tmp_path, blocker, innocent) -> None:
    with program(tmp_path, *COMMAND) as worker:
        first, beside = worker_pid(), worker.await_start(innocent, "innocent")
        task_id = worker.hang(blocker, "blocker")
        eventually(lambda: not is_alive(first), "the process is killed")
        assert worker_pid() != first
        eventually(lambda: get_task(beside).attempt == 2, "the other task runs again")
        (killing,) = worker.output().split("killing the worker's process, which a hung handler blocks ")[1:]
        assert killing.startswith(f"task={task_id} type={blocker} attempt=1\n")
        assert "app.py" in killing


def test_a_thread_of_a_pool_gets_the_process_killed_once_all_tasks_are_hung(hive_server, tmp_path) -> None:
    with program(tmp_path, "app.py") as worker:
        worker.hang("shop.run_code", "blocker", "pool.submit(re.match, '(a+)+$', 'a' * 99 + 'b').result()")
        assert worker.process.wait(SECONDS) == -signal.SIGKILL


@pytest.mark.parametrize("end", ["killed", pytest.param("drained", marks=pytest.mark.long)])
def test_the_children_of_a_hung_handler_end_with_its_process(hive_server, tmp_path, end) -> None:
    shell = "sh", "-c", 'sleep 600 & echo $! > sibling; exec "$@"', "sh"
    with program(tmp_path, *COMMAND, prefix=shell) as worker:
        detached = get_task(create_task("shop.detach"), wait=START_SECONDS).result
        try:
            worker.hang("shop.call", "grandchild")
            eventually(lambda: "a handler is hung" in worker.output(), "it is hung")
            if end == "killed":
                worker.hang("shop.match", "blocker")
                eventually(lambda: "starting a fresh worker process" in worker.output(), "the first process has ended")
            else:
                worker.process.terminate()
                assert worker.process.wait(SECONDS) == 0
            eventually(lambda: not is_alive(int((tmp_path / "grandchild").read_text())), "the grandchild has ended")
            assert is_alive(detached)
            assert is_alive(int((tmp_path / "sibling").read_text()))
        finally:
            os.kill(detached, signal.SIGKILL)


@pytest.mark.long
@pytest.mark.parametrize("blocked", ["lock", "loop"])
def test_the_retries_of_a_blocker_do_not_end_the_same_task_each_time(hive_server, tmp_path, blocked) -> None:
    with program(tmp_path, *COMMAND) as worker:
        worker.await_start("shop.sleep", "innocent")
        blocker = create_task("shop.block", {"name": blocked}, max_attempts=5, run_timeout=1, backoff=0.001)

        def is_settled() -> bool:
            task = get_client().blocking.send(get(f"/tasks/{blocker}")).json()["status"]
            return task["state"] == "completed" or task.get("reason") == "waits_to_run_alone"

        eventually(is_settled, "the blocker has ended, or waits for the other task", START_SECONDS)
        assert len((tmp_path / "innocent").read_text()) <= 3


@pytest.mark.long
def test_a_step_that_blocks_the_process_costs_its_workflow_an_attempt(hive_server, tmp_path) -> None:
    with program(tmp_path, *COMMAND) as worker:
        task_id = create_task("shop.parse")
        assert get_task(task_id, wait=START_SECONDS).result == 7
        assert f"blocks task={task_id} type=shop.parse attempt=1 step=parse" in worker.output()
        assert "so its worker had to stop" in get_client().blocking.send(get(f"/tasks/{task_id}")).body.decode()


@pytest.mark.parametrize("words", [("app.py",), pytest.param(COMMAND, marks=pytest.mark.long)])
def test_an_undo_starts_only_when_the_process_of_its_hung_step_has_died(hive_server, tmp_path, words) -> None:
    at_import = """if True:
        from hive_orchestration.durable.drivers import steps
        steps._ABANDON_SECONDS = steps._LATE_SECONDS = 0.05
        app._override(slots=1)
        atexit.register(lambda: Path("refund").exists() or (note("exiting"), open("pipe").read()))
    """
    with program(tmp_path, *words, AT_IMPORT=at_import) as worker:
        task_id = worker.await_start("shop.order", "charge")
        eventually((tmp_path / "exiting").exists, "the process is exiting", START_SECONDS)
        (tmp_path / "other").mkdir()
        with program(tmp_path / "other", "app.py"):
            worker_pid()
            assert (get_task(task_id).status, get_task(task_id).attempt) == ("running", 1)
            worker.release_lock()
            ended = get_task(task_id, wait=START_SECONDS)
            assert (ended.state, ended.attempt, len(list(tmp_path.rglob("refund")))) == ("failed", 2, 1)
            assert len(list(tmp_path.rglob("charge"))) == (tmp_path / "charge").stat().st_size == 1
            assert not get_client().blocking.send(get(f"/tasks/{task_id}")).json()["status"].get("workers_lost")


@pytest.mark.long
def test_dev_replaces_a_blocked_process_and_still_reloads(tmp_path) -> None:
    flags = "--listen=127.0.0.1:0", "--http-listen=127.0.0.1:0"
    with program(tmp_path, "-m", "hive_orchestration", "dev", "app", *flags) as worker:
        try:
            url = eventually(lambda: re.search(r"http://[\d.:]+", worker.output()), "a node is there", START_SECONDS)[0]
            with closing(Client(url, token="")) as client:
                set_client(client)
                first = worker_pid()
                worker.hang("job", "blocker")
                eventually(lambda: not is_alive(first), "the process is killed")
                assert worker_pid() != first
                (tmp_path / "app.py").write_text(APP.replace("os.getpid()", "7"))
                eventually(lambda: worker_pid() == 7, "the new code runs", START_SECONDS)
        finally:
            set_client(None)
            worker.process.terminate()  # its node has a session of its own
            assert worker.process.wait(SECONDS) == 0


def test_run_as_process_1_is_ended_too(hive_server, tmp_path) -> None:
    container = ("unshare", "--user", "--map-root-user", "--pid", "--fork", "--mount-proc")
    if subprocess.run(["sh", "-c", " ".join([*container, "true"])], check=False, capture_output=True).returncode:
        pytest.skip("needs user namespaces")
    with program(tmp_path, "app.py", prefix=container) as worker:
        assert worker_pid() == 1
        worker.hang("job", "blocker")
        assert worker.process.wait(SECONDS) == signal.SIGRTMAX


def test_a_signal_to_all_processes_counts_once_and_a_second_one_stops_tasks(hive_server, tmp_path) -> None:
    with program(tmp_path, *COMMAND, "--drain-timeout=1h") as worker:
        task_id = worker.await_start("shop.wait", "started")
        os.killpg(worker.process.pid, signal.SIGINT)
        eventually(lambda: "the worker is draining" in worker.output(), "the worker drains")
        assert get_task(task_id).status == "running"
        worker.process.terminate()
        assert worker.process.wait(SECONDS) == 0
    assert get_task(task_id).status in ("pending", "queued")


@pytest.mark.parametrize("signals", [1, 2])
def test_a_held_lock_does_not_outlast_the_drain(hive_server, tmp_path, signals) -> None:
    with program(tmp_path, *COMMAND, f"--drain-timeout={'1ms' if signals == 1 else '1h'}") as worker:
        task_id = worker.await_start("shop.match", "holder")
        eventually(is_blocked, "the monitor stands in")
        for number in (signal.SIGTERM, signal.SIGINT)[:signals]:
            worker.process.send_signal(number)
        assert worker.process.wait(SECONDS) == 0
        assert f"which is blocked at the end of its drain task={task_id}" in worker.output()
    eventually(lambda: get_task(task_id).status in ("pending", "queued"), "the task is queued again")


@pytest.mark.parametrize("victim", ["command", pytest.param("worker", marks=pytest.mark.long)])
def test_the_command_and_its_worker_die_together(hive_server, tmp_path, victim) -> None:
    with program(tmp_path, *COMMAND) as worker:
        pid = worker_pid()
        os.kill(pid if victim == "worker" else worker.process.pid, signal.SIGKILL)
        assert worker.process.wait(SECONDS) == -signal.SIGKILL
        eventually(lambda: not is_alive(pid), "the worker has died")


def test_a_worker_without_a_monitor_has_no_further_process(hive_server, tmp_path) -> None:
    with program(tmp_path, "app.py", NO_PROCESSES="1") as worker:
        assert (worker_pid(), _children_of(worker.process.pid)) == (worker.process.pid, set())


def test_the_monitor_sends_heartbeats_only_while_the_worker_lives_and_runs(tmp_path) -> None:
    script, heartbeats = Script(), []

    def answer(action, place, body):
        if place != "heartbeat":
            return script(action, place, body)
        heartbeats.append(bool(body.get("is_blocked")))
        return 200, {"ended": []}

    with FakeNode(answer) as node, program(tmp_path, "app.py", HIVE_URL=node.url) as worker:
        eventually(lambda: len(heartbeats) > 2, "the worker knows the node", START_SECONDS)
        (monitor,) = _children_of(worker.process.pid)
        script.claims.put([assignment(1)])
        eventually(lambda: sum(heartbeats) > 2, "the monitor stands in")
        assert status_of(monitor, "VmRSS") < 15_000
        os.kill(worker.process.pid, signal.SIGSTOP)
        os.waitid(os.P_PID, worker.process.pid, os.WSTOPPED)
        count = len(heartbeats)
        (stand_in,) = _children_of(monitor)
        sleeps = status_of(stand_in, "voluntary_ctxt_switches")
        eventually(lambda: status_of(stand_in, "voluntary_ctxt_switches") > sleeps + 25, "it has looked many times")
        assert len(heartbeats) <= count + 1
        worker.process.kill()
        eventually(lambda: not is_alive(monitor) and not is_alive(stand_in), "the monitor has ended")


def test_the_monitor_sends_the_results_of_the_process_that_it_kills(tmp_path) -> None:
    """The worker's own request gets no answer, so it cannot know that the node has the result."""
    script, results, is_over = Script(), [], threading.Event()

    def answer(action, place, body):
        if place == "heartbeat":
            return 200, {"ended": [{"task_id": "task-2", "attempt": 1}] * (tmp_path / "held").exists()}
        if place == "reports" and (completed := [one["task_id"] for one in body["reports"] if "completed" in one]):
            results.append((completed, "prefetch" not in body))
            if "prefetch" in body:  # only the worker asks for tasks
                is_over.wait(START_SECONDS)
        return script(action, place, body)

    with FakeNode(answer) as node, program(tmp_path, "app.py", HIVE_URL=node.url) as worker:
        script.claims.put([{**assignment(1), "spec": {"type": "shop.pid"}}])
        eventually(lambda: results, "the first task has ended", START_SECONDS)
        script.claims.put([assignment(2)])
        assert worker.process.wait(SECONDS) == -signal.SIGKILL
        eventually(lambda: (["task-1"], True) in results, "the monitor has reported")
        is_over.set()


@pytest.mark.parametrize("has_dead_url", [False, True])
def test_a_blocked_worker_keeps_its_tasks_through_a_restart_of_the_node(tmp_path, has_dead_url) -> None:
    with Server(environment={"HIVE_WORKERS_GRACE_MS": "10000"}) as server, Server() as dead:
        dead.kill()
        set_client(server.client)
        urls = ",".join([dead.url] * has_dead_url + [server.url])
        try:
            with program(tmp_path, "app.py", HIVE_URL=urls) as worker:
                tasks = worker.await_start("shop.wait", "innocent"), worker.await_start("job", "holder")
                eventually(is_blocked, "the monitor stands in")
                server.kill()
                server.start()
                eventually(is_blocked, "the monitor has a new session")
                (tmp_path / "release").touch()
                worker.release_lock()
                ended = [get_task(one, wait=SECONDS) for one in tasks]
                assert [(one.state, one.attempt) for one in ended] == [("completed", 1)] * 2
        finally:
            set_client(None)


@pytest.mark.long
def test_the_monitor_kills_a_blocked_worker_only_when_a_node_can_take_its_results(tmp_path) -> None:
    with Server(environment={"HIVE_WORKERS_GRACE_MS": "10000"}) as server:
        set_client(server.client)
        try:
            with program(tmp_path, "app.py", HIVE_URL=server.url) as worker:
                create_task("shop.outlast", {"name": "began"})
                eventually((tmp_path / "began").exists, "the step has started", START_SECONDS)
                server.kill()
                (tmp_path / "release").touch()
                eventually(lambda: "blocks the worker's process" in worker.output(), "the blocker is overdue")
                assert worker.process.poll() is None
                server.start()
                assert worker.process.wait(SECONDS) == -signal.SIGKILL
        finally:
            set_client(None)


def test_the_monitor_returns_the_tasks_that_have_not_started(tmp_path) -> None:
    """Tasks 2 and 3 have slots but wait for the event loop, 4 waits for a slot, and 5 is in an unread answer."""
    script, unread = Script(), []

    def sleep(number: int) -> dict:
        return {**assignment(number), "spec": {"type": "shop.sleep", "payload": {"name": f"sleep-{number}"}}}

    def answer(action, place, body):
        if place == "heartbeat":
            return 200, {"ended": []}
        if place == "claim" and "max" not in body:  # only the worker limits its claims
            return 200, {"tasks": [one for one in unread if one["task_id"] not in returned()]}
        return script(action, place, body)

    def returned() -> list[str]:
        return sorted(one["task_id"] for one in script.reports if one.get("returned", {}).get("is_untouched"))

    with FakeNode(answer) as node, program(tmp_path, *COMMAND, "--slots=3", HIVE_URL=node.url) as worker:
        script.claims.put([{**assignment(1), "spec": {"type": "shop.hold_on_loop"}}, *map(sleep, (2, 3, 4))])
        eventually((tmp_path / "held").exists, "the lock is held", START_SECONDS)
        unread.append(sleep(5))
        eventually(lambda: set(returned()) == {f"task-{number}" for number in (2, 3, 4, 5)}, "they are returned")
        worker.release_lock()
        eventually(lambda: script.completed() == ["task-1"], "the holder has ended")

        def started() -> list[str]:
            if script.claims.empty():  # the worker returns the answer to a claim that it has sent before the silence
                script.claims.put([sleep(6), sleep(7), sleep(8)])
            return sorted(one.name for one in tmp_path.glob("sleep-*"))

        eventually(lambda: len(started()) >= 3, "all slots are free again")
        assert started() == ["sleep-6", "sleep-7", "sleep-8"]


def status_of(pid: int, field: str) -> int:
    return int(Path(f"/proc/{pid}/status").read_text().partition(f"\n{field}:")[2].split()[0])


@pytest.mark.long
@pytest.mark.parametrize("has_token", [False, True])
def test_a_task_may_hold_the_lock_beside_a_hung_one_also_over_tls(tmp_path, monkeypatch, has_token) -> None:
    with Server(environment=make_authority(tmp_path)) as server:
        for name, value in {**variables(tmp_path, "admin"), "HIVE_URL": server.url}.items():
            monkeypatch.setenv(name, value)
        set_client(None)
        try:
            secret = get_client().create_token("works", "worker").secret
            token = {"HIVE_TOKEN": secret, "HIVE_CLIENT_TLS_CERTIFICATE": ""}
            with program(tmp_path, "app.py", **(token if has_token else {})) as worker:
                hung = worker.await_start("shop.hang", "hung")
                holder = worker.await_start("job", "holder")
                get_client().cancel_task(hung, grace=0.001)
                eventually(lambda: f"blocks the worker's process task={holder}" in worker.output(), "it is named")
                worker.release_lock()
                assert (get_task(holder, wait=SECONDS).state, get_task(holder).attempt) == ("completed", 1)
        finally:
            set_client(None)
