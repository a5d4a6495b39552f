"""A run is parked if it would go on with a wrong idea of a signal or of its state."""

import asyncio
import functools

import pytest
from durable_scene import only_async, scene, stop  # noqa: F401
from old_runs import begin_old_run
from waiting_for import SECONDS

from hive_orchestration import SignalTimeoutError

# ruff: noqa: F811 - the fixture is imported


def subscription(scene):
    @scene.workflow
    def subscribe(ctx):
        is_stopped = yield ctx.signal("stop", timeout="1h", default=False)
        yield ctx.step("note", scene.note, "stopped" if is_stopped else "billed")
        return (yield ctx.signal("end"))

    return subscribe


def test_a_bare_signal_for_a_false_default_parks_the_run_until_the_code_is_fixed(scene):
    handle = subscription(scene).submit()
    handle.signal("stop")
    worker = scene.work()
    assert "the signal stop has no value" in scene.wait_parked(handle)
    assert scene.notes() == []
    stop(worker)

    @scene.workflow
    def subscribe(ctx):
        try:
            yield ctx.signal("stop", timeout="1h")
        except SignalTimeoutError:
            return "billed"
        return "stopped"

    scene.work()
    scene.client.retry_task(handle.task_id)
    assert handle.result(SECONDS) == "stopped"


def test_a_run_that_was_warned_of_a_bare_signal_continues(scene):
    handle = subscription(scene).submit()
    handle.signal("stop")
    begin_old_run(scene, "edition 2027 has gone on after a signal without a value")
    scene.work()
    handle.signal("end", 1)
    assert handle.result(SECONDS) == 1
    assert scene.log(handle).count("has no value") == 1


def test_a_run_that_a_bare_signal_has_parked_can_be_canceled(scene):
    handle = subscription(scene).submit()
    handle.signal("stop")
    scene.work()
    scene.wait_parked(handle)
    handle.cancel()
    assert scene.ended(handle).state == "canceled"


@pytest.mark.parametrize(("default", "value"), [(False, False), (None, None), (True, None)])
def test_other_signals_and_defaults_are_no_mistake(scene, default, value):
    @scene.workflow
    def wait(ctx):
        return [(yield ctx.signal("stop", timeout="1h", default=default))]

    handle = wait.submit()
    handle.signal("stop", value)
    scene.work()
    assert handle.result(SECONDS) == [value]
    assert not scene.log(handle)


def block(ctx, state, user):
    state["users"]["blocked"][user] = True


def is_listed(blocked, ctx, state, user):
    return user in blocked


@pytest.mark.parametrize("way", ["closure", "partial"])
def test_a_handler_with_a_stale_part_of_the_state_is_reported(scene, way):
    @scene.workflow
    def payouts(ctx, state):
        blocked = state["users"]["blocked"]
        check = (lambda _, __, user: user in blocked) if way == "closure" else functools.partial(is_listed, blocked)
        yield ctx.serve(state, {"block": block, "check": check}, idle="1h")

    handle = payouts.submit({"users": {"blocked": {}}})
    scene.work()
    assert handle.request("check", "eve", timeout=SECONDS) is False
    handle.request("block", "eve", timeout=SECONDS)
    assert not scene.log(handle)
    handle.signal("check", "eve")
    finding = scene.wait_parked(handle)
    assert "the handler of 'check' refers to state['users']['blocked'] from before ctx.serve" in finding


def test_a_handler_may_capture_the_whole_state_and_its_unchanged_parts(scene):
    @scene.workflow
    def payouts(ctx, state):
        admins = state["admins"]
        handlers = {"block": block, "check": lambda _, __, user: [user in state["users"]["blocked"], user in admins]}
        yield ctx.serve(state, handlers)

    handle = payouts.submit({"users": {"blocked": {}}, "admins": ["ada"]})
    handle.signal("block", "eve")
    scene.work()
    assert handle.request("check", "eve", timeout=SECONDS) == [True, False]


@only_async
def test_a_loser_that_is_still_acting_on_the_signal_of_a_later_wait_is_reported(scene):
    @scene.workflow
    async def subscribe(ctx):
        async def stopped():
            await ctx.signal("stop")
            await ctx.sleep("notice", "1h")

        await ctx.first(stopped(), ctx.signal("month"))
        await ctx.signal("billed")
        return await ctx.signal("stop", timeout=0, default="none")

    handle = subscribe.submit()
    for name in ("month", "stop", "billed"):
        handle.signal(name)
    scene.work()
    assert "has lost a race is acting on the signal 'stop'" in scene.wait_parked(handle)


def race_a_batch(scene, then):
    @scene.workflow
    async def cart(ctx):
        async def collect():
            return await ctx.batch("add", max_wait="1h", max_size=1)

        await ctx.step("open", int)
        loser = asyncio.create_task(collect())
        await ctx.first(loser, ctx.signal("close"))
        await ctx.signal("paid")
        if then == "wait":
            await ctx.signal("add")
        return loser.result() if then == "read" else None

    keyed = cart.keyed("cart")
    sent = [keyed.signal(name, name) for name in ("close", "add", "paid")]
    scene.work()
    return cart.handle(sent[0].task_id)


@only_async
@pytest.mark.parametrize("then", ["return", "wait"])
def test_a_losing_batch_that_takes_keyed_signals_is_reported(scene, then):
    finding = scene.wait_parked(race_a_batch(scene, then))
    assert "the batch 'add' has returned 1 value to a task" in finding


@only_async
def test_a_losing_batch_may_be_read_later(scene):
    assert race_a_batch(scene, "read").result(SECONDS) == ["add"]
