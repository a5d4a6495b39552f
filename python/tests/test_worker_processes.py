"""Process mode."""

import asyncio
import ctypes
import os
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest
from unprefixed import new_app, task
from waiting_for import SECONDS, eventually, is_alive

from hive_orchestration import (
    Context,
    InternalError,
    InvalidArgumentError,
    TaskFailedError,
    Worker,
    create_task,
    get_client,
    get_task,
    wait_all,
)
from hive_orchestration.worker.channel import framed
from hive_orchestration.worker.processes import _Process


@task
def own_pid():
    return os.getpid()


def test_functions_run_in_reused_children_with_their_context(hive_server):
    app = new_app(tasks=[own_pid], processes=2, start_method="fork")

    @app.task
    def large(size: int):
        return "x" * size

    @app.task(run_timeout=60)
    async def describe(ctx: Context, text: str):
        await asyncio.sleep(0)
        ctx.log("out")
        ctx.progress(0.5, "half")
        return [len(text), ctx.attempt, 0 < ctx.seconds_left <= 60, own_pid.function() != parent]

    parent = os.getpid()
    plan = new_app().plan()
    plan.call(describe, plan.call(large, 900_000))
    with app:
        pids = set(wait_all([own_pid.submit() for _ in range(50)], SECONDS))
        step = get_client().get_plan_steps(plan.submit().plan_id)[1]
        ended = get_task(step.id, wait=SECONDS)
    assert len(pids) in (1, 2)
    assert not any(map(is_alive, pids))
    assert (ended.result, ended.progress_message) == ([900_000, 1, True, True], "half")
    assert get_client().get_task_logs(step.id) == "out\n"


def test_a_hung_function_is_killed_with_its_subprocesses_at_its_timeout(hive_server):
    app = new_app(tasks=[own_pid], processes=1, start_method="fork", kill_grace=0.1)

    @app.task(run_timeout=2, max_attempts=1)
    def hang(ctx: Context):
        with subprocess.Popen(["sleep", "600"]) as sleeper:
            ctx.log(f"{os.getpid()} {sleeper.pid}")
            ctypes.PyDLL(None).sleep(600)  # keeps the GIL

    with app:
        task_id = hang.submit().task_id
        assert get_task(task_id, wait=SECONDS).reason == "run_timeout"
        pids = [int(word) for word in get_client().get_task_logs(task_id).split()]
        assert own_pid.submit().result(SECONDS) != pids[0]
        eventually(lambda: not any(map(is_alive, pids)), "both processes are gone")


def test_a_function_that_keeps_the_gil_does_not_starve_the_heartbeat(hive_server):
    app = new_app(processes=1, start_method="fork", grace=1)

    @app.task
    def keeps_the_gil(ctx: Context):
        time.sleep(0.1)
        ctx.log("ends the open claim")
        ctypes.PyDLL(None).sleep(3)
        return ctx.attempt

    with app:
        assert keeps_the_gil.submit().result(SECONDS) == 1


def test_a_crash_fails_only_its_task(hive_server):
    app = new_app(tasks=[own_pid], processes=1, start_method="fork")

    @app.task(max_attempts=1)
    def crash(code: int):
        if os.fork() == 0:
            time.sleep(600)  # must not keep the connection to the parent open
        if code:
            os._exit(code)
        os.kill(os.getpid(), signal.SIGKILL)

    with app:
        for code, message in ((3, "exited with code 3"), (0, "killed by signal 9")):
            with pytest.raises(TaskFailedError, match=message):
                crash.submit(code).result(SECONDS)
        idle = own_pid.submit().result(SECONDS)
        os.kill(idle, signal.SIGKILL)
        eventually(lambda: not is_alive(idle), "the idle child is dead")
        assert get_task(own_pid.submit().task_id, wait=SECONDS).attempt == 1


def test_a_child_that_dies_before_it_reads_a_task_costs_no_attempt(hive_server):
    with new_app(tasks=[own_pid], processes=1):
        idle = own_pid.submit().result(SECONDS)
        os.kill(idle, signal.SIGSTOP)
        task_id = own_pid.submit().task_id
        eventually(lambda: get_task(task_id).state == "running", "the task is on its way to the child")
        os.kill(idle, signal.SIGKILL)
        ended = get_task(task_id, wait=SECONDS)
    assert (ended.state, ended.attempt) == ("completed", 1)


def test_a_child_is_replaced_after_so_many_tasks(hive_server):
    with new_app(tasks=[own_pid], processes=1, tasks_per_process_max=2):
        pids = [own_pid.submit().result(SECONDS) for _ in range(5)]
    assert [pids.index(pid) for pid in pids] == [0, 0, 2, 2, 4]


