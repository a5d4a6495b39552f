"""Workers of release 1.1.0 with today's node, and beside today's workers. old_node_checks.py has the release's node."""

import pytest
from release_scene import CASES, LANGUAGES, Scene, check_finishes, leave_journals
from run_length import long_case
from waiting_for import eventually


@pytest.fixture(scope="module", params=[LANGUAGES[0], *map(long_case, LANGUAGES[1:])])
def left(request, tmp_path_factory):
    with Scene(request.param, tmp_path_factory.mktemp("journals")) as scene:
        scene.start_node()
        tasks = leave_journals(scene)
        scene.start_worker("new")
        yield scene, tasks


@pytest.mark.parametrize("task_type", ["task", "upgraded"])
@pytest.mark.parametrize("case", CASES)
def test_a_journal_of_the_release_finishes_with_its_step_keys(left, case, task_type):
    scene, tasks = left
    check_finishes(scene, case, tasks[case, task_type])


@pytest.mark.parametrize("language", LANGUAGES)
@pytest.mark.long
def test_an_old_worker_shares_plain_tasks_but_gets_no_run_of_the_new_kind(language, tmp_path):
    with Scene(language, tmp_path) as scene:
        scene.start_node()
        client = scene.client
        scene.start_worker("new")
        early = scene.submit("task", "child")
        scene.wait_for(early, "go")
        scene.start_worker("old")
        workflow, shared = (scene.submit(task_type, "child", queue="new") for task_type in ("upgraded", "task"))
        for task in (early, workflow, shared):
            scene.wait_for(task, "go")
        scene.kill_worker("new")
        for task in (early, workflow, shared):
            client.move_task(task, queue="default")
            client.signal_task(task, "go", "done")

        assert scene.result(shared) == "done"
        assert scene.keys(shared) == [f"{shared}/0/pay#1"]
        for task in (early, workflow):  # they were queued first
            assert client.get_task(task).state == "queued"
            assert "journal level 21" in " ".join(client.explain_task(task).details)

        scene.start_worker("new")
        for task in (early, workflow):
            assert scene.result(task) == "done"
            (key,) = scene.keys(task)
            assert not key.startswith(task)

        scene.kill_worker("old")
        late = scene.submit("task", "child")
        assert not eventually(lambda: scene.keys(late), "the step has run")[0].startswith(late)
