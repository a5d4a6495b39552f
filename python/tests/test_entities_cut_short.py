"""Batches and handlers that end early, and entities that fill their stream."""

import asyncio

import pytest
from durable_scene import as_async, as_plain, only_async, scene  # noqa: F401
from unprefixed import workflow
from waiting_for import SECONDS, eventually

from hive_orchestration import Context, RequestRejectedError, TaskError
from hive_orchestration.testing import replay

# ruff: noqa: F811 - the fixture is imported

HOUR = 3600


def test_a_batch_skips_values_that_do_not_fit():
    @workflow
    def function(ctx):
        return ctx.batch("edit", max_wait=HOUR, max_size=3, result_type=int)

    with Context(signals={"edit": ["bad", 1, 2, "bad", 3]}):
        assert function() == [1, 2, 3]


@only_async
@pytest.mark.parametrize("how", ["loses", "is canceled"])
@pytest.mark.sampled
def test_a_batch_that_is_cut_short_gives_its_signals_back(scene, how):
    async def function(ctx):
        batch = ctx.batch("edit", max_wait=HOUR, quiet=HOUR)
        if how == "loses":
            await ctx.first(batch, ctx.signal("stop"))
        else:
            collecting = asyncio.ensure_future(batch)
            await ctx.signal("stop")
            collecting.cancel()
        return [await ctx.signal("edit"), await ctx.batch("edit", max_wait=HOUR, max_size=2)]

    function = scene.workflow(function)
    handle = function.submit()
    for name, value in [("edit", 1), ("edit", 2), ("stop", None), ("edit", 3)]:
        handle.signal(name, value)
    scene.work(replay_always=True)
    assert handle.result(SECONDS) == replay(function, handle.journal()).result == [1, [2, 3]]


@only_async
def test_the_signals_of_an_unfinished_batch_go_to_the_successor(scene):
    async def function(ctx):
        collecting = asyncio.ensure_future(ctx.batch("edit", max_wait=HOUR, max_size=3))
        if await ctx.first(collecting, ctx.signal("stop")) is collecting:
            ctx.publish("batch", collecting.result())

    function = scene.workflow(function)
    keyed = function.keyed("key")
    first = function.handle(keyed.signal("edit", 1).task_id)
    keyed.signal("edit", 2)
    scene.work()
    scene.wait_suspended(first)
    keyed.signal("stop")
    first.result(SECONDS)
    keyed.signal("edit", 3)
    eventually(lambda: keyed.published("batch") == [1, 2, 3], "the successor has all signals")


@only_async
def test_a_batch_says_what_it_cannot_give_back(scene):
    @scene.workflow
    async def function(ctx):
        collecting = asyncio.ensure_future(ctx.batch("edit", max_wait=HOUR))
        await ctx.sleep("begin", 0)
        await ctx.signal("edit")
        collecting.cancel()

    handle = function.submit()
    handle.signal("edit", 1)
    scene.work()
    scene.wait_suspended(handle)
    for value in (2, 3):
        handle.signal("edit", value)
    handle.result(SECONDS)
    assert "so its signals are dropped: 2" in scene.log(handle)


@only_async
@pytest.mark.parametrize("race", ["first", "wait", "after the batch"])
def test_a_batch_in_a_branch_that_has_lost_a_race_is_logged(scene, race):
    @scene.workflow
    async def function(ctx):
        async def collect(name):
            values = await asyncio.ensure_future(ctx.batch(name, max_wait=HOUR, max_size=2))
            if name == "lost" and race == "after the batch":
                await ctx.signal("go on")
            return None if name == "handled" else values

        handled = asyncio.ensure_future(collect("handled"))
        await ctx.first(collect("won"), ctx.signal("never"))
        if race == "wait":
            members = [asyncio.create_task(one) for one in (collect("lost"), ctx.signal("stop"))]
            await asyncio.wait(members, return_when=asyncio.FIRST_COMPLETED)
        else:
            await ctx.first(collect("lost"), ctx.signal("stop"))
        await ctx.signal("end")
        return handled.done()

    handle = function.submit()
    middle = ["lost", "stop", "go on"] if race == "after the batch" else ["stop", "lost"]
    for name in ["handled", "handled", "won", "won", "lost", *middle, "end"]:
        handle.signal(name)
    scene.work()
    assert handle.result(SECONDS)
    warning = "the batch 'lost' has returned 2 values to a task that nothing awaits"
    assert [warning in line for line in scene.log(handle).splitlines()] == [True]


@only_async
@pytest.mark.long
def test_a_failed_handler_leaves_no_branch_behind(scene):
    async def fail(ctx, state, _):
        async def late():
            try:
                await ctx.signal("go")
                await ctx.step("effect", scene.note, "effect")
            finally:
                state.append("late")

        async def refuse():
            await ctx.sleep("pause", 0)
            raise TaskError("refused")

        await asyncio.gather(late(), refuse())

    async def read(ctx, state, _):
        await ctx.sleep("settle", 0.01)
        await ctx.step("settle", int)
        return state

    async def function(ctx, state):
        await ctx.serve(state, {"fail": fail, "read": read})

    handle = scene.workflow(function).submit([])
    scene.work(replay_always=True)
    with pytest.raises(RequestRejectedError, match="refused"):
        handle.request("fail", timeout=SECONDS)
    handle.signal("go")
    assert (handle.request("read", timeout=SECONDS), scene.notes()) == ([], [])


@pytest.mark.long
def test_an_entity_restarts_before_its_stream_is_full_even_with_a_backlog(scene):
    def say(ctx, state, value):
        yield ctx.step("say", lambda: [ctx.emit("x" * 65_000) for _ in range(130)] and None)
        state.append(value)

    @scene.workflow
    def chat(ctx, state):
        yield ctx.serve(state, {"say": (as_async if scene.mode.startswith("async") else as_plain)(say)})

    handle = chat.submit([])
    for value in (1, 2, 3):
        handle.signal("say", value)
    scene.work()
    eventually(lambda: handle.published("state") == [1, 2, 3], "all messages are handled")
    assert scene.client.get_task(handle.task_id).payload == {"state": [1, 2]}
