"""A run that has a journal waits for a workflow, if its function is deployed as a task by mistake."""

from contextlib import suppress

import pytest
from durable_scene import in_all_modes, only_plain, scene, stop  # noqa: F401
from waiting_for import SECONDS, eventually

from hive_orchestration import Handle, Hive

# ruff: noqa: F811 - the fixture is imported


def deploy(scene, kind, function):
    """Starts a worker that serves the function as a "task" or as a "workflow"."""
    scene.functions["order"] = getattr(Hive("shop"), kind)("order", prefix=False)(function)
    return scene.work()


@in_all_modes
@pytest.mark.parametrize("end", ["completed", "canceled"])
def test_a_task_parks_a_run_without_calling_its_function_and_a_workflow_finishes_it(scene, end):
    def order(ctx):
        scene.note("called")
        with ctx.undo("refund", scene.note, "refunded"):
            ctx.step("charge", scene.note, "charged")
            ctx.signal("go")

    async def order_async(ctx):
        scene.note("called")
        async with ctx.undo("refund", scene.note, "refunded"):
            await ctx.step("charge", scene.note, "charged")
            await ctx.signal("go")

    function = order_async if scene.mode.startswith("async") else order
    worker = deploy(scene, "workflow", function)
    run = Handle(scene.client.create_task("order"), scene.client)
    scene.wait_suspended(run)
    stop(worker)
    notes = scene.notes()

    worker = deploy(scene, "task", function)
    if end == "canceled":
        run.cancel()
    else:
        run.signal("go")
    assert "declare it with @app.workflow" in scene.wait_parked(run)
    stop(worker)
    assert scene.notes() == notes

    deploy(scene, "workflow", function)
    assert scene.ended(run).state == end
    assert [note for note in scene.notes() if note != "called"] == ["charged", *["refunded"] * (end == "canceled")]


@only_plain
def test_a_task_parks_a_run_whose_journal_is_empty_after_a_restart(scene):
    def order(ctx, is_restarted=False):
        if is_restarted:
            return ctx.step("charge", scene.note, "charged")
        ctx.step("pause", lambda: scene.client.pause_queue("restarts") and None)
        scene.note("paused")
        return ctx.restart(is_restarted=True)

    worker = deploy(scene, "workflow", order)
    run = Handle(scene.client.create_task("order", {}, queue="restarts"), scene.client)
    scene.wait_note("paused")
    eventually(lambda: not run.journal(), "the run has restarted")
    stop(worker)

    worker = deploy(scene, "task", order)
    scene.client.resume_queue("restarts")
    assert "declare it with @app.workflow" in scene.wait_parked(run)
    stop(worker)

    deploy(scene, "workflow", order)
    assert run.result(SECONDS) == "charged"


@in_all_modes
def test_a_task_that_makes_a_journal_call_fails_at_once_even_if_it_catches_that(scene):
    def order(ctx):
        scene.note(f"called {ctx.should_restart}")
        with suppress(BaseException):
            ctx.step("charge", scene.note, "charged")

    async def order_async(ctx):
        order(ctx)

    deploy(scene, "task", order_async if scene.mode.startswith("async") else order)
    ended = scene.ended(Handle(scene.client.create_task("order"), scene.client))
    assert (ended.state, scene.notes()) == ("failed", ["called False"])
    assert "declare it with @app.workflow" in ended.message


@in_all_modes
def test_a_task_can_publish_values_and_is_still_retried(scene):
    def order(ctx):
        ctx.publish("attempt", ctx.attempt)
        if ctx.attempt == 1:
            ctx.publish("error", "no stock")
            raise ConnectionError
        for name in ("error", *map(str, range(100))):  # more than one report can remove
            ctx.publish(name, None)

    async def order_async(ctx):
        order(ctx)

    deploy(scene, "task", order_async if scene.mode.startswith("async") else order)
    run = scene.functions["order"].with_options(backoff=0.001).submit()
    run.result(SECONDS)
    assert (run.published("attempt"), run.published("error")) == (2, None)


@only_plain
def test_a_task_that_got_a_signal_still_fails_when_its_plan_repeats_it(scene):
    def order():
        scene.note("called")
        if len(scene.notes()) > 1:
            raise ValueError("no stock")

    repeat = {"until": "false", "every_ms": 1, "max_rounds": 3}
    step = {"name": "order", "task_type": "order", "max_attempts": 1, "repeat": repeat}
    plan = scene.client.create_task("shop")
    run = Handle(scene.client.create_planned_subtasks_from_plan(plan, [step]).first_step_task_id, scene.client)
    run.signal("unused")
    deploy(scene, "task", order)
    assert scene.ended(run).state == "failed"
    assert scene.notes() == ["called", "called"]
