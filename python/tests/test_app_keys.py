"""Finding a task by its unique key, and an app's long keys."""

import asyncio

import pytest
from waiting_for import SECONDS

from hive_orchestration import Hive, InvalidArgumentError, task
from hive_orchestration.testing import eager

PATH = "/scans/" + "ü" * 200


def consume(name: str = "") -> str:
    return name


@pytest.fixture
def app(hive_server):
    return Hive("shop", edition=2027)


@pytest.mark.parametrize(("key", "prefix"), [("42", True), (PATH, True), (PATH, False)], ids=["short", "long", "bare"])
def test_a_function_finds_the_task_that_holds_a_key(app, key, prefix):
    function = app.task(prefix=prefix)(consume)
    assert function.find(key) is None
    handle = function.with_options(unique=key).submit("first")
    assert function.find(key + "x") is None
    assert app.task("other", prefix=prefix)(consume).find(key) is None
    found = asyncio.run(function.find_async(key))
    assert found.task_id == function.find(key).task_id == handle.task_id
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


def test_a_lookup_checks_its_key_and_needs_no_node_in_eager_mode():
    function = Hive("shop", edition=2027).task(consume)
    with eager():
        assert function.find("42") is None
        for key in ("", 42):
            with pytest.raises(InvalidArgumentError, match=r"must be a string.*field: key"):
                function.find(key)


def test_only_an_app_hashes_long_keys(app):
    function = app.task(consume)
    first, again, other = (
        function.with_options(idempotency_key=key, fair_key=key, limits=[f"file:{key}"]).submit().task_id
        for key in (PATH, PATH, PATH + "x")
    )
    assert first == again != other
    with pytest.raises(InvalidArgumentError, match="idempotency_key"):
        task(idempotency_key=PATH)(consume).submit()
    with pytest.raises(InvalidArgumentError, match=r"unique\.key"):
        app.workflow("flow", unique=PATH)(consume).submit()
