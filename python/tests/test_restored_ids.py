"""A restored node must not repeat the ids and numbers that clients, workers and webhook receivers already know."""

import shutil
import threading

import pytest
from fake_node import FakeNode
from file_rig import Rig
from outgoing_peers import Peer, api
from waiting_for import SECONDS, eventually

from hive_orchestration import EventBus, Worker, task
from hive_orchestration.testing import Server


@pytest.fixture
def node():
    with Server(["--set", "webhooks.allow_private_addresses=true"]) as started:
        yield started


def restore(node, rig):
    """Replaces the node's data with the backup, at the same address."""
    node.kill()
    shutil.rmtree(node.folder / "data")
    rig.ctl("restore", "copy", "--data-dir", node.folder / "data")
    node.start()


def publish(node, name):
    api(node, "POST", "/events", [{"task": {"name": name}}])


def test_no_restore_of_a_backup_repeats_an_id(node, tmp_path):
    def new_ids():
        api(node, "POST", "/sessions", {"name": "idle", "task_types": ["none"]})
        worker = api(node, "GET", "/workers/idle")["worker"]["id"]
        schedule = Rig([node], tmp_path).json("schedule", "create", "rare", "--every", "24h", "--", "true")
        return [node.client.create_task("order"), worker, schedule["schedule"]["revision"]]

    kept = node.client.create_task("order")
    rig = Rig([node], tmp_path)
    rig.ctl("backup", "copy")
    ids = new_ids()
    for _ in range(2):
        restore(node, rig)
        ids += new_ids()
    assert len(set(ids)) == 9
    assert node.client.get_task(kept).status == "queued"
    assert [node.client.get_task(lost) for lost in (ids[0], ids[3])] == [None, None]
    Rig([node], tmp_path).check_tables()


def test_webhooks_and_subscribers_get_new_events_with_higher_numbers(node, tmp_path):
    def delivered():
        return [(event["task"]["name"], event["seq"]) for post in list(peer.posts) for event in post.events]

    rig = Rig([node], tmp_path)
    with Peer() as peer:
        api(node, "POST", "/webhooks", {"name": "chat", "url": peer.url, "filter": {"names": ["my.*"]}})
        api(node, "POST", "/webhooks/chat/pause", {})
        publish(node, "my.undelivered")
        rig.ctl("backup", "copy")
        api(node, "POST", "/webhooks/chat/resume", {})
        publish(node, "my.lost")
        eventually(lambda: len(delivered()) == 2, "both events are posted")
        undelivered, (_, lost_seq) = delivered()

        restore(node, rig)
        with EventBus(node.client).subscribe("my.*", after=f"e{lost_seq}") as subscription:
            api(node, "POST", "/webhooks/chat/resume", {})
            publish(node, "my.new")
            assert next(iter(subscription)).event_type == "my.new"
        eventually(lambda: len(delivered()) == 4, "the restored node posts its events")
        again, (name, seq) = delivered()[2:]
        assert (again, name) == (undelivered, "my.new")
        assert lost_seq < seq < 2**53
    Rig([node], tmp_path).check_tables()


def stubborn_task():
    """A task whose first run ignores a stop until it is released, with the events of its start and release."""
    started, released = threading.Event(), threading.Event()

    @task
    def stubborn():
        if started.is_set():
            return "new"
        started.set()
        released.wait(2 * SECONDS)
        return "old"

    return stubborn, started, released


def test_a_task_runs_again_while_its_run_from_before_the_restore_has_not_stopped(node, tmp_path):
    stubborn, started, released = stubborn_task()
    handle = stubborn.with_options(client=node.client).submit()
    rig = Rig([node], tmp_path)
    rig.ctl("backup", "copy")
    with Worker(tasks=[stubborn], url=node.url, token="", slots=2):
        try:
            assert started.wait(SECONDS)
            restore(node, rig)
            assert handle.result(timeout=SECONDS) == "new"
        finally:
            released.set()


def test_a_worker_does_not_report_the_result_of_a_run_that_its_new_session_has_not_kept():
    """A node of release 1.1.0 would take it for a new lease with the same attempt number."""
    stubborn, started, released = stubborn_task()
    assignments = [{"task_id": "task-1", "attempt": 1, "spec": {"type": "stubborn", "payload": {}}}]
    sessions, ends, ended = [], [], threading.Event()

    def answer(_, place, body):
        if place == "sessions":
            sessions.append(body)
            return 201, {"session_id": "s", "grace_ms": 60_000, "kept": []}
        if place == "reports":
            ends.extend(report for report in body["reports"] if "started" not in report)
            if ends:
                ended.set()
            return 200, {"items": [{} for _ in body["reports"]]}
        if place != "claim":
            return 200, {}
        if assignments:
            return 200, {"tasks": [assignments.pop()]}
        if len(sessions) == 1:
            started.wait(SECONDS)
            return 404, {"code": "not_found", "detail": "the session has ended"}
        released.set()
        return 200, {"tasks": [], "is_draining": ended.wait(SECONDS)}

    with FakeNode(answer) as fake, Worker(tasks=[stubborn], url=fake.url, token=""):
        assert ended.wait(SECONDS)
    assert [report.keys() - {"task_id", "attempt"} for report in ends] == [{"returned"}]
