"""Error trackers see a task's last failure: the ERROR record, ``on_failure`` and ``ctx.is_last_attempt``."""

import asyncio
import logging
import os
import sys
import threading

import pytest
from unprefixed import new_app, new_plan, task
from waiting_for import SECONDS, eventually

from hive_orchestration import Context, TaskError, get_client, get_task
from hive_orchestration.worker import final_failures
from hive_orchestration.worker.background_log import background_log


class Lines(logging.Handler):
    """Collects lines from all processes in a file, among them the worker's warnings and errors."""

    def __init__(self, path):
        super().__init__(logging.WARNING)
        self.path = path
        path.touch()

    def add(self, *words):
        with self.path.open("a") as file:
            file.write(" ".join(map(str, words)) + "\n")

    def emit(self, record):
        if record.msg.startswith(("a task failed", "a failure hook", "an around_task")):
            self.add(record.levelname, record.exc_info[0].__name__ if record.exc_info else "-")

    def read(self):
        return self.path.read_text().splitlines()


@pytest.fixture
def lines(tmp_path):
    handler = Lines(tmp_path / "lines")
    logging.root.addHandler(handler)
    yield handler
    logging.root.removeHandler(handler)


def forking_app(**options):
    return new_app(start_method="fork", **options)


def app_with_hook(lines, **options):
    app = forking_app(**options)

    @app.on_failure
    def note(ctx, failure):
        background_log.flush()  # another thread writes the worker's messages
        lines.add("hook", ctx.attempt, repr(failure))

    return app


def end_of(handle):
    return get_task(handle.task_id, wait=SECONDS)


@pytest.mark.parametrize("mode", ["thread", "async", "process"])
@pytest.mark.sampled
def test_only_the_last_failure_is_an_error_also_after_a_manual_retry(hive_server, lines, mode):
    app = app_with_hook(lines, processes=int(mode == "process"))

    def divide(ctx: Context):
        lines.add("last", ctx.is_last_attempt)
        raise KeyError(ctx.attempt)

    async def divide_async(ctx: Context):
        divide(ctx)

    function = app.task(queue="twice", backoff=0.001)(divide_async if mode == "async" else divide)
    get_client().set_queue("twice", max_attempts=2)
    with app:
        handle = function.submit()
        assert end_of(handle).state == "failed"
        eventually(lambda: "hook 2 KeyError(2)" in lines.read(), "the hook has run")
        get_client().retry_task(handle.task_id)
        assert end_of(handle).state == "failed"
    run = ["last False", "WARNING KeyError", "last True", "ERROR KeyError"]
    assert lines.read() == [*run, "hook 2 KeyError(2)", *run, "hook 4 KeyError(4)"]


def test_a_failure_that_is_not_retryable_is_final_and_broken_hooks_change_nothing(hive_server, lines):
    app = forking_app()

    @app.task
    def refuse():
        raise TaskError("bad input", is_retryable=False)

    @app.on_failure
    async def broken(_ctx, _failure):
        sys.exit(1)

    @app.on_failure
    async def report(_ctx, failure):
        lines.add("reported", failure)

    with app:
        ended = end_of(refuse.submit())
    assert (ended.state, ended.message) == ("failed", "bad input")
    assert lines.read() == ["ERROR TaskError", "ERROR SystemExit", "reported bad input"]


@pytest.mark.parametrize("mode", ["thread", "async", "process"])
def test_a_hanging_hook_holds_up_no_failure_and_a_stop_does_not_undo_it(hive_server, mode):
    app = forking_app(**{"processes" if mode == "process" else "slots": 1}, kill_grace=0.01)
    seen, may_end = [], threading.Event()

    def fail():
        raise KeyError(1)

    async def fail_async():
        fail()

    @app.on_failure
    def hang(ctx, _failure):
        seen.append(get_task(ctx.task_id).state)
        may_end.wait(3 * SECONDS)

    function = app.task(max_attempts=1)(fail_async if mode == "async" else fail)
    with app:
        try:
            handles = [function.submit() for _ in range(2)]
            eventually(lambda: len(seen) == 2, "both hooks have begun")
            app.stop()
        finally:
            may_end.set()
    assert seen == ["failed", "failed"]
    assert {(one.state, one.reason, one.attempt) for one in map(end_of, handles)} == {("failed", "handler_error", 1)}


