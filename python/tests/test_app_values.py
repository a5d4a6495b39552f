"""A value that an app's workflow has seen is the same in every replay."""

import functools
from dataclasses import dataclass, field, make_dataclass
from datetime import datetime, timedelta, timezone
from typing import NamedTuple
from uuid import uuid4
from zoneinfo import ZoneInfo

import pytest
from durable_scene import in_all_modes, only_plain, outcomes, scene, stop  # noqa: F401
from pydantic import BaseModel, Field
from waiting_for import SECONDS

from hive_orchestration import Hive, InvalidArgumentError, TaskFailedError, Worker, testing
from hive_orchestration.values.codec import Codec
from hive_orchestration.values.defaults import with_first_defaults

# ruff: noqa: F811 - the fixture is imported


class Event(BaseModel):
    id: str = Field(default_factory=lambda: uuid4().hex)


def fee_of(cents, *more):
    return make_dataclass("Fee", [("name", str), ("cents", int, cents), *more])


def run_until_suspended(scene, run):
    worker = scene.work()
    scene.wait_suspended(run)
    stop(worker)
    return run


@in_all_modes
def test_generated_defaults_are_the_same_in_every_replay(scene):
    @scene.task
    def child() -> Event:
        return {}

    @scene.workflow(edition=True)
    def order(ctx, events: list[Event]):
        events.append((yield ctx.signal("paid", result_type=Event)))
        events.append((yield ctx.step("load", dict, result_type=Event)))
        events.append((yield ctx.call(child)))
        events.append((yield ctx.ask(desk.keyed("a"), "get", result_type=Event)))
        yield ctx.step("note", lambda: [scene.note(one.id) for one in events])
        return [one.id for one in events]

    @scene.workflow
    def desk(ctx):
        yield (yield ctx.request("get")).reply({})

    run = order.handle(scene.client.create_task("order", {"events": [{}]}))
    run.signal("paid", {})
    scene.work(replay_always=True)
    assert run.result(SECONDS) == scene.notes()
    assert len(set(scene.notes())) == 5


@only_plain
def test_complete_values_record_nothing(scene):
    @scene.workflow(edition=True)
    def order(ctx, event: Event, cents=5, show=repr):
        ctx.step("show", show, ctx.step("load", Event))

    run = order.submit(Event(), 7)
    scene.work()
    run.result(SECONDS)
    assert [name for name, _ in outcomes(run)] == ["load", "show"]


def test_changed_defaults_reach_neither_a_run_nor_its_rerun(scene):
    def deploy(default, *more):
        kind = fee_of(default, *more)

        @scene.workflow(edition=True)
        def order(ctx, fee: kind, tip: int = default, wait=timedelta(default)):
            yield ctx.step("charge", str, [fee, tip, kind("explicit", 700)])
            yield ctx.signal("go")
            return (yield ctx.step("refund", list, [*vars(fee).values(), tip, wait.days]))

        return order

    run = deploy(500).handle(scene.client.create_task("order", {"fee": {"name": "a"}}))
    run_until_suspended(scene, run).signal("go")
    order = deploy(700, ("currency", str, "EUR"))
    assert not Worker(tasks=[order], url=scene.server.url, token="").rehearse()
    scene.work()
    assert run.result(SECONDS) == ["a", 500, "EUR", 500, 500]
    assert order.handle(scene.client.rerun_task(run.task_id, "refund").task_id).result(SECONDS) == run.result()


@only_plain
@pytest.mark.parametrize("began_in_app", [False, True])
def test_an_argument_that_the_code_builds_with_a_changed_default_parks_the_run(scene, began_in_app):
    def deploy(default, edition=True):
        @scene.workflow(edition=edition)
        def order(ctx):
            ctx.step("charge", str, fee_of(default)("a"))
            ctx.request("ping").reply()
            ctx.signal("go")

        return order

    run = run_until_suspended(scene, deploy(500, began_in_app).submit())
    order = deploy(500)
    worker = scene.work()
    run.request("ping", timeout=SECONDS)
    stop(worker)
    assert testing.replay(order, run.journal()).next == ("go",)
    deploy(700)
    run.signal("go")
    scene.work()
    assert "was recorded with other arguments" in scene.wait_parked(run)


