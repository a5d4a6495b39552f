"""Error trackers see a task's last failure: the ERROR record, ``on_failure`` and ``ctx.is_last_attempt``."""

import asyncio
import logging
import os
import sys
import threading

import pytest
from waiting_for import SECONDS, eventually

from hive_orchestration import Context, PlanBuilder, TaskError, Worker, get_client, get_task, task
from hive_orchestration.worker import final_failures
from hive_orchestration.worker.host import Host
from hive_orchestration.worker.run import Run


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


def new_worker(lines, **options):
    worker = Worker(**options)
    worker.on_failure(lambda ctx, failure: lines.add("hook", ctx.attempt, repr(failure)))
    return worker


def end_of(handle):
    return get_task(handle.task_id, wait=SECONDS)


@pytest.mark.parametrize("mode", ["thread", "async", "process"])
@pytest.mark.sampled
def test_only_the_last_failure_is_an_error_also_after_a_manual_retry(hive_server, lines, mode):
    worker = new_worker(lines, processes=int(mode == "process"))

    def divide(ctx: Context):
        lines.add("last", ctx.is_last_attempt)
        raise KeyError(ctx.attempt)

    async def divide_async(ctx: Context):
        divide(ctx)

    function = worker.task(queue="twice", backoff=0.001)(divide_async if mode == "async" else divide)
    get_client().set_queue("twice", max_attempts=2)
    with worker:
        handle = function.submit()
        assert end_of(handle).state == "failed"
        eventually(lambda: "hook 2 KeyError(2)" in lines.read(), "the hook has run")
        get_client().retry_task(handle.task_id)
        assert end_of(handle).state == "failed"
    run = ["last False", "WARNING KeyError", "last True", "ERROR KeyError"]
    assert lines.read() == [*run, "hook 2 KeyError(2)", *run, "hook 4 KeyError(4)"]


def test_a_failure_that_is_not_retryable_is_final_and_broken_hooks_change_nothing(hive_server, lines):
    worker = Worker()

    @worker.task
    def refuse():
        raise TaskError("bad input", is_retryable=False)

    @worker.on_failure
    async def broken(_ctx, _failure):
        sys.exit(1)

    @worker.on_failure
    async def report(_ctx, failure):
        lines.add("reported", failure)

    with worker:
        ended = end_of(refuse.submit())
    assert (ended.state, ended.message) == ("failed", "bad input")
    assert lines.read() == ["ERROR TaskError", "ERROR SystemExit", "reported bad input"]


@pytest.mark.parametrize("mode", ["thread", "async", "process"])
def test_a_hanging_hook_holds_up_no_failure_and_a_stop_does_not_undo_it(hive_server, mode):
    worker = Worker(**{"processes" if mode == "process" else "slots": 1}, kill_grace=0.01)
    seen, may_end = [], threading.Event()

    def fail():
        raise KeyError(1)

    async def fail_async():
        fail()

    @worker.on_failure
    def hang(ctx, _failure):
        seen.append(get_task(ctx.task_id).state)
        may_end.wait(3 * SECONDS)

    function = worker.task(max_attempts=1)(fail_async if mode == "async" else fail)
    with worker:
        try:
            handles = [function.submit() for _ in range(2)]
            eventually(lambda: len(seen) == 2, "both hooks have begun")
            worker.stop()
        finally:
            may_end.set()
    assert seen == ["failed", "failed"]
    assert {(one.state, one.reason, one.attempt) for one in map(end_of, handles)} == {("failed", "handler_error", 1)}


def test_a_drain_waits_for_hooks_until_its_timeout(hive_server, monkeypatch, caplog):
    monkeypatch.setattr(final_failures, "_CLOSE_SECONDS", 0.0)
    worker = Worker(drain_timeout=3 * SECONDS)
    may_end = threading.Event()
    worker.on_failure(lambda *_: may_end.wait(3 * SECONDS))

    @worker.task(max_attempts=1)
    def fail():
        raise KeyError(1)

    with worker:
        end_of(fail.submit())
        worker.drain()
        assert not worker.wait(0.3)
        worker.stop()
    may_end.set()
    assert "before its failure hooks have ended running=1 skipped=0" in caplog.text


