"""An entity without branches gets recorded results at once, and one with branches only when they are at rest."""

import asyncio
import contextvars

import pytest
from durable_scene import only_async, scene  # noqa: F401
from waiting_for import SECONDS, eventually

from hive_orchestration.durable.machine.waits import Waits

# ruff: noqa: F811 - the fixture is imported


def send_three(scene, handler, *, before_each):
    @scene.workflow
    async def entity(ctx, state):
        await ctx.serve(state, {"echo": handler})

    handle = entity.submit({})
    scene.work(journal_cache_bytes=0)  # so that it is not kept
    for number in range(3):
        scene.wait_suspended(handle)
        before_each()
        assert handle.request("echo", number, timeout=SECONDS) == number
    scene.wait_suspended(handle)


@only_async
def test_a_replay_waits_only_for_its_new_reply_and_the_next_message(scene, monkeypatch):
    watched, watch = [], Waits.watch

    def note_watch(waits, wait, *args, **options):
        watched.extend(call.key.kind for call in wait.calls())
        watch(waits, wait, *args, **options)

    monkeypatch.setattr(Waits, "watch", note_watch)
    send_three(scene, lambda _ctx, _state, number: number, before_each=watched.clear)
    assert watched == ["step", "timeout"]


@only_async
@pytest.mark.parametrize("branch", ["callback", "task"])
def test_a_handlers_branch_runs_before_the_next_replayed_message(scene, branch):
    order, tasks = [], []

    async def later():
        order.append("branch")

    def echo(_ctx, _state, number):
        order.append(number)
        if branch == "task":
            tasks.append(asyncio.create_task(later()))
        else:
            asyncio.get_running_loop().call_soon(order.append, "branch")
        return number

    send_three(scene, echo, before_each=order.clear)
    assert order == [0, "branch", 1, "branch", 2, "branch"]


@only_async
def test_other_code_on_the_loop_runs_during_a_long_replay(scene):
    order = []

    def add(ctx, _state, number):
        if ctx.attempt == 1:
            assert number < 39  # parks the run, whose next attempt replays all messages
            return
        if not order:
            asyncio.get_running_loop().call_soon(order.append, "other", context=contextvars.Context())
        order.append(number)

    @scene.workflow
    async def entity(ctx, state):
        await ctx.serve(state, {"add": add})

    handle = entity.submit({})
    for number in range(40):
        handle.signal("add", number)
    scene.work(journal_cache_bytes=0)
    eventually(lambda: 39 in order, "the replay has ended")
    assert order.index("other") <= 16
    assert [one for one in order if one != "other"] == list(range(40))
