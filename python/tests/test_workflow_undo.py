"""``ctx.undo``."""

import asyncio
import functools
import os
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, ExitStack, suppress

import pytest
from durable_scene import expire_step_timeout, in_all_modes, only_async, only_plain, scene, stop  # noqa: F401
from file_rig import Rig
from unprefixed import workflow
from waiting_for import SECONDS, eventually

from hive_orchestration import (
    Context,
    FailedPreconditionError,
    InvalidArgumentError,
    TaskError,
    TaskStoppedError,
    current_context,
    testing,
)
from hive_orchestration.durable.checks import stalls
from hive_orchestration.durable.drivers import steps

# ruff: noqa: F811 - the fixture is imported

FAST = {"backoff": 0.001, "backoff_max": 0.001}


def order_of(scene, block, refund=None, **undo_options):
    """A workflow that charges, and then makes the call ``block(ctx)``."""
    refund = refund or (lambda: scene.note("refund"))

    def order(ctx):
        with ctx.undo("refund", refund, **undo_options):
            ctx.step("charge", scene.note, "charge")
            return block(ctx)

    async def order_async(ctx):
        async with ctx.undo("refund", refund, **undo_options):
            await ctx.step("charge", scene.note, "charge")
            return await block(ctx)

    return scene.workflow(order_async if scene.mode.startswith("async") else order, **FAST)


def decline(*_):
    raise TaskError("declined")


@in_all_modes
def test_a_cancel_undoes_but_a_suspension_and_a_return_do_not(scene):
    order = order_of(scene, lambda ctx: ctx.signal("address"))
    scene.work()
    kept, canceled = order.submit(), order.submit()
    scene.wait_suspended(kept)
    scene.wait_suspended(canceled)
    kept.signal("address", "Oslo")
    assert (kept.result(SECONDS), scene.notes()) == ("Oslo", ["charge"] * 2)
    canceled.cancel()
    assert (scene.ended(canceled).state, scene.notes()[2:]) == ("canceled", ["refund"])
    assert "without any cleanup step" not in scene.log(canceled)


@pytest.mark.parametrize(
    "block", [decline, lambda ctx: ctx.step("ship", decline, max_attempts=2), lambda ctx: ctx.signal("paid", timeout=0)]
)
def test_an_expected_failure_undoes_once_and_its_steps_are_not_reused(scene, block):
    order = order_of(scene, block, lambda: scene.note("refund") and object())
    scene.work(replay_always=True)
    handle = order.submit()
    ended = scene.ended(handle)
    assert (ended.state, scene.notes()) == ("failed", ["charge", "refund"])
    with pytest.raises(FailedPreconditionError):
        scene.client.retry_task(handle.task_id)
    with pytest.raises(FailedPreconditionError):
        handle.rerun("refund")
    with pytest.raises(Exception, match=r"declined|no signal"):
        testing.replay(order, handle.journal())


@only_plain
def test_a_retryable_error_after_an_undo_is_final(scene):
    order = order_of(scene, lambda _: decline(scene.note("attempt")))
    scene.work()
    assert (scene.ended(order.submit()).state, scene.notes()) == ("failed", ["charge", "attempt", "refund"])


def test_after_a_bug_even_a_cancel_undoes_only_once_the_code_is_fixed(scene):
    names = {}
    order = order_of(scene, lambda ctx: ctx.signal(names["signal"]))
    scene.work()
    scene.wait_parked(handle := order.submit())
    handle.cancel()
    assert "the undo 'refund' does not run, even after a cancel" in scene.log(handle)
    assert scene.notes() == ["charge"]
    names["signal"] = "address"
    assert (scene.ended(handle).state, scene.notes()) == ("canceled", ["charge", "refund"])


def test_a_failing_undo_shows_as_parked_and_outlasts_a_cancel_under_one_key(scene):
    def refund():
        if scene.count(current_context().step_key) <= 11 or "bank is up" not in scene.notes():
            raise ConnectionError("503")
        scene.note("refund")

    order = order_of(scene, decline, refund)
    scene.work()
    handle = order.submit()
    assert "503" in scene.wait_parked(handle)
    handle.cancel()
    scene.note("bank is up")
    assert scene.ended(handle).state == "canceled"
    assert (scene.notes()[-1], len({note for note in scene.notes() if "#" in note})) == ("refund", 1)


