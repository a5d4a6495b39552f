"""Workflows as plain and async functions, on threads and in child processes."""

import asyncio
import functools
import inspect
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from durable_scene import in_all_modes, only_plain, outcomes, result, scene  # noqa: F401
from waiting_for import SECONDS, eventually

from hive_orchestration import StepFailed, TaskCanceledError, TaskError, TaskStoppedError

# ruff: noqa: F811 - the fixture is imported

CANCELS = (asyncio.CancelledError, TaskStoppedError)
HOUR = 3600


def until_stopped(scene, ctx, text):
    scene.note(text)
    ctx.canceled.wait(SECONDS)
    ctx.raise_if_canceled()


@in_all_modes
def test_a_timeout_stops_only_its_own_step(scene):
    @scene.workflow
    def function(ctx):
        beside = ctx.start(ctx.step, "beside", lambda: scene.wait_note("failed") or ctx.is_canceled)
        try:
            yield ctx.step("slow", until_stopped, scene, ctx, "try", step_timeout=0.02, max_attempts=2)
        except StepFailed as failure:
            yield ctx.step("tell", scene.note, "failed")
            return failure.error_type, (yield result(beside)), ctx.is_canceled

    scene.work()
    assert function.submit().result(SECONDS) == ["StepTimeout", False, False]
    assert scene.notes() == ["try", "try", "failed"]


def test_step_timeout_does_not_reach_a_function_that_takes_any_keyword(scene):
    def function(ctx):
        own = yield ctx.step("own", lambda **keywords: keywords, step_timeout=HOUR)
        return own, (yield ctx.step("built-in", dict, step_timeout=HOUR))

    run = scene.workflow(function).submit()
    scene.work()
    assert run.result(SECONDS) == [{}, {}]
    assert scene.log(run) == ""


def test_step_timeout_reaches_a_wrapper_as_it_would_any_other_function(scene):
    def inner():
        pass

    declaring = functools.wraps(inner)(lambda step_timeout=None: step_timeout)
    taking_any = functools.wraps(inner)(lambda **keywords: keywords.get("step_timeout"))
    disguised = functools.wraps(inner)(lambda **keywords: keywords.get("step_timeout"))
    disguised.__signature__ = inspect.signature(inner)

    def function(ctx):
        received = {}
        for index, wrapper in enumerate([declaring, taking_any, disguised, functools.partial(disguised)]):
            received[index] = yield ctx.step("wrapped", wrapper, step_timeout=HOUR)
        return list(received.values())

    run = scene.workflow(function).submit()
    scene.work()
    assert run.result(SECONDS) == [HOUR, None, None, None]


@in_all_modes
def test_a_canceled_step_is_withdrawn_unless_it_returns_a_result_unaware(scene):
    @scene.workflow
    def function(ctx):
        obedient = ctx.start(ctx.step, "obedient", until_stopped, scene, ctx, "obedient")
        stubborn = ctx.start(ctx.step, "stubborn", lambda: scene.note("stubborn") and not scene.wait_note("canceled"))
        yield ctx.step("wait", lambda: eventually(lambda: len(scene.notes()) == 2, "both run"))
        obedient.cancel()
        stubborn.cancel()
        scene.note("canceled")
        with pytest.raises((TaskCanceledError, asyncio.CancelledError)):
            yield result(obedient)
        return (yield result(stubborn))

    scene.work()
    handle = function.submit()
    assert handle.result(SECONDS) is True
    assert sorted(outcomes(handle)[1:]) == [("obedient", "withdrawn"), ("stubborn", "completed")]