@only_plain
@pytest.mark.parametrize("source", ["input", "signal", "step"])
def test_a_validator_that_refuses_a_value_later_parks_the_run(scene, source):
    expired = {"sunday"}

    @dataclass
    class Offer:
        day: str

        def __post_init__(self):
            if self.day in expired:
                raise ValueError("has expired")

    @scene.workflow(edition=True)
    def order(ctx, given: list[Offer]):
        if source == "step":
            ctx.step("offer", dict, day="monday", result_type=Offer)
        offers = ctx.batch("offer", max_wait=60, max_size=1, result_type=Offer)
        ctx.signal("go")
        return [one.day for one in offers]

    run = order.submit([Offer("monday")] if source == "input" else [])
    run.signal("offer", {"day": "sunday"})
    run.signal("offer", {"day": "monday"})
    run_until_suspended(scene, run).signal("go")
    expired.clear()  # the refused signal stays refused
    assert testing.replay(order, run.journal(), []).result == ["monday"]
    expired.add("monday")
    scene.work()
    bug = scene.wait_parked(run)
    assert ("payload.given" if source == "input" else f"the {source}") in bug
    assert "has expired" in bug
    assert "use a type that accepts it; validators run in every replay" in bug


@only_plain
def test_an_entity_keeps_the_defaults_of_a_message_and_of_a_new_field(scene):
    def deploy(*more):
        kind = fee_of(0, *more)

        def tag(ctx, state, event: Event):
            ctx.step("note", lambda: scene.note(state.id + event.id))
            return state.id + event.id

        @scene.workflow(edition=True)
        def account(ctx, state: kind):
            ctx.serve(state, {"tag": tag, "set": lambda _, own, cents: setattr(own, "cents", cents)})

        return account.keyed("ada", kind("ada"))

    run_until_suspended(scene, deploy().signal("set", 5))
    ada = deploy(("id", str, field(default_factory=lambda: uuid4().hex)))
    scene.work(replay_always=True)
    assert [ada.request("tag", {}, timeout=SECONDS)] == scene.notes()


def decoded(memo, kind, data):
    def remember(fields):
        memo.update({**fields, **memo})
        return memo

    return with_first_defaults(data, Codec.of(kind, "value", is_strict=True).decode, remember)


def test_a_recorded_default_gains_and_loses_fields():
    def order_of(fee):
        return make_dataclass("Order", [("fee", fee, field(default_factory=functools.partial(fee, "a")))])

    memo = {}
    decoded(memo, order_of(fee_of(500, ("fax", str, ""))), {})
    for currency in ("EUR", "USD"):
        order = decoded(memo, order_of(fee_of(700, ("currency", str, currency))), {})
        assert vars(order.fee) == {"name": "a", "cents": 500, "currency": "EUR"}


def test_a_named_tuple_keeps_its_defaults():
    class Point(NamedTuple):
        x: int
        y: int = 2
        z: int = 9

    assert decoded({"/1": 2, "/2": 3}, Point, [1]) == (1, 2, 3)


def test_a_type_that_overwrites_its_default_is_an_error():
    @dataclass
    class Stamped:
        id: str = ""

        def __post_init__(self):
            self.id = uuid4().hex

    with pytest.raises(InvalidArgumentError, match=r"got a default earlier in this run.*field: id"):
        decoded({"/id": "first"}, Stamped, {})


def test_a_named_time_zone_is_never_lost_silently(hive_eager):
    oslo = datetime(2027, 3, 27, 9, tzinfo=ZoneInfo("Europe/Oslo"))

    @dataclass
    class Local:
        at: datetime

        def __post_init__(self):
            self.at = self.at.astimezone(oslo.tzinfo)

    @Hive("shop", edition=2027).workflow(max_attempts=1)
    def remind(ctx, way: str, state: list[datetime]):
        if way == "step":
            ctx.step("when", lambda: oslo, result_type=datetime)
        elif way == "send":
            ctx.send("t_1", "when", {"at": oslo})
        elif way == "state":
            ctx.serve(state, {"add": lambda _, own, __: own.append(oslo)})
        return str(ctx.step("local", Local, state[0]).at.tzinfo)

    assert remind.submit("", [oslo.astimezone(timezone.utc)]).result() == "Europe/Oslo"
    with pytest.raises(InvalidArgumentError, match=r"would lose its time zone Europe/Oslo.*field: payload\.state"):
        remind.submit("", [oslo])
    for way in ("step", "send", "state"):
        with pytest.raises(TaskFailedError, match="would lose its time zone"):
            remind.handle(remind.keyed(way, way, []).signal("add").task_id).result()
