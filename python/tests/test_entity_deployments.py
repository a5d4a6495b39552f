"""An entity keeps its state and its children through replays, restarts and changed code."""

import dataclasses
from typing import Optional

import pytest
from durable_scene import only_plain, scene  # noqa: F401
from waiting_for import SECONDS, eventually

from hive_orchestration import TaskError
from hive_orchestration.durable.extensions import entity_restarts
from hive_orchestration.durable.machine import progress

# ruff: noqa: F811 - the fixture is imported


def deposit(ctx, state, cents):
    state["balance"] += cents


def read(ctx, state, _):
    return state


def refuse(ctx, state, _):
    raise TaskError("over the limit")


def define(scene, initial, handlers, hint=Optional[dict], **options):
    @scene.workflow
    def account(ctx, state: hint = None):
        yield ctx.serve(state or initial(), {**handlers, "read": read}, **options)

    return account


def run_old(scene, account, *signals):
    handle = account.submit()
    worker = scene.work()
    for name, value in signals:
        handle.signal(name, value)
    handle.request("read", timeout=SECONDS)
    worker.stop()
    assert worker.wait(SECONDS)
    return handle


def test_new_handlers_and_defaults_do_not_change_the_past(scene, monkeypatch):
    monkeypatch.setattr(entity_restarts, "_REPLAYED_MESSAGES_MAX", 100)  # a restart would empty the journal
    old = define(scene, lambda: {"balance": 1000}, {"a": deposit, "b": refuse, "c": deposit})
    handle = run_old(scene, old, ("b", -500), ("a", 5), ("c", 20), ("b", -500))
    doubled = lambda ctx, state, cents: deposit(ctx, state, 2 * cents)  # noqa: E731
    define(scene, lambda: {"balance": 0, "tier": "basic"}, {"a": doubled, "b": deposit, "c": refuse})
    scene.work()
    handle.signal("a", 1)
    assert handle.request("read", timeout=SECONDS) == handle.published("state") == {"balance": 1027, "tier": "basic"}
    states = [entry.value for entry in handle.journal() if entry.name.startswith("read.state")]
    assert states == [None, None]


@only_plain
@pytest.mark.parametrize("restart_every", [None, 1])
@pytest.mark.parametrize("pattern", ["default", "merge"])
@pytest.mark.sampled
def test_the_keys_of_a_dict_do_not_depend_on_restarts(scene, pattern, restart_every):
    def version(initial):
        @scene.workflow
        def account(ctx, state=initial if pattern == "default" else None):
            state = state if pattern == "default" else {**initial, **(state or {})}
            ctx.serve(state, {"a": deposit, "read": read}, restart_every=restart_every)

        return account

    handle = run_old(scene, version({"balance": 0, "old": 1}), ("a", 5))
    version({"balance": 9, "limit": 100})
    scene.work()
    assert handle.request("read", timeout=SECONDS) == {"balance": 5, "old": 1, "limit": 100}


@only_plain
def test_deleting_a_key_of_the_default_parks_the_entity(scene):
    @scene.workflow
    def stock(ctx, state={"pen": 1}):  # noqa: B006 - serve does not change a default
        ctx.serve(state, {"sell": lambda _, state, name: state.pop(name)})

    handle = stock.submit()
    handle.signal("sell", "pen")
    scene.work()
    assert "lacks the key 'pen' of the parameter's default" in scene.wait_parked(handle)


@only_plain
def test_rejecting_a_request_that_was_accepted_is_named_as_the_difference(scene):
    handle = run_old(scene, define(scene, lambda: {"balance": 0}, {"a": deposit}))

    def account(ctx, state=None):
        yield ctx.serve(state or {"balance": 0}, {"read": refuse, "a": deposit})

    scene.workflow(account)
    handle.signal("a", 1)
    worker = scene.work()
    assert "now rejects a request that it had accepted" in scene.wait_parked(handle)
    worker.stop()
    assert worker.wait(SECONDS)
    scene.workflow(account, on_change="fail")
    scene.work()
    assert handle.request("a", 2, timeout=SECONDS) is None
    assert (handle.published("state"), 'with on_change="strict"' in scene.log(handle)) == ({"balance": 3}, True)