@in_all_modes
def test_a_shielded_step_does_not_see_the_cancel_that_stops_its_sibling(scene):
    @scene.workflow
    def function(ctx):
        def refund():
            scene.note("shielded")
            eventually(lambda: "stopped" in scene.notes(), "the sibling has seen the cancel")
            scene.note(f"canceled: {ctx.is_canceled}")

        def sibling():
            scene.note("sibling")
            scene.note(ctx.canceled.wait(SECONDS) and "stopped")
            scene.wait_note("canceled: False")
            ctx.raise_if_canceled()

        ctx.start(ctx.step, "sibling", sibling)
        with ctx.shield():
            yield ctx.step("refund", refund)
            yield ctx.step("second", scene.note, "second")
        yield ctx.step("next", scene.note, "next")

    scene.work()
    handle = function.submit()
    eventually(lambda: len(scene.notes()) == 2, "both run")
    handle.cancel()
    assert scene.ended(handle).state == "canceled"
    assert scene.notes()[2:] == ["stopped", "canceled: False", "second"]


@in_all_modes
def test_a_loop_that_swallows_its_cancel_is_ended(scene):
    @scene.workflow
    def function(ctx):
        while True:
            try:
                yield ctx.signal("never")
            except CANCELS:
                continue

    scene.work()
    handle = function.submit()
    scene.wait_suspended(handle)
    handle.cancel()
    assert scene.ended(handle).state == "canceled"
    assert scene.log(handle).count("the signal 'never' does not start; put cleanup inside ctx.shield()") == 1


@in_all_modes
def test_a_bug_parks_the_run_and_leaves_its_work_alone(scene):
    @scene.workflow
    def function(ctx):
        child, flaky = ctx.start("nobody"), ctx.start(ctx.step, "flaky", lambda: 1 / 0, backoff=HOUR, backoff_max=HOUR)
        yield ctx.first(flaky, ctx.start(ctx.sleep, "limit", 0.01))
        if "fixed" not in scene.notes():
            raise ValueError("typo")
        child_id = yield child.id()
        child.cancel()
        return child_id

    scene.work()
    handle = function.submit()
    assert scene.wait_parked(handle) == "ValueError: typo"
    assert sorted(outcomes(handle)) == [("flaky", ""), ("limit", "completed"), ("nobody", "")]
    scene.note("fixed")
    assert handle.result(SECONDS) == scene.client.list_tasks(task_type="nobody")[0].id
    assert ("flaky", "withdrawn") in outcomes(handle)


def test_a_signal_that_does_not_fit_is_rejected_also_beside_a_running_step(scene, caplog):
    @scene.workflow
    def function(ctx):
        yield ctx.step("first", int)
        ctx.start(ctx.step, "beside", scene.wait_note, "raised")
        try:
            return (yield ctx.signal("amount", result_type=int))
        finally:
            scene.note("raised")

    handle = function.submit()
    for value in ("five", 5):
        handle.signal("amount", value)
    scene.work()
    assert scene.ended(handle).result == 5
    assert "the signal amount does not fit" in scene.log(handle)
    assert "Traceback" not in caplog.text
    assert "has met a bug" not in caplog.text


def test_a_bug_is_logged_at_once_and_parks_the_run_when_its_running_step_has_ended(scene):
    @scene.workflow
    def function(ctx):
        ctx.start(ctx.step, "slow", lambda: scene.note("running") and scene.wait_note("go"))
        yield ctx.step("first", scene.wait_note, "running")
        raise ValueError("typo")

    scene.work()
    handle = function.submit()
    eventually(lambda: "because of ValueError: typo" in scene.log(handle), "the bug is logged")
    scene.note("go")
    scene.wait_parked(handle)
    assert outcomes(handle) == [("first", "completed"), ("slow", "completed")]


def test_a_result_that_cannot_be_stored_parks_the_run(scene):
    @scene.workflow
    def function(ctx):
        yield ctx.step("first", int)
        return object()

    scene.work()
    assert "cannot be serialized" in scene.wait_parked(function.submit())


def test_a_failure_that_is_retried_withdraws_nothing(scene):
    @scene.workflow
    def function(ctx):
        flaky = ctx.start(
            ctx.step, "flaky", lambda: 1 / ("again" in scene.notes()), max_attempts=1000, backoff_max=0.05
        )
        yield ctx.first(flaky, ctx.start(ctx.sleep, "limit", 0.01))
        if scene.count("passed") == 1:
            raise TaskError("try again")
        scene.note("again")
        return (yield result(flaky))

    scene.work()
    assert function.submit().result(SECONDS) == 1


