"""A value that an app's workflow has seen is the same in every replay."""

import functools
from dataclasses import dataclass, field, make_dataclass
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from typing import Any, NamedTuple
from uuid import uuid4
from zoneinfo import ZoneInfo

import msgspec
import pytest
from durable_scene import in_all_modes, only_plain, outcomes, scene, stop  # noqa: F401
from old_runs import begin_old_run
from pydantic import BaseModel, Field, SecretStr
from test_commands import command
from test_time_zones import Unnamed
from unprefixed import new_app
from waiting_for import SECONDS, eventually

from hive_orchestration import InvalidArgumentError, TaskFailedError, Worker, testing
from hive_orchestration.values.codec import Codec
from hive_orchestration.values.defaults import with_first_defaults

# ruff: noqa: F811 - the fixture is imported


class Event(BaseModel):
    id: str = Field(default_factory=lambda: uuid4().hex)


def generated(value):
    """A default that is recorded. A constant one counts as code."""
    return field(default_factory=lambda: value)


def fee_of(cents, *more):
    return make_dataclass("Fee", [("name", str), ("cents", int, generated(cents)), *more])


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

    @scene.workflow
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
    @scene.workflow
    def order(ctx, event: Event, cents=5, show=repr):
        ctx.step("show", show, ctx.step("load", Event).id)

    run = order.submit(Event(), 7)
    scene.work()
    run.result(SECONDS)
    assert [name for name, _ in outcomes(run)] == ["load", "show"]


def test_changed_defaults_reach_neither_a_run_nor_its_rerun(scene):
    def deploy(default, *more):
        kind = fee_of(default, *more)

        @scene.workflow
        def order(ctx, fee: kind):
            yield ctx.step("charge", str, [fee, kind("explicit", 700)])
            yield ctx.signal("go")
            return (yield ctx.step("refund", list, [*vars(fee).values()]))

        return order

    run = deploy(500).handle(scene.client.create_task("order", {"fee": {"name": "a"}}))
    run_until_suspended(scene, run).signal("go")
    order = deploy(700, ("currency", str, "EUR"))
    assert not Worker(tasks=[order], url=scene.server.url, token="").rehearse()
    assert testing.replay(order, run.journal(), fee_of(700)("a", 500)).next == ("refund",)
    scene.work()
    assert run.result(SECONDS) == ["a", 500, "EUR"]
    assert order.handle(scene.client.rerun_task(run.task_id, "refund").task_id).result(SECONDS) == run.result()


@only_plain
@pytest.mark.parametrize("began_in_app", [False, True])
def test_an_argument_that_the_code_builds_with_a_changed_default_parks_the_run(scene, began_in_app):
    def deploy(default):
        @scene.workflow
        def order(ctx):
            ctx.step("charge", str, fee_of(default)("a"))
            ctx.request("ping").reply()
            ctx.signal("go")

        return order

    order = deploy(500)
    run = order.submit()
    if began_in_app:
        run_until_suspended(scene, run)
    else:
        begin_old_run(scene, "a workflow outside an app has charged a fee")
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

    @scene.workflow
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

        @scene.workflow
        def account(ctx, state: kind):
            ctx.serve(state, {"tag": tag, "set": lambda _, own, cents: setattr(own, "cents", cents)})

        return account.keyed("ada", kind("ada"))

    run_until_suspended(scene, deploy().signal("set", 5))
    ada = deploy(("id", str, field(default_factory=lambda: uuid4().hex)))
    scene.work(replay_always=True)
    assert [ada.request("tag", {}, timeout=SECONDS)] == scene.notes()


@only_plain
def test_a_class_may_gain_its_first_default_or_share_its_name(scene):
    def deploy(*default):
        @scene.workflow
        def order(ctx):
            ctx.step("count", str, make_dataclass("Item", [("count", int, *default)])(1))
            ctx.step("ship", str, make_dataclass("Fee", [("cents", int)])(500))
            ctx.step("charge", str, fee_of(500)("a"))
            ctx.signal("go")

        return order

    run = run_until_suspended(scene, deploy().submit())
    assert [testing.replay(order, run.journal()).next for order in (deploy(), deploy(1))] == [("go",)] * 2