def test_a_message_for_an_added_handler_wakes_a_suspended_entity(scene):
    handle = run_old(scene, define(scene, lambda: {"balance": 0}, {}))
    assert "waiting for signal read" in scene.client.explain_task(handle.task_id)["summary"]
    define(scene, lambda: {"balance": 0}, {"added": deposit})
    scene.work()
    assert handle.request("added", 5, timeout=SECONDS) is None
    assert handle.published("state") == {"balance": 5}


@only_plain
def test_a_removed_handler_parks_the_entity(scene):
    handle = run_old(scene, define(scene, lambda: {"balance": 0}, {"a": deposit}), ("a", 5))
    define(scene, lambda: {"balance": 0}, {})
    handle.signal("read")
    scene.work()
    assert "a.initial:1" in scene.wait_parked(handle)
    assert handle.published("state") == {"balance": 5}


@only_plain
def test_a_change_inside_a_step_survives_a_replay(scene):
    handlers = {"a": lambda ctx, state, cents: ctx.step("add", lambda: deposit(ctx, state, cents))}
    handle = run_old(scene, define(scene, lambda: {"balance": 0}, handlers), ("a", 5))
    scene.work()
    assert handle.request("read", timeout=SECONDS) == {"balance": 5}


@dataclasses.dataclass
class Old:
    balance: int = 0


@dataclasses.dataclass
class Renamed:
    cents: int = 0


@dataclasses.dataclass
class Migrated:
    cents: int = 0
    balance: Optional[int] = None

    def __post_init__(self):
        if self.balance is not None:
            self.cents, self.balance = self.balance, None


@only_plain
@pytest.mark.parametrize("restart_every", [None, 1])
def test_a_renamed_field_parks_the_entity_until_it_is_migrated(scene, restart_every):
    def version(kind, field):
        handlers = {"set": lambda _, state, cents: setattr(state, field, cents)}
        return define(scene, kind, handlers, Optional[kind], restart_every=restart_every)

    handle = run_old(scene, version(Old, "balance"), ("set", 5))
    version(Renamed, "cents")
    handle.signal("read")
    worker = scene.work()
    assert "state.balance is stored, but the state no longer has that field" in scene.wait_parked(handle)
    worker.stop()
    assert worker.wait(SECONDS)
    version(Migrated, "cents")
    scene.work()
    scene.client.retry_task(handle.task_id)
    assert handle.request("read", timeout=SECONDS) == {"cents": 5, "balance": None}


@only_plain
def test_ignoring_the_state_of_a_restart_parks_the_entity(scene):
    @scene.workflow
    def account(ctx, state=None):
        yield ctx.serve({"balance": 0}, {"a": deposit}, restart_every=1)

    handle = account.submit()
    scene.work()
    handle.request("a", 5, timeout=SECONDS)
    assert "is not the function's argument state" in scene.wait_parked(handle)
    assert handle.published("state") == {"balance": 5}


@pytest.mark.parametrize("is_overdue", [False, True])
def test_a_restart_spares_the_children_of_answered_requests(scene, monkeypatch, is_overdue):
    monkeypatch.setattr(progress, "_RESTART_RESULTS", 2)
    if is_overdue:
        monkeypatch.setattr(entity_restarts, "_OVERDUE_ENTRIES", 2)

    @scene.task
    def mail():
        scene.wait_note("go")
        scene.note("sent")

    def send(ctx, state, _):
        ctx.start(mail)

    handle = define(scene, lambda: {"balance": 0}, {"send": send, "a": deposit}).submit()
    scene.work(slots=3)
    handle.request("send", timeout=SECONDS)
    handle.signal("a", 5)
    if not is_overdue:
        assert handle.request("read", timeout=SECONDS) == {"balance": 5}
    scene.wait_suspended(handle)
    assert not scene.client.get_task(handle.task_id).payload
    scene.note("go")
    scene.wait_note("sent")

    def has_restarted():
        assert handle.request("read", timeout=SECONDS) == {"balance": 5}
        return scene.client.get_task(handle.task_id).payload

    eventually(has_restarted, "the entity restarts")
