"""Steps of durable functions, retries, restarts and changed code."""

import asyncio
import dataclasses
import datetime
import json
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from durable_scene import in_all_modes, only_async, only_plain, outcomes, scene, stop  # noqa: F401
from waiting_for import SECONDS, eventually

from hive_orchestration import (
    EventBus,
    FailedPreconditionError,
    StepFailed,
    TaskError,
    TaskFailedError,
)
from hive_orchestration.worker.session import Session

# ruff: noqa: F811 - the fixture is imported


@dataclasses.dataclass
class Charge:
    cents: int
    day: datetime.date


def charge() -> Charge:
    return Charge(5, datetime.date(2026, 1, 2))


@in_all_modes
def test_the_first_run_sees_the_values_that_a_replay_sees(scene):
    async def pair():
        return (1, {"2": 3})

    @scene.workflow
    def function(ctx):
        values = [
            (yield ctx.step("typed", charge)),
            (yield ctx.step("named", lambda: [charge()], result_type=list[Charge])),
            (yield ctx.step("untyped", pair)),
        ]
        for value in (b"text", b"\xff", b"", None, "", 0, 2**70, {"base64": "QQ=="}):
            values.append((yield ctx.step("raw", lambda given: given, given=value)))
        scene.note(repr(values))
        yield ctx.sleep("again", 0.01)

    scene.work()
    function.submit().result(SECONDS)
    seen = [charge(), [charge()], [1, {"2": 3}], b"text", b"\xff", b"", None, "", 0, 2**70, {"base64": "QQ=="}]
    assert set(scene.notes()) == {repr(seen)}


def test_a_value_that_cannot_be_stored_fails_its_step_for_good(scene):
    @scene.workflow
    def function(ctx):
        messages = []
        for value in (object(), float("nan"), "\ud800", "x" * (1024 * 1024 + 1)):
            try:
                yield ctx.step("make", lambda made=value: scene.note("ran") and made)
            except StepFailed as failure:
                messages.append(failure.message.partition(":")[0])
        return messages

    scene.work()
    unwritable = ["the result cannot be serialized as JSON"] * 3
    assert function.submit().result(SECONDS) == [*unwritable, "the node rejected the result"]
    assert scene.notes() == ["ran"] * 4


def test_a_value_that_needs_an_annotation_suggests_result_type(scene):
    @scene.workflow
    def function(ctx):
        messages = []
        for value in ({1}, {(1, 2): 3}):
            try:
                yield ctx.step("make", lambda made=value: made)
            except StepFailed as failure:
                messages.append(failure.message)
        return messages

    scene.work()
    assert ["result_type=" in message for message in function.submit().result(SECONDS)] == [True, False]


def test_an_attempt_that_is_over_gets_no_further(scene):
    @scene.workflow
    def function(ctx):
        yield ctx.step("first", int)
        try:
            yield ctx.step("slow", lambda: scene.note("running") and ctx.canceled.wait())
        except BaseException:
            scene.note("unwound")
        yield ctx.step("next", scene.note, "next")

    worker = scene.work()
    handle = function.submit()
    scene.wait_note("running")
    scene.client.cancel_task(handle.task_id, now=True)
    assert scene.ended(handle).state == "canceled"
    stop(worker)
    assert scene.notes() == ["running", "unwound"]
    assert ("slow", "completed") not in outcomes(handle)


@only_plain
@pytest.mark.parametrize("name", ["", "a#2", "é" * 65, "a\n", 5])
@pytest.mark.sampled
def test_a_bad_name_fails_the_task_and_names_the_field(scene, name):
    function = scene.workflow(lambda ctx: ctx.step(name, int))
    scene.work()
    task = scene.ended(function.submit())
    assert (task.state, task.attempt) == ("failed", 1)
    assert "field: name" in task.message


def test_the_step_key_is_the_same_for_all_tries_and_differs_otherwise(scene):
    @scene.workflow
    def function(ctx, rounds):
        def fail_once():
            if scene.count(ctx.step_key) == 1:
                raise OSError

        yield ctx.step("pay", fail_once)
        yield ctx.step("pay", fail_once)
        if rounds:
            ctx.restart(rounds=rounds - 1)

    scene.work()
    handle = function.submit(1)
    handle.result(SECONDS)
    handle.rerun().result(SECONDS)
    keys = scene.notes()
    assert (keys[::2], len(set(keys))) == (keys[1::2], 6)


@only_async
def test_results_arrive_in_the_order_of_their_numbers_also_with_equal_names(scene):
    second_began = {}

    @scene.workflow
    async def function(ctx):
        order = []

        async def body(branch, turn):
            began = second_began.setdefault("fast", asyncio.Event())
            if (branch, turn) == ("fast", 1):
                began.set()
            if branch == "slow":
                await began.wait()
            return branch

        async def sequence(branch, detours):
            for turn in range(2):
                order.append((branch, await ctx.step("same", body, branch, turn)))
                for _ in range(detours):  # the next result must wait until this branch has come to rest
                    await asyncio.sleep(0)

        await asyncio.gather(sequence("slow", 0), sequence("fast", 70))
        scene.note(order)
        await ctx.signal("go")
        return order

    scene.work()
    handle = function.submit()
    scene.wait_suspended(handle)
    handle.signal("go")
    order = handle.result(SECONDS)
    assert order[0] == ["fast", "fast"]
    assert all(branch == value for branch, value in order)
    live, replayed = scene.notes()
    assert live == replayed