@only_plain
def test_a_deployment_that_parks_a_run_does_not_bind_its_correction(scene):
    def deploy(*more):
        @scene.workflow
        def order(ctx):
            ctx.step("charge", str, fee_of(500, *more)("a"))
            return ctx.signal("go")

        return order

    run = run_until_suspended(scene, deploy().submit())
    deploy(("id", str, field(default_factory=uuid4)))
    run.signal("go", "done")
    scene.work()
    assert "was recorded with other arguments" in scene.wait_parked(run)
    assert testing.replay(deploy(("id", str, "")), run.journal()).result == "done"


@only_plain
def test_a_bug_before_any_call_fails_the_run_in_spite_of_a_default(scene):
    @scene.workflow
    def split(ctx, people: int = 0):
        return 100 / people

    scene.work()
    assert scene.ended(split.submit()).state == "failed"


class Login(BaseModel):
    host: str
    password: SecretStr = SecretStr("sesame")


@only_plain
def test_a_default_that_no_payload_could_carry_counts_as_code(scene):
    def deploy(login, pauses):
        @scene.workflow
        def order(ctx, login: Login = login, pauses=pauses):
            ctx.signal("go")
            return login.password.get_secret_value(), pauses[0].days

        return order

    run = run_until_suspended(scene, deploy(Login(host="a"), [timedelta(1)]).submit())
    deploy(Login(host="b"), [timedelta(2)])
    run.signal("go")
    scene.work()
    assert run.result(SECONDS) == ["sesame", 2]


@only_plain
def test_a_recorded_default_that_changes_its_type_needs_an_annotation(scene):
    def deploy(default, hint=Any):
        @scene.workflow
        def order(ctx, wait: hint = default):
            ctx.signal("go")
            return wait.days

        return order

    run = deploy(None).submit()
    begin_old_run(scene, "edition 2027 has recorded a parameter's default of three days")
    run.signal("go")
    scene.work()
    assert "an annotation that accepts a timedelta" in scene.wait_parked(run)
    assert testing.replay(deploy(None, timedelta), run.journal()).result == 3


@only_plain
def test_defaults_may_be_larger_than_one_entry(scene):
    @scene.workflow
    def review(ctx, jobs: list[make_dataclass("Job", [("prompt", str, generated("x" * 100_000))])]):
        return len(jobs)

    run = review.handle(scene.client.create_task("review", {"jobs": [{}] * 25}))
    scene.work()
    assert run.result(SECONDS) == sum(len(entry["value"]) for entry in run.journal()) == 25


PROGRAM = """
import threading, uuid
from dataclasses import dataclass, field
from pathlib import Path
from hive_orchestration import Hive

@dataclass
class Event:
    id: str = field(default_factory=lambda: uuid.uuid4().hex)
    cents: int = field(default_factory=lambda: CENTS)

def charge(text):
    if not Path("charged").exists():
        Path("charged").write_text(text)
        threading.Event().wait()
    return text

app = Hive("shop")

@app.workflow
def order(ctx, event: Event):
    paid = ctx.signal("paid", result_type=Event)
    return ctx.step("charge", lambda: charge(f"{event.id} {paid.id} {event.cents}"))
"""


@pytest.mark.long
def test_a_step_that_a_killed_worker_has_begun_is_repeated_with_the_same_defaults(hive_server, tmp_path):
    client, charged = hive_server.client, tmp_path / "charged"
    (tmp_path / "shop.py").write_text(PROGRAM.replace("CENTS", "500"))
    run = client.create_task("shop.order", {"event": {}})
    client.signal_task(run, "paid", {})
    with command(tmp_path, "worker", "shop", "--url", hive_server.url) as (worker, _):
        first = eventually(lambda: charged.exists() and charged.read_text(), "the step has its effect")
        worker.kill()
    (tmp_path / "shop.py").write_text(PROGRAM.replace("CENTS", "7000"))
    with command(tmp_path, "worker", "shop", "--url", hive_server.url) as (_, output):
        assert client.get_task(run, wait=2 * SECONDS).result == first, output()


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
        order = decoded(memo, order_of(fee_of(700, ("currency", str, generated(currency)))), {})
        assert vars(order.fee) == {"name": "a", "cents": 500, "currency": "EUR"}