@pytest.mark.long
def test_a_child_is_replaced_above_its_memory_bound(hive_server):
    with open("/proc/self/statm") as sizes:
        resident = int(sizes.read().split()[1]) * os.sysconf("SC_PAGE_SIZE")
    app = new_app(processes=1, start_method="fork", process_memory_max=resident + 2**25)

    @app.task
    def use(size: int):
        return len(b"x" * size) and os.getpid()

    with app:
        pids = [use.submit(size).result(SECONDS) for size in (1, 1, 2**27, 1)]
    assert [pids.index(pid) for pid in pids] == [0, 0, 0, 3]


def test_a_failing_start_hook_keeps_the_worker_from_starting(hive_server):
    worker = Worker(tasks=[own_pid], processes=2, start_method="fork")
    worker.on_start(lambda: 1 / 0)
    with pytest.raises(InternalError, match="ZeroDivisionError"):
        worker.start()


def test_a_worker_that_can_start_no_more_children_ends(hive_server):
    app = new_app(processes=1, start_method="fork")

    @app.task(max_attempts=1)
    def kill_forker():
        os.kill(os.getppid(), signal.SIGKILL)
        os._exit(1)

    app.start()
    first = kill_forker.submit().task_id
    assert get_task(first, wait=SECONDS).state == "failed"
    second = kill_forker.submit().task_id
    with pytest.raises(InternalError, match="has died"):
        app.wait(SECONDS)
    assert not get_task(second).is_final


@pytest.mark.parametrize(
    ("options", "field"),
    [
        ({"processes": -1}, "processes"),
        ({"processes": 2, "slots": 3}, "slots"),
        ({"tasks_per_process_max": 5}, "tasks_per_process_max"),
        ({"processes": 1, "process_memory_max": "1G"}, "process_memory_max"),
        ({"grace": float("nan")}, "grace"),
    ],
)
def test_wrong_options_are_refused_by_name(options, field):
    with pytest.raises(InvalidArgumentError) as caught:
        Worker(**options)
    assert caught.value.field == field


PROGRAM = """
import os, sys, time
from hive_orchestration import Hive

app = Hive("shop", processes=int(sys.argv[1]), start_method="fork")

@app.task(prefix=False)
def nap(seconds):
    print(os.getpid(), flush=True)
    time.sleep(seconds)
    return "rested"

@app.task(prefix=False)
def fork():
    if os.fork() == 0:
        print(os.getpid(), flush=True)
    time.sleep(600)

app.run()
"""


def start_program(processes):
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    return subprocess.Popen([sys.executable, "-c", PROGRAM, str(processes)], env=environment, stdout=subprocess.PIPE)


@pytest.mark.long
def test_children_die_with_their_worker(hive_server):
    with start_program(1) as worker:
        create_task("nap", {"seconds": 600})
        child = int(worker.stdout.readline())
        worker.kill()
    eventually(lambda: not is_alive(child), "the child is dead")


@pytest.mark.long
def test_a_sigterm_to_every_process_still_drains(hive_server):
    with start_program(1) as worker:
        task_id = create_task("nap", {"seconds": 0.5})
        os.kill(int(worker.stdout.readline()), signal.SIGTERM)
        worker.terminate()
        assert worker.wait(SECONDS) == 0
    assert get_task(task_id).result == "rested"


@pytest.mark.long
def test_a_forked_child_does_not_keep_a_dead_worker_connected(hive_server):
    with start_program(0) as worker:
        task_id = create_task("fork")
        child = int(worker.stdout.readline())
        try:
            eventually(lambda: get_task(task_id).state == "running", "the task runs")
            worker.kill()
            worker.wait()
            files = [os.readlink(entry.path) for entry in os.scandir(f"/proc/{child}/fd") if int(entry.name) > 2]
            assert [name for name in files if name.startswith("socket:")] == []
        finally:
            os.kill(child, signal.SIGKILL)


@pytest.mark.parametrize("end", [_Process.kill, lambda process: process.end(0.0)], ids=["kill", "end"])
def test_a_child_that_stops_in_the_middle_of_its_list_of_hung_handlers_can_be_killed(end):
    children = []

    def fork(files):
        os.write(files[1], framed(b"[[], []]")[:-1])
        children.append(subprocess.Popen(["sleep", "600"], pass_fds=files, start_new_session=True))
        return children[0].pid

    process = _Process(SimpleNamespace(fork=fork, end=lambda _: None))
    with ThreadPoolExecutor() as threads:
        try:
            listed = threads.submit(process.list_hung)
            eventually(lambda: not process._stops.poll(0.0), "the parent waits for the rest")
            threads.submit(end, process).result(SECONDS)
            assert (listed.result(SECONDS), children[0].wait(SECONDS)) == ([], -signal.SIGKILL)
        finally:
            children[0].kill()
    process.renew()