def test_a_drain_waits_for_hooks_until_its_timeout(hive_server, monkeypatch, caplog):
    monkeypatch.setattr(final_failures, "_CLOSE_SECONDS", 0.0)
    app = forking_app(drain_timeout=3 * SECONDS)
    may_end = threading.Event()
    app.on_failure(lambda *_: may_end.wait(3 * SECONDS))

    @app.task(max_attempts=1)
    def fail():
        raise KeyError(1)

    with app:
        end_of(fail.submit())
        app.drain()
        assert not app.wait(0.3)
        app.stop()
    may_end.set()
    assert "before its failure hooks have ended running=1 skipped=0" in caplog.text


class Declined(Exception):  # noqa: N818
    """Pickle cannot call this class with its ``args``."""

    def __init__(self, card, code):
        super().__init__(f"{card} was declined")
        self.code = code


def test_the_hook_gets_the_exception_of_a_child_with_its_traceback(hive_server):
    app = forking_app(processes=1)
    seen = {}
    app.on_failure(lambda ctx, failure: seen.update({ctx.payload["can_pickle"]: failure}))

    @app.task(max_attempts=1)
    def charge(can_pickle: bool):
        raise Declined("visa", 51 if can_pickle else threading.Lock())

    with app:
        for can_pickle in (True, False):
            end_of(charge.submit(can_pickle))
    assert (type(seen[True]), str(seen[True]), seen[True].code) == (Declined, "visa was declined", 51)
    assert (type(seen[False]), str(seen[False])) == (TaskError, "Declined: visa was declined")
    assert all("in charge" in str(failure.__cause__) for failure in seen.values())


def test_no_hook_runs_before_the_retry_that_follows_a_kill_for_memory(hive_server, lines, tmp_path):
    """A folder stands for a cgroup of version 1, and the task writes there what the kernel would."""
    (tmp_path / "memory.limit_in_bytes").touch()
    app = app_with_hook(lines, processes=1, cgroup=str(tmp_path), resources={"memory": "1GiB"})

    @app.task(resources={"memory": "32MiB"}, max_attempts=2, backoff=0.001)
    def convert():
        for group in tmp_path.glob("hive-*"):
            (group / "memory.oom_control").write_text("oom_kill 1\n")
        raise TaskError("the converter failed", is_retryable=False)

    with app:
        assert end_of(convert.submit()).attempt == 2
    hooks = [line for line in lines.read() if line.startswith("hook")]
    assert hooks == ["hook 2 TaskError('out of memory: killed at its limit of 32MiB')"]


def test_the_async_hooks_of_many_failures_can_use_threads(hive_server):
    count = 40  # more than the loop's executor has threads
    app = forking_app(slots=count)
    entered = []

    @app.task(max_attempts=1)
    async def fail(number: int):
        raise KeyError(number)

    @app.on_failure
    async def report(_ctx, failure):
        entered.append(failure.args[0])
        await asyncio.to_thread(eventually, lambda: len(entered) == count, "all hooks have begun")

    handles = fail.map(range(count))
    with app:
        assert {end_of(handle).state for handle in handles} == {"failed"}
    assert sorted(entered) == list(range(count))


@pytest.mark.parametrize("processes", [0, 1])
def test_a_durable_function_counts_its_failures_since_its_last_new_work(hive_server, lines, processes):
    app = app_with_hook(lines, processes=processes, replay_always=True)

    @app.workflow(max_attempts=2, backoff=0.001)
    def flow(ctx: Context):
        lines.add("last", ctx.is_last_attempt)
        if ctx.attempt > 1:
            ctx.step("work", lambda: None)
        raise TaskError(str(ctx.attempt))

    with app:
        assert end_of(flow.submit()).state == "failed"
    retried = ["last False", "WARNING -", "last True"]
    assert lines.read() == [*retried, *retried, "ERROR TaskError", "hook 4 TaskError('4')"]