def test_an_undo_with_its_own_attempts_fails_and_an_operator_repeats_it(scene):
    order = order_of(scene, decline, lambda: scene.count("try") > 2 or decline(), max_attempts=2)
    scene.work()
    handle = order.submit()
    assert "the step refund failed" in scene.ended(handle).message
    scene.client.retry_task(handle.task_id)
    assert (scene.ended(handle).message, scene.notes()) == ("declined", ["charge", "try", "try", "try"])


@pytest.mark.parametrize("scene", ["plain-processes", "async-processes"], indirect=True)
def test_a_single_try_whose_process_dies_is_undone_and_not_repeated(scene):
    order = order_of(scene, lambda ctx: ctx.step("wire", lambda: scene.note("wire") and os._exit(9), max_attempts=1))
    scene.work()
    assert "OutcomeUnknown" in scene.ended(order.submit()).message
    assert scene.notes() == ["charge", "wire", "refund"]


def test_the_blocks_work_has_ended_before_the_undo_begins(scene):
    def pack():
        scene.note("packing")
        current_context().canceled.wait(SECONDS)
        scene.note("stopped")

    def block(ctx):
        ctx.start(ctx.step, "pack", pack)
        ctx.start("unserved")
        return ctx.step("ship", lambda: decline(scene.wait_note("packing")), max_attempts=1)

    order = order_of(scene, block)
    scene.work()
    handle = order.submit()
    assert (scene.ended(handle).state, scene.notes()) == ("failed", ["charge", "packing", "stopped", "refund"])
    assert [(entry.name, entry.outcome) for entry in handle.journal()][-1] == ("refund", "completed")


@only_async
@pytest.mark.parametrize("has_outer", [False, True])
@pytest.mark.parametrize("end", ["failed", "canceled"])
@pytest.mark.sampled
def test_concurrent_branches_undo_before_the_block_around_them(scene, end, has_outer):
    @scene.workflow
    async def trip(ctx):
        async def book(what):
            async with ctx.undo("release", scene.note, what):
                await ctx.step("book", str, what)
                decline(await ctx.signal(what))

        async with ctx.undo("refund", scene.note, "refund") if has_outer else AsyncExitStack():
            await asyncio.gather(book("car"), book("hotel"))

    scene.work(replay_always=True)
    scene.wait_open(handle := trip.submit(), "hotel")
    handle.signal("car") if end == "failed" else handle.cancel()
    assert scene.ended(handle).state == end
    assert (sorted(scene.notes()[:2]), scene.notes()[2:]) == (["car", "hotel"], ["refund"] * has_outer)


@only_plain
def test_an_entity_lives_on_and_restarts_after_a_handler_has_undone(scene):
    def pay(ctx, state, cents):
        with ctx.undo("refund", scene.note, cents):
            state["paid"] += ctx.step("charge", int, cents)
            return decline() if cents > 5 else state["paid"]

    @scene.workflow
    def wallet(ctx, state=None):
        ctx.serve(state or {"paid": 0}, {"pay": pay}, restart_every=1)

    scene.work()
    wallet.keyed("ada").signal("pay", 9)
    assert [wallet.keyed("ada").request("pay", 1, timeout=SECONDS) for _ in range(2)] == [1, 2]
    assert scene.notes() == ["9"]


@only_async
def test_a_handler_that_an_async_cancel_misses_gives_a_warning(scene):
    @scene.workflow
    async def order(ctx):
        with suppress(TaskStoppedError):
            await ctx.signal("address")

    scene.work()
    scene.wait_suspended(handle := order.submit())
    handle.cancel()
    assert scene.ended(handle).state == "canceled"
    assert "use ctx.undo" in scene.log(handle)