class Declined(Exception):  # noqa: N818
    """Pickle cannot call this class with its ``args``."""

    def __init__(self, card, code):
        super().__init__(f"{card} was declined")
        self.code = code


def test_the_hook_gets_the_exception_of_a_child_with_its_traceback(hive_server):
    worker = Worker(processes=1)
    seen = {}
    worker.on_failure(lambda ctx, failure: seen.update({ctx.payload["can_pickle"]: failure}))

    @worker.task(max_attempts=1)
    def charge(can_pickle: bool):
        raise Declined("visa", 51 if can_pickle else threading.Lock())

    with worker:
        for can_pickle in (True, False):
            end_of(charge.submit(can_pickle))
    assert (type(seen[True]), str(seen[True]), seen[True].code) == (Declined, "visa was declined", 51)
    assert (type(seen[False]), str(seen[False])) == (TaskError, "Declined: visa was declined")
    assert all("in charge" in str(failure.__cause__) for failure in seen.values())


def test_no_hook_runs_before_the_retry_that_follows_a_kill_for_memory(hive_server, lines, tmp_path):
    """A folder stands for a cgroup of version 1, and the task writes there what the kernel would."""
    (tmp_path / "memory.limit_in_bytes").touch()
    worker = new_worker(lines, processes=1, cgroup=str(tmp_path), resources={"memory": "1GiB"})

    @worker.task(resources={"memory": "32MiB"}, max_attempts=2, backoff=0.001)
    def convert():
        for group in tmp_path.glob("hive-*"):
            (group / "memory.oom_control").write_text("oom_kill 1\n")
        raise TaskError("the converter failed", is_retryable=False)

    with worker:
        assert end_of(convert.submit()).attempt == 2
    hooks = [line for line in lines.read() if line.startswith("hook")]
    assert hooks == ["hook 2 TaskError('out of memory: killed at its limit of 32MiB')"]


def test_the_async_hooks_of_many_failures_can_use_threads(hive_server):
    count = 40  # more than the loop's executor has threads
    worker = Worker(slots=count)
    entered = []

    @worker.task(max_attempts=1)
    async def fail(number: int):
        raise KeyError(number)

    @worker.on_failure
    async def report(_ctx, failure):
        entered.append(failure.args[0])
        await asyncio.to_thread(eventually, lambda: len(entered) == count, "all hooks have begun")

    handles = fail.map(range(count))
    with worker:
        assert {end_of(handle).state for handle in handles} == {"failed"}
    assert sorted(entered) == list(range(count))


@pytest.mark.parametrize("processes", [0, 1])
def test_a_durable_function_counts_its_failures_since_its_last_new_work(hive_server, lines, processes):
    worker = new_worker(lines, processes=processes, replay_always=True)

    @worker.task(max_attempts=2, backoff=0.001)
    def flow(ctx: Context):
        lines.add("last", ctx.is_last_attempt)
        if ctx.attempt > 1:
            ctx.step("work", lambda: None)
        raise KeyError(ctx.attempt)

    with worker:
        assert end_of(flow.submit()).state == "failed"
    retried = ["last False", "WARNING KeyError", "last True"]
    assert lines.read() == [*retried, *retried, "ERROR KeyError", "hook 4 KeyError(4)"]


def test_new_work_in_the_last_attempt_earns_more_attempts(hive_server, lines):
    worker = new_worker(lines)

    @worker.task(max_attempts=2, backoff=0.001)
    def flow(ctx: Context):
        if ctx.attempt == 2:
            lines.add(ctx.is_last_attempt, ctx.step("work", lambda: "work"), ctx.is_last_attempt)
        raise KeyError(ctx.attempt)

    with worker:
        assert end_of(flow.submit()).state == "failed"
    expected = ["WARNING KeyError", "True work False", "WARNING KeyError", "ERROR KeyError", "hook 3 KeyError(3)"]
    assert lines.read() == expected


