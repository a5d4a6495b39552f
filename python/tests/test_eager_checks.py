"""Eager mode answers a submit as a node does."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest
from unprefixed import new_app
from waiting_for import SECONDS

from hive_orchestration import FailedPreconditionError, HiveError, TaskCanceledError, TaskFailedError
from hive_orchestration.testing import eager
from hive_orchestration.worker import eager_store

ALWAYS = {"key": "k", "lasting": "always"}
LARGE = "x" * 2_000_000
REFUSED = {
    "title": {"title": "x" * 400},
    "labels": {"labels": {f"n{number}": "" for number in range(33)}},
    "labels.user": {"labels": {"user": 7}},
    "priority": {"priority": 2**31},
    "queue": {"queue": "a\nb"},
    "retry.max_attempts": {"max_attempts": 1001},
    "delay_ms": {"delay": "4000d"},
    "unique.key": {"unique": {"lasting": "always"}},
    "unique.lasting": {"unique": {"key": "k", "lasting": "ever"}},
    "cache": {"cache": True},
    "fan_out.items": {"items": [LARGE]},
}
ACCEPTED = [{"title": "x" * 256}, {"unique": {"key": "k", "lasting": "ACTIVE"}}]


def echo(value=None):
    return value


def answer(submit):
    try:
        return submit()
    except HiveError as refusal:
        return type(refusal).__name__, refusal.field


@pytest.fixture
def app():
    return new_app("shop")


@pytest.fixture
def alike(app, hive_server):
    """Runs a scenario in eager mode and on a node, and returns the result that both must have."""

    def run(scenario):
        with eager():
            in_place = scenario()
        with app:
            assert scenario() == in_place
        return in_place

    return run


def test_options_and_sizes_are_checked_as_on_a_node(app, alike):
    function = app.task(echo)

    def submit(value, options):
        return answer(lambda: function.with_options(**options).submit(value).result(SECONDS))

    calls = [(LARGE, {}), *((1, options) for options in (*REFUSED.values(), *ACCEPTED))]
    refusals = [("InvalidArgumentError", field) for field in ("payload", *REFUSED)]
    assert alike(lambda: [submit(*call) for call in calls]) == [*refusals, *[1] * len(ACCEPTED)]


def test_an_empty_array_is_refused_as_on_a_node(app, alike):
    empty = app.task(echo).with_options(items=[])
    assert alike(lambda: answer(empty.submit)) == ("InvalidArgumentError", "fan_out.items")


def test_the_key_of_a_finished_task_works_as_on_a_node(app, alike):
    function = app.task(echo)

    def submit_twice(lasting, on_conflict, **options):
        key = f"{lasting}-{on_conflict}-{len(options)}"
        keyed = function.with_options(unique={"key": key, "lasting": lasting, "on_conflict": on_conflict}, **options)
        results = [answer(lambda value=value: keyed.submit(value).result(SECONDS)) for value in "ab"]
        return results[1], (holder := function.find(key)) and holder.result(SECONDS)

    def scenario():
        choices = ("return", "reject", "replace", "restart")
        answers = [submit_twice(lasting, choice) for lasting in ("waiting", "active", "always") for choice in choices]
        return [*answers, submit_twice("always", "return", items=[1, 2])]

    refused = ("AlreadyExistsError", "unique.key"), "a"
    assert alike(scenario) == [*[("b", None)] * 8, ("a", "a"), *[refused] * 3, (["a", "a"], ["a", "a"])]


def test_the_key_of_a_running_task_works_as_on_a_node(app, alike):
    @app.task
    def again(ctx, unique=None):
        return unique and answer(lambda: again.with_options(unique=unique).submit().task_id == ctx.task_id)

    def submit(lasting, on_conflict):
        unique = {"key": lasting + on_conflict, "lasting": lasting, "on_conflict": on_conflict}
        return again.with_options(unique=unique).submit(unique).result(SECONDS)

    cases = [("waiting", "reject"), ("active", "return"), ("active", "reject"), ("active", "replace")]
    refused = ["AlreadyExistsError", "unique.key"]
    assert alike(lambda: [submit(*case) for case in cases]) == [False, True, refused, refused]
    with eager():
        assert submit("active", "restart") == [FailedPreconditionError.__name__, ""]


def test_a_workflow_does_not_get_the_run_of_another_type(app, alike):
    first, second = (app.workflow(name, unique=ALWAYS)(echo) for name in ("first", "second"))
    answers = alike(lambda: [first.submit(1).result(SECONDS), answer(second.submit)])
    assert answers == [1, ("AlreadyExistsError", "unique.key")]


def test_a_refused_child_fails_its_call_as_on_a_node(app, alike):
    child = app.task(echo)

    @app.workflow
    def parent(ctx):
        def call(options):
            try:
                return ctx.call(child.with_options(**options), 1)
            except TaskFailedError as failure:
                return failure.task.id, failure.task.state

        return [call(options) for options in ({"unique": ALWAYS}, {"unique": ALWAYS}, REFUSED["title"])]

    assert alike(lambda: parent.submit().result(SECONDS)) == [1, ["", "failed"], ["", "failed"]]


@pytest.mark.parametrize(
    ("options", "limit"),
    [
        ({"items": [1], "include": [2]}, "a dict of lists in eager mode"),
        ({"unique": {"key": "k", "on_conflict": "restart"}}, "eager mode cannot cancel it"),
    ],
)
def test_a_workflow_cannot_catch_a_limit_of_eager_mode(app, hive_eager, caplog, options, limit):
    @app.workflow
    def parent(ctx):
        with suppress(TaskFailedError):
            ctx.call(parent.with_options(**options), result=False)

    with pytest.raises(TaskCanceledError):
        parent.with_options(unique="k").submit().result()
    assert limit in caplog.text


@pytest.mark.parametrize("is_direct", [False, True])
def test_the_child_of_another_app_is_checked_too(hive_eager, is_direct):
    child = new_app("children").task(echo)

    @new_app("parents").workflow
    def parent(ctx):
        def call(options):
            with suppress(TaskFailedError):
                return ctx.call(child.with_options(**options), 1)

        return [call(options) for options in ({"unique": ALWAYS}, {"unique": ALWAYS}, REFUSED["title"])]

    assert (parent() if is_direct else parent.submit().result()) == [1, None, None]


def test_two_threads_that_submit_one_key_get_one_task(app, hive_eager, monkeypatch):
    once = app.task(unique=ALWAYS)(echo)
    both, holder_of = threading.Barrier(2), eager_store.EagerStore.holder_of

    def wait_after_lookup(store, key):
        holder = holder_of(store, key)
        with suppress(threading.BrokenBarrierError):
            both.wait(0.2)  # times out if the other thread cannot look the key up meanwhile
        return holder

    monkeypatch.setattr(eager_store.EagerStore, "holder_of", wait_after_lookup)
    with ThreadPoolExecutor(2) as threads:
        assert len({handle.task_id for handle in threads.map(once.submit, "ab")}) == 1


def test_a_key_is_freed_by_its_time_by_dropping_its_task_and_by_the_end_of_the_block(app, monkeypatch):
    once = app.task(unique={**ALWAYS, "for_ms": 3_600_000})(echo)
    monkeypatch.setattr(eager_store, "TASKS_MAX", 1)
    with eager():
        assert [once.submit(value).result() for value in (1, 2)] == [1, 1]
        later = time.time() + 3600
        monkeypatch.setattr(time, "time", lambda: later)
        assert [once.submit(value).result() for value in (3, 4)] == [3, 3]
        once.with_options(unique="other").submit()
        assert once.submit(5).result() == 5
    with eager():
        assert once.submit(6).result() == 6
