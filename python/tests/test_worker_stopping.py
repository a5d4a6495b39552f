"""How a function's end is recorded when it was asked to stop, and that it can only ever fail its own task."""

import asyncio
import contextlib
import json
import logging
import os
import sys
import threading
import urllib.request
from datetime import UTC, datetime, timedelta

import pytest
from unprefixed import new_app, task
from waiting_for import SECONDS, eventually

from hive_orchestration import (
    Context,
    NotFoundError,
    TaskError,
    TaskFailedError,
    Worker,
    get_client,
    get_task,
)

MODES = pytest.mark.parametrize("mode", ["threads", "processes"])


def slots_of(mode, count):
    return {"slots": count} if mode == "threads" else {"processes": count, "start_method": "fork"}


@task(max_attempts=1)
def waits_for_event(ctx: Context):
    ctx.log("begun")
    if ctx.canceled.wait(SECONDS):
        return None
    return "done"


@task(max_attempts=1)
def polls_flag(ctx: Context):
    ctx.log("begun")
    eventually(lambda: ctx.is_canceled, "the task is to stop")


@task(max_attempts=1)
def raises_afterwards(ctx: Context):
    ctx.log("begun")
    eventually(ctx.canceled.is_set, "the task is to stop")
    raise OSError("interrupted")


@task(max_attempts=1)
async def swallows_cancellation(ctx: Context):
    ctx.log("begun")
    with contextlib.suppress(asyncio.CancelledError):
        await asyncio.sleep(SECONDS)


@task(max_attempts=1)
def returns_a_value(ctx: Context):
    ctx.log("begun")
    ctx.canceled.wait(SECONDS)
    return "partial"


STOPPED = [waits_for_event, polls_flag, raises_afterwards, swallows_cancellation]


def begin(function):
    task_id = function.submit().task_id
    eventually(lambda: get_client().get_task_logs(task_id), "the function has begun")
    return task_id


@MODES
def test_a_stopping_worker_requeues_the_functions_that_noticed(hive_server, mode):
    with Worker(tasks=[*STOPPED, returns_a_value], drain_timeout=0, **slots_of(mode, 6)):
        stopped = [begin(function) for function in STOPPED]
        finished = begin(returns_a_value)
    assert {get_task(task_id).status for task_id in stopped} <= {"pending", "queued"}  # with max_attempts=1
    assert (get_task(finished).state, get_task(finished).result) == ("completed", "partial")


@MODES
@pytest.mark.long
def test_a_cancel_cancels_the_functions_that_noticed(hive_server, mode):
    with Worker(tasks=STOPPED, **slots_of(mode, 6)):
        for task_id in [begin(function) for function in STOPPED]:
            get_client().cancel_task(task_id, grace=3600)
            assert get_task(task_id, wait=SECONDS).state == "canceled"


def test_a_plan_does_not_go_on_behind_a_stopped_step(hive_server):
    plan = new_app().plan()
    plan.step("publish", "nobody", needs=[plan.call(waits_for_event)])
    with Worker(tasks=[waits_for_event], drain_timeout=0):
        plan_id = plan.submit().plan_id
        eventually(lambda: get_client().get_plan_steps(plan_id)[0].state == "running", "the step runs")
    assert get_client().get_plan_steps(plan_id)[1].state == "blocked"


def test_a_function_that_never_looked_completes_with_none(hive_server):
    may_end = threading.Event()
    app = new_app(drain_timeout=0)

    @app.task
    def finishes(ctx: Context):
        ctx.log("begun")
        may_end.wait(SECONDS)

    with app:
        task_id = begin(finishes)
        app.stop()
        eventually(lambda: all(run.stop_reason for run in app._engine._held.values()), "it is asked to stop")
        may_end.set()
    assert get_task(task_id).state == "completed"


def test_a_hung_function_is_logged_and_explained(hive_server, caplog):
    may_end = threading.Event()
    app = new_app(worker_name="stuck", kill_grace=0.1)

    @app.task
    def hang(ctx: Context):
        ctx.log("begun")
        may_end.wait(SECONDS)

    with app:
        task_id = begin(hang)
        get_client().cancel_task(task_id, grace=0.1)
        waiting = hang.submit()
        eventually(lambda: "does not stop" in caplog.text, "the worker has logged it")
        eventually(lambda: task_id in str(get_client().explain_task(waiting.task_id)), "explain names it")
        may_end.set()
    assert f"task={task_id}" in caplog.text
    assert "may_end.wait(SECONDS)" in caplog.text


class BareTaskError(TaskError):
    def __init__(self):
        pass


class HostileError(Exception):
    @property
    def __traceback__(self):
        raise RuntimeError