def test_a_restored_default_stays_unset_and_keeps_its_secrets():
    class Patch(BaseModel):
        name: str = ""
        login: Login = Field(default_factory=lambda: Login(host=uuid4().hex))

    memo = {}
    (first,), (again,) = (decoded(memo, list[Patch], [{"name": "a"}]) for _ in range(2))
    assert again.model_dump(exclude_unset=True) == {"name": "a"}
    assert (again.login.host, again.login.password.get_secret_value()) == (first.login.host, "sesame")


@pytest.mark.parametrize("kind", [int, Decimal])
def test_a_struct_keeps_a_recorded_default_that_it_omits(kind):
    fee = msgspec.defstruct("Fee", [("net_cents", kind, 700)], omit_defaults=True, rename="camel")
    assert decoded({"/a/0/netCents": 500}, dict[str, list[fee]], {"a": [{}]})["a"][0].net_cents == 500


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


@pytest.mark.parametrize(
    ("value", "error"),
    [([datetime(2027, 3, 27, tzinfo=Unnamed())], "lose its time zone"), ({7: "x"}, "strings as keys")],
)
def test_an_apps_handles_refuse_a_value_that_would_change_on_the_way(hive_eager, value, error):
    function = new_app("shop").workflow("remind")(lambda: None)
    run, keyed = function.submit(), function.keyed("ada")
    for send in (run.signal, run.request, keyed.signal, keyed.request, lambda name, data: run.approve(name, data=data)):
        with pytest.raises(InvalidArgumentError, match=error):
            send("when", value)


def test_a_time_zone_without_a_name_is_never_lost_silently(hive_eager):
    nine = datetime(2027, 3, 27, 9, tzinfo=Unnamed())

    @dataclass
    class Local:
        at: datetime

        def __post_init__(self):
            self.at = self.at.astimezone(ZoneInfo("Europe/Oslo"))

    @new_app("shop").workflow(max_attempts=1)
    def remind(ctx, way: str, state: list[datetime]):
        if way == "step":
            ctx.step("when", lambda: nine, result_type=datetime)
        elif way == "send":
            ctx.send("t_1", "when", {"at": nine})
        elif way == "state":
            ctx.serve(state, {"add": lambda _, own, __: own.append(nine)})
        return str(ctx.step("local", Local, state[0]).at.tzinfo)

    assert remind.submit("", [datetime(2027, 3, 27, tzinfo=UTC)]).result() == "Europe/Oslo"
    with pytest.raises(InvalidArgumentError, match=r"would lose its time zone.*field: payload\.state"):
        remind.submit("", [nine])
    for way in ("step", "send", "state"):
        with pytest.raises(TaskFailedError, match="would lose its time zone"):
            remind.handle(remind.keyed(way, way, []).signal("add").task_id).result()


def test_an_entitys_restarts_keep_its_generated_defaults(scene):
    @scene.workflow
    def till(ctx, event: Event, fee: int = 5, obsolete: str = "", state=None):
        yield ctx.serve(state or {}, {"get": lambda *_: [event.id, fee]}, restart_every=1)

    run = till.handle(scene.client.create_task("till", {"event": {}}))
    worker = scene.work()
    first = run.request("get", timeout=SECONDS)
    assert [run.request("get", timeout=SECONDS) for _ in range(2)] == [first, first]
    stop(worker)

    @scene.workflow
    def till(ctx, event: Event, fee: int = 7, state=None):
        def reset(ctx, *_):
            ctx.restart(event=Event(id="new"), state=None)

        yield ctx.serve(state or {}, {"get": lambda *_: [event.id, fee], "reset": reset}, restart_every=1)

    scene.work()
    assert [run.request("get", timeout=SECONDS) for _ in range(3)] == [[first[0], 7]] * 3
    assert "hive.defaults" in scene.client.get_task(run.task_id).payload
    run.signal("reset")
    assert run.request("get", timeout=SECONDS) == ["new", 7]
    damaged = till.handle(scene.client.create_task("till", {"event": {}, "hive.defaults": 1}))
    assert "must be an object" in scene.ended(damaged).message