@in_all_modes
def test_steps_that_start_together_are_recorded_before_they_run(scene):
    @scene.workflow
    def function(ctx):
        def pay(name):
            scene.note(f"{name} {ctx.step_key}")
            scene.wait_note("go")

        handles = [ctx.start(ctx.step, "pay", pay, name) for name in "ab"]
        if scene.mode.startswith("plain"):  # they start without the function's help
            scene.wait_note("go")
        yield ctx.all(handles)

    scene.work()
    handle = function.submit()
    eventually(lambda: len(scene.notes()) == 2, "both run")
    assert outcomes(handle) == [("pay", ""), ("pay#2", "")]
    scene.note("go")
    handle.result(SECONDS)
    assert [note.rpartition("/")[2] for note in sorted(scene.notes()[:2])] == ["pay#1", "pay#2"]


def test_a_rerun_may_ask_for_an_approval_again_and_get_another_answer(scene):
    @scene.workflow
    def function(ctx):
        if not (yield ctx.approval("release")):
            return "rejected"
        yield ctx.step("build", scene.note, "build")
        return (yield ctx.step("deploy", scene.note, "deploy"))

    scene.work()
    handle = function.submit()
    for is_rejected, value in ((False, "deploy"), (False, "deploy"), (True, "rejected")):
        handle.wait_until_asked(timeout=SECONDS)
        handle.approve(reject=is_rejected)
        assert handle.result(SECONDS) == value
        handle = handle if is_rejected else handle.rerun("deploy")
    assert scene.notes() == ["build", "deploy", "deploy"]


@only_plain
def test_threads_with_names_of_their_own_replay_under_strict(scene):
    @scene.workflow
    def function(ctx):
        both = threading.Barrier(2)

        def branch(name):
            both.wait(SECONDS)
            return [ctx.step(name, scene.note, f"{name}{number}") for number in range(2)]

        with ThreadPoolExecutor(2) as threads:
            values = list(threads.map(branch, "ab"))
        ctx.signal("go")
        return values

    scene.work()
    handle = function.submit()
    scene.wait_suspended(handle)
    handle.signal("go")
    assert (handle.result(SECONDS), len(scene.notes())) == ([["a0", "a1"], ["b0", "b1"]], 4)


def in_thread(function, *args):
    with ThreadPoolExecutor(1) as pool:
        return pool.submit(function, *args).result()


@only_plain
@pytest.mark.parametrize(("replayed", "warnings"), [("ab", 0), ("ba", 1)])
def test_threads_that_replay_in_another_order_give_a_warning(scene, replayed, warnings):
    @scene.workflow
    def function(ctx):
        calls = {"a": lambda: in_thread(ctx.step, "a", int), "b": lambda: ctx.step("b", int)}
        for name in "ab" if ctx.attempt == 1 else replayed:
            calls[name]()
        ctx.signal("go")

    scene.work()
    handle = function.submit()
    scene.wait_suspended(handle)
    handle.signal("go")
    assert (scene.ended(handle).state, scene.log(handle).count("in another order")) == ("completed", warnings)


@only_plain
@pytest.mark.parametrize("wait", [lambda ctx: ctx.signal("late"), lambda ctx: ctx.sleep("late", HOUR)])
def test_a_job_that_the_replay_of_a_cancel_never_starts_gives_a_warning(scene, wait):
    @scene.workflow
    def function(ctx):
        awaited = ctx._hive_calls().replayer.machine._waits.roots
        ctx.start(ctx.step, "stay", lambda: eventually(lambda: len(awaited) == 2, "both jobs wait"))
        with ThreadPoolExecutor(1) as pool:
            if ctx.attempt == 1:  # Executor.map cancels the jobs that have not begun when an earlier one raises
                pool.submit(wait, ctx)
            in_thread(ctx.signal, "early")

    scene.work()
    handle = function.submit()
    scene.wait_suspended(handle)
    handle.cancel()
    assert scene.ended(handle).state == "canceled"
    assert "no thread has asked again for late" in scene.log(handle)