@only_async
def test_a_run_that_a_cancel_cannot_reach_parks_and_undoes_after_a_fix(scene, monkeypatch):
    waiting = []

    def block(ctx):
        waiting.append(ctx._hive_calls().replayer.machine)
        return ctx.signal("go") if "fixed" in scene.notes() else asyncio.Event().wait()

    handle = order_of(scene, block).submit()
    old = scene.work()
    eventually(lambda: waiting, "the function waits")
    handle.cancel()
    eventually(lambda: waiting[0].is_cancel_pending, "the worker knows of the cancel")
    with monkeypatch.context() as patch:
        patch.setattr(stalls, "STRICT_WAIT_SECONDS", 0)
        assert "cancel reaches it only at a journal call" in scene.wait_parked(handle)
        stop(old)
    scene.note("fixed")
    scene.client.retry_task(handle.task_id)
    scene.work()
    assert (scene.ended(handle).state, scene.notes()) == ("canceled", ["charge", "fixed", "refund"])


def test_local_blocks_of_a_loop_undo_in_reverse_order_even_if_one_undo_fails():
    released = []

    def release(seat):
        released.append(seat)
        return 1 / (seat - 1)

    @workflow
    def plain(ctx):
        with ExitStack() as stack:
            for seat in range(3):
                stack.enter_context(ctx.undo("release", release, seat, max_attempts=1))
            decline()

    @workflow
    async def looping(ctx):
        async with AsyncExitStack() as stack:
            for seat in range(3):
                await stack.enter_async_context(ctx.undo("release", release, seat, max_attempts=1))
            decline()

    for run in (plain, lambda: asyncio.run(looping()), lambda: looping.submit().result()):
        with testing.eager(), pytest.raises(Exception, match="the step release#2 failed"):
            run()
    assert released == [2, 1, 0] * 3


async def restart_inside(ctx):
    async with ctx.undo("refund", int):
        ctx.restart()


async def no_block(ctx):
    ctx.undo("refund", int)
    await ctx.step("charge", int)


async def plain_block(ctx):
    with ctx.undo("refund", int):
        pass


async def late_binding(ctx):
    async with AsyncExitStack() as stack:
        for seat in "AB":
            await stack.enter_async_context(ctx.undo("release", lambda _: seat, ctx))  # noqa: B023 - the mistake


async def steps_in_undo(ctx):
    async with ctx.undo("refund", lambda: ctx.step("mail", int)):
        decline()


async def entered_twice(ctx):
    block = ctx.undo("refund", int)
    async with block, block:
        pass


@pytest.mark.parametrize(
    ("function", "message"),
    [
        (restart_inside, "restart after"),
        (no_block, "has no block"),
        (plain_block, "async with"),
        (entered_twice, "twice"),
        (late_binding, "as an argument"),
        (steps_in_undo, "nest one"),
    ],
)
def test_local_misuse_is_a_bug(function, message):
    with pytest.raises(TaskError, match=message):
        asyncio.run(workflow(function)())


@only_plain
def test_a_thread_undoes_its_own_block_before_the_function_does(scene):
    def book(ctx):
        with ctx.undo("release", scene.note, "release"):
            decline(ctx.uuid())

    def block(ctx):
        with ThreadPoolExecutor(1) as pool:
            pool.submit(book, ctx).result()

    order = order_of(scene, block)
    scene.work(replay_always=True)
    assert (scene.ended(order.submit()).state, scene.notes()) == ("failed", ["charge", "release", "refund"])


@pytest.mark.parametrize("scene", ["plain-processes"], indirect=True)
@pytest.mark.parametrize(("trouble", "end"), [("timeout", "canceled"), ("crash", "canceled"), ("crash", "completed")])
@pytest.mark.long
def test_a_run_without_attempts_waits_for_an_operator(scene, trouble, end):
    def ship():
        if "repaired" not in scene.notes():
            current_context().canceled.wait(SECONDS) if trouble == "timeout" else os._exit(9)

    order = order_of(scene, lambda ctx: ctx.step("ship", ship, max_attempts=5))
    scene.work()
    handle = order.with_options(max_attempts=1, run_timeout=3 if trouble == "timeout" else SECONDS).submit()
    scene.wait_parked(handle)
    assert scene.client.get_task(handle.task_id).parking["cause"] == "attempts"
    scene.note("repaired")
    handle.cancel() if end == "canceled" else scene.client.retry_task(handle.task_id)
    assert (scene.ended(handle).state, scene.notes()[2:]) == (end, ["refund"] * (end == "canceled"))


