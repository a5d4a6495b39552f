"""Workers when something is slow, lost or too large."""

import asyncio
import re
import signal
import threading
import time
from pathlib import Path
from typing import Iterator, List

import pytest
from file_rig import Rig
from lossy_proxy import LossyProxy
from unprefixed import new_app, task
from waiting_for import SECONDS, eventually

from hive_orchestration import Context, TaskFailedError, Worker, get_client, wait_all
from hive_orchestration.client import set_client
from hive_orchestration.testing import Server


@pytest.fixture
def strict_server(monkeypatch: pytest.MonkeyPatch) -> Iterator[Server]:
    """A node that gives a worker up after 1.5 s of silence."""
    settings = {"HIVE_WORKERS_HEARTBEAT_INTERVAL_MS": "100", "HIVE_WORKERS_GRACE_MS": "1500"}
    with Server(environment=settings) as server:
        monkeypatch.setenv("HIVE_URL", server.url)
        set_client(None)
        yield server
        set_client(None)


def test_heartbeats_go_on_beside_a_blocked_loop_and_a_busy_thread(hive_server: Server) -> None:
    have_begun, may_end = threading.Barrier(3), threading.Event()

    @task
    async def blocks_the_loop() -> None:
        have_begun.wait(SECONDS)
        may_end.wait()

    @task
    def keeps_the_processor() -> None:
        have_begun.wait(SECONDS)
        while not may_end.is_set():
            pass

    functions = [blocks_the_loop, keeps_the_processor]
    with LossyProxy(hive_server.url) as proxy, Worker(url=proxy.url, slots=2, tasks=functions):
        try:
            for function in functions:
                function.submit()
            have_begun.wait(SECONDS)
            before = proxy.heard.count(b"/heartbeat")
            eventually(lambda: proxy.heard.count(b"/heartbeat") > before + 1, "two more heartbeats have come")
        finally:
            may_end.set()


@pytest.mark.long
def test_no_function_holds_up_the_heartbeat(strict_server: Server) -> None:
    app = new_app(slots=2)

    @app.task
    async def blocks_the_loop(ctx: Context) -> int:
        time.sleep(5)  # what nobody should do in async def
        return ctx.attempt

    @app.task
    def keeps_the_processor(ctx: Context) -> int:
        ends_at = time.monotonic() + 5
        while time.monotonic() < ends_at:
            pass
        return ctx.attempt

    with app:
        assert wait_all([blocks_the_loop.submit(), keeps_the_processor.submit()], SECONDS) == [1, 1]


@pytest.mark.long
def test_prefetched_tasks_that_arrive_after_the_grace_do_not_start(strict_server: Server) -> None:
    late: List[str] = []
    first_attempts: List[str] = []
    frozen, delivered, thawed = threading.Event(), threading.Event(), threading.Event()

    def freeze(answer: bytes) -> None:
        tasks = re.findall(r'"task_id":"([^"]+)","attempt":1,"session"', answer.decode())
        if len(tasks) >= 10 and not frozen.is_set():
            late.extend(tasks)
            frozen.set()
            delivered.wait(SECONDS)
        elif frozen.is_set():
            thawed.wait(SECONDS)

    with LossyProxy(strict_server.url) as proxy:
        proxy.on_answer = freeze
        app = new_app(url=proxy.url, slots=1)

        @app.task
        def short(ctx: Context, _: int) -> None:
            if ctx.attempt == 1:
                first_attempts.append(ctx.task_id)

        handles = short.map(range(150))
        with app:
            assert frozen.wait(SECONDS)
            deadline = time.monotonic() + SECONDS
            while get_client().get_task(late[-1])["status"] != "queued":
                assert time.monotonic() < deadline
            delivered.set()
            while late[0].encode() not in proxy.heard:
                assert time.monotonic() < deadline
            thawed.set()
            wait_all(handles, 3 * SECONDS)
    assert not set(late) & set(first_attempts)


def test_the_cpp_worker_starts_no_task_that_it_reads_after_the_grace(strict_server: Server, tmp_path: Path) -> None:
    client, attempts = strict_server.client, tmp_path / "attempts"
    with Rig([strict_server], tmp_path) as rig:
        worker = rig.start_worker()
        eventually(client.get_active_workers, "the worker has registered")
        worker.send_signal(signal.SIGSTOP)
        task = client.create_task("process", {"argv": ["sh", "-c", 'echo $HIVE_ATTEMPT >> "$0"', str(attempts)]})
        eventually(lambda: not client.get_active_workers(), "the node has given the worker up")
        lost = client.get_task(task).attempt
        worker.send_signal(signal.SIGCONT)
        eventually(lambda: client.get_task(task)["status"] == "completed", "the task has run")
    assert attempts.read_text() == f"{lost + 1}\n"


