"""Branches that listen for signals in the background, beside guards, errors and restarts."""

import asyncio
from contextlib import suppress

import pytest
from durable_scene import only_async, scene, stop  # noqa: F401 - a fixture
from test_workflow_local import dry
from unprefixed import workflow
from waiting_for import SECONDS

from hive_orchestration import Worker
from hive_orchestration.durable.checks import stalls

# ruff: noqa: F811 - the fixture is imported

replays = pytest.mark.parametrize("replay_always", [False, True])


@only_async
@replays
@pytest.mark.sampled
def test_a_later_signal_does_not_overtake_false_guards(scene, replay_always):
    guards = []

    @scene.workflow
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


async def fail(error):
    raise error


@only_async
@replays
def test_a_signal_that_does_not_fit_a_listener_is_rejected(scene, replay_always):
    @scene.workflow
    async def account(ctx):
        async def listen():
            while True:
                await ctx.step("book", scene.note, await ctx.signal("deposit", result_type=int))

        _listener = asyncio.create_task(listen())  # noqa: RUF006 - the function's end cancels it
        return await ctx.signal("close")

    run = account.submit()
    for value in (1, "x", 3):
        run.signal("deposit", value)
    scene.work(replay_always=replay_always)
    scene.wait_note("3")
    run.signal("close", "closed")
    assert (run.result(SECONDS), scene.notes()) == ("closed", ["1", "3"])


def handling_late(error):
    async def function(ctx):
        await ctx.step("reserve", int)
        branch = asyncio.create_task(fail(error))
        await ctx.signal("go")
        await ctx.sleep("settle", 0.01)
        await asyncio.gather(branch, return_exceptions=True)
        return "handled"

    return function


@only_async
def test_a_mistake_in_an_unawaited_branch_parks_the_run_that_waits(scene):
    function = scene.workflow(handling_late(KeyError("price")))
    scene.work()
    run = function.submit()
    message = "KeyError: 'price'; if that is expected, catch it inside the branch"
    assert message in scene.wait_parked(run)
    assert message in Worker(tasks=[function]).rehearse()[0].messages[0]


@only_async
@replays
@pytest.mark.parametrize("way", ["raises", "returns"])
@pytest.mark.sampled
def test_a_mistake_in_an_unawaited_branch_does_not_hold_up_a_cancel(scene, way, replay_always):
    @scene.workflow
    async def order(ctx):
        await ctx.step("charge", int)
        _branch = asyncio.create_task(fail(KeyError("price")))  # noqa: RUF006 - nobody awaits it
        try:
            await ctx.signal("close")
        except asyncio.CancelledError:
            with ctx.shield():
                await ctx.signal("confirm")
                ctx.start(ctx.step, "refund", scene.note, "refunded")
            if way == "raises":
                raise

    scene.work(replay_always=replay_always)
    run = order.submit()
    scene.wait_parked(run)
    run.cancel()
    run.wait_until_asked("confirm", timeout=SECONDS)
    run.signal("confirm")
    assert (scene.ended(run).state, scene.notes()) == ("canceled", ["refunded"])


@only_async
def test_a_mistake_in_the_cleanup_of_a_branch_parks_a_canceled_run_that_returns(scene):
    @scene.workflow
    async def order(ctx):
        async def saga():
            try:
                await ctx.signal("never")
            finally:
                raise KeyError("refund")

        _branch = asyncio.create_task(saga())  # noqa: RUF006 - nobody awaits it
        with suppress(asyncio.CancelledError):
            await ctx.signal("close")

    scene.work()
    run = order.submit()
    scene.wait_suspended(run)
    run.cancel()
    assert "refund" in scene.wait_parked(run)


@only_async
@pytest.mark.parametrize("error", [ValueError, KeyError])
def test_another_error_of_a_branch_is_logged_once_and_can_be_handled_later(scene, error):
    function = scene.workflow(handling_late(error()), no_retry_on=(KeyError,))
    scene.work(replay_always=True)
    run = function.submit()
    scene.wait_suspended(run)
    run.signal("go")
    assert (run.result(SECONDS), scene.log(run).count("nobody is awaiting")) == ("handled", 1)


@pytest.mark.parametrize("way", ["all", "gather", "wait"])
def test_a_mistake_in_a_branch_that_is_awaited_with_others_is_left_to_the_function(way):
    @workflow
    async def function(ctx):
        tasks = [asyncio.create_task(fail(KeyError())), asyncio.create_task(ctx.signal("go"))]
        await {
            "all": lambda: ctx.all(tasks, return_exceptions=True),
            "gather": lambda: asyncio.gather(*tasks, return_exceptions=True),
            "wait": lambda: asyncio.wait(tasks),
        }[way]()

    run = dry(function)
    assert (run.findings, run.next) == ((), ("go",))


@only_async
def test_a_stall_names_the_error_of_a_branch(scene, monkeypatch):
    @scene.workflow
    async def function(ctx):
        branch = asyncio.create_task(fail(ValueError("sold out")))
        await ctx.step("reserve", int)
        monkeypatch.setattr(stalls, "STRICT_WAIT_SECONDS", 0)
        await asyncio.Event().wait()
        await branch

    scene.work()
    assert "a branch has raised ValueError: sold out" in scene.wait_parked(function.submit())


@only_async
@replays
@pytest.mark.parametrize("way", ["left", "joined", "canceled", "stubborn", "branch"])
@pytest.mark.sampled
def test_a_listener_leaves_its_signals_to_the_next_generation_after_a_restart(scene, way, replay_always):
    @scene.workflow
    async def function(ctx, items=None):
        if items is not None:
            return [*items, await ctx.signal("item")]
        taken = []

        async def listen():
            while True:
                with suppress(asyncio.CancelledError if way == "stubborn" else ()):
                    taken.append(await ctx.signal("item", timeout=3600))

        async def restart():
            try:
                await ctx.step("work", int)
                ctx.restart(items=taken)
            finally:
                with ctx.shield():
                    await ctx.step("flush", scene.note, "restarting")
                    await ctx.signal("confirm")
                if way == "canceled":
                    listener.cancel()
                if way in ("joined", "canceled"):
                    await asyncio.wait([listener])

        listener = asyncio.create_task(listen())
        return await (asyncio.gather(listener, restart()) if way == "branch" else restart())

    run = function.submit()
    run.signal("item", 1)
    scene.work(replay_always=replay_always)
    scene.wait_note("restarting")
    run.signal("item", 2)
    run.signal("confirm")
    assert run.result(SECONDS) == [1, 2]


def test_the_cleanup_of_a_restart_needs_a_shield_to_wait_for_a_signal(scene):
    @scene.workflow
    def function(ctx):
        yield ctx.step("work", int)
        try:
            ctx.restart()
        finally:
            yield ctx.signal("confirm")

    scene.work()
    assert "inside ctx.shield()" in scene.wait_parked(function.submit())


@pytest.mark.parametrize("way", ["listener", "helper", "after a branch"])
def test_the_cleanup_also_needs_a_shield_if_a_branch_waits_or_restarts(way):
    @workflow
    async def function(ctx):
        async def confirm():
            await ctx.signal("confirm")

        async def restart():
            ctx.restart()

        listener = asyncio.create_task(confirm())
        try:
            await (asyncio.gather(restart()) if way == "after a branch" else restart())
        finally:
            if way == "helper":
                await asyncio.gather(confirm(), return_exceptions=True)
            else:
                await (listener if way == "listener" else confirm())

    assert "inside ctx.shield()" in dry(function).findings[-1].message
