"""An entity loses neither the work that its handlers leave running, nor a change to its state."""

import asyncio
import dataclasses
import threading
from contextlib import asynccontextmanager

import pytest
from durable_scene import only_async, only_plain, outcomes, scene  # noqa: F401
from waiting_for import SECONDS, eventually

from hive_orchestration import TaskStoppedError
from hive_orchestration.durable.extensions import entity_restarts
from hive_orchestration.durable.machine import progress
from hive_orchestration.testing import replay

# ruff: noqa: F811 - the fixture is imported

both_ways = pytest.mark.parametrize("replay_always", [False, True])


def count(ctx, state, _):
    state["count"] += 1
    return state["count"]


def fail():
    raise OSError("no mail today")


def start(scene, handler, replay_always=False, **options):
    """An entity whose first message goes to ``handler``."""

    @scene.workflow
    def entity(ctx, state):
        return (yield ctx.serve(state, {"go": handler, "count": count}, **options))

    handle = entity.submit({"count": 0})
    handle.signal("go")
    scene.work(slots=3, replay_always=replay_always)
    return entity, handle


def count_until_restart(scene, handle):
    def has_restarted():
        total = handle.request("count", timeout=SECONDS)
        return scene.client.get_task(handle.task_id).payload["state"]["count"] and total

    total = eventually(has_restarted, "the entity restarts")
    assert handle.request("count", timeout=SECONDS) == total + 1


@pytest.mark.parametrize("options", [{"restart_every": 2}, {"idle": 0.05}])
def test_a_failed_step_that_nobody_awaits_is_only_logged(scene, options):
    def notify(ctx, state, _):
        ctx.start(ctx.step, "mail", fail, max_attempts=1)

    _, handle = start(scene, notify, **options)
    if "idle" in options:
        assert handle.result(SECONDS) == {"count": 0}
    else:
        count_until_restart(scene, handle)
    eventually(lambda: "has failed after its handler: OSError: no mail" in scene.log(handle), "it is logged")


@only_async
@both_ways
@pytest.mark.long
def test_a_restart_spares_a_branch_and_survives_its_failure(scene, replay_always):
    async def hold(ctx, state, _):
        async def release():
            await ctx.signal("release")
            await ctx.step("release", scene.note, "released")
            await ctx.step("mail", fail, max_attempts=1)

        asyncio.ensure_future(release())  # noqa: RUF006 - the journal holds it

    _, handle = start(scene, hold, replay_always, restart_every=1)
    assert [handle.request("count", timeout=SECONDS) for _ in range(2)] == [1, 2]
    handle.signal("release")
    scene.wait_note("released")
    count_until_restart(scene, handle)
    eventually(lambda: "a handler's branch has failed" in scene.log(handle), "it is logged")


@only_async
@both_ways
@pytest.mark.parametrize("ends_by", ["idle", "overdue restart"])
@pytest.mark.sampled
def test_the_end_waits_for_all_calls_of_a_branch(scene, monkeypatch, ends_by, replay_always):
    async def hold(ctx, state, _):
        async def release():
            await ctx.signal("never", timeout=0.2, default=None)
            await ctx.sleep("more", 0.05)
            await ctx.step("release", scene.note, "released")
            if ends_by != "idle":
                await ctx.signal("never")

        asyncio.ensure_future(release())  # noqa: RUF006 - the journal holds it

    if ends_by == "idle":
        entity, handle = start(scene, hold, replay_always, idle=0.01)
        assert handle.result(SECONDS) == replay(entity, handle.journal(), {"count": 0}).result
    else:
        monkeypatch.setattr(progress, "_RESTART_RESULTS", 2)
        monkeypatch.setattr(entity_restarts, "_OVERDUE_ENTRIES", 2)
        _, handle = start(scene, hold, replay_always)
        assert handle.request("count", timeout=SECONDS) == 1
        eventually(lambda: "gives up on a handler's branch" in scene.log(handle), "it is logged")
    assert scene.notes() == ["released"]


@both_ways
def test_an_idle_entity_serves_on_until_its_child_has_ended(scene, replay_always):
    @scene.task
    def mail():
        scene.wait_note("go")
        scene.note("sent")

    def send(ctx, state, _):
        ctx.start(mail)

    entity, handle = start(scene, send, replay_always, idle=0.01)
    eventually(lambda: ("idle#2", "completed") in outcomes(handle), "it is idle")
    assert handle.request("count", timeout=SECONDS) == 1
    scene.note("go")
    assert handle.result(SECONDS) == replay(entity, handle.journal(), {"count": 0}).result == {"count": 1}
    assert scene.notes() == ["go", "sent"]


def test_the_cancel_of_an_idle_entity_lets_its_child_finish(scene):
    @scene.task
    def mail():
        scene.note("sent")

    def send(ctx, state, _):
        ctx.start(mail.with_options(queue="mail"))

    scene.client.pause_queue("mail")
    _, handle = start(scene, send, idle=0.01)
    eventually(lambda: ("idle#2", "completed") in outcomes(handle), "it is idle")
    scene.client.cancel_task(handle.task_id)
    # An entity that finds its child finished returns before it meets the cancel, and that result counts.
    eventually(lambda: any(outcome == "canceled" for _, outcome in outcomes(handle)), "it has met the cancel")
    scene.client.resume_queue("mail")
    assert (scene.ended(handle).state, scene.notes()) == ("canceled", ["sent"])


