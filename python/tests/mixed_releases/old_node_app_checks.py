"""Today's apps with the node of release 1.2.0, which HIVE_RELEASE_HIVED names. Run by test-upgrade."""

import os
from pathlib import Path

import pytest
from outbox_scene import Database
from release_packages import TODAY
from release_scene import Scene
from waiting_for import SECONDS, eventually

from hive_orchestration import Hive, InvalidArgumentError, outbox, workflow
from hive_orchestration.messages import older_nodes


@pytest.fixture
def scene(tmp_path):
    with Scene("plain", tmp_path) as running:
        running.start_node(os.environ["HIVE_RELEASE_HIVED"])
        yield running


def test_a_typescript_app_sends_its_tasks_without_the_new_fields(scene, tmp_path):
    log = tmp_path / "app.log"
    with TODAY.start(Path(__file__).with_name("old_node_app"), "typescript", [], scene.node.url, log) as process:
        try:
            assert process.wait(2 * SECONDS) == 0, log.read_text()
        finally:
            process.kill()
    for consequence in ("the same labels", "the node's default", "drops its signals"):
        assert log.read_text().count(consequence) == 1


@pytest.mark.parametrize("has_task", [False, True])
def test_an_app_runs_tasks_at_once_and_workflows_after_an_upgrade(scene, caplog, has_task):
    app = Hive("shop", edition=2027, url=scene.node.url)
    order = app.workflow("order")(lambda ctx: ctx.signal("paid"))
    ship = app.task("ship", unique="17")(lambda: "shipped") if has_task else None
    run = order.handle(order.keyed("17").signal("paid", 5).task_id)
    with pytest.raises(InvalidArgumentError, match=r"a unique key without a prefix needs release 1\.3\.0"):
        order.with_options(unique="18").submit()
    with app:
        eventually(lambda: "takes no shop.order tasks" in caplog.text, "the worker says what it lacks")
        if ship is not None:
            assert ship.submit().result(SECONDS) == "shipped"
        assert run.status() == "queued"
        scene.start_node()
        assert run.result(SECONDS) == 5


def test_an_app_does_without_the_fields_that_it_adds_by_itself(scene, tmp_path, caplog):
    older_nodes._warn_once.cache_clear()
    app, database = Hive("shop", edition=2027, url=scene.node.url), Database("sqlite", tmp_path)
    app.on_submit(lambda submission: submission.labels.update(tenant="acme"))
    ship = app.task("ship")(lambda ctx: ctx.labels["tenant"])
    released = workflow("released")(lambda ctx: ctx.call(ship)).with_options(client=app.client)
    app.add(released)
    plan, with_edition = app.plan(strict=False), app.plan()
    with_edition.call(ship)
    plan.call(ship)
    with database.transaction() as connection:
        key = outbox.submit(connection, ship.with_options(unique="17"))
        outbox.submit(connection, ship.with_options(retention="1h"))
    assert outbox.Relay(database.url, client=app.client).drain() == 1
    assert database.counts() == (1, 0)
    with app:
        handles = ship.submit(), plan.submit(), released.submit(), database.call(outbox.find, key, ship)
        assert [handle.result(SECONDS) for handle in handles] == ["acme"] * 4
    app.workflow("order")(lambda ctx: ctx.signal("paid")).keyed("17").signal("paid")
    consequences = "the same labels", "the node's default", "may run again", "drops its signals"
    assert [caplog.text.count(consequence) for consequence in consequences] == [1] * 4
    for call in (lambda: ship.find("17"), ship.with_options(retention="1h").submit, with_edition.submit):
        with pytest.raises(InvalidArgumentError, match=r"needs release 1\.3\.0"):
            call()


def test_an_idempotency_key_holds_across_the_upgrade(scene):
    ship = Hive("shop", edition=2027, url=scene.node.url).task("ship", idempotency_key="once")(lambda: None)
    first = ship.submit()
    scene.start_node()
    assert ship.submit().task_id == first.task_id
