"""Deployments and mistakes that could repeat, lose or hide an effect."""

import asyncio
import dataclasses

import pytest
from durable_scene import in_all_modes, only_async, scene, stop  # noqa: F401 - a fixture
from test_workflow_local import directly, dry, step_entry, styles
from unprefixed import workflow
from waiting_for import SECONDS

from hive_orchestration import Context, FailedPreconditionError, TaskError, TaskStoppedError, Worker
from hive_orchestration.testing import replay

# ruff: noqa: F811 - the fixture is imported


@styles
@pytest.mark.parametrize("lost_after_number", [0, 1])
def test_a_lost_attempt_does_not_make_a_guard_false(style, lost_after_number):
    @workflow
    @style
    def function(ctx):
        if lost_after_number:
            yield ctx.step("load", pytest.fail)
        return (yield ctx.changed("new"))

    entries = [step_entry("load", 1)] * lost_after_number
    assert dry(function, *entries, lost_after_number=lost_after_number).result is True


def hold_until_stopped(scene, ctx):
    scene.note("held")
    ctx.canceled.wait(SECONDS)
    ctx.raise_if_canceled()


@in_all_modes
def test_a_new_guard_is_false_where_a_drain_has_cut_off_a_step(scene):
    def pay(ctx, who):
        scene.note(f"{who} {ctx.step_key.split('/')[-1]}")
        if "held" not in scene.notes():
            hold_until_stopped(scene, ctx)

    @scene.workflow
    def order(ctx):
        yield ctx.step("load", int)
        yield ctx.step("pay", pay, ctx, "seller")

    old, run = scene.work(drain_timeout=0.1), order.submit()
    scene.wait_note("held")
    stop(old)

    @scene.workflow
    def order(ctx):
        yield ctx.step("load", int)
        if (yield ctx.changed("tax")):
            yield ctx.step("pay", pay, ctx, "tax")
        yield ctx.step("pay", pay, ctx, "seller")
        return (yield ctx.changed("later"))

    scene.work()
    assert run.result(timeout=SECONDS) is True
    assert scene.notes() == ["seller pay#1", "held", "seller pay#1"]


@only_async
def test_a_drain_that_cuts_off_a_step_counts_as_a_loss_even_after_a_bug(scene):
    @scene.workflow
    async def order(ctx):
        await ctx.step("load", int)
        ctx.step("pay", hold_until_stopped, scene, ctx)
        await ctx.step("wait", scene.wait_note, "held")
        scene.note("mistake")
        bool(ctx.signal("go"))

    old, run = scene.work(drain_timeout=0.1), order.submit()
    scene.wait_note("mistake")
    stop(old)
    assert run.journal().summary["lost_after_number"] == 2


@in_all_modes
@pytest.mark.parametrize("is_in_step", [False, True])
def test_a_cleanup_step_that_fails_is_in_the_message_of_the_canceled_run(scene, is_in_step):
    def refund():
        raise OSError("the bank is down")

    @scene.workflow
    def order(ctx):
        try:
            yield ctx.step("charge", int)
            yield ctx.step("ship", hold_until_stopped, scene, ctx) if is_in_step else ctx.signal("go")
        except TaskStoppedError, asyncio.CancelledError:
            with ctx.shield():
                yield ctx.step("refund", refund, max_attempts=1)
            raise

    scene.work()
    run = order.submit()
    scene.wait_note("held") if is_in_step else scene.wait_suspended(run)
    run.cancel()
    ended = scene.ended(run)
    assert ended.state == "canceled"
    assert "the step refund failed: OSError: the bank is down" in ended.message


@dataclasses.dataclass
class Batch:
    """A step gets a copy of a list or dict, but not of such an object."""

    items: list


@only_async
def test_a_workflow_does_not_run_a_step_whose_arguments_were_modified(scene):
    @scene.workflow
    async def payout(ctx):
        await ctx.step("load", int)
        batch = Batch(["ann"])
        paid = ctx.step("pay", lambda names: scene.note(f"pay {names}"), batch)
        batch.items.clear()
        return await paid

    scene.work()
    assert "the arguments of the step pay were modified" in scene.wait_parked(payout.submit())
    assert scene.notes() == []


def test_a_step_can_still_fill_its_argument_in_several_tries(capsys):
    def fill(batch):
        batch.items.append(len(batch.items))
        return 1 / batch.items[-1]

    @workflow
    async def function(ctx):
        batch = Batch([])
        await ctx.step("fill", fill, batch)
        return batch.items

    assert directly(function) == [0, 1]
    assert "modified" not in capsys.readouterr().err


