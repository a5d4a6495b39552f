"""Workers against a real node."""

import asyncio
import signal
import subprocess
import sys
import threading
from pathlib import Path
from typing import Any, Dict

import pytest
from unprefixed import new_app, task
from waiting_for import eventually

from hive_orchestration import (
    Context,
    TaskError,
    TaskFailedError,
    Worker,
    create_task,
    current_context,
    get_async_event_bus,
    get_client,
)
from hive_orchestration.client.handles import Handle
from hive_orchestration.errors import InvalidArgumentError, TaskCanceledError
from hive_orchestration.testing import Server

SECONDS = 10.0


def result_of(task_id: str) -> Any:
    return Handle[Any](task_id, get_client()).result(SECONDS)


def test_plain_and_async_functions_return_results(hive_server: Server) -> None:
    app = new_app(capabilities=["python"], slots=2)

    @app.task("plain", prefix=False)
    def plain(script: str) -> Dict[str, str]:
        return {"ran": script, "thread": threading.current_thread().name}

    @app.task("async", prefix=False)
    async def in_loop(script: str) -> str:
        await asyncio.sleep(0)
        return threading.current_thread().name

    with app:
        assert result_of(create_task("plain", {"script": "a.py"}, required_capabilities=["python"]))["ran"] == "a.py"
        assert plain.submit("b.py").result(SECONDS)["thread"].startswith("hive-slot")
        assert in_loop.submit(script="c.py").result(SECONDS) == "hive-async"


def test_a_lone_payload_parameter_gets_it_whole(hive_server: Server) -> None:
    app = new_app()

    @app.task("echo", prefix=False)
    def echo(ctx: Context, payload: Any) -> Any:
        assert ctx is current_context()
        return [ctx.task_type, ctx.attempt, payload]

    with app:
        for payload in ({"a": [1, None, "ü"]}, [1, 2], "text", 0):
            assert result_of(create_task("echo", payload)) == ["echo", 1, payload]


def test_bytes_travel_both_ways(hive_server: Server) -> None:
    app = new_app()

    @app.task("reverse", prefix=False)
    def reverse(payload: bytes) -> bytes:
        return payload[::-1]

    with app:
        assert result_of(create_task("reverse", b"\x00\x01\xff")) == b"\xff\x01\x00"


def test_progress_and_logs_reach_the_node(hive_server: Server) -> None:
    app = new_app()
    may_end = threading.Event()

    @app.task("slow")
    def slow(ctx: Context) -> None:
        ctx.log("first")
        ctx.log("second\n")
        ctx.progress(0.5, "half")
        may_end.wait(SECONDS)

    with app:
        seen = hive_server.client
        handle = slow.submit()
        for event in get_async_event_bus().subscribe("task.progressed", task_id=handle.task_id, after="0"):
            assert event.task_id == handle.task_id
            break
        running = seen.get_task(handle.task_id)
        assert (running.status, running.progress, running.progress_message) == ("running", 0.5, "half")
        may_end.set()
        assert handle.result(SECONDS) is None
        assert seen.get_task_logs(handle.task_id) == "first\nsecond\n"


def test_a_failure_is_tried_again_and_told_with_its_traceback(hive_server: Server) -> None:
    app = new_app()

    @app.task(max_attempts=1)
    def broken(word: str) -> None:
        raise ValueError(word)

    @app.task
    def hopeless() -> None:
        raise TaskError("no use", is_retryable=False)

    with app:
        handle = broken.submit("no such word")
        with pytest.raises(TaskFailedError, match="ValueError: no such word") as failure:
            handle.result(SECONDS)
        assert failure.value.task["status"] == "failed"
        assert "in broken" in hive_server.client.get_task_logs(handle.task_id)
        with pytest.raises(TaskFailedError, match="no use") as failure:
            hopeless.submit().result(SECONDS)
        assert failure.value.task["attempt"] == 1


@pytest.mark.parametrize(
    ("payload", "told"),
    [
        ({}, "payload.path: is missing"),
        ({"path": "a", "colour": 1}, "payload.colour: is not a parameter"),
        ([1], "must be an object with the fields path, width"),
    ],
)
def test_a_payload_that_does_not_fit_fails_for_good(payload: Any, told: str, hive_server: Server) -> None:
    app = new_app()

    @app.task(prefix=False)
    def resize(path: str, width: int = 800) -> None: ...

    with app, pytest.raises(TaskFailedError) as failure:
        result_of(create_task("resize", payload))
    assert all(word in str(failure.value) for word in told.split(": "))
    assert failure.value.task["attempt"] == 1


class MuteError(Exception):
    def __str__(self) -> str:
        raise ValueError


class MuteTaskError(MuteError, TaskError): ...


