"""A branch that has lost a race can still put its signals to use."""

import asyncio

import pytest
from durable_scene import only_async, scene  # noqa: F401
from waiting_for import SECONDS

# ruff: noqa: F811 - the fixture is imported


@only_async
@pytest.mark.parametrize("restarts", [False, True])
def test_a_loser_may_store_its_batch_in_a_shared_list(scene, restarts):
    @scene.workflow
    async def function(ctx, earlier):
        edits = list(earlier)

        async def collect():
            edits.extend(await ctx.batch("edit", max_wait="1h", max_size=1))

        if not earlier:
            await ctx.step("begin", int)
            await ctx.first(asyncio.create_task(collect()), ctx.signal("stop"))
            assert not edits
            await ctx.signal("go")
            if restarts:
                ctx.restart(earlier=edits)
        return [*edits, await ctx.signal("edit")]

    handle = function.submit([])
    for value, name in enumerate(["stop", "edit", "go", "edit"]):
        handle.signal(name, value)
    scene.work()
    assert handle.result(SECONDS) == [1, 3]


@only_async
@pytest.mark.parametrize("use", ["none", "read", "step"])
def test_a_return_warns_of_a_signal_that_a_loser_has_taken_to_no_use(scene, use):
    @scene.workflow
    async def function(ctx):
        async def wait_for_stop():
            await ctx.signal("stop")
            if use == "step":
                await ctx.step("notify", int)

        await ctx.step("begin", int)
        loser = asyncio.create_task(wait_for_stop())
        await ctx.first(loser, ctx.signal("paid"))
        await ctx.signal("go")
        return loser.result() if use == "read" else None

    handle = function.submit()
    for name in ["paid", "stop", "go"]:
        handle.signal(name, True)
    scene.work()
    handle.result(SECONDS)
    assert ("the signal stop may be lost" in scene.log(handle)) == (use == "none")
