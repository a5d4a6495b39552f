"""``ctx.serve`` and ``ctx.batch``."""

import asyncio
import collections
import contextlib
import dataclasses
import datetime
import json
import threading
from typing import Optional

import pytest
from durable_scene import as_async, as_plain, in_all_modes, only_plain, scene  # noqa: F401
from unprefixed import workflow
from waiting_for import SECONDS, eventually

from hive_orchestration import Context, InvalidArgumentError, RequestRejectedError, TaskError, Worker
from hive_orchestration.durable.machine import progress
from hive_orchestration.testing import replay

# ruff: noqa: F811 - the fixture is imported

HOUR = 3600


@pytest.fixture
def short_generations(monkeypatch):
    monkeypatch.setattr(progress, "_RESTART_RESULTS", 6)


def handler(scene, generator):
    return (as_async if scene.mode.startswith("async") else as_plain)(generator)


def append(ctx, state, value):
    state.append(value)
    return len(state)


@dataclasses.dataclass
class Account:
    by_day: dict[int, list[tuple[str, int]]] = dataclasses.field(default_factory=dict)
    opened: datetime.date = datetime.date(2030, 1, 31)


@in_all_modes
@pytest.mark.usefixtures("short_generations")
def test_a_typed_state_is_restored_after_failures_and_survives_restarts(scene):
    def book(ctx, state, amount: int):
        state.by_day.setdefault(state.opened.day, []).append(("booked", amount))
        if amount < 0:
            raise TaskError("negative")
        yield ctx.step("charge", lambda: scene.note(10 // amount), max_attempts=1)
        return repr(state.by_day)

    @scene.workflow
    def account(ctx, owner: tuple[str, int], state: Optional[Account] = None):
        assert owner == ("ada", 1)
        yield ctx.serve(state or Account(), {"book": handler(scene, book)})

    ada = account.keyed("ada", ("ada", 1))
    scene.work()
    for amount in (1, 2, 5):
        assert ada.request("book", amount, timeout=SECONDS).endswith(f"('booked', {amount})]}}")
        for bad, why in [(-1, "negative"), (0, "ZeroDivisionError"), ("1", "does not fit the handler's annotation")]:
            with pytest.raises(RequestRejectedError, match=why):
                ada.request("book", bad, timeout=SECONDS)
    assert ada.request("book", 10, timeout=SECONDS) == repr({31: [("booked", amount) for amount in (1, 2, 5, 10)]})
    assert ada.published("state")["by_day"] == {"31": [["booked", amount] for amount in (1, 2, 5, 10)]}
    assert scene.notes() == ["10", "5", "2", "1"]
    assert scene.client.get_task(ada.published_state().task_id).payload["state"]["by_day"]


@pytest.mark.usefixtures("short_generations")
def test_messages_of_all_names_are_handled_once_in_order_of_arrival(scene):
    def only_numbers(ctx, state, value: int):
        state.append(value)

    def log(ctx, state: list = []):  # noqa: B006 - serve must not change a default
        yield ctx.serve(state, {"a": append, "b": only_numbers}, idle=HOUR)

    log = scene.workflow(log)
    one, other = log.keyed("one"), log.keyed("other")
    for index in range(20):
        one.signal("ab"[index % 3 == 0], index)
    scene.work()
    with pytest.raises(RequestRejectedError, match="does not fit"):
        one.request("b", "no number", timeout=SECONDS)
    assert (one.request("a", 20, timeout=SECONDS), one.published("state")) == (21, list(range(21)))
    assert other.request("a", 0, timeout=SECONDS) == 1


def test_an_entity_has_one_open_timer_and_passes_a_rehearsal(scene):
    def log(ctx, state):
        yield ctx.serve(state, {"add": append, "other": append}, idle=HOUR)

    log = scene.workflow(log)
    handle = log.submit([])
    scene.work()
    for index in range(3):
        scene.wait_suspended(handle)
        assert handle.published("state") == list(range(index))
        handle.request("add", index, timeout=SECONDS)
    scene.wait_suspended(handle)
    entries = collections.Counter((entry.kind, entry.outcome or "open") for entry in handle.journal())
    del entries["signal", "open"]
    done = {("signal", "completed"): 3, ("step", "completed"): 7, ("sleep", "withdrawn"): 3}
    assert entries == {**done, ("sleep", "open"): 1}
    found = Worker(tasks=[log]).rehearse()
    assert (found.checked, list(found)) == (1, [])
    assert not replay(log, handle.journal(), []).warnings


def test_an_idle_entity_returns_its_state_and_a_late_signal_goes_to_its_successor(scene):
    @scene.workflow
    def log(ctx, state):
        final = yield ctx.serve(state, {"add": append}, idle=0.05)
        yield ctx.step("close", lambda: scene.note("closing") and scene.wait_note("sent"))
        return final, final is state

    keyed = log.keyed("log", [])
    first = log.handle(keyed.signal("add", "early").task_id)
    scene.work()
    scene.wait_note("closing")
    keyed.signal("add", "late")
    first.signal("add", "plain")
    scene.note("sent")
    assert first.result(SECONDS) == [["early"], True]
    assert "signals are dropped: add (1)" in scene.log(first)
    eventually(lambda: keyed.published("state") == ["late"], "the successor has the signal")


def test_a_warm_entity_answers_without_a_suspension(scene, monkeypatch):
    monkeypatch.setattr("hive_orchestration.durable.machine.suspension.SIGNAL_LINGER_SECONDS", SECONDS)

    @scene.workflow
    def log(ctx, state):
        yield ctx.serve(state, {"add": append, "attempt": lambda ctx, *_: ctx.attempt})

    @scene.task
    def blocker():
        scene.wait_note("done")

    handle = log.submit([])
    scene.work(slots=2, around=lambda _: contextlib.nullcontext())  # with a hook, the entity is not kept
    assert [handle.request("add", 0, timeout=SECONDS) for _ in range(5)] == [1, 2, 3, 4, 5]
    assert handle.request("attempt", timeout=SECONDS) == 1
    blocker.submit()
    scene.wait_suspended(handle)  # because the worker is full
    scene.note("done")


@pytest.mark.parametrize("obstacle", ["", "a stream", "an earlier call", "a child"])
def test_an_entity_that_replays_for_each_message_restarts_early_if_that_costs_nothing(scene, obstacle, monkeypatch):
    monkeypatch.setattr("hive_orchestration.durable.extensions.entity_restarts._REPLAYED_MESSAGES_MAX", 2)

    def add(ctx, state, value):
        if obstacle == "a child":
            ctx.start("never_runs")
        yield ctx.step("work", lambda: obstacle == "a stream" and ctx.emit(value))
        return append(ctx, state, value)

    @scene.workflow
    def log(ctx, state):
        if obstacle == "an earlier call":
            yield ctx.step("prepare", scene.note, "prepared")
        yield ctx.serve(state, {"add": handler(scene, add)}, idle=HOUR)

    handle = log.submit([])
    scene.work(around=lambda _: contextlib.nullcontext())  # a worker with a hook keeps no entity in memory
    for index in range(4):
        scene.wait_suspended(handle)
        assert handle.request("add", index, timeout=SECONDS) == index + 1
    assert scene.client.get_task(handle.task_id).payload == {"state": [] if obstacle else [0, 1, 2]}


def test_restart_every_can_be_changed(scene):
    def version(restart_every):
        @scene.workflow
        def log(ctx, state):
            yield ctx.serve(state, {"add": append}, restart_every=restart_every)

        return log

    def deploy(worker, restart_every):
        worker.stop()
        assert worker.wait(SECONDS)
        version(restart_every)
        return scene.work()

    handle = version(100).submit([])
    worker = scene.work()
    for index in range(3):
        handle.signal("add", index)
    eventually(lambda: handle.published("state") == [0, 1, 2], "the signals are taken")
    worker = deploy(worker, 1)
    handle.signal("add", 3)
    eventually(lambda: scene.client.get_task(handle.task_id).payload["state"], "the entity has restarted")
    deploy(worker, 100)
    handle.signal("add", 4)
    assert (handle.request("add", 5, timeout=SECONDS), handle.published("state")) == (6, list(range(6)))
    assert scene.client.get_task(handle.task_id).payload == {"state": [0, 1, 2, 3]}


def test_a_value_that_cannot_be_sent_back_does_not_stop_an_entity():
    @workflow
    def log(ctx, state):
        ctx.serve(state, {"add": append})

    signal = {"key": {"kind": "signal", "name": "add", "count": 1}, "number": 1, "outcome": "completed"}
    assert replay(log, [{**signal, "value": "\ud83d"}], []).next == ("add.initial:1", "add.state:1")


@only_plain
@pytest.mark.long
def test_a_state_reply_or_value_that_is_too_large_rejects_the_request(scene):
    @scene.workflow
    def log(ctx, state):
        yield ctx.serve(state, {"add": append, "twice": lambda _, state, __: state * 2})

    handle = log.submit([])
    scene.work()
    assert handle.request("add", "x" * 600_000, timeout=SECONDS) == 1
    for name, what in [("add", "state"), ("twice", "reply")]:
        with pytest.raises(RequestRejectedError, match=f"the {what} would have 1,200,007 bytes"):
            handle.request(name, "x" * 600_000, timeout=SECONDS)
    with pytest.raises(RequestRejectedError, match="nested deeper than 150 levels"):
        handle.request("add", json.loads("[" * 197 + "]" * 197), timeout=SECONDS)
    assert handle.request("add", [[]] * 200, timeout=SECONDS) == 2
    assert handle.request("add", "[" * 200, timeout=SECONDS) == 3


def test_a_bug_in_a_handler_parks_the_entity_until_the_code_is_fixed(scene):
    def version(pair):
        @scene.workflow
        def log(ctx, state):
            yield ctx.serve(state, {"add": lambda ctx, state, value: append(ctx, state, pair((value, value)))})

        return log

    handle = version(tuple).submit([])
    handle.signal("add", 1)
    worker = scene.work()
    assert "state[0] has the type tuple, and would become list" in scene.wait_parked(handle)
    worker.stop()
    assert worker.wait(SECONDS)
    version(list)
    scene.work()
    scene.client.retry_task(handle.task_id)
    assert (handle.request("add", 2, timeout=SECONDS), handle.published("state")) == (2, [[1, 1], [2, 2]])


def test_a_cancel_ends_an_entity(scene):
    @scene.workflow
    def log(ctx, state):
        yield ctx.serve(state, {"add": append}, idle=HOUR)

    handle = log.submit([])
    scene.work()
    handle.request("add", 1, timeout=SECONDS)
    handle.cancel()
    assert (scene.ended(handle).state, handle.published("state")) == ("canceled", [1])


@pytest.mark.parametrize(
    ("state", "handlers", "text"),
    [
        (0, {"add": append}, "must be a dict, a list, a dataclass or a model"),
        ({"a": {1: 2}}, {"add": append}, r"state\['a'\] has a key of the type int"),
        (Account(), {"add": append}, "state has the type Account, and would become dict"),
        (collections.defaultdict(int), {"add": append}, "state has the type defaultdict"),
        ([], {}, "at least one name"),
        ([], {"add": lambda state: state}, r"handler\(ctx, state, value\)"),
        ([], {"add": asyncio.sleep}, "is async, but the function is not"),
    ],
)
def test_serve_refuses_at_once_what_would_break_later(state, handlers, text):
    given = state

    @workflow
    def entity(ctx, state=None):
        ctx.serve(given, handlers)

    with pytest.raises(InvalidArgumentError, match=text):
        replay(entity, [])


def test_serve_needs_a_parameter_for_the_state():
    with pytest.raises(InvalidArgumentError, match="needs a parameter named state"):
        replay(workflow(lambda ctx: ctx.serve([], {"add": append})), [])


@pytest.mark.usefixtures("short_generations")
def test_a_direct_call_serves_its_signals_without_a_restart():
    def book(ctx, state, amount):
        state.by_day.setdefault(1, []).append(amount)
        if amount % 2:
            raise TaskError("odd")

    @workflow
    def account(ctx, state):
        return ctx.serve(state, {"book": book}, idle=HOUR)

    with Context(signals={"book": range(10)}):
        assert account(Account()) == Account({1: [0, 2, 4, 6, 8]})


@in_all_modes
def test_a_batch_ends_by_size_pause_deadline_or_timeout(scene):
    def function(ctx):
        batches = []
        for options in ({"max_size": 1}, {"max_size": 3, "quiet": HOUR}, {"quiet": 0.01}):
            batches += [(yield ctx.batch("edit", max_wait=HOUR, **options))]
        batches += [(yield ctx.batch("edit", max_wait=HOUR, timeout=0.01))]
        yield ctx.step("note", scene.note, "drained")
        batches += [(yield ctx.batch("edit", max_wait=0.01, quiet=HOUR, result_type=datetime.date))[0].year]
        return batches

    function = scene.workflow(function)
    handle = function.submit()
    for index in range(6):
        handle.signal("edit", index)
    scene.work(replay_always=True)
    scene.wait_note("drained")
    handle.signal("edit", "2030-01-31")
    assert handle.result(SECONDS) == [[0], [1, 2, 3], [4, 5], [], 2030]
    assert replay(function, handle.journal()).result == handle.result()


def test_batches_lose_no_signal_that_races_their_timers(scene):
    @scene.workflow
    def function(ctx):
        batches = []
        while sum(map(len, batches)) < 60:
            batch = yield ctx.batch("edit", max_wait=0.01, quiet=0.004, max_size=7)
            batches += [(yield ctx.step("keep", list, batch))]
        return batches

    handle = function.submit()
    scene.work(slots=2)
    for index in range(60):
        handle.signal("edit", index)
    batches = handle.result(SECONDS)
    assert [value for batch in batches for value in batch] == list(range(60))
    assert replay(function, handle.journal()).result == batches


def test_a_batch_goes_on_without_a_signal_that_does_not_fit(scene):
    @scene.workflow
    def function(ctx):
        return (yield ctx.batch("edit", max_wait=HOUR, quiet=HOUR, max_size=3, result_type=int))

    handle = function.submit()
    for value in (1, "bad", 2, 3):
        handle.signal("edit", value)
    scene.work()
    assert handle.result(SECONDS) == [1, 2, 3]
    assert scene.log(handle).count("the batch skips a signal") == 1


@pytest.mark.parametrize("options", [{"max_wait": None}, {"max_size": 0}, {"quiet": "soon"}, {"timeout": "soon"}])
def test_batch_refuses_bad_options(options):
    with pytest.raises(InvalidArgumentError, match=f"field: {min(options)}"):
        Context().batch("edit", **{"max_wait": 1, **options})


@only_plain
def test_a_stopped_worker_does_not_retry_its_last_poll_of_a_journal(scene, monkeypatch, caplog):
    monkeypatch.setattr("hive_orchestration.durable.machine.suspension.SIGNAL_LINGER_SECONDS", SECONDS)
    earlier = set(threading.enumerate())

    def polls():
        return [thread for thread in set(threading.enumerate()) - earlier if thread.name == "hive-journal"]

    @scene.workflow
    def log(ctx, state):
        yield ctx.serve(state, {"add": append})

    worker = scene.work(slots=2)
    assert log.submit([]).request("add", 0, timeout=SECONDS) == 1
    eventually(polls, "the entity polls its journal")
    worker.stop()
    assert worker.wait(SECONDS)
    scene.server.kill()
    eventually(lambda: not polls() or "retrying" in caplog.text, "the poll has ended")
    assert "retrying" not in caplog.text
