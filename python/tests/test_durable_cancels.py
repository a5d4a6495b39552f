"""Cancels and total timeouts of durable functions."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest
from durable_scene import Scene, in_all_modes, only_async, only_plain, outcomes, scene  # noqa: F401
from unprefixed import new_app, workflow
from waiting_for import eventually

from hive_orchestration import TaskStoppedError, testing
from hive_orchestration.testing import Server

# ruff: noqa: F811 - the fixture is imported

CANCELS = (asyncio.CancelledError, TaskStoppedError)
HOUR = 3600


def undoing(scene, wait, **options):
    @scene.workflow(**options)
    def function(ctx):
        yield ctx.step("reserve", int)
        try:
            yield wait(ctx)
        except CANCELS:
            with ctx.shield():
                yield ctx.signal("never", timeout=0, default=None)  # the cancel has closed a signal of this name
                yield ctx.sleep("settle", 0.01)
                yield ctx.step("release", lambda: scene.note(f"released, canceled: {ctx.is_canceled}"))
            raise

    scene.work()
    return function.with_options(client=scene.client).submit()


def check_undone(scene, handle, state="canceled"):
    assert scene.ended(handle).state == state
    assert scene.notes()[-1:] == ["released, canceled: False"]
    assert outcomes(handle)[-2:] == [("settle", "completed"), ("release", "completed")]


WAITS = {
    "sleep": lambda ctx: ctx.sleep("long", HOUR),
    "signal": lambda ctx: ctx.signal("never"),
    "call": lambda ctx: ctx.call("nobody"),
    "first": lambda ctx: ctx.first(ctx.start(ctx.signal, "never", timeout=HOUR), ctx.start(ctx.approval, "no")),
    "all": lambda ctx: ctx.all([ctx.start(ctx.signal, "a"), ctx.start(ctx.signal, "b"), ctx.start("nobody")]),
    "retry": lambda ctx: ctx.step("failing", lambda: 1 / 0, backoff=HOUR, backoff_max=HOUR),
}


@pytest.mark.parametrize("wait", WAITS)
def test_a_cancel_reaches_a_suspended_function_once_and_it_can_undo_things(scene, wait):
    handle = undoing(scene, WAITS[wait])
    scene.wait_suspended(handle)
    handle.cancel()
    check_undone(scene, handle)


@in_all_modes
def test_a_cancel_stops_the_running_step(scene):
    async def hang():
        scene.note("running")
        await asyncio.Event().wait()

    def wait(ctx):
        if scene.mode.startswith("async"):
            return ctx.step("hang", hang)
        return ctx.step("hang", lambda: scene.note("running") and ctx.canceled.wait() and None)

    handle = undoing(scene, wait)
    scene.wait_note("running")
    handle.cancel()
    check_undone(scene, handle)
    assert (scene.notes().count("running"), outcomes(handle)[1]) == (1, ("hang", "canceled"))


@only_plain
def test_a_step_that_finishes_anyway_is_kept_and_the_cancel_meets_the_next_entry(scene):
    def wait(ctx):
        ctx.step("stubborn", lambda: scene.note("running") and scene.wait_note("canceled"))
        ctx.step("next", scene.note, "next")

    handle = undoing(scene, wait)
    scene.wait_note("running")
    handle.cancel()
    scene.note("canceled")
    check_undone(scene, handle)
    assert outcomes(handle)[1:3] == [("stubborn", "completed"), ("next", "canceled")]
    assert "next" not in scene.notes()


@only_async
def test_a_cancel_ends_a_branch_whose_running_step_completes_anyway(scene):
    def work():
        scene.note("running")
        eventually(lambda: "met" in scene.notes(), "the other branch has met the cancel")
        return 1

    async def stubborn(ctx):
        try:
            await ctx.step("stubborn", work)
            await ctx.step("next", int)
        finally:
            with ctx.shield():
                await ctx.step("undo", int)

    @scene.workflow
    def function(ctx):
        yield asyncio.gather(stubborn(ctx), ctx.step("obedient", asyncio.Event().wait))

    scene.work()
    handle = function.submit()
    scene.wait_note("running")
    handle.cancel()
    eventually(lambda: ("obedient", "canceled") in outcomes(handle), "a step is canceled")
    scene.note("met")
    assert scene.ended(handle).state == "canceled"
    assert outcomes(handle)[1:] == [("stubborn", "completed"), ("undo", "completed")]


def test_a_cancel_closes_all_that_the_function_asks_for_before_it_meets_the_cancel(scene):
    @scene.workflow
    def function(ctx):
        yield ctx.sleep("first", 0)
        scene.note("between")
        eventually(lambda: "canceled" in scene.notes(), "the task is canceled")
        try:
            handles = [ctx.start("nobody"), ctx.start("nobody"), ctx.start(ctx.sleep, "long", HOUR)]
            yield ctx.all([*handles, ctx.start(ctx.approval, "release")])
        except CANCELS:
            with ctx.shield():
                yield ctx.step("undo", int)
            raise

    scene.work()
    handle = function.submit()
    scene.wait_note("between")
    handle.cancel()
    scene.note("canceled")
    assert scene.ended(handle).state == "canceled"
    assert [outcome for _, outcome in outcomes(handle)] == ["completed", *["canceled"] * 4, "completed"]
    assert not scene.client.list_tasks(task_type="nobody")


def test_a_total_timeout_lets_the_function_undo_things(tmp_path):
    with Server(skip_time=True) as server, ExitStack() as stack:
        scene = Scene(server, "async", tmp_path, stack)
        check_undone(scene, undoing(scene, WAITS["sleep"], total_timeout=HOUR / 2), "failed")


@only_plain
def test_a_cancel_of_all_steps_spares_the_cleanup_of_a_called_plan_until_that_plan_gets_one(scene):
    text = "steps: [{name: work, type: nobody}]\nfinally: [{name: clean, type: cleaner}]"
    scene.client.define_plan("inner.yaml", name="inner", text=text)

    @scene.workflow
    def function(ctx):
        yield ctx.call(definition="inner", result=False)

    def state_of(task_type):
        return [one.state for one in scene.client.list_tasks(task_type=task_type)]

    scene.work()
    plan = new_app().plan("outer")
    plan.call(function)
    outer = plan.submit().plan_id
    eventually(lambda: state_of("nobody") == ["queued"], "the called plan runs")
    scene.client.cancel_plan(outer, with_all=True)
    eventually(lambda: state_of("cleaner") == ["queued"], "its cleanup is ready")
    scene.client.cancel_plan(scene.client.list_tasks(task_type="cleaner")[0].plan_id, with_all=True)
    eventually(lambda: state_of("cleaner") == ["canceled"], "its cleanup is canceled")


def test_a_thread_that_lags_behind_in_a_replay_still_gets_the_cancel_and_only_once():
    @workflow
    def function(ctx):
        def take(name):
            try:
                return ctx.signal(name)
            except TaskStoppedError:
                return "canceled"

        with ThreadPoolExecutor(1) as pool:
            return [take("fast"), *pool.map(take, ["slow", "slow", "slow", "cleanup"])]

    signals = [("slow", 1, "before"), ("fast", 1, None), ("slow", 2, None), ("slow", 3, "after"), ("cleanup", 1, "new")]
    journal = [
        {
            "key": {"kind": "signal", "name": name, "count": count},
            "number": number,
            "outcome": "completed" if value else "canceled",
            "value": value,
        }
        for number, (name, count, value) in enumerate(signals, 1)
    ]
    assert testing.replay(function, journal).result == ["canceled", "before", "canceled", "after", "new"]
