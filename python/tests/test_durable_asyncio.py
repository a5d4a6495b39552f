"""Durable functions that use asyncio's own tools."""

import asyncio
import gc
import weakref

import pytest
from durable_scene import only_async, outcomes, scene  # noqa: F401
from waiting_for import SECONDS, eventually

# ruff: noqa: F811 - the fixture is imported

pytestmark = only_async
HOUR = 3600


async def in_group(branches):
    async with asyncio.TaskGroup() as group:
        for branch in branches:
            group.create_task(branch)


JOINS = {
    "gather": lambda branches: asyncio.gather(*branches),
    "return_exceptions": lambda branches: asyncio.gather(*branches, return_exceptions=True),
    "TaskGroup": in_group,
}


@pytest.mark.parametrize("join", JOINS)
def test_a_cancel_of_branches_ends_the_function_after_each_has_cleaned_up(scene, join):
    @scene.workflow
    async def function(ctx):
        async def branch(number):
            try:
                await ctx.call("nobody")
            finally:
                with ctx.shield():
                    for _ in range(number):
                        await ctx.sleep("settle", 0.001)
                    await ctx.step("undo", scene.note, f"undone {number}")

        await JOINS[join]([branch(number) for number in range(3)])
        await ctx.step("deploy", scene.note, "deployed")

    scene.work(replay_always=True)
    handle = function.submit()
    scene.wait_open(handle, "nobody#3")
    handle.cancel()
    assert scene.ended(handle).state == "canceled"
    assert sorted(scene.notes()) == ["undone 0", "undone 1", "undone 2"]
    assert sorted(outcome for _, outcome in outcomes(handle)) == ["canceled"] * 3 + ["completed"] * 6


def test_an_asyncio_timeout_is_refused_outside_steps_and_works_within_them(scene):

    async def model():
        return await asyncio.wait_for(asyncio.sleep(0.01, "answer"), HOUR)

    @scene.workflow
    async def function(ctx):
        await ctx.all([ctx.step("within", model), ctx.sleep("beside", 0)])
        await asyncio.wait_for(ctx.step("around", scene.note, "ran"), HOUR)

    scene.work()
    handle = function.submit()
    assert "ctx.first(call, ctx.sleep" in scene.wait_parked(handle)
    assert scene.notes() == []
    assert sorted(outcomes(handle)) == [("beside", "completed"), ("within", "completed")]


def test_first_races_a_coroutine_against_a_deadline_and_leaves_a_losing_signal(scene):
    @scene.workflow
    async def function(ctx):
        async def agent(seconds):
            await ctx.sleep("think", seconds)
            return "done"

        quick = await ctx.first(agent(0.001), ctx.signal("steer"))
        await ctx.approval("more")
        deadline = ctx.sleep("deadline", 0.001)
        return quick.result(), await ctx.first(agent(HOUR), deadline) is deadline, await ctx.signal("steer")

    scene.work()
    handle = function.submit()
    scene.wait_open(handle, "more")
    handle.signal("steer", "left")
    handle.approve()
    assert handle.result(SECONDS) == ["done", True, "left"]


def test_handles_and_races_list_their_attributes(scene):
    @scene.workflow(max_attempts=1)
    async def function(ctx):
        step = ctx.step("work", int)
        race = ctx.first(step, asyncio.sleep(0))
        await asyncio.gather(step, race)
        return ["cancel" in dir(one) for one in (step, race)]

    scene.work()
    assert function.submit().result(SECONDS) == [True, True]


def test_the_loser_of_a_race_is_dropped_without_a_complaint(scene, caplog):
    losers = []

    async def wait_in_vain():
        losers.append(weakref.ref(asyncio.current_task()))
        await asyncio.Event().wait()

    def is_first_loser_gone():
        gc.collect()
        return losers[0]() is None

    @scene.workflow
    async def function(ctx):
        await ctx.first(wait_in_vain(), ctx.signal("go"))

    scene.work()
    handle = function.submit()
    scene.wait_suspended(handle)
    handle.signal("go")
    handle.result(SECONDS)
    eventually(is_first_loser_gone, "the suspended attempt's task is collected")
    assert "wait_in_vain" not in caplog.text