@only_plain
def test_refilling_an_emptied_state_parks_the_entity(scene):
    @scene.workflow
    def stock(ctx, state=None):
        yield ctx.serve(state or {"pen": 1}, {"sell": lambda _, state, name: state.pop(name)}, restart_every=1)

    handle = stock.submit()
    scene.work()
    assert handle.request("sell", "pen", timeout=SECONDS) == 1
    assert "was empty at the restart" in scene.wait_parked(handle)
    assert handle.published("state") == {}


@dataclasses.dataclass
class Basket:
    prices: list[int]

    def __post_init__(self):
        self.total, self.lock, self.visits = sum(self.prices), threading.Lock(), 0


@dataclasses.dataclass
class Shop:
    baskets: list[Basket]


@only_plain
def test_changing_an_attribute_that_is_no_field_parks_the_entity(scene):
    handlers = {
        "add": lambda _, state, price: state.baskets[0].prices.append(price),
        "total": lambda _, state, __: state.baskets[0].total,
        "visit": lambda _, state, __: setattr(state.baskets[0], "visits", 1),
    }

    @scene.workflow
    def shop(ctx, state: Shop):
        yield ctx.serve(state, handlers)

    handle = shop.submit(Shop([Basket([1])]))
    scene.work()
    handle.signal("add", 2)
    assert handle.request("total", timeout=SECONDS) == 3
    handle.signal("visit")
    assert "state.baskets.0.visits is not a field" in scene.wait_parked(handle)


def test_an_apps_entity_parks_instead_of_cleaning_up_at_a_restart(scene):
    def version(caught):
        @scene.workflow
        def entity(ctx, state):
            try:
                yield ctx.serve(state, {"count": count}, restart_every=1)
            except caught:
                with ctx.shield():
                    yield ctx.step("close", scene.note, "close")
                raise

        return entity

    handle = version(BaseException).submit({"count": 0})
    worker = scene.work()
    handle.signal("count")
    assert "calls the step 'close' at a restart" in scene.wait_parked(handle)
    worker.stop()
    assert worker.wait(SECONDS)
    version((TaskStoppedError, asyncio.CancelledError))
    scene.work()
    assert handle.request("count", timeout=SECONDS) == 2
    scene.wait_suspended(handle)
    assert scene.notes() == []
    handle.cancel()
    assert (scene.ended(handle).status, scene.notes()) == ("canceled", ["close"])


@only_async
@pytest.mark.parametrize("has_cleanup", [False, True])
def test_only_cleanup_parks_an_entity_that_serves_in_a_branch(scene, has_cleanup):
    @asynccontextmanager
    async def seat(ctx):
        try:
            yield
        finally:
            if has_cleanup:
                await ctx.step("release", scene.note, "released")

    async def tick(ctx):
        while True:
            await ctx.step("tick", int)

    @scene.workflow
    async def entity(ctx, state):
        if not state["count"]:
            async with seat(ctx):
                await asyncio.gather(ctx.serve(state, {"count": count}, restart_every=1), tick(ctx))
        return state

    handle = entity.submit({"count": 0})
    handle.signal("count")
    scene.work()
    assert ("the entity lives on" in scene.finding(handle, is_bug=has_cleanup)) == has_cleanup
    assert scene.notes() == []


@only_async
def test_serving_inside_an_undo_block_parks_before_the_first_message(scene):
    @scene.workflow
    async def entity(ctx, state):
        async with ctx.undo("release", scene.note, "undone"):
            await ctx.serve(state, {"count": count})

    scene.work()
    assert "ctx.serve is inside ctx.undo('release')" in scene.wait_parked(entity.submit({"count": 0}))
    assert scene.notes() == []


@dataclasses.dataclass(eq=False)
class Trolley:
    items: list[int]


@dataclasses.dataclass
class Shopper:
    count: int
    basket: Trolley


@pytest.mark.parametrize("kind", [dict, Shopper])
def test_a_change_through_a_reference_from_before_serve_is_reported(scene, kind):
    kept = []  # hides the reference from the check of a handler's variables

    def items_of(state):
        return state["basket"]["items"] if kind is dict else state.basket.items

    @scene.workflow
    def entity(ctx, state: kind):
        kept.append(items_of(state))
        handlers = {"add": lambda _, own, item: items_of(own).append(item), "lose": lambda *_: kept[-1].append(0)}
        yield ctx.serve(state, handlers)

    shopper = Shopper(0, Trolley([]))
    handle = entity.submit(dataclasses.asdict(shopper) if kind is dict else shopper)
    scene.work()
    handle.request("add", 1, timeout=SECONDS)
    handle.signal("lose")
    problem = ("state['basket']" if kind is dict else "state.basket") + " from before ctx.serve was changed"
    assert problem in scene.wait_parked(handle)