@only_plain
def test_an_undo_that_fails_after_a_cancel_is_listed_as_a_failure(scene, tmp_path):
    order = order_of(scene, lambda ctx: ctx.signal("address"), decline, max_attempts=1)
    scene.work()
    scene.wait_suspended(handle := order.submit())
    handle.cancel()
    assert scene.ended(handle).state == "canceled"
    assert handle.task_id in Rig([scene.server], tmp_path).ctl("task", "failures")


@pytest.mark.parametrize("timeout", [None, "1h"])
def test_an_undo_waits_for_a_thread_that_ignores_its_stop(scene, monkeypatch, timeout):
    monkeypatch.setattr(steps, "_ABANDON_SECONDS", 0)
    refunded = threading.Event()

    def post():
        scene.note("posting")
        if timeout:
            expire_step_timeout()
        current_context().canceled.wait(SECONDS)
        scene.note("overtaken" if refunded.wait(0.3) else "posted")

    def block(ctx):
        body = post if scene.mode == "plain" else functools.partial(asyncio.to_thread, post)
        if timeout:
            return ctx.step("post", body, step_timeout=timeout, max_attempts=1)
        ctx.start(ctx.step, "post", body)
        return ctx.step("ship", lambda: decline(scene.wait_note("posting")), max_attempts=1)

    order = order_of(scene, block, refunded.set)
    scene.work()
    assert (scene.ended(order.submit()).state, scene.notes()[-1], refunded.is_set()) == ("failed", "posted", True)


@only_plain
def test_a_block_that_swallows_the_cancel_still_undoes(scene):
    def block(ctx):
        with suppress(Exception):
            ctx.signal("tip")

    order = order_of(scene, block)
    scene.work()
    scene.wait_suspended(handle := order.submit())
    handle.cancel()
    assert (scene.ended(handle).state, scene.notes()) == ("canceled", ["charge", "refund"])


def test_a_local_undo_checks_its_arguments_before_the_block():
    with pytest.raises(InvalidArgumentError, match="order_id"):
        Context().undo("refund", lambda order_id: order_id)


def test_a_cleanup_that_the_cancel_refuses_is_listed_as_a_failure(scene, tmp_path):
    @scene.workflow
    def function(ctx):
        try:
            yield ctx.signal("go")
        finally:
            with ctx.shield() if scene.notes() else ExitStack():
                yield ctx.step("unlock", scene.note, "unlocked")

    scene.work()
    scene.wait_suspended(handle := function.submit())
    handle.cancel()
    assert scene.ended(handle).state == "canceled"
    assert handle.task_id in Rig([scene.server], tmp_path).ctl("task", "failures")
    scene.note("fixed")
    scene.client.retry_task(handle.task_id)
    assert (scene.ended(handle).state, scene.notes()) == ("canceled", ["fixed", "unlocked"])


@pytest.mark.parametrize(
    "start",
    [lambda ctx: ctx.start(ctx.step, "ship", decline, max_attempts=2), lambda ctx: ctx.start(ctx.ask, "999", "ship")],
)
def test_a_failure_that_the_block_has_not_awaited_undoes(scene, start):
    order = order_of(scene, lambda ctx: [start(ctx), ctx.step("last", int)][1])
    scene.work()
    assert (scene.ended(order.submit()).state, scene.notes()) == ("failed", ["charge", "refund"])


@only_async
@pytest.mark.parametrize("cancels", [False, True])
def test_only_a_swallowed_cancel_from_outside_the_block_undoes(scene, cancels):
    @scene.workflow
    async def trip(ctx):
        async def book(canceler):
            async with ctx.undo("release", scene.note, canceler):
                wait = ctx.signal(canceler)
                if canceler == "inside":
                    wait.cancel()
                with suppress(asyncio.CancelledError):
                    await wait

        await book("inside")
        branch = asyncio.create_task(book("outside"))
        await ctx.step("other", int)
        if cancels:
            branch.cancel()
            await asyncio.wait([branch])

    scene.work(replay_always=True)
    assert (scene.ended(trip.submit()).state, scene.notes()) == ("completed", ["outside"])


def test_a_local_block_that_changes_the_arguments_of_its_undo_gives_a_warning(capsys):
    seats = ["A"]
    with pytest.raises(TaskError), Context().undo("release", len, seats):
        decline(seats.pop())
    assert "changed the arguments of the undo 'release'" in capsys.readouterr().err
