"""A cancel or a failover while a replay holds a result back for outside work. The worker has a child process."""

import asyncio
from contextlib import ExitStack, closing
from types import SimpleNamespace

import pytest
from cluster import Cluster
from durable_scene import Scene, scene  # noqa: F401
from waiting_for import SECONDS

from hive_orchestration import Client

# ruff: noqa: F811 - the fixture is imported


def held_payout(scene):
    """Ann has been paid. Bob's signal must not overtake her thread job, or he would get her recorded payment."""

    def look_up():
        if scene.count("looking") == 2:
            scene.note("held")
            scene.wait_note("released")

    @scene.workflow
    async def payout(ctx):
        async def pay(who, ready):
            await ready
            return await ctx.step("pay", lambda: scene.note(who))

        try:
            return await asyncio.gather(
                pay("Ann", asyncio.to_thread(look_up)), pay("Bob", ctx.signal("go"))
            ), await ctx.signal("end")
        except asyncio.CancelledError:
            with ctx.shield():
                await ctx.step("close", scene.note, "closed")
            raise

    scene.work()
    handle = payout.handle(scene.client.create_task("payout", {}), scene.client)
    scene.wait_suspended(handle)
    handle.signal("go")
    scene.wait_note("held")
    return handle


@pytest.mark.parametrize("scene", ["async-processes"], indirect=True)
def test_a_cancel_still_reaches_the_cleanup(scene):
    handle = held_payout(scene)
    handle.cancel()
    scene.note("released")
    assert scene.ended(handle).state == "canceled"
    assert [scene.notes().count(note) for note in ("Ann", "Bob", "closed")] == [1, 0, 1]


@pytest.mark.long
def test_a_failover_swaps_no_result(tmp_path):
    with Cluster() as cluster, closing(Client(cluster.url)) as client, ExitStack() as stack:
        scene = Scene(SimpleNamespace(url=cluster.url, client=client), "async-processes", tmp_path, stack)
        handle = held_payout(scene)
        cluster.kill_leader()
        handle.signal("end")
        scene.note("released")
        assert handle.result(SECONDS) == [["Ann", "Bob"], None]
        assert [scene.notes().count(note) for note in ("Ann", "Bob")] == [1, 1]
