"""The requests that an app makes of its options, and the calls that it refuses. These tests need no node."""

import hashlib
import pickle
import socket
import threading
from contextlib import contextmanager
from datetime import UTC, datetime
from typing import Any

import pytest
from unprefixed import new_app, task

from hive_orchestration import (
    Context,
    Hive,
    InvalidArgumentError,
    UnavailableError,
    get_client,
)
from hive_orchestration.authoring import defaults
from hive_orchestration.client import submit_timeout
from hive_orchestration.client.task_calls import task_spec
from hive_orchestration.testing import eager
from hive_orchestration.worker.schedules.declarations import declarations_of

FALLBACK = {"fallback_attempts": 10}

shop = new_app("shop", token="secret")


def echo(value=None):
    return value


@shop.task(max_attempts=2)
def ship(): ...


@pytest.fixture
def app():
    return new_app("shop")


@contextmanager
def refused(beginning):
    with pytest.raises(InvalidArgumentError) as caught:
        yield
    assert f"{caught.value.field}: {caught.value.message}".startswith(beginning)


def request_of(function):
    spec = function.spec_of((), {})
    del spec["idempotency_key"]
    return spec


def written_request(task_type, **options):
    """The request of a client's call with these options, to which no app has added anything."""
    spec = task_spec(task_type, {}, **options)
    del spec["idempotency_key"]
    return spec


@pytest.mark.parametrize(
    ("kind", "given", "written_out"),
    [
        ("task", {}, {}),
        ("task", {"max_attempts": 2}, {"max_attempts": 2}),
        ("task", {"max_retries": 0}, {"max_attempts": 1}),
        ("task", {"backoff": "5s"}, {"backoff": 5}),
        ("task", {"queue": "mail"}, {"queue": "mail"}),
        ("task", {"start_at": "2030-01-31T09:00:00+01:00"}, {"start_at": "2030-01-31T09:00:00+01:00"}),
        ("task", {"unique": "42"}, {"unique": "shop.job:42"}),
        ("task", {"unique": {"key": "42", "for_ms": 9}}, {"unique": {"key": "shop.job:42", "for_ms": 9}}),
        ("task", {"unique": "k" * 119}, {"unique": "shop.job:" + "k" * 119}),
        ("task", {"unique": "k" * 120}, {"unique": hashlib.sha256(b"shop.job:" + b"k" * 120).hexdigest()}),
        ("workflow", {"unique": "42"}, {"unique": {"key": "42", "is_type_checked": True}}),
    ],
)
def test_a_request_equals_one_with_written_out_options(kind, given, written_out):
    declared = getattr(new_app("shop"), kind)("job", **given)(echo)
    per_call = getattr(new_app("shop"), kind)("job")(echo).with_options(**given)
    expected = written_request("shop.job", **written_out)
    if "max_attempts" not in written_out:
        expected.setdefault("retry", {}).update(FALLBACK)
    assert request_of(declared) == request_of(per_call) == expected


def test_a_function_that_moves_into_an_app_can_keep_its_type_and_keys(app):
    moved = app.task(prefix=False, unique="42")(echo)
    written_out = written_request("echo", unique={"key": "42", "is_type_checked": True})
    assert request_of(moved) == {**written_out, "type_module": __name__, "retry": FALLBACK}


def test_a_key_keeps_the_declared_lasting(app):
    order = app.workflow(unique={"lasting": "always"})(echo)
    assert order.keyed("17")._new_start()["unique"] == {"key": "17", "lasting": "always", "keeps_signals": True}
    assert request_of(order.with_options(unique="17"))["unique"]["lasting"] == "always"


def test_only_a_plain_function_gets_the_prefix_when_it_is_added(app):
    app.add(task(echo), echo)
    assert list(app._functions) == ["echo", "shop.echo"]


def test_a_plan_has_all_flags_and_names_its_steps_without_the_app(app):
    plan = app.plan("p", deadline="1m")
    plan.call(app.task(echo), 1)
    document = plan.document()
    (step,) = document.pop("steps")
    flags = ("is_strict", "has_guarded_steps", "has_hermetic_cache", "has_guarded_inputs")
    assert document == {"name": "p", "deadline_ms": 60_000, "failure_policy": None, **dict.fromkeys(flags, True)}
    task = {"type": "shop.echo", "payload": {"value": 1}, "retry": FALLBACK}
    assert step == {"name": "echo", "needs": [], "task": task}


def test_a_schedule_has_the_prefix_once(app):
    (declared,) = declarations_of([app.task(every="1h")(echo)], "shop")
    spec = declared.spec
    assert (spec["name"], spec["task"]["type"], spec["task"]["retry"]) == ("shop.echo",) * 2 + (FALLBACK,)


def test_processes_are_spawned_unless_the_app_asks_for_forks(app):
    app._override(processes=2)
    assert app._options == new_app("shop", processes=2)._options
    assert app._options.start_method == "spawn"
    forking = new_app("shop", start_method="fork")
    forking._override(processes=2)
    assert forking._options.start_method == "fork"


def test_a_submit_waits_five_seconds_only_outside_tasks(app, monkeypatch):
    monkeypatch.setattr(submit_timeout, "_default", None)
    monkeypatch.setattr(submit_timeout, "_is_default_chosen", False)

    @app.task
    def limit():
        return submit_timeout.or_default(limit.with_options(priority=1).submit_timeout)

    with eager():
        assert (limit(), limit.submit().result()) == (5, None)
    submit_timeout.set_submit_timeout("9s")
    assert limit() == 9


