"""The branches and children that a workflow leaves unfinished, and the entry that its failure names."""

import asyncio
from contextlib import suppress

import pytest
from durable_scene import only_async, outcomes, scene  # noqa: F401 - a fixture
from test_workflow_local import directly, eagerly
from unprefixed import workflow
from waiting_for import SECONDS, eventually

from hive_orchestration import FailedPreconditionError, StepFailed, TaskError, TaskStoppedError
from hive_orchestration.durable.drivers.places import in_step

# ruff: noqa: F811 - the fixture is imported

HOUR = 3600


def decline(*_):
    raise TaskError("declined", is_retryable=False)


async def saga(ctx, wait, refund, *, settle=None):
    try:
        await wait()
    except asyncio.CancelledError:
        with ctx.shield():
            await (settle() if settle else ctx.sleep("settle", 0))
            await ctx.step("refund", refund, "refund")
        raise


async def leave(ctx, branch):
    """Starts the branch, and returns its task once it waits."""
    task = asyncio.create_task(branch)
    await ctx.step("work", int)
    return task


@only_async
@pytest.mark.parametrize("end", ["return", "cancel", "restart", "step", "error"])
@pytest.mark.sampled
def test_every_final_end_waits_for_the_cleanup_of_a_branch(scene, end):
    @scene.workflow(max_attempts=2)
    async def function(ctx, is_restarted=False):
        if is_restarted:
            return
        task = await leave(
            ctx, saga(ctx, lambda: ctx.sleep("hold", HOUR), scene.note, settle=lambda: ctx.signal("go", timeout=HOUR))
        )
        if end == "cancel":
            task.cancel()
        elif end == "restart":
            ctx.restart(is_restarted=True)
        elif end == "step":
            await asyncio.gather(task, ctx.step("pay", decline))
        elif end == "error":
            raise TaskError("busy")

    worker = scene.work()
    run = function.submit()
    scene.wait_open(run, "go")
    scene.wait_suspended(run)
    assert list(worker.rehearse()) == []
    run.signal("go")
    state = "failed" if end in ("step", "error") else "completed"
    assert (scene.ended(run).state, scene.notes()) == (state, ["refund"])


@only_async
@pytest.mark.parametrize("replay_always", [False, True])
def test_the_end_reaches_a_branch_whatever_it_awaits(scene, replay_always):
    def waits(ctx):
        async def nap():
            await ctx.sleep("nap", HOUR)

        async def group():
            async with asyncio.TaskGroup() as tasks:
                tasks.create_task(nap())

        async def after_shield():
            handle = ctx.signal("early")
            with ctx.shield():
                await ctx.step("one", int)
                await ctx.step("two", int)
            await handle

        return [
            lambda: ctx.signal("never"),
            lambda: ctx.approval("ask"),
            lambda: ctx.step("hang", asyncio.Event().wait),
            lambda: ctx.call("absent"),
            lambda: ctx.all([ctx.signal("a"), ctx.call("absent")]),
            lambda: ctx.first(ctx.signal("b"), ctx.sleep("limit", HOUR)),
            lambda: ctx.first(ctx.signal("c"), nap()),
            lambda: ctx.all([nap(), nap()]),
            lambda: asyncio.gather(nap(), ctx.signal("d")),
            asyncio.Event().wait,
            after_shield,
            group,
        ]

    @scene.workflow
    async def function(ctx):
        sagas = [saga(ctx, wait, scene.note) for wait in waits(ctx)]
        await ctx.first(*sagas, ctx.step("work", int))
        return len(sagas)

    scene.work(replay_always=replay_always)
    assert ["refund"] * function.submit().result(SECONDS) == scene.notes()


@only_async
def test_a_branch_receives_the_result_of_a_step_that_ends_anyway(scene):
    def debit():
        step = in_step.get()
        scene.note("began")
        eventually(lambda: step._reasons, "the step is asked to stop")  # a step that notices would lose its result
        return "debited"

    @scene.workflow
    async def function(ctx):
        async def branch():
            await ctx.step("debit", debit)
            await saga(ctx, lambda: ctx.step("credit", scene.note, "credit"), scene.note)

        await ctx.first(branch(), ctx.signal("stop"))

    scene.work()
    run = function.submit()
    scene.wait_note("began")
    run.signal("stop")
    assert (scene.ended(run).state, scene.notes()) == ("completed", ["began", "refund"])
    assert "the step 'credit' does not start" in scene.log(run)


@only_async
@pytest.mark.parametrize("is_raced", [False, True])
def test_only_the_wait_for_a_detached_child_ends(scene, is_raced):
    @scene.workflow
    async def function(ctx):
        child = ctx.call("absent", detach=True)
        await leave(ctx, saga(ctx, lambda: ctx.first(child, asyncio.Event().wait()) if is_raced else child, scene.note))
        return await child.id()

    scene.work(replay_always=True)
    child = scene.client.get_task(function.submit().result(SECONDS))
    assert (child.state, scene.notes()) == ("queued", ["refund"])


@only_async
@pytest.mark.parametrize(("handled", "name"), [((StepFailed,), "refund"), ((), "pay")])
def test_a_failed_cleanup_is_the_error_of_a_function_that_has_none(scene, handled, name):
    @scene.workflow
    async def function(ctx):
        with suppress(*handled):
            await asyncio.gather(saga(ctx, lambda: ctx.signal("never"), decline), ctx.step("pay", decline))

    scene.work()
    ended = scene.ended(function.submit())
    assert (ended.state, f"the step {name} failed" in ended.message) == ("failed", True)