def test_new_work_in_the_last_attempt_earns_more_attempts(hive_server, lines):
    app = app_with_hook(lines)

    @app.workflow(max_attempts=2, backoff=0.001)
    def flow(ctx: Context):
        if ctx.attempt == 2:
            lines.add(ctx.is_last_attempt, ctx.step("work", lambda: "work"), ctx.is_last_attempt)
        elif ctx.attempt > 2:
            ctx.step("work", lambda: "work")
        raise TaskError(str(ctx.attempt))

    with app:
        assert end_of(flow.submit()).state == "failed"
    expected = ["WARNING -", "True work False", "WARNING -", "ERROR TaskError", "hook 3 TaskError('3')"]
    assert lines.read() == expected


@pytest.mark.parametrize("mode", ["thread", "async", "process"])
@pytest.mark.parametrize(("attempts", "expected"), [(1, ["1 True"]), (2, ["2 False", "3 True"])])
@pytest.mark.sampled
def test_work_that_is_not_recorded_yet_also_earns_more_attempts(hive_server, lines, mode, attempts, expected):
    app = forking_app(processes=int(mode == "process"))

    def flow(ctx: Context):
        if ctx.attempt >= attempts:
            ctx.start("unserved", detach=True)
            lines.add(ctx.attempt, ctx.is_last_attempt)
        raise TaskError(str(ctx.attempt))

    async def flow_async(ctx: Context):
        flow(ctx)

    function = app.workflow(max_attempts=attempts, backoff=0.001)(flow_async if mode == "async" else flow)
    with app:
        assert end_of(function.submit()).state == "failed"
    assert [line for line in lines.read() if not line.startswith(("WARNING", "ERROR"))] == expected


def test_a_timeout_and_a_dead_process_call_the_hook_but_a_cancel_does_not(hive_server, lines):
    app = app_with_hook(lines, processes=1)

    @app.task(max_attempts=1)
    def wait(ctx: Context, cancels: bool):
        if cancels:
            get_client().cancel_task(ctx.task_id)
        ctx.canceled.wait(SECONDS)

    @app.task(max_attempts=2, backoff=0.001)
    def die():
        os._exit(3)

    with app:
        assert end_of(wait.submit(cancels=True)).state == "canceled"
        assert end_of(die.submit()).state == "failed"
    died = """hook 2 TaskError("the task's process exited with code 3")"""
    assert lines.read() == ["WARNING -", "WARNING -", "ERROR TaskError", died]
    with app:
        assert end_of(wait.with_options(run_timeout=2).submit(cancels=False)).reason == "run_timeout"
    assert lines.read()[-2] == "ERROR TaskError"
    assert lines.read()[-1].startswith("hook 1 TaskError('the task exceeded its")


def test_a_step_that_the_node_does_not_retry_calls_the_hook_with_its_exception(hive_server, lines):
    app = app_with_hook(lines)

    @app.task
    def divide():
        raise KeyError(1)

    plan = new_plan()
    plan.step("once", divide.task_type, retry_condition="false")
    with app:
        assert get_task(plan.submit().plan_id, wait=SECONDS).state == "failed"
    assert lines.read() == ["WARNING KeyError", "ERROR KeyError", "hook 1 KeyError(1)"]


@pytest.mark.parametrize("is_async", [False, True])
def test_a_swallowed_exception_still_fails_the_task(hive_server, lines, is_async):
    app = app_with_hook(lines, replay_always=True)

    @app.around_task
    def swallow(_ctx):
        try:
            yield
        except BaseException as failure:
            lines.add("swallowed", isinstance(failure, TaskError))

    def flow(ctx: Context):
        ctx.step("work", lambda: None)  # suspends, which is no failure
        raise TaskError("declined", is_retryable=False)

    async def fail():
        raise TaskError("declined", is_retryable=False)

    function = app.task(fail, max_attempts=1) if is_async else app.workflow(flow, max_attempts=1)
    with app:
        assert end_of(function.submit()).state == "failed"
    swallowed = [*([] if is_async else ["swallowed False"]), "swallowed True"]
    assert lines.read() == [*swallowed, "ERROR TaskError", f"hook {len(swallowed)} TaskError('declined')"]


@task(max_attempts=2)
def needs_last(ctx: Context):
    assert ctx.is_last_attempt
    return ctx.attempt


def test_the_last_attempt_is_known_without_a_node(hive_eager):
    assert needs_last.submit().result() == 2
    assert Context().is_last_attempt
    assert not Context(is_last_attempt=False).is_last_attempt