@pytest.mark.parametrize("method", ["approval", "signal", "changed"])
def test_an_answer_that_is_tested_without_await_stops_a_workflow(method):
    paid = []

    async def function(ctx):
        if getattr(ctx, method)("release"):
            paid.append(True)
            await ctx.step("pay", int)

    with pytest.raises(TaskError, match=r"release.* is used as a condition without await"):
        directly(workflow(function))
    assert paid == []


def test_other_handles_are_true():
    @workflow
    async def function(ctx):
        step, guard = ctx.step("work", int), ctx.changed("new")
        await guard
        return [bool(step), bool(guard), bool(ctx.start(ctx.signal, "go"))]

    assert directly(function) == [True] * 3


@styles
def test_a_workflow_has_no_step_key_outside_its_steps(style):
    def function(ctx):
        return (yield ctx.step("pay", str, ctx.step_key))

    with pytest.raises(FailedPreconditionError, match="outside a step"):
        directly(workflow(style(function)))


@pytest.mark.parametrize("is_retryable", [False, True])
def test_a_new_check_that_would_fail_a_run_is_rehearsed_and_parks_it(scene, is_retryable):
    @scene.workflow(max_attempts=2)
    def order(ctx):
        yield ctx.step("charge", int)
        yield ctx.signal("go")

    old, run = scene.work(), order.submit()
    scene.wait_suspended(run)
    stop(old)

    def order(ctx):
        raise TaskError("below the minimum", is_retryable=is_retryable)
        yield

    (found,) = Worker(tasks=[scene.workflow(order)]).rehearse()
    assert (found.outcome, "has not asked for charge" in found.messages[0]) == ("bug", True)
    scene.work()
    run.signal("go")
    assert "it fails with 'below the minimum', but has not asked for charge" in scene.wait_parked(run)


@only_async
@pytest.mark.parametrize("wrap", [asyncio.create_task, asyncio.ensure_future, lambda call: call])
@pytest.mark.parametrize("kind", ["step", "signal", "all"])
@pytest.mark.sampled
def test_a_polled_call_becomes_done_at_the_same_point_in_every_replay(scene, wrap, kind):
    @scene.workflow
    async def function(ctx):
        call = ctx.signal("go") if kind == "signal" else ctx.step("work", scene.wait_note, "tick 2")
        work, ticks = wrap(ctx.all([call]) if kind == "all" else call), 0
        while not work.done():
            ticks += 1
            await ctx.step("tick", scene.note, f"tick {ticks}")
        return [work.result(), await ctx.step("count", int, ticks)]

    scene.work(replay_always=True)
    run = function.submit()
    scene.wait_note("tick 2")
    if kind == "signal":
        run.signal("go", 7)
    result = run.result(timeout=SECONDS)
    assert result == [{"step": None, "signal": 7, "all": [None]}[kind], len(scene.notes())]
    assert replay(function, run.journal()).result == result


def test_a_poll_that_says_no_takes_no_signal_and_leaves_a_step_to_the_end():
    saved = []

    @workflow
    async def function(ctx):
        polled = ctx.signal("word").done()
        return [polled, await ctx.signal("word"), ctx.step("save", saved.append, 1).done()]

    with Context(signals={"word": ["hello"]}):
        assert (directly(function), saved) == ([False, "hello", False], [1])


@styles
def test_a_replay_goes_past_a_new_guard(style):
    @workflow
    @style
    def function(ctx):
        yield ctx.step("load", pytest.fail)
        if (yield ctx.changed("guard")):
            yield ctx.step("new", pytest.fail)

    assert replay(function, [step_entry("load", 1)]).next == ("new",)


FAILED_SHIP = {**step_entry("ship", 2), "outcome": "failed", "position": 1}


@styles
def test_a_failed_step_is_a_bug_if_its_recorded_compensation_was_deleted(style):
    @workflow
    @style
    def order(ctx):
        yield ctx.step("charge", pytest.fail)
        yield ctx.step("ship", pytest.fail)

    (found,) = dry(order, step_entry("charge", 1), FAILED_SHIP, {**step_entry("refund", 3), "position": 2}).findings
    assert (found.is_bug, "has not asked for refund" in found.message) == (True, True)


def test_a_failed_step_may_overtake_a_slower_branch_but_not_a_compensation():
    @workflow
    async def order(ctx):
        async def slow():
            await asyncio.Event().wait()  # stands for a thread job
            await ctx.step("mail", pytest.fail)

        await asyncio.gather(slow(), ctx.step("ship", pytest.fail))

    entries = [step_entry("mail", 1), FAILED_SHIP]
    run = dry(order, *entries)
    assert (run.findings, run.unasked, run.failure.step) == ((), (), "ship")
    (found,) = dry(order, *entries, {**step_entry("refund", 3), "position": 2}).findings
    assert "has not asked for refund;" in found.message