@only_plain
@pytest.mark.parametrize("names", ["ab", "aa"])
def test_a_name_belongs_to_one_thread(scene, names):
    @scene.workflow
    def function(ctx):
        both = threading.Barrier(2)

        def branch(name):
            both.wait(SECONDS)
            return ctx.step(name, str, name)

        with ThreadPoolExecutor(2) as threads:
            return list(threads.map(branch, names))

    scene.work()
    handle = function.submit()
    if names == "ab":
        assert handle.result(SECONDS) == ["a", "b"]
    else:
        assert "two threads use the step name 'a'" in scene.wait_parked(handle)


def test_a_journal_call_within_a_step_parks_the_run_and_names_both(scene):
    @scene.workflow
    def function(ctx):
        yield ctx.step("outer", lambda: ctx.sleep("inner", 1))

    scene.work()
    handle = function.submit()
    assert "the step 'outer' calls the sleep 'inner'" in scene.wait_parked(handle)
    assert outcomes(handle) == [("outer", "")]


@pytest.mark.parametrize("slots", [1, 2])
def test_a_step_is_retried_by_its_own_policy_unseen_by_the_function(scene, slots):
    def flaky():
        if scene.count("try") < 4:
            raise OSError("down")
        return "up"

    @scene.workflow(max_attempts=1)
    def function(ctx):
        return (yield ctx.step("flaky", flaky, max_attempts=4, backoff=0.02, backoff_multiplier=1))

    scene.work(slots)
    handle = function.submit()
    assert handle.result(SECONDS) == "up"
    assert [entry.tries for entry in handle.journal()] == [4]
    assert "OSError: down" in scene.client.get_task_logs(handle.task_id)


def test_a_failed_step_raises_the_same_live_and_on_replay(scene):
    def fail(failure):
        scene.note("try")
        raise failure

    @scene.workflow(max_attempts=2, no_retry_on=KeyError)
    def function(ctx):
        seen = []
        for error in (ValueError("bad"), TaskError("never", is_retryable=False), KeyError("k")):
            try:
                yield ctx.step("fail", fail, error)
            except StepFailed as failure:
                seen.append([failure.step, failure.error_type.rpartition(".")[2], failure.message])
        yield ctx.sleep("again", 0.01)
        return seen

    scene.work(replay_always=True)
    assert function.submit().result(SECONDS) == [
        ["fail", "ValueError", "ValueError: bad"],
        ["fail#2", "TaskError", "never"],
        ["fail#3", "KeyError", "KeyError: 'k'"],
    ]
    assert scene.notes() == ["try"] * 4


def test_an_uncaught_failure_ends_the_task_and_a_retry_does_only_that_step_anew(scene):
    def needs_fix():
        if "fixed" not in scene.notes():
            raise TaskError("broken", is_retryable=False)

    @scene.workflow(max_attempts=5)
    def function(ctx):
        yield ctx.step("paid", scene.note, "paid")
        yield ctx.step("ship", needs_fix)
        return "shipped"

    scene.work()
    handle = function.submit()
    task = scene.ended(handle)
    assert (task.state, task.attempt, task.message) == ("failed", 1, "StepFailed: the step ship failed: broken")
    scene.note("fixed")
    scene.client.retry_task(handle.task_id)
    assert (scene.ended(handle).result, scene.notes()) == ("shipped", ["paid", "fixed"])


def test_a_retry_is_refused_once_the_function_has_undone_things(scene):
    @scene.workflow(max_attempts=1)
    def function(ctx):
        yield ctx.step("paid", scene.note, "paid")
        try:
            yield ctx.step("ship", lambda: 1 / ("fixed" in scene.notes()))
        except StepFailed:
            yield ctx.step("refund", scene.note, "refund")
            raise

    scene.work()
    handle = function.submit()
    with pytest.raises(TaskFailedError):
        handle.result(SECONDS)
    with pytest.raises(FailedPreconditionError, match="rerun"):
        scene.client.retry_task(handle.task_id)
    scene.note("fixed")
    dry = scene.client.rerun_task(handle.task_id, "ship", dry_run=True)
    assert (dry.task_id, dry.kept, dry.kept_count) == ("", ["paid"], 1)
    handle.rerun("ship").result(SECONDS)
    assert scene.notes() == ["paid", "refund", "fixed"]


def test_a_retryable_error_fails_the_attempt_and_progress_resets_the_count(scene):
    @scene.workflow(max_attempts=2)
    def function(ctx):
        for number in range(1, 5):
            yield ctx.step("work", scene.note, number)
            if ctx.attempt == number:
                raise TaskError("again")

    scene.work()
    task = scene.ended(function.submit())
    assert (task.state, task.attempt, scene.notes()) == ("completed", 5, ["1", "2", "3", "4"])


