"""A call replaces only what it names. typescript/tests/merged_options.test.ts has the same cases."""

import asyncio
import threading

import pytest
from outbox_scene import Database
from raw_http import ask
from unprefixed import new_app, task
from waiting_for import SECONDS, eventually

from hive_orchestration import InvalidArgumentError, outbox

BY_PATH, BY_NAME = {"genome": "${{ params.genome }}"}, ["${{ params.reads }}"]
CASES = [
    ("queue", "mail", "bulk", "bulk"),
    ("resources", {"gpus": 1, "cpus": 2}, {"cpus": 8}, {"gpus": 1, "cpus": 8}),
    ("resources", {"gpus": 1}, None, {"gpus": 1}),
    ("resources", {"variants": [{"gpus": 1}]}, {"variants": [{"cpus": 8}]}, {"variants": [{"cpus": 8}]}),
    *(
        (name, {"a": "1", "b": "1"}, {"b": "2"}, {"a": "1", "b": "2"})
        for name in ("labels", "annotations", "worker_selector", "prefer", "outputs")
    ),
    ("required_capabilities", ("a", "b"), ["b", "c"], ["a", "b", "c"]),
    ("limits", ["db", "api:all"], ["api:a", "api:b"], ["db", "api:a", "api:b"]),
    ("limits", ["db"], [], ["db"]),
    ("files", BY_PATH, [], BY_PATH),
    ("files", BY_NAME, {}, BY_NAME),
    ("files", {}, BY_NAME, BY_NAME),
    ("unique", {"lasting": "always"}, "7", {"key": "7", "lasting": "always"}),
    ("unique", {"lasting": "always"}, {"key": "7"}, {"key": "7", "lasting": "always"}),
    ("unique", "7", {"lasting": "always"}, {"key": "7", "lasting": "always"}),
    ("unique", "7", False, False),
    ("cache", {"version": "2"}, {"ttl": "1h"}, {"version": "2", "ttl": "1h"}),
    ("cache", {"version": "2"}, True, {"version": "2"}),
    ("cache", True, True, True),
    ("cache", {"version": "2"}, False, False),
    ("items", {"a": [1]}, {"b": [2]}, {"b": [2]}),
]


def echo(value):
    return value


@pytest.fixture
def app(hive_server):
    return new_app("shop")


@pytest.mark.parametrize(("name", "declared", "given", "merged"), CASES)
def test_a_call_keeps_the_entries_that_it_does_not_name(name, declared, given, merged):
    def spec(function):
        return function.with_options(idempotency_key="same").spec_of([] if name == "items" else [1], {})

    def of_app(value):
        return new_app("shop").task(**{name: value})(echo)

    assert spec(of_app(declared).with_options(**{name: given})) == spec(of_app(merged))


@pytest.mark.parametrize(("declared", "given", "form"), [(BY_PATH, BY_NAME, "dict"), (BY_NAME, BY_PATH, "list")])
def test_a_call_cannot_mix_a_list_and_a_mapping(declared, given, form):
    with pytest.raises(InvalidArgumentError, match=f"must be a {form} .*field: files"):
        new_app("shop").task(files=declared)(echo).with_options(files=given)


def test_a_string_is_not_merged_as_a_list_of_letters():
    function = new_app("shop").task(required_capabilities=["gpu"])(echo)
    with pytest.raises(InvalidArgumentError, match="must be a list"):
        function.with_options(required_capabilities="ssd").spec_of([1], {})


def test_every_way_to_call_merges_the_options(app, hive_server, tmp_path):
    declared = app.task(limits=["db"], resources={"gpus": 1}, required_capabilities=["cuda"])(echo)
    options = {"limits": ["api"], "resources": {"cpus": 2}, "required_capabilities": ["ssd"]}
    function = declared.with_options(**options)
    function.submit(1)
    function.map([1])
    app.workflow("parent")(lambda ctx: ctx.call(function, 1)).submit()
    plan = app.plan()
    plan.call(function, 1)
    plan.submit()
    app.client.set_schedule("echo", cron="0 3 29 2 *", task_type=declared, payload={"value": 1}, **options)
    app.client.trigger_schedule("echo")
    database = Database("sqlite", tmp_path)
    with database.transaction() as connection:
        outbox.submit(connection, function, 1)
    outbox.Relay(database.url).drain()
    with app:
        eventually(lambda: len(app.client.list_tasks(task_type="shop.echo")) == 6, "all calls")
    for one in app.client.list_tasks(task_type="shop.echo"):
        spec = ask(hive_server, "GET", f"/tasks/{one.id}").json()["spec"]
        assert sorted(use["name"] for use in spec["limits"]) == ["api", "db"]
        assert (spec["resources"], spec["required_capabilities"]) == ({"gpus": "1", "cpus": "2"}, ["cuda", "ssd"])


def test_a_call_that_sets_a_resource_to_zero_runs_on_a_worker_without_it(app):
    function = app.task(resources={"gpus": 1, "licenses": 1})(echo)
    with app:
        assert function.with_options(resources={"gpus": 0, "licenses": 0}).submit(1).result(SECONDS) == 1


def test_a_call_replaces_an_amount_in_the_declared_variants(app):
    declared = app.task(resources={"variants": [{"gpus": 1}, {"cpus": 1}]})(echo)
    spec = declared.with_options(resources={"cpus": 8}).spec_of([1], {})
    assert [one["resources"] for one in spec["resource_variants"]] == [{"gpus": "1"}, {"cpus": "8"}]


def test_a_declared_amount_holds_in_each_variant_that_does_not_name_it(app):
    declared = app.task(resources={"gpus": 1})(echo)
    assert declared.with_options(resources={"variants": [{"cpus": 1}]}).spec_of([1], {})["resources"] == {"gpus": "1"}
    with app:
        falls_back = declared.with_options(resources={"variants": [{"gpus": 1}, {"gpus": 0, "cpus": 1}]})
        assert falls_back.submit(1).result(SECONDS) == 1


def test_a_call_that_turns_unique_off_can_be_keyed(app):
    declared = app.workflow("wait", unique={"on_conflict": "reject"})(lambda ctx: ctx.signal("go"))
    declared.with_options(unique=False).keyed("7").signal("go")
    assert declared.find("7") is not None


@pytest.mark.usefixtures("hive_server")
def test_merged_limits_hold_in_a_retry_until_a_cancel():
    app, retried = new_app("shop", slots=4), threading.Event()
    other = app.task(echo)

    @app.task(limits=["db"], backoff="1ms")
    async def hold(ctx):
        if ctx.attempt == 1:
            raise OSError
        retried.set()
        await asyncio.Event().wait()

    for name in ("db", "api"):
        app.client.set_limit(name, max_running=1)
    with app:
        holder = hold.with_options(limits=["api:a"]).submit()
        assert retried.wait(SECONDS)
        waiters = [other.with_options(limits=[limit]).submit(limit) for limit in ("db", "api:a")]
        other.with_options(limits=["api:b"]).submit("overtakes").result(SECONDS)
        attempts = [app.client.get_task(one.task_id).attempt for one in waiters]
        holder.cancel()
        assert attempts == [0, 0]
        assert [one.result(SECONDS) for one in waiters] == ["db", "api:a"]


@pytest.mark.parametrize("options", [{"idempotency_key": 0}, {"idempotency_key": False}])
def test_keyed_takes_no_other_false_value_for_an_absent_option(options):
    with pytest.raises(InvalidArgumentError, match="cannot be combined with keyed"):
        task(echo).with_options(**options).keyed("a", 1)