@MODES
@pytest.mark.parametrize(
    ("failure", "message"),
    [
        (TaskError("429", hold_limits="30"), "429"),
        (TaskError("429", hold_limits=None), "429"),
        (TaskError("429", hold_limits=float("inf"), is_retryable="no"), "429"),
        (TaskError("429", retry_after="soon"), "429 (retry_after was ignored: 'soon' is not a number of seconds)"),
        (BareTaskError(), "BareTaskError"),
        (HostileError(), "HostileError"),
        (SystemExit(3), "SystemExit: 3"),
        (KeyboardInterrupt(), "KeyboardInterrupt"),
    ],
    ids=lambda value: type(value).__name__,
)
@pytest.mark.sampled
def test_any_exception_fails_only_its_task(hive_server, mode, failure, message):
    app = new_app(**slots_of(mode, 1))

    @app.task(max_attempts=1)
    def fails():
        raise failure

    with app:
        for _ in range(2):
            ended = get_task(fails.submit().task_id, wait=SECONDS)
            assert (ended.state, ended.message) == ("failed", message)


@MODES
def test_nothing_in_an_async_function_stops_the_loop(hive_server, mode):
    app = new_app(**slots_of(mode, 1))

    @app.task(max_attempts=1)
    async def exits():
        async def inner():
            sys.exit(2)

        await asyncio.wait_for(asyncio.ensure_future(inner()), SECONDS)

    @app.task
    async def stops_the_loop():
        asyncio.get_running_loop().stop()
        await asyncio.sleep(0.01)
        return "alive"

    with app:
        with pytest.raises(TaskFailedError, match="SystemExit: 2"):
            exits.submit().result(SECONDS)
        assert stops_the_loop.submit().result(SECONDS) == "alive"


@MODES
def test_a_forked_child_that_returns_from_the_function_exits(hive_server, mode):
    app = new_app(**slots_of(mode, 1))

    @app.task
    def forks():
        child = os.fork()
        return os.waitpid(child, 0)[1] if child else None

    with app:
        assert forks.submit().result(SECONDS) == 0


@MODES
def test_a_failure_carries_the_remote_type_and_traceback(hive_server, mode):
    app = new_app(**slots_of(mode, 1))

    @app.task(max_attempts=1)
    def chained():
        try:
            {}["price"]
        except KeyError as failure:
            raise NotFoundError("no price") from failure

    @app.task(max_attempts=1)
    def verbose():
        raise ValueError("é" * 100_000 + "end")

    with app:
        handle = chained.submit()
        with pytest.raises(TaskFailedError) as caught:
            handle.result(SECONDS)
        assert caught.value.error_type == "hive_orchestration.errors.NotFoundError"
        for text in (
            caught.value.remote_traceback,
            str(caught.value.__cause__),
            get_client().get_task_logs(handle.task_id),
        ):
            assert "KeyError: 'price'" in text
            assert "in chained" in text
            assert "worker_run.py" not in text
        assert caught.value.task["result"] is None

        with pytest.raises(TaskFailedError) as caught:
            verbose.submit().result(SECONDS)
        assert caught.value.error_type == "ValueError"
        assert "in verbose" in caught.value.remote_traceback
        assert caught.value.remote_traceback.endswith("éend\n")


def test_retry_after_replaces_the_backoff(hive_server):
    app = new_app()

    @app.task
    def throttled():
        raise TaskError("429", retry_after=timedelta(hours=2))

    with app:
        task_id = throttled.submit().task_id
        eventually(lambda: get_task(task_id).state == "scheduled", "it waits for its retry")
    with urllib.request.urlopen(f"{hive_server.url}/api/v1/tasks/{task_id}", timeout=SECONDS) as answer:
        due = datetime.fromisoformat(json.load(answer)["status"]["due_at"].replace("Z", "+00:00"))
    assert timedelta(minutes=119) < due - datetime.now(UTC) <= timedelta(hours=2)


def test_only_the_chosen_exceptions_are_retried(hive_server):
    app = new_app(slots=3)
    failures = {"chosen": ConnectionError(), "excluded": BrokenPipeError(), "other": ValueError()}

    @app.task(max_attempts=2, retry_on=(ConnectionError,), no_retry_on=(BrokenPipeError,))
    def fails(name: str):
        raise failures[name]

    with app:
        attempts = [get_task(handle.task_id, wait=SECONDS).attempt for handle in fails.map(failures)]
    assert attempts == [2, 1, 1]


def test_a_worker_logs_its_start_failures_and_drain(hive_server, caplog):
    app = new_app(worker_name="talker")

    @app.task(max_attempts=1, prefix=False)
    def fails():
        raise ValueError("bad")

    with caplog.at_level(logging.INFO, "hive_orchestration"), app:
        task_id = fails.submit().task_id
        get_task(task_id, wait=SECONDS)
    assert [message.partition(" tasks")[0] for message in caplog.messages] == [
        f"the worker has started name=talker slots=1 url={hive_server.url} types=fails",
        f"a task failed task={task_id} type=fails attempt=1: ValueError: bad",
        "the worker is draining name=talker",
        "the worker has stopped name=talker",
    ]
    assert "in fails" in caplog.text
