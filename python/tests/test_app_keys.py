"""Finding a task by its unique key, and an app's long keys."""

import asyncio

import pytest
from outbox_scene import Database
from unprefixed import new_app
from waiting_for import SECONDS

from hive_orchestration import InvalidArgumentError, outbox
from hive_orchestration.testing import eager

PATH = "/scans/" + "ü" * 200


def consume(name: str = "") -> str:
    return name


@pytest.fixture
def app(hive_server):
    return new_app("shop")


@pytest.mark.parametrize(
    ("key", "prefix"),
    [("42", True), (PATH, True), (PATH, False), ("a\nb", True)],
    ids=["short", "long", "bare", "control"],
)
def test_a_function_finds_the_task_that_holds_a_key(app, key, prefix):
    function = app.task(prefix=prefix)(consume)
    assert function.find(key) is None
    handle = function.with_options(unique=key).submit("first")
    assert function.find(key + "x") is None
    assert app.task("other", prefix=prefix)(consume).find(key) is None
    found = asyncio.run(function.find_async(key))
    assert found.task_id == function.find(key).task_id == handle.task_id
    assert app.client.find_task(f"shop.consume:{key}" if prefix else key).id == handle.task_id
    with app:
        assert found.result(SECONDS) == "first"
    assert function.find(key) is None


def test_an_ended_task_is_found_only_if_it_keeps_its_key(app):
    @app.workflow
    def publish(ctx) -> int:
        ctx.publish("stage", "done")
        return 7

    with app:
        for lasting in ("active", "always"):
            publish.with_options(unique={"key": lasting, "lasting": lasting}).submit().result(SECONDS)
    assert app.client.find_task("active") is None
    assert app.client.find_task("always").result == 7


def test_a_running_task_that_has_freed_its_key_is_not_found(app):
    @app.workflow(unique={"key": "17", "lasting": "waiting"})
    def order(ctx):
        ctx.publish("stage", "begun")
        ctx.signal("paid")

    run = order.submit()
    with app:
        assert "begun" in run.watch("stage", timeout=SECONDS)
    assert order.find("17") is None


def test_eager_mode_finds_a_keyed_run_until_it_ends():
    order = new_app("shop").workflow("order")(lambda ctx: [ctx.signal("paid"), ctx.signal("sent")])
    with eager():
        assert order.keyed("17").signal("paid").task_id == order.find("17").task_id
        order.keyed("17").signal("sent")
        assert order.find("17") is None


def test_a_merged_outbox_row_leads_to_the_kept_task_even_if_it_is_relayed_again(app, tmp_path):
    function, database = app.task(unique="42")(consume), Database("sqlite", tmp_path)
    kept = function.submit("first")
    for _ in range(2):
        with database.transaction() as connection:
            key = outbox.submit(connection, function.with_options(idempotency_key="row"), "second")
        assert outbox.Relay(database.url).drain() == 1
        with app:
            assert database.call(outbox.find, key, function).result(SECONDS) == "first"
    assert [one.id for one in app.client.list_tasks()] == [kept.task_id]


def test_a_lookup_checks_its_key_and_needs_no_node_in_eager_mode():
    function = new_app("shop").task(consume)
    with eager():
        assert function.find("42") is None
        for key in ("", 42):
            with pytest.raises(InvalidArgumentError, match=r"must be a string.*field: key"):
                function.find(key)


def test_long_keys_are_hashed_except_the_unique_key_of_a_workflow(app):
    function = app.task(consume)
    first, again, other = (
        function.with_options(idempotency_key=key, fair_key=key, limits=[f"file:{key}"]).submit().task_id
        for key in (PATH, PATH, PATH + "x")
    )
    assert first == again != other
    with pytest.raises(InvalidArgumentError, match=r"unique\.key"):
        app.workflow("flow", unique=PATH)(consume).submit()
