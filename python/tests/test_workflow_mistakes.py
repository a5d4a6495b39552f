"""Deployments and mistakes that could repeat, lose or hide an effect."""

import asyncio

import pytest
from durable_scene import in_all_modes, only_async, scene, stop  # noqa: F401 - a fixture
from test_workflow_local import directly, dry, step_entry, styles
from waiting_for import SECONDS

from hive_orchestration import FailedPreconditionError, TaskError, TaskStoppedError, Worker, task, workflow

# ruff: noqa: F811 - the fixture is imported


@styles
@pytest.mark.parametrize(
    ("page", "answers"),
    [({}, [True, True]), ({"lost_after_number": 0}, [False, False]), ({"lost_after_number": 3}, [False, False])],
)
def test_guards_at_the_start_are_false_only_after_a_lost_attempt(style, page, answers):
    @workflow
    @style
    def function(ctx):
        return [(yield ctx.changed("one")), (yield ctx.changed("two"))]

    assert dry(function, **page).result == answers


@styles
@pytest.mark.parametrize(("lost_after_number", "answer"), [(0, True), (1, False)])
def test_a_guard_is_true_again_once_the_run_has_passed_its_lost_attempt(style, lost_after_number, answer):
    @workflow
    @style
    def function(ctx):
        yield ctx.step("load", pytest.fail)
        return (yield ctx.changed("new"))

    assert dry(function, step_entry("load", 1), lost_after_number=lost_after_number).result is answer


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
        except (TaskStoppedError, asyncio.CancelledError):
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


def batches(scene):
    async def payout(ctx):
        await ctx.step("load", int)
        batch = ["ann"]
        paid = ctx.step("pay", lambda names: scene.note(f"pay {names}"), batch)
        batch.clear()
        return await paid

    return payout


@only_async
def test_a_workflow_does_not_run_a_step_whose_arguments_were_modified(scene):
    payout = scene.workflow(batches(scene))
    scene.work()
    assert "the arguments of the step pay were modified" in scene.wait_parked(payout.submit())
    assert scene.notes() == []


@only_async
def test_a_plain_task_warns_of_modified_arguments(scene):
    payout = scene.task(batches(scene))
    scene.work()
    run = payout.submit()
    assert run.result(timeout=SECONDS) == "pay []"
    assert "the arguments of the step pay were modified" in scene.log(run)


@pytest.mark.parametrize("decorator", [task, workflow])
def test_a_step_can_still_fill_its_argument_in_several_tries(decorator, capsys):
    def fill(items):
        items.append(len(items))
        return 1 / items[-1]

    @decorator
    async def function(ctx):
        items = []
        await ctx.step("fill", fill, items)
        return items

    assert directly(function) == [0, 1]
    assert "modified" not in capsys.readouterr().err


@pytest.mark.parametrize("method", ["approval", "signal", "changed"])
def test_an_answer_that_is_tested_without_await_stops_a_workflow_and_warns_a_plain_task(method, capsys):
    paid = []

    async def function(ctx):
        if getattr(ctx, method)("release"):
            paid.append(True)
            await ctx.step("pay", int)

    with pytest.raises(TaskError, match=r"release.* is used as a condition without await"):
        directly(workflow(function))
    assert paid == []
    directly(task(function))
    assert (paid, "without await" in capsys.readouterr().err) == ([True], True)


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

    assert directly(task(style(function))) == ""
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

    for decorator in (scene.task, scene.workflow):
        (found,) = Worker(tasks=[decorator(order)]).rehearse()
        assert (found.outcome, "has not asked for charge" in found.messages[0]) == ("bug", True)
    scene.work()
    run.signal("go")
    assert "it fails with 'below the minimum', but has not asked for charge" in scene.wait_parked(run)


@only_async
def test_a_task_around_a_call_becomes_done_without_being_awaited(scene):
    @scene.workflow
    async def function(ctx):
        work = asyncio.create_task(ctx.step("work", int))
        while not work.done():
            await ctx.sleep("tick", 0.01)
        return work.result()

    scene.work(replay_always=True)
    assert function.submit().result(timeout=SECONDS) == 0