def test_plans_and_messages_to_a_run_have_the_submit_timeout(monkeypatch):
    monkeypatch.setitem(defaults.FUNCTION_DEFAULTS, "submit_timeout", 0.1)
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        app = new_app("shop", url=f"http://127.0.0.1:{closed.getsockname()[1]}")
        function, plan = app.workflow(echo), app.plan()
        plan.call(function)
        run = function.handle("task-1")
        for call in (plan.submit, lambda: run.signal("go"), lambda: run.request("get")):
            with pytest.raises(UnavailableError, match=r"within the submit_timeout of 0\.1 s"):
                call()


def test_only_a_workflow_takes_the_options_of_workflows(app):
    with refused("keep_limits: is not an option here"):
        app.task(keep_limits=True)
    assert app.workflow(echo, on_change="fail", keep_limits=False).durable.on_change == "fail"


def test_a_long_key_with_a_template_is_not_hashed(app):
    key = "${{ params.id }}".replace(" ", " " * 64)
    assert request_of(app.task(echo, unique=key))["unique"]["key"] == f"shop.echo:{key}"


def test_a_pickle_keeps_the_app_and_has_no_token():
    keyed = ship.with_options(unique="42", max_attempts=1)
    data = pickle.dumps(keyed)
    again = pickle.loads(data)
    assert b"secret" not in data
    assert (request_of(again), again.durable, again._declared.retry) == (
        request_of(keyed),
        ship.durable,
        {"max_attempts": 2},
    )
    assert again.handle("task-1").client is shop.client is not get_client()


def test_defining_an_app_starts_nothing(monkeypatch):
    with monkeypatch.context() as patches:
        patches.setattr(socket.socket, "connect", lambda *_: pytest.fail("it has connected"))
        patches.setattr(threading.Thread, "start", lambda _: pytest.fail("it has started a thread"))
        app = new_app("shop", processes=2, outbox="sqlite:///missing/db")
        app.workflow(every="1h")(echo).keyed("a")
    assert app.client is get_client()


@pytest.mark.parametrize(
    ("name", "error"), [("", "name: must not be empty"), ("my.shop", "name: must be at most 64 letters")]
)
def test_a_wrong_name_is_refused(name, error):
    with refused(error):
        new_app(name)


@pytest.mark.parametrize("number", [2030, "2028"])
def test_a_wrong_edition_is_refused(number):
    with refused("edition: must be"):
        Hive("shop", edition=number)


def test_a_function_has_the_defaults_of_its_app_also_after_pickling(app):
    function = app.task(echo)
    again = pickle.loads(pickle.dumps(function))
    assert (again.durable, again.spec_of((), {})["retry"]) == (function.durable, FALLBACK)


@pytest.mark.parametrize(
    ("option", "value", "error"),
    [
        ("max_attempts", 0, "must be more than 0"),
        ("backoff", 0, "must be more than 0"),
        ("backoff_max", "0s", "must be more than 0"),
        ("backoff_multiplier", 0, "must be more than 0"),
        ("start_at", datetime.now(UTC).replace(tzinfo=None), "has no time zone"),
        ("start_at", "2030-01-31T09:00:00", "has no time zone"),
        ("start_at", "2030-01-31", "has no time zone"),
    ],
)
def test_a_value_that_would_mean_something_else_is_refused(app, option, value, error):
    given = {option: value}
    for call in (
        lambda: app.task(**given)(echo),
        lambda: ship.with_options(**given),
        lambda: app.plan().step("a", "a", **given),
    ):
        with refused(f"{option}: {error}"):
            call()


@pytest.mark.parametrize(
    ("call", "error"),
    [
        (lambda: ship.with_options(max_attempts=3), "max_attempts: cannot be more than the 2"),
        (lambda: request_of(ship.with_options(unique=42)), "unique: must be a string"),
        (lambda: ship.with_options(unique=0), "unique: must be a string"),
        (lambda: shop.task(unique=True)(echo), "unique: must be a string, got True"),
        (lambda: shop.task(prefix="old")(echo), "prefix: must be True or False"),
        (lambda: ship.with_options(unique={"lasting": "waiting"}).keyed("a"), "unique: cannot be combined"),
    ],
)
def test_a_wrong_option_is_named(call, error):
    with refused(error):
        call()


@pytest.mark.parametrize("option", ["unique", "idempotency_key"])
def test_the_calls_of_map_cannot_share_a_key(app, hive_eager, option):
    function = app.task(echo).with_options(**{option: "42"})
    with refused(f"{option}: would give all calls of map the same task"):
        function.map([1, 2])
    assert [handle.result() for handle in function.map([3])] == [3]


@pytest.mark.parametrize("hint", [Any, dict, dict[str, Any]])
def test_a_key_that_would_become_a_string_is_refused(app, hint):
    @app.task
    def take(ctx: Context, value: hint): ...

    with refused("payload.value: a dict has a key that is no string"):
        take.spec_of([{"rows": [{7: "x"}]}], {})


def test_an_annotation_keeps_such_a_key(app, hive_eager):
    @app.task
    def keep(value: dict[int, str]) -> dict[int, str]:
        return value

    assert keep.submit({7: "x"}).result() == {7: "x"}
    assert "a dict has a key that is no string" in app.task("lose")(lambda: {7: "x"}).submit().ended.message


def test_the_keys_of_all_items_are_checked(app):
    rows = [{"id": 1}] * 20 + [{7: "x"}]
    with pytest.raises(InvalidArgumentError, match="a dict has a key"):
        app.task(echo).spec_of([rows], {})
