"""The journal knows which undo blocks are open, so a deployment cannot lose their undos."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress

import pytest
from durable_scene import in_all_modes, only_async, only_plain, scene, stop  # noqa: F401
from old_runs import begin_old_run
from waiting_for import SECONDS

from hive_orchestration import StepFailed, TaskError, Worker, testing
from hive_orchestration.durable.links.link import NodeLink

# ruff: noqa: F811 - the fixture is imported


def deploy(scene, *, name="refund", cents=900, waits_inside=True, by_keyword=False, **options):
    """Declares an order that charges inside an undo block, and then waits for two signals."""

    def refund(amount):
        scene.note(f"refund {amount}")

    def block(ctx):
        return ctx.undo(name, refund, amount=cents) if by_keyword else ctx.undo(name, refund, cents)

    def plain(ctx):
        with block(ctx):
            ctx.step("charge", scene.note, "charge")
            if waits_inside:
                ctx.signal("packed")
        if not waits_inside:
            ctx.signal("packed")
        return ctx.signal("rated")

    async def looping(ctx):
        async with block(ctx):
            await ctx.step("charge", scene.note, "charge")
            if waits_inside:
                await ctx.signal("packed")
        if not waits_inside:
            await ctx.signal("packed")
        return await ctx.signal("rated")

    return scene.workflow(looping if "async" in scene.mode else plain, **options)


def suspended_order(scene):
    order = deploy(scene)
    worker = scene.work()
    scene.wait_suspended(handle := order.submit())
    stop(worker)
    return handle


def wake(scene, handle, signal, awaited):
    """Sends the signal, and lets a worker run until the function is suspended for ``awaited``."""
    worker = scene.work()
    handle.signal(signal)
    handle.wait_until_asked(awaited, timeout=SECONDS)
    stop(worker)


def blocks(handle):
    return [(entry.name, entry.value["open"]) for entry in handle.journal() if entry.name.startswith("ctx.undo:")]


def rehearsed(scene):
    runs = Worker(tasks=scene.functions.values(), url=scene.server.url, token="").rehearse()
    return [(run.outcome, *run.messages) for run in runs]


@pytest.mark.parametrize(
    ("change", "problem"),
    [
        ({"waits_inside": False}, "the run is inside ctx.undo('refund'), but this code lacks or has left it"),
        ({"name": "repay"}, "the run is inside ctx.undo('refund'), but this code lacks or has left it"),
        ({"cents": 1000, "on_change": "fail"}, "ctx.undo('refund') was entered with other arguments"),
    ],
)
def test_a_changed_open_block_parks_the_run_until_the_code_is_restored(scene, change, problem):
    handle = suspended_order(scene)
    deploy(scene, **change)
    [(outcome, message)] = rehearsed(scene)
    assert (outcome, problem in message) == ("bug", True)
    worker = scene.work()
    handle.cancel()
    parking = scene.wait_parked(handle)
    assert (problem in parking, "900" in parking, "900" in message) == (True, False, False)
    assert message in parking
    stop(worker)
    deploy(scene, by_keyword=True)
    scene.work()
    assert (scene.ended(handle).state, scene.notes()) == ("canceled", ["charge", "refund 900"])


@in_all_modes
def test_a_block_that_has_ended_may_change(scene):
    handle = suspended_order(scene)
    assert blocks(handle) == [("ctx.undo:refund", 1)]
    wake(scene, handle, "packed", "rated")
    assert blocks(handle) == [("ctx.undo:refund", 1), ("ctx.undo:refund#2", 0)]
    order = deploy(scene, name="repay", cents=1000)
    scene.work()
    handle.signal("rated", 5)
    assert (handle.result(SECONDS), len(blocks(handle))) == (5, 2)
    assert testing.replay(order, handle.journal()).result == 5


def test_an_open_block_without_a_record_is_undone(scene):
    handle = deploy(scene).submit()
    begin_old_run(scene, "edition 2027 has charged inside an undo block")
    assert (blocks(handle), rehearsed(scene)) == ([], [])
    scene.work()
    handle.cancel()
    assert (scene.ended(handle).state, scene.notes()) == ("canceled", ["refund 900"])


@only_plain
def test_a_rerun_may_have_other_blocks(scene):
    handle = suspended_order(scene)
    worker = scene.work()
    handle.cancel()
    scene.ended(handle)
    stop(worker)
    deploy(scene, cents=1000)
    scene.work()
    scene.wait_suspended(again := handle.rerun("charge"))
    again.cancel()
    assert (scene.ended(again).state, scene.notes()[2:]) == ("canceled", ["charge", "refund 1000"])


@only_plain
def test_a_retry_repeats_an_undo_that_a_later_block_has_followed(scene):
    def release():
        if scene.count("release") == 1:
            raise TaskError("locked", is_retryable=False)

    @scene.workflow
    def order(ctx):
        try:
            with ctx.undo("release", release):
                raise TaskError("sold out", is_retryable=False)
        except StepFailed:
            with ctx.undo("calm", int):
                ctx.step("alert", scene.note, "alert")
            raise

    scene.work()
    handle = order.submit()
    assert "locked" in scene.ended(handle).message
    scene.client.retry_task(handle.task_id)
    assert (scene.ended(handle).message, scene.notes()) == ("sold out", ["release", "alert", "release"])


@only_async
def test_a_retry_forgets_only_the_blocks_that_follow_the_removed_failure(scene):
    def pay():
        if scene.count("pay") == 1:
            raise TaskError("declined", is_retryable=False)

    names = ["release"]

    @scene.workflow
    async def order(ctx):
        try:
            await ctx.step("pay", pay)
        except StepFailed:
            await ctx.signal("seen")
            async with ctx.undo("calm", scene.note, "calm"):
                await ctx.signal("ack")
            raise
        async with ctx.undo(names[0], int):
            return await ctx.signal("packed")

    scene.work()
    handle = order.submit()
    for signal in ("seen", "ack"):
        handle.wait_until_asked(signal, timeout=SECONDS)
        handle.signal(signal)
    assert "declined" in scene.ended(handle).message
    scene.client.retry_task(handle.task_id)
    handle.wait_until_asked("packed", timeout=SECONDS)
    names[0] = "free"
    [(outcome, message)] = rehearsed(scene)
    assert (outcome, "inside ctx.undo('release')" in message) == ("bug", True)
    names[0] = "release"
    handle.signal("packed", 5)
    assert (handle.result(SECONDS), scene.notes()) == (5, ["pay", "pay"])


@only_plain
def test_a_retry_repeats_a_failed_undo_only_with_its_recorded_arguments(scene):
    def refund(amount):
        if scene.count(f"refund {amount}") == 1:
            raise TaskError("locked", is_retryable=False)

    prices = [900]

    @scene.workflow
    def order(ctx):
        with ctx.undo("refund", refund, prices[0]):
            ctx.step("charge", int)
            raise TaskError("sold out", is_retryable=False)

    scene.work()
    handle = order.submit()
    assert "locked" in scene.ended(handle).message
    prices[0] = 1000
    scene.client.retry_task(handle.task_id)
    assert "was entered with other arguments" in scene.wait_parked(handle)
    assert scene.notes() == ["refund 900"]


@only_async
def test_a_guard_keeps_the_old_block_for_the_runs_that_are_inside_it(scene):
    is_new = []

    @scene.workflow
    async def order(ctx):
        name = "new" if is_new and await ctx.changed("new undo") else "old"
        async with ctx.undo(name, scene.note, name):
            await ctx.signal("packed")

    scene.work()
    scene.wait_suspended(handle := order.submit())
    is_new.append(True)
    handle.cancel()
    assert (scene.ended(handle).state, scene.notes()) == ("canceled", ["old"])


@only_async
def test_equal_blocks_are_counted(scene):
    inside = ["a", "b"]

    @scene.workflow
    async def order(ctx):
        async def book(what):
            async with ctx.undo("release", int):
                if what in inside:
                    await ctx.signal(what)

        await asyncio.gather(book("a"), book("b"))

    scene.work()
    scene.wait_suspended(handle := order.submit())
    assert (blocks(handle), rehearsed(scene)) == ([("ctx.undo:release", 2)], [])
    inside.pop()
    assert [outcome for outcome, _ in rehearsed(scene)] == ["bug"]


@only_plain
def test_unchanged_loops_failures_and_threads_pass_every_replay(scene):
    def book(ctx):
        with ctx.undo("thread", int):
            ctx.step("book", int)

    @scene.workflow
    def order(ctx):
        with ExitStack() as stack:
            for seat in range(3):
                stack.enter_context(ctx.undo("release", scene.note, seat))
                with suppress(TaskError), ctx.undo("inner", scene.note, "inner"):
                    if ctx.step("check", int, seat) == 1:
                        raise TaskError("taken")
                ctx.sleep("pause", 0)
            with ThreadPoolExecutor(1) as pool:
                pool.submit(book, ctx).result()
        return ctx.step("end", str, "done")

    scene.work(replay_always=True)
    assert (order.submit().result(SECONDS), scene.notes()) == ("done", ["inner"])


def test_a_block_needs_no_record_to_be_awaited_or_to_ask_for_news(scene, monkeypatch):
    reports, ask_soon, ask, hold = [], NodeLink.ask_soon, NodeLink.ask, NodeLink.hold
    monkeypatch.setattr(NodeLink, "hold", lambda link, report, mark: reports.append(report) or hold(link, report, mark))
    monkeypatch.setattr(NodeLink, "ask_soon", lambda link, report: reports.append(report) or ask_soon(link, report))
    monkeypatch.setattr(NodeLink, "ask", lambda link, report: reports.append(report) or ask(link, report))
    suspended_order(scene)
    assert [b"ctx.undo:refund" in report for report in reports] == [True, False, False]


@only_async
@pytest.mark.parametrize("is_old", [False, True])
def test_an_entity_is_parked_only_for_the_block_of_its_current_message(scene, is_old):
    def declare(name):
        async def pay(ctx, state, cents):
            async with ctx.undo(name, scene.note, cents):
                state["paid"] += await ctx.step("charge", int, cents)
                if cents > 5:
                    await ctx.signal("confirmed")
            return state["paid"]

        @scene.workflow
        async def wallet(ctx, state=None):
            await ctx.serve(state or {"paid": 0}, {"pay": pay})

        return wallet

    handle = declare("refund").submit()
    for _ in range(3):
        handle.signal("pay", 1)
    if is_old:
        begin_old_run(scene, "edition 2027 has handled three messages inside undo blocks")
    else:
        worker = scene.work()
        scene.wait_suspended(handle)
        stop(worker)
    assert handle.published("state") == {"paid": 3}
    declare("repay")
    worker = scene.work()
    handle.signal("pay", 9)
    handle.wait_until_asked("confirmed", timeout=SECONDS)
    stop(worker)
    declare("refund")
    worker = scene.work()
    handle.signal("confirmed")
    assert "inside ctx.undo('repay')" in scene.wait_parked(handle)
    stop(worker)
    declare("repay")
    scene.work()
    assert handle.request("pay", 1, timeout=SECONDS) == 13