@pytest.mark.long
def test_short_tasks_do_not_wait_behind_a_long_one(hive_server: Server) -> None:
    long_may_end = threading.Event()

    def make(name: str) -> Worker:
        app = new_app(worker_name=name)

        @app.task("short", prefix=False)
        def short(number: int) -> str:
            return name

        @app.task("long", prefix=False)
        def long() -> str:
            long_may_end.wait(SECONDS)
            return name

        return app

    client = get_client()
    with make("first"):
        ids = client.create_tasks({"task_type": "short", "payload": {"number": number}} for number in range(500))
        assert client.get_task(ids[-1], wait=SECONDS).result == "first"  # it has seen by now that they are short
        ids = client.create_tasks([{"task_type": "long"}] + [{"task_type": "short", "payload": {"number": 1}}] * 20)
        with make("second"):
            assert {client.get_task(task_id, wait=SECONDS).result for task_id in ids[1:]} <= {"first", "second"}
            assert client.get_task(ids[0]).status == "running"
            long_may_end.set()


@pytest.mark.long
def test_reports_whose_answers_are_lost_are_told_again(hive_server: Server) -> None:
    with LossyProxy(hive_server.url) as proxy:
        app = new_app(url=proxy.url, slots=4)
        runs: List[int] = []

        @app.task
        def count(ctx: Context, number: int) -> int:
            ctx.log(f"line {number}")
            runs.append(number)
            return number

        with app:
            assert app.wait_active(SECONDS)
            for _ in range(5):
                handles = count.map(range(50))
                proxy.lose_answers(2)
                assert wait_all(handles, SECONDS) == list(range(50))
                assert {hive_server.client.get_task_logs(handle.task_id) for handle in handles} == {
                    f"line {number}\n" for number in range(50)
                }
        assert proxy.lost == 10
        assert sorted(runs) == sorted([*range(50)] * 5)  # none was run twice


@pytest.mark.parametrize("size", [3 * 2**19, 2**22], ids=["a task's limit", "a message's limit"])
def test_a_result_that_the_node_refuses_fails_its_task_alone(size: int, hive_server: Server) -> None:
    app = new_app(slots=4)

    @app.task
    def repeat(times: int) -> str:
        return "x" * times

    with app:
        small, large, other = repeat.map([10, size, 20])
        with pytest.raises(TaskFailedError, match="the node rejected the result") as failure:
            large.result(SECONDS)
        assert failure.value.task["attempt"] == 1
        assert (small.result(SECONDS), len(other.result(SECONDS))) == ("x" * 10, 20)


def test_a_task_whose_time_is_over_is_stopped(hive_server: Server) -> None:
    app = new_app()
    stopped = threading.Event()

    @app.task(run_timeout=2, max_attempts=1)
    async def endless() -> None:
        try:
            await asyncio.sleep(SECONDS)
        finally:
            stopped.set()

    with app, pytest.raises(TaskFailedError) as failure:
        endless.submit().result(SECONDS)
    assert failure.value.task["reason"] == "run_timeout"
    assert stopped.wait(SECONDS)


def test_large_results_reach_the_next_steps(hive_server: Server) -> None:
    app = new_app(slots=4)

    @app.task
    def make(size: int) -> str:
        return "x" * size

    @app.task
    def measure(ctx: Context, a: str, b: str) -> List[int]:
        return [len(a), len(b), len(ctx.inputs)]

    @app.task
    async def measure_async(a: str, b: str) -> List[int]:
        return [len(a), len(b)]

    plan = new_app().plan()
    parts = plan.call(make, 200_000), plan.call(make, 900_000)
    plan.call(measure, *parts)
    plan.call(measure_async, *parts)
    with app:
        created = plan.submit()
        assert get_client().get_execution_plan_status(created.plan_id, wait=SECONDS).status == "completed"
    results = {
        step.name: get_client().get_task(step.id).result for step in get_client().get_plan_steps(created.plan_id)
    }
    assert (results["measure"], results["measure_async"]) == ([200_000, 900_000, 2], [200_000, 900_000])
