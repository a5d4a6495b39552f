"""A restored node must not repeat the ids and numbers that clients, workers and webhook receivers already know."""

import shutil
import threading
from datetime import UTC, datetime

import pytest
from cluster import free_ports
from fake_node import FakeNode
from file_rig import Rig
from outgoing_peers import Peer, api
from unprefixed import task, workflow
from waiting_for import SECONDS, eventually

from hive_orchestration import EventBus, Worker
from hive_orchestration.testing import Server


@pytest.fixture
def node():
    (port,) = free_ports(1)  # hive-worker must find the node again
    with Server(["--listen", f"127.0.0.1:{port}", "--set", "webhooks.allow_private_addresses=true"]) as started:
        yield started


def restore(node, rig, *options):
    """Replaces the node's data with the backup, at the same address."""
    node.kill()
    shutil.rmtree(node.folder / "data")
    rig.ctl("restore", "copy", "--data-dir", node.folder / "data", *options)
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
    stubborn, started, released = stubborn_task()
    assignments = [
        {"task_id": "task-1", "attempt": 1, "journal_level": 23, "spec": {"type": "stubborn", "payload": {}}}
    ]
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
    assert [report.keys() - {"task_id", "attempt"} for report in ends] == [{"returned", "ran_ms"}]


@pytest.mark.parametrize("options", [(), ("--paused",)])
@pytest.mark.sampled
def test_a_function_that_runs_during_a_restore_replays_from_the_restored_journal(node, tmp_path, options):
    reserving, backed_up, paying, restored = (threading.Event() for _ in range(4))
    reservations = []

    def reserve():
        reserving.set()
        backed_up.wait(SECONDS)
        reservations.append(f"seat {len(reservations) + 1}")
        return reservations[-1]

    def pay(seat):
        paying.set()
        restored.wait(2 * SECONDS)
        return f"paid {seat}"

    @workflow
    def order(ctx):
        seat = ctx.step("reserve", reserve)
        return [seat, ctx.step("pay", pay, seat)]

    rig = Rig([node], tmp_path)
    task_id = node.client.create_task("order")
    with Worker(tasks=[order], url=node.url, token="", slots=2):
        try:
            assert reserving.wait(SECONDS)
            rig.ctl("backup", "copy")
            backed_up.set()
            assert paying.wait(SECONDS)
            restore(node, rig, *options)
        finally:
            restored.set()
        if options:
            rig.ctl("hold", "release", "restore")
        assert node.client.get_task(task_id, wait=SECONDS).result == ["seat 2", "paid seat 2"]
    status = api(node, "GET", f"/tasks/{task_id}")["status"]
    assert [status.get(count, 0) for count in ("attempt", "failures", "workers_lost")] == [2, 0, 0]
    rig.check_tables()


@pytest.mark.long
def test_hive_worker_keeps_a_listed_process_and_never_starts_an_attempt_beside_its_stale_run(node, tmp_path):
    def create(name):
        # It ignores the request to stop, so a stale run is still there when the task is leased again.
        script = f"trap '' TERM; echo {name} $HIVE_ATTEMPT >> {runs}; until [ -e {gate} ]; do sleep 0.05; done"
        return rig.ctl("task", "create", "--queue", name, "--", "sh", "-c", script).split()[0]

    def wait_for_runs(count):
        eventually(lambda: runs.exists() and len(runs.read_text().splitlines()) >= count, f"{count} runs have begun")

    runs, gate = tmp_path / "runs", tmp_path / "gate"
    with Rig([node], tmp_path) as rig:
        try:
            rig.start_worker()
            rig.ctl("queue", "pause", "stale")
            tasks = [create("listed"), create("stale")]
            wait_for_runs(1)
            rig.ctl("backup", "copy")
            rig.ctl("queue", "resume", "stale")
            wait_for_runs(2)
            restore(node, rig)
            rig.ctl("queue", "resume", "stale")
            wait_for_runs(3)
        finally:
            gate.touch()
        assert [node.client.get_task(one, wait=SECONDS).status for one in tasks] == ["completed"] * 2
        assert rig.runs() == ["listed 1", "stale 1", "stale 2"]


def test_the_events_of_a_restore_have_its_time(node, tmp_path):
    def now():
        return datetime.now(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")

    rig = Rig([node], tmp_path)
    publish(node, "my.old")
    rig.ctl("backup", "copy")
    began = now()
    restore(node, rig, "--paused")
    (event,) = api(node, "GET", "/events?name=hold.created")["events"]
    assert began <= event["time_at"] <= now()
