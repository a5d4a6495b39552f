"""Step keys and worker versions on a real node: over HTTP, with hivectl, and across a restore."""

import re
import shutil
from contextlib import closing

import pytest
from api_document import Connection
from file_rig import Rig
from journal_session import Session, entry_key
from waiting_for import eventually

from hive_orchestration.testing import Server


@pytest.fixture
def node():
    with Server(["--set", "workers.grace_ms=600000"]) as started:  # the sessions send no heartbeats
        yield started


@pytest.fixture
def api(node):
    with closing(Connection(node.url)) as connection:
        yield connection


def suspended_run(worker):
    task = worker.begin()
    worker.report(suspended={"awaited": [entry_key("signal", "go")]})
    return task


def test_a_restore_repeats_the_keys_of_children_but_not_those_of_new_tasks(node, tmp_path):
    def keys_of_child_and_new_task():
        with closing(Connection(node.url)) as api:
            parents, children = (Session(api, name, journal_level=23) for name in ("order", "pay"))
            parent = parents.claim()
            parents.record(entry_key("call", "pay"), call={"task": {"type": "pay"}})
            child = children.claim()
            children.report(completed={})
            api.ask("CreateTasks", {"type": "pay"})
            assert "seed" not in str(api.ask("GetTasks", task_id=parent["task_id"]))
            page = api.ask("GetJournal", task_id=parent["task_id"])["journal"]
            assert page["step_key_prefix"] == parent["step_key_prefix"]
            return [one["step_key_prefix"] for one in (parent, child, children.claim())]

    rig = Rig([node], tmp_path)
    node.client.create_task("order")
    rig.ctl("backup", "copy")
    before = keys_of_child_and_new_task()
    node.kill()
    shutil.rmtree(node.folder / "data")
    rig.ctl("restore", "copy", "--data-dir", node.folder / "data")
    node.start()
    after = keys_of_child_and_new_task()
    assert all(re.fullmatch("[0-9A-Za-z]{17}/0", prefix) for prefix in before + after)
    assert after[:2] == before[:2]
    assert len({*before, *after}) == 4
    Rig([node], tmp_path).check_tables()


def test_a_deployment_drains_a_version_and_moves_its_runs(node, api, tmp_path):
    rig = Rig([node], tmp_path)
    old = Session(api, "order", name="old", journal_level=23, version="v41")
    runs = [suspended_run(old) for _ in range(2)]
    assert "draining  1 worker, 2 unfinished runs" in rig.ctl("worker", "drain", "--version", "v41")
    assert "v41 (draining)" in rig.ctl("worker", "list")
    assert re.search(r"version +v41", rig.ctl("task", "get", runs[0]))
    assert all(run in rig.ctl("task", "list", "--version", "v41") for run in runs)
    assert runs[0] not in rig.ctl("task", "list", "--version", "v42")

    fresh = node.client.create_task("order")
    api.ask("SignalTask", {}, task_id=runs[0], name="go")
    assert old.claim()["task_id"] == runs[0]
    old.report(completed={})
    assert "its version 'v41' is draining" in rig.ctl("task", "explain", fresh)
    api.ask("CancelTasks", task_id=fresh)

    node.kill()
    node.start()
    rig = Rig([node], tmp_path)
    assert re.search(r"v41 +draining +1 +1 +0", rig.ctl("worker", "versions"))
    rig.ctl("task", "move", "--version", "v41", "--to-version", "v42")
    assert "'v42', which no registered worker has" in rig.ctl("task", "explain", runs[1])
    with closing(Connection(node.url)) as again:
        again.ask("SignalTask", {}, task_id=runs[1], name="go")
        assert rig.json("demand", "--type", "order", "--version", "v42")["startable"] == 1
        assert "pinned to version v42" in rig.ctl("demand", "--type", "order")
        assert Session(again, "order", name="new", journal_level=23, version="v42").claim()["task_id"] == runs[1]
    rig.ctl("task", "move", runs[1], "--unpin")
    rig.ctl("worker", "drain", "--version", "v41", "--undo")
    assert rig.json("worker", "versions")["versions"] == [
        {"version": "v41", "is_draining": False, "workers": 1, "runs": 0, "held_tasks": 0},
        {"version": "v42", "is_draining": False, "workers": 1, "runs": 0, "held_tasks": 1},
    ]
    rig.check_tables()


def test_a_waiting_worker_gets_work_when_a_drain_ends_or_a_run_moves_to_it(api):
    old, new = (Session(api, "order", name=name, journal_level=23, version=name) for name in ("v1", "v2"))
    api.ask("DrainVersion", {}, version="v2")
    run = suspended_run(old)
    api.ask("DrainWorker", {}, worker_id="v1")
    api.ask("SignalTask", {}, task_id=run, name="go")
    api.ask("MoveTasks", {"to_version": "v2"}, task_id=run)
    assert new.claim()["task_id"] == run
    new.report(completed={})
    fresh = api.ask("CreateTasks", {"type": "order"})["task_id"]
    api.ask("DrainVersion", {"undrain": True}, version="v2")
    eventually(lambda: api.ask("GetTasks", task_id=fresh)["status"]["state"] != "queued", "the task is leased")
    assert new.claim()["task_id"] == fresh