def test_an_exception_that_cannot_be_told_fails_its_task_alone(hive_server: Server) -> None:
    app = new_app(slots=1)

    @app.task(max_attempts=1)
    def broken(is_task_error: bool) -> None:
        raise MuteTaskError("") if is_task_error else MuteError()

    with app:
        for is_task_error, told in ((False, "MuteError"), (True, "MuteTaskError")):
            with pytest.raises(TaskFailedError, match=f": {told}$"):
                broken.submit(is_task_error).result(SECONDS)


def test_workers_without_names_work_side_by_side(hive_server: Server) -> None:
    first, second = new_app(), new_app()
    first.add(print_nothing)
    second.add(result_of)
    with first, second:
        assert first.wait_active(SECONDS)
        assert second.wait_active(SECONDS)
        known = hive_server.client.get_active_workers()
        assert sorted(worker.name for worker in known) == sorted([first.name, second.name])


def test_a_coroutine_returned_by_mistake_is_no_result(hive_server: Server) -> None:
    app = new_app()

    async def inner() -> int:
        return 1

    @app.task
    def forgotten() -> Any:
        return inner()

    with app, pytest.raises(TaskFailedError, match="returned a coroutine: declare it as async def"):
        forgotten.submit().result(SECONDS)


def test_a_result_that_is_no_json_fails_for_good(hive_server: Server) -> None:
    app = new_app()

    @app.task
    def strange() -> Any:
        return {1, 2}

    with (
        app,
        pytest.raises(TaskFailedError, match="the result cannot be serialized as JSON: a set is not JSON serializable"),
    ):
        strange.submit().result(SECONDS)


def test_texts_that_are_no_unicode_do_no_harm(hive_server: Server) -> None:
    app = new_app()

    @app.task(max_attempts=1)
    def name_of_file(ctx: Context, fails: bool) -> str:
        ctx.log("caf\udce9")
        if fails:
            raise ValueError("caf\udce9")
        return "caf\udce9"

    with app:
        for fails, told in ((True, r"ValueError: caf\\udce9"), (False, "the result cannot be serialized as JSON")):
            handle = name_of_file.submit(fails)
            with pytest.raises(TaskFailedError, match=told):
                handle.result(SECONDS)
            assert hive_server.client.get_task_logs(handle.task_id).startswith("caf\\udce9\n")


def test_cancel_reaches_both_kinds_of_functions(hive_server: Server) -> None:
    app = new_app(slots=2)
    begun = threading.Semaphore(0)
    ends = []

    @app.task
    def plain(ctx: Context) -> None:
        begun.release()
        ends.append(ctx.canceled.wait(SECONDS))
        ctx.raise_if_canceled()

    @app.task
    async def in_loop() -> None:
        begun.release()
        try:
            await asyncio.sleep(SECONDS)
        except asyncio.CancelledError:
            ends.append(True)
            raise

    with app:
        for handle in (plain.submit(), in_loop.submit()):
            assert begun.acquire(timeout=SECONDS)
            handle.cancel()
            with pytest.raises(TaskCanceledError):
                handle.result(SECONDS)
    assert ends == [True, True]


def test_a_running_task_outlives_its_node(hive_server: Server) -> None:
    app = new_app()
    begun, may_end = threading.Event(), threading.Event()

    @app.task
    def patient(ctx: Context) -> int:
        begun.set()
        may_end.wait(SECONDS)
        return ctx.attempt

    with app:
        handle = patient.submit()
        assert begun.wait(SECONDS)
        hive_server.kill()
        may_end.set()  # the end cannot be told now
        hive_server.start()
        assert handle.result(SECONDS) == 1


WORKER = """
import sys
from hive_orchestration import Hive
app = Hive("shop", worker_name="drained", slots=1)

@app.task(prefix=False)
def work() -> str:
    print("begun", flush=True)
    sys.stdin.read()
    return "done"

app.run()
print("ended", flush=True)
"""


def test_sigterm_lets_running_tasks_end(hive_server: Server, tmp_path: Path) -> None:
    program = tmp_path / "worker.py"
    program.write_text(WORKER)
    environment = {"HIVE_URL": hive_server.url, "PYTHONPATH": ":".join(sys.path)}
    with subprocess.Popen(
        [sys.executable, str(program)], env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    ) as process:
        assert process.stdin is not None
        assert process.stdout is not None
        running, waiting = (create_task("work") for _ in range(2))
        assert process.stdout.readline() == "begun\n"
        process.send_signal(signal.SIGTERM)
        eventually(lambda: hive_server.client.get_worker("drained").status == "draining", "the worker drains")
        process.stdin.close()
        assert result_of(running) == "done"
        assert process.stdout.readline() == "ended\n"
        assert process.wait(SECONDS) == 0
    assert hive_server.client.get_task(waiting).status == "queued"


def test_a_worker_is_refused_with_the_reason(hive_server: Server) -> None:
    with pytest.raises(InvalidArgumentError, match="slots"):
        Worker(slots=0)
    worker = Worker("x" * 200, tasks=[task(print_nothing)])
    with pytest.raises(InvalidArgumentError, match="name"):
        worker.run()


def print_nothing() -> None: ...
