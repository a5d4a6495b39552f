"""Today's workers with the node of release 1.1.0, which HIVE_RELEASE_HIVED names. Run by test-upgrade."""

import os
from pathlib import Path

import pytest
from release_packages import TODAY
from release_scene import LANGUAGES, Scene, check_finishes, leave_journals
from waiting_for import SECONDS, eventually

import hive_orchestration as hive


@pytest.fixture(params=LANGUAGES)
def scene(request, tmp_path):
    with Scene(request.param, tmp_path) as running:
        running.start_node(os.environ["HIVE_RELEASE_HIVED"])
        yield running


def test_journals_that_the_release_stored_finish_after_an_upgrade(scene):
    tasks = leave_journals(scene)
    scene.start_node()
    scene.start_worker("new")
    for (case, _), task in tasks.items():
        check_finishes(scene, case, task)


def test_a_new_worker_runs_plain_tasks_at_once_and_workflows_after_an_upgrade(scene):
    tasks = leave_journals(scene)
    workflow = scene.submit("upgraded", "child")
    scene.start_worker("new")
    for (case, task_type), task in tasks.items():
        if task_type == "task":
            check_finishes(scene, case, task)
    plain = scene.submit("task", "child")
    scene.wait_for(plain, "go")
    assert (scene.client.get_task(workflow).state, scene.keys(workflow)) == ("queued", [])
    assert "workflow" in scene.log_of("new")

    scene.start_node()
    eventually(lambda: scene.keys(workflow), "the worker takes workflows")
    later = scene.submit("upgraded", "child")
    for task in (plain, workflow, later):
        scene.client.signal_task(task, "go", "done")
        assert scene.result(task) == "done"
        (key,) = scene.keys(task)
        assert (key == f"{task}/0/pay#1") == (task != later)  # the release's node has given its tasks no seed


@pytest.mark.parametrize("scene", ["plain", "typescript"], indirect=True)
def test_cached_functions_run_and_newer_options_are_refused(scene, tmp_path):
    program, log = Path(__file__).with_name("old_node_pipelines"), tmp_path / "pipelines.log"
    with TODAY.start(program, scene.language, [], scene.node.url, log) as process:
        try:
            assert process.wait(SECONDS) == 0, log.read_text()
        finally:
            process.kill()
    assert "the cache ignores" in log.read_text()


@pytest.mark.parametrize("scene", ["plain"], indirect=True)
def test_a_declared_schedule_is_created_and_updated(scene):
    def tick():
        return "ticked"

    client = scene.client
    for every in (3600, 7200):
        with hive.Worker(tasks=[hive.task(every=every)(tick)], url=scene.node.url):
            eventually(lambda every=every: [one.every for one in client.list_schedules()] == [every], "it is stored")
            assert client.get_task(client.trigger_schedule("tick")[0], wait=SECONDS).result == "ticked"
