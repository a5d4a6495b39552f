"""``ctx.send`` and ``ctx.ask``, and the recorded values of ``ctx.now`` and ``ctx.uuid``."""

import asyncio
import uuid
from contextlib import ExitStack, closing
from datetime import timedelta
from types import SimpleNamespace

import pytest
from cluster import Cluster
from durable_scene import Scene, in_all_modes, only_plain, scene  # noqa: F401
from unprefixed import new_app, workflow
from waiting_for import SECONDS

from hive_orchestration import (
    Client,
    Context,
    HiveError,
    InvalidArgumentError,
    RequestTimeoutError,
    StepFailed,
    TaskError,
    testing,
)

# ruff: noqa: F811 - the fixture is imported


def add(_, state, count):
    if state["count"] + count < 0:
        raise TaskError("sold out")
    state["count"] += count
    return state["count"]


def stock(ctx, state=None):
    ctx.serve(state or {"count": 0}, {"add": add})


@in_all_modes
def test_messages_arrive_once_and_need_no_second_slot(scene):
    entity = scene.workflow(stock)

    @scene.workflow
    def order(ctx):
        yield ctx.send(entity.keyed("books"), "add", 5)
        return (
            yield ctx.all([ctx.start(ctx.ask, entity.keyed("books"), "add", -1, result_type=int) for _ in range(2)])
        )

    scene.work(replay_always=True)
    handle = order.submit()
    assert handle.result(SECONDS) == testing.replay(order, handle.journal()).result == [4, 3]


@in_all_modes
def test_sends_wait_in_order_until_a_canceled_entity_is_continued(scene):
    entity = scene.workflow(stock)

    @scene.workflow
    def order(ctx):
        yield ctx.all([ctx.start(ctx.send, entity.keyed("books"), "add", count) for count in (5, -6)])
        return (yield ctx.ask(entity.keyed("books"), "add", 2))

    scene.work()
    run = entity.handle(entity.keyed("books").signal("add", 1).task_id)
    assert entity.keyed("books").request("add", 0) == 1
    run.cancel()
    scene.ended(run)
    handle = order.submit()
    why = scene.wait_parked(handle)
    assert "the message was not delivered" in why
    assert why.endswith(("; step send:add", "; step send:add#2"))
    scene.client.retry_task(run.task_id)
    assert handle.result(SECONDS) == testing.replay(order, handle.journal()).result == 2


def test_a_run_reminds_itself_after_a_delay(scene):
    @scene.workflow
    def function(ctx):
        began = yield ctx.now()
        yield ctx.send(ctx.task_id, "tick", "late", delay="200ms")
        return (yield ctx.signal("tick")), (yield ctx.now()) - began >= timedelta(seconds=0.2)

    scene.work()
    handle = function.submit()
    assert handle.result(SECONDS) == list(testing.replay(function, handle.journal()).result) == ["late", True]


def test_each_failure_of_a_message_has_its_error(scene):
    entity = scene.workflow(stock)

    @scene.workflow
    def silent(ctx):
        ctx.request("last")

    @scene.workflow
    def function(ctx, other):
        errors = []
        for call in (
            lambda: ctx.ask(entity.keyed("books"), "add", -1),
            lambda: ctx.ask(other, "ignored", timeout="1ms"),
            lambda: ctx.ask(silent.handle(other), "last"),
            lambda: ctx.ask(other, "late"),
            lambda: ctx.send(other, "late"),
        ):
            with pytest.raises(HiveError) as raised:
                yield call()
            errors.append(getattr(raised.value, "error_type", raised.typename))
        return errors

    scene.work()
    errors = function.submit(silent.submit().task_id).result(SECONDS)
    assert errors == ["RequestRejectedError", "RequestTimeoutError", "RequestUnansweredError", *["Undeliverable"] * 2]


@only_plain
def test_a_cancel_ends_a_request_and_an_undo_can_be_a_message(scene):
    entity = scene.workflow(stock)

    @scene.workflow
    def order(ctx):
        books = entity.keyed("books")
        with ctx.undo("release", ctx.send, books, "add", 7):
            ctx.ask(scene.client.keyed("unserved", "nobody"), "never")

    scene.work()
    scene.wait_suspended(handle := order.submit())
    handle.cancel()
    assert scene.ended(handle).state == "canceled"
    assert entity.keyed("books").request("add", 0, timeout=SECONDS) == 7


@pytest.mark.long
def test_an_open_request_and_its_undo_outlast_the_leader(tmp_path):
    with Cluster() as cluster, closing(Client(cluster.url)) as client, ExitStack() as stack:
        scene = Scene(SimpleNamespace(url=cluster.url, client=client), "plain-processes", tmp_path, stack)

        @scene.workflow
        def clerk(ctx):
            request = ctx.request("reserve")
            ctx.signal("decide")
            request.reject("sold out")
            return [ctx.signal("release"), *(ctx.signal(name, timeout=0, default=0) for name in ("reserve", "release"))]

        @scene.workflow
        def order(ctx, other):
            with ctx.undo("release", ctx.send, other, "release", 1):
                ctx.ask(other, "reserve", 1)

        scene.work()
        asked = clerk.handle(client.create_task("clerk", {}), client)
        asking = order.handle(client.create_task("order", {"other": asked.task_id}), client)
        scene.wait_open(asked, "decide")
        cluster.kill_leader()
        asked.signal("decide")
        assert "sold out" in scene.ended(asking).message
        assert asked.result(SECONDS) == [1, 0, 0]


def test_times_and_ids_are_the_same_in_each_replay(scene):
    @scene.workflow
    def function(ctx):
        scene.note((yield ctx.now()))
        scene.note(uuid.UUID((yield ctx.uuid())))
        scene.note((yield ctx.uuid(name="other")))
        yield ctx.step("last", int)

    scene.work(replay_always=True)
    function.submit().result(SECONDS)
    assert len(scene.notes()) > len(set(scene.notes())) == 3


def test_local_time_follows_skipped_sleeps():
    ctx = Context()
    began = ctx.now()
    ctx.sleep("trial", "30d")
    ctx.sleep("grace", ctx.now() + timedelta(days=2, minutes=1))
    assert (ctx.now() - began).days == 32


def test_a_local_id_without_await_is_a_bug():
    @workflow
    async def function(ctx):
        return f"order-{ctx.uuid()}"

    with pytest.raises(TaskError, match="without await"):
        asyncio.run(function())


def test_local_messages_need_a_target_and_eager_mode():
    entity = new_app("shop").workflow(stock)

    @workflow
    def order(ctx):
        ctx.send(entity.keyed("books"), "add", 5)
        with pytest.raises(HiveError, match="has a delay"):
            ctx.send(entity.keyed("books"), "add", 100, delay="1h")
        return ctx.ask(entity.keyed("books"), "add", -1)

    with pytest.raises(InvalidArgumentError, match=r"function\.keyed"):
        Context().send(entity, "add")
    with pytest.raises(StepFailed, match="needs a node"):
        order()
    with testing.eager():
        assert order.submit().result() == 4


def test_an_eager_request_to_a_run_on_a_node_keeps_its_timeout(hive_server):
    silent = hive_server.client.create_task("unserved")
    with testing.eager(), pytest.raises(RequestTimeoutError):
        Context().ask(silent, "add", timeout="50ms")