def deploy_old_code(scene):
    @scene.workflow
    def function(ctx):
        yield ctx.step("kept", scene.note, "kept")
        yield ctx.step("removed", scene.note, "removed")
        yield ctx.signal("go")
        return "old"

    worker = scene.work()
    handle = function.submit()
    scene.wait_suspended(handle)
    stop(worker)
    handle.signal("go")
    return function, handle


@pytest.mark.parametrize("on_change", ["strict", "fail"])
def test_new_work_before_recorded_steps_is_named(scene, on_change):
    old, handle = deploy_old_code(scene)

    @scene.workflow(on_change=on_change)
    def function(ctx):
        yield ctx.step("kept", scene.note, "kept")
        return (yield ctx.step("added", scene.note, "added"))

    worker = scene.work()
    assert "has not asked for removed" in scene.wait_parked(handle)
    event, *_ = EventBus(scene.client).get_events("task.diverged")
    assert (event.task_id, event.message) == (handle.task_id, "removed")
    assert scene.notes() == ["kept", "removed"]
    stop(worker)
    scene.functions["function"] = old
    scene.work()
    assert scene.ended(handle).result == "old"


def test_changed_guards_new_code_from_old_runs(scene):
    _, handle = deploy_old_code(scene)

    @scene.workflow
    def function(ctx):
        yield ctx.step("kept", scene.note, "kept")
        if (yield ctx.changed("v2")):
            return "new"
        yield ctx.step("removed", scene.note, "removed")
        yield ctx.signal("go")
        return "old"

    scene.work(replay_always=True)
    assert (handle.result(SECONDS), function.submit().result(SECONDS)) == ("old", "new")


@in_all_modes
def test_a_journal_of_several_pages_is_replayed_whole(scene):
    @scene.workflow
    def function(ctx):
        sizes = []
        for _ in range(3):
            sizes.append(len((yield ctx.step("large", lambda: scene.note("ran") * 100_000))))
        yield ctx.signal("go")
        return sizes

    scene.work()
    handle = function.submit()
    scene.wait_suspended(handle)
    handle.signal("go")
    assert (handle.result(SECONDS), scene.notes()) == ([300_000] * 3, ["ran"] * 3)


@in_all_modes
def test_a_restart_empties_the_journal_and_keeps_the_signals_that_were_not_taken(scene):
    @scene.workflow
    def function(ctx, seen: list[Charge]):
        seen = [*seen, (yield ctx.signal("charge", result_type=Charge))]
        yield ctx.step("round", scene.note, len(seen))
        if len(seen) < 3:
            ctx.restart(seen=seen)
        return [one.cents for one in seen]

    handle = function.submit([])
    for cents in (1, 2, 3):
        handle.signal("charge", Charge(cents, datetime.date(2026, 1, 2)))
    scene.work()
    assert (handle.result(SECONDS), scene.notes()) == ([1, 2, 3], ["1", "2", "3"])
    assert [entry.name for entry in handle.journal()] == ["charge", "round"]


def test_a_full_journal_parks_the_run_and_names_restart(scene, monkeypatch):
    """Filling a real journal takes too long, so the node's refusal is put in on the way."""
    refusal = {"code": "resource_exhausted", "field": "journal", "message": "the function must call restart"}
    send = Session.report

    def report(session, request, sent):
        answer = send(session, request, sent)
        pairs = zip(json.loads(request.body)["reports"], answer["items"], strict=False)
        return {**answer, "items": [{"status": refusal} if "overflow" in str(one) else item for one, item in pairs]}

    monkeypatch.setattr(Session, "report", report)

    @scene.workflow
    def function(ctx):
        yield ctx.step("overflow", scene.note, "ran")
        scene.note("went on")

    scene.work()
    assert scene.wait_parked(function.submit()) == "the node refused the step overflow: the function must call restart"
    assert scene.notes() == []


@only_plain
@pytest.mark.parametrize("first_failure", ["before", "during"])
@pytest.mark.sampled
def test_a_started_step_is_retried_while_a_blocking_step_runs(scene, first_failure):
    def flaky():
        if first_failure == "during":
            scene.wait_note("blocking")
        if scene.count("try") < 3:
            raise OSError("down")
        return scene.note("up")

    def block():
        scene.note("blocking")
        scene.wait_note("up")

    @scene.workflow
    def function(ctx):
        started = ctx.start(ctx.step, "flaky", flaky, max_attempts=3, backoff=0.05)
        if first_failure == "before":
            eventually(lambda: ctx._hive_calls().replayer.machine._work.queue, "the retry is queued")
        ctx.step("block", block, max_attempts=1)
        return started.result()

    scene.work()
    assert (function.submit().result(SECONDS), scene.notes().count("try")) == ("up", 3)
    eventually(lambda: all(one.name != "hive-retries" for one in threading.enumerate()), "no thread is left")
