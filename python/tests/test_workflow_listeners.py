"""Branches that listen for signals in the background, beside guards, errors and restarts."""

import asyncio

import pytest
from durable_scene import only_async, scene, stop  # noqa: F401 - a fixture
from waiting_for import SECONDS

from hive_orchestration import Worker

# ruff: noqa: F811 - the fixture is imported

replays = pytest.mark.parametrize("replay_always", [False, True])


@only_async
@replays
@pytest.mark.parametrize("kind", ["task", "workflow"])
def test_a_later_signal_does_not_overtake_false_guards(scene, kind, replay_always):
    guards = []

    @getattr(scene, kind)
    async def order(ctx):
        prices = [100]

        async def listen():
            prices.append(await ctx.signal("amend"))
            await ctx.step("confirm", scene.note, "amended")

        listener = asyncio.create_task(listen())
        await ctx.step("reserve", int)
        answers = [await ctx.changed(name) for name in guards]
        price = prices[-1]
        await ctx.step("charge", scene.note, price)
        await ctx.signal("return")
        await ctx.sleep("settle", 0.01)
        await listener
        return price, answers

    worker, run = scene.work(), order.submit()
    scene.wait_suspended(run)
    run.signal("amend", 50)
    scene.wait_note("amended")
    stop(worker)
    guards += ["first", "second"]
    assert not list(Worker(tasks=[order]).rehearse())
    scene.work(replay_always=replay_always)
    run.signal("return")
    assert (run.result(SECONDS), scene.notes()) == ([100, [False, False]], ["100", "amended"])