@pytest.mark.parametrize("mode", ["thread", "async", "process"])
@pytest.mark.parametrize(("attempts", "expected"), [(1, ["1 True"]), (2, ["2 False", "3 True"])])
@pytest.mark.sampled
def test_work_that_is_not_recorded_yet_also_earns_more_attempts(hive_server, lines, mode, attempts, expected):
    worker = Worker(processes=int(mode == "process"))

    def flow(ctx: Context):
        if ctx.attempt >= attempts:
            ctx.start("unserved", detach=True)
            lines.add(ctx.attempt, ctx.is_last_attempt)
        raise KeyError(ctx.attempt)

    async def flow_async(ctx: Context):
        flow(ctx)

    function = worker.task(max_attempts=attempts, backoff=0.001)(flow_async if mode == "async" else flow)
    with worker:
        assert end_of(function.submit()).state == "failed"
    assert [line for line in lines.read() if "KeyError" not in line] == expected


def test_a_timeout_and_a_dead_process_call_the_hook_but_a_cancel_does_not(hive_server, lines):
    worker = new_worker(lines, processes=1)

    @worker.task(max_attempts=1)
    def wait(ctx: Context, cancels: bool):
        if cancels:
            get_client().cancel_task(ctx.task_id)
        ctx.canceled.wait(SECONDS)

    @worker.task(max_attempts=2, backoff=0.001)
    def die():
        os._exit(3)

    with worker:
        assert end_of(wait.submit(cancels=True)).state == "canceled"
        assert end_of(die.submit()).state == "failed"
    died = """hook 2 TaskError("the task's process exited with code 3")"""
    assert lines.read() == ["WARNING -", "WARNING -", "ERROR TaskError", died]
    with worker:
        assert end_of(wait.with_options(run_timeout=2).submit(cancels=False)).reason == "run_timeout"
    assert lines.read()[-2] == "ERROR TaskError"
    assert lines.read()[-1].startswith("hook 1 TaskError('the task exceeded its")


def test_a_step_that_the_node_does_not_retry_calls_the_hook_with_its_exception(hive_server, lines):
    worker = new_worker(lines)

    @worker.task
    def divide():
        raise KeyError(1)

    plan = PlanBuilder()
    plan.step("once", "divide", retry_condition="false")
    with worker:
        assert get_task(plan.submit().plan_id, wait=SECONDS).state == "failed"
    assert lines.read() == ["WARNING KeyError", "ERROR KeyError", "hook 1 KeyError(1)"]


@pytest.mark.parametrize("is_async", [False, True])
def test_a_swallowed_exception_completes_the_task_with_a_warning(hive_server, lines, is_async):
    worker = new_worker(lines, replay_always=True)

    @worker.around_task
    def swallow(_ctx):
        try:
            yield
        except BaseException as failure:
            lines.add("swallowed", isinstance(failure, KeyError))

    def flow(ctx: Context):
        ctx.step("work", lambda: None)  # suspends, which is no failure
        raise KeyError(1)

    async def fail():
        raise KeyError(1)

    function = worker.task(fail if is_async else flow)
    with worker:
        assert end_of(function.submit()).state == "completed"
    assert lines.read() == [*([] if is_async else ["swallowed False"]), "swallowed True", "WARNING KeyError"]


@task(max_attempts=2)
def needs_last(ctx: Context):
    assert ctx.is_last_attempt
    return ctx.attempt


def test_the_last_attempt_is_known_without_a_node(hive_eager):
    assert needs_last.submit().result() == 2
    assert Context().is_last_attempt
    assert not Context(is_last_attempt=False).is_last_attempt


@pytest.mark.parametrize(("attempt", "entries", "expected"), [(2, 0, True), (3, 0, False), (2, 1, False)])
def test_the_last_attempt_is_estimated_with_a_node_of_release_1_1(attempt, entries, expected):
    assignment = {"task_id": "task-1", "attempt": attempt, "spec": {"retry": {"max_attempts": 2}}}
    if entries:
        assignment["journal"] = {
            "entries": [{"key": {"kind": "step", "name": "work", "count": 1}, "number": 1}],
            "last_number": 1,
        }
    assert Run(assignment, needs_last, Host()).is_last_attempt is expected


def test_an_estimate_does_not_make_a_failure_final():
    """The first attempt may have been lost with its worker, in which case the node retries the second."""
    assignment = {"task_id": "task-1", "attempt": 2, "spec": {"retry": {"max_attempts": 2}}}
    run = Run(assignment, needs_last, Host())
    assert run.failed(KeyError(1)).kind == "failed"
    assert (run.is_last_attempt, run.is_failure_final) == (True, False)