@only_async
@pytest.mark.parametrize("error", [TaskError, KeyError])
def test_a_retried_or_parked_attempt_cleans_nothing_up(scene, error):
    @scene.workflow
    async def function(ctx):
        task = await leave(ctx, saga(ctx, lambda: ctx.signal("go"), scene.note))
        if scene.count("attempt") == 1:
            raise error("once")
        await task

    scene.work()
    run = function.submit()
    if error is KeyError:
        scene.wait_parked(run)
        with suppress(FailedPreconditionError):  # the node has already retried it
            scene.client.retry_task(run.task_id)
    scene.wait_suspended(run)
    run.signal("go")
    assert (scene.ended(run).state, set(scene.notes())) == ("completed", {"attempt"})


@only_async
def test_a_branch_that_swallows_cancels_does_not_hold_the_end(scene):
    @scene.workflow
    async def function(ctx):
        async def stubborn():
            while True:
                with suppress(Exception, asyncio.CancelledError):
                    await ctx.sleep("again", HOUR)

        await leave(ctx, stubborn())
        return "done"

    scene.work()
    run = function.submit()
    assert (run.result(SECONDS), outcomes(run)) == ("done", [("work", "completed"), ("again", "withdrawn")])


@only_async
def test_the_end_spares_the_tasks_and_thread_jobs_of_a_shield(scene):
    @scene.workflow
    async def function(ctx):
        lock = asyncio.Lock()

        async def undo(name):
            async with lock:
                await asyncio.to_thread(int)
                await ctx.step("undo", scene.note, name)

        await leave(ctx, saga(ctx, asyncio.Event().wait, scene.note, settle=lambda: ctx.all([undo("a"), undo("b")])))

    scene.work()
    assert (scene.ended(function.submit()).state, scene.notes()) == ("completed", ["a", "b", "refund"])


@pytest.mark.parametrize("call", [directly, eagerly])
def test_a_branch_cleans_up_without_a_node(call):
    notes = []

    @workflow
    async def function(ctx):
        await leave(ctx, saga(ctx, lambda: ctx.signal("never"), notes.append))
        return "done"

    assert (call(function), notes) == ("done", ["refund"])


@pytest.mark.parametrize("limits", [["account"], []], ids=["limited", "unlimited"])
def test_only_a_run_with_kept_limits_waits_for_the_cleanup_of_its_child(scene, limits):
    @scene.workflow
    def child(ctx):
        try:
            yield ctx.step("charge", scene.note, "charge")
            yield ctx.signal("never")
        except TaskStoppedError, asyncio.CancelledError:
            with ctx.shield():
                yield ctx.step("refund", scene.note, "refund")

    @scene.workflow(limits=limits)
    def parent(ctx):
        ctx.start(child)
        ctx.start("absent", detach=True)
        yield ctx.signal("fail")
        decline()

    scene.client.set_limit("account", max_running=1)
    scene.work()
    run = parent.submit()
    scene.wait_note("charge")
    run.signal("fail")
    assert scene.ended(run).state == "failed"
    assert not limits or scene.notes() == ["charge", "refund"]
    assert [name for name, outcome in outcomes(run) if outcome == "withdrawn"] == ["child"] * len(limits)


@pytest.mark.parametrize("wrapped", [(), (StepFailed,)], ids=["bare", "wrapped"])
def test_a_retry_repeats_the_fallback_that_failed(scene, wrapped):
    @scene.workflow
    def function(ctx):
        try:
            yield ctx.step("first", lambda: decline(scene.note("first")))
        except StepFailed:
            yield ctx.step("release", scene.note, "release")
            try:
                yield ctx.step("second", lambda: scene.count("second") > 1 or decline())
            except wrapped as failure:
                raise TaskError("no bank", is_retryable=False) from failure

    scene.work()
    run = function.submit()
    assert scene.ended(run).state == "failed"
    scene.client.retry_task(run.task_id)
    assert (scene.ended(run).state, scene.notes()) == ("completed", ["first", "release", "second", "second"])


async def in_coroutine(call):
    return await call


AWAITS = {
    "call": lambda _, call: call,
    "task": lambda _, call: asyncio.create_task(call),
    "all": lambda ctx, call: ctx.all([call]),
    "all of branches": lambda ctx, call: ctx.all([in_coroutine(call)]),
    "first of branches": lambda ctx, call: ctx.first([in_coroutine(call)]),
    "gather of branches": lambda _, call: asyncio.gather(in_coroutine(call)),
}


@only_async
@pytest.mark.parametrize("way", AWAITS)
def test_a_suspension_does_not_reach_a_canceled_branch_as_its_cancel(scene, way):
    child_ids = []

    @scene.workflow
    async def child(ctx):
        child_ids.append(ctx.task_id)
        with ctx.shield():
            await ctx.step("begin", scene.note, "began")
            await ctx.signal("end")

    @scene.workflow
    async def function(ctx):
        async def call_child():
            try:
                await AWAITS[way](ctx, ctx.call(child))
            except asyncio.CancelledError:
                scene.note("canceled")

        branch = asyncio.create_task(call_child())
        await ctx.signal("go")
        branch.cancel()
        scene.note("canceling")
        await branch

    scene.work()
    handle = function.submit()
    scene.wait_note("began")
    handle.signal("go")
    scene.wait_note("canceling")
    scene.wait_suspended(handle)
    start = scene.notes().index("canceling")
    assert "canceled" not in scene.notes()[start:]
    scene.client.signal_task(child_ids[0], "end")
    handle.result(SECONDS)
    assert scene.notes()[start:].count("canceled") == 1
