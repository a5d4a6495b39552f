"""Today's apps with the node of release 1.2.0, which HIVE_RELEASE_HIVED names. Run by test-upgrade."""

import os
from pathlib import Path

import pytest
from release_packages import TODAY
from release_scene import Scene
from waiting_for import SECONDS, eventually

from hive_orchestration import Hive, InvalidArgumentError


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
    assert log.read_text().count("a node is older than release 1.3.0") == 1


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