def test_a_refused_registration_leaves_the_open_session_alone(api):
    worker = Session(api, "order", journal_level=23)
    refused = api.ask("OpenSession", {"name": "order", "version": "a/b"}, status=400)
    assert refused["field"].endswith("version")
    worker.begin()
    again = {"name": "order", "version": "v1", "task_types": ["order"]}
    api.ask("OpenSession", again)
    api.ask("ClaimTasks", {}, session_id=worker.id, wait="0s", status=404)


@pytest.mark.long
def test_a_worker_learns_that_too_many_versions_have_runs(api):
    for number in range(100):
        suspended_run(Session(api, "order", journal_level=23, version=f"v{number}"))
    refused = api.ask("OpenSession", {"name": "order", "version": "v100"}, status=429)
    assert "100 other versions have unfinished runs" in refused["detail"]


@pytest.mark.parametrize(
    "arguments",
    [
        ("task", "move", "--version", "", "--type", "order", "--to-version", "v2"),
        ("task", "move", "--version", "v1", "--to-version", ""),
        ("task", "cancel", "--version", "", "--type", "order"),
        ("worker", "drain"),
        ("worker", "drain", "old", "--version", "v1"),
    ],
)
@pytest.mark.sampled
def test_hivectl_refuses_an_empty_or_ambiguous_version(node, tmp_path, arguments):
    done = Rig([node], tmp_path).try_ctl(*arguments)
    assert done.returncode == 2
    assert "version" in done.stderr


@pytest.mark.long
def test_bulk_commands_select_by_version_and_by_parking(node, api, tmp_path):
    rig = Rig([node], tmp_path)
    old = Session(api, "order", journal_level=23, version="v1")
    new = Session(api, "refund", journal_level=23, version="v2")

    def recorded_run(worker):
        task = worker.begin()
        worker.record(entry_key("step", "charge"), step={"outcome": "completed", "value": 1})
        return task

    def field(task, part, name):
        return api.ask("GetTasks", task_id=task)[part].get(name)

    failed, other_failed = recorded_run(old), recorded_run(new)
    old.report(failed={"message": "card declined"})
    new.report(failed={"message": "no such account"})
    failures = rig.ctl("task", "failures", "--version", "v1")
    assert "card declined" in failures
    assert "no such account" not in failures

    waiting, parked = suspended_run(new), recorded_run(old)
    rig.ctl("hold", "create", "--type", "order")  # keeps the parked and the retried run from starting
    old.report(parked={"message": "KeyError: 'id'"})
    rig.ctl("task", "reprioritize", "--parked", "--priority", "3")
    assert [field(task, "status", "priority") or 0 for task in (parked, waiting)] == [3, 0]
    rig.ctl("task", "reprioritize", "--version", "v1", "--priority", "5")
    assert [field(task, "status", "priority") or 0 for task in (parked, waiting)] == [5, 0]
    rig.ctl("task", "move", "--parked", "--to-version", "v3")
    assert [field(task, "status", "run")["version"] for task in (parked, waiting)] == ["v3", "v2"]
    rig.ctl("task", "cancel", "--parked", "--grace", "1ms")
    eventually(lambda: field(parked, "status", "state") == "canceled", "the parked run is canceled")
    assert field(waiting, "status", "state") == "blocked"

    rig.ctl("task", "retry", "--version", "v1")
    assert [field(task, "status", "state") for task in (failed, other_failed)] == ["queued", "failed"]
    rig.ctl("task", "purge", "--version", "v3")
    listed = rig.ctl("task", "list")
    assert [task in listed for task in (parked, other_failed)] == [False, True]


@pytest.mark.long
def test_scale_starts_a_worker_only_for_the_version_that_a_run_is_pinned_to(node, api, tmp_path):
    rig = Rig([node], tmp_path)
    task = suspended_run(Session(api, "order", journal_level=23, version="v1"))
    (worker,) = api.ask("ListWorkers")["workers"]
    api.ask("DeregisterWorker", worker_id=worker["id"])
    rig.ctl("task", "signal", task, "go")
    started = tmp_path / "started"
    # This stands in for a worker. It cancels the run, so that the command becomes idle.
    script = 'touch "$1"; curl --noproxy "*" -fsS "$2" -H "content-type: application/json" -d "$3"'
    rest = ["--max", "1", "--type", "order", "--until-idle", "--start-timeout", "1s", "--", "sh", "-c", script, "sh"]
    rest += [started, f"{node.url}/api/v1/tasks/{task}/cancel", '{"is_immediate": true}']
    rig.ctl("scale", "--version", "v2", *rest)
    assert not started.exists()
    rig.ctl("scale", "--version", "v1", *rest)
    assert started.exists()
