"""The outbox and declared schedules through a failover and a restore, with workers and relays as processes."""

import shutil
import subprocess
import sys
import threading
from contextlib import closing, contextmanager
from datetime import datetime, timedelta

import pytest
from cluster import Cluster
from file_rig import Rig
from lossy_proxy import LossyProxy
from outbox_scene import DEADLINE_SECONDS, KINDS, Database, child_environment, created_values
from test_restored_ids import restore
from waiting_for import eventually

from hive_orchestration import Client, NotFoundError, outbox

APP = """
from hive_orchestration import Hive
app = Hive("shop")
"""
TICK = """
@app.task(every=1, schedule={"arguments": {"at": "${{ schedule.fire_time }}"}, "overlap": "allow"})
def tick(at: str) -> None: ...
"""


@pytest.fixture
def cluster():
    with Cluster() as started:
        yield started


@pytest.fixture
def client(cluster):
    with closing(Client(cluster.url)) as opened:
        yield opened


@contextmanager
def command(folder, url, *arguments):
    """Runs a command of the package until the end of the block. Yields a function that waits for a text in its log."""
    path = folder / f"{len(list(folder.glob('*.log')))}.log"
    words = [sys.executable, "-m", "hive_orchestration", *arguments]
    with path.open("w") as log:
        process = subprocess.Popen(words, cwd=folder, env=child_environment(HIVE_URL=url), stdout=log, stderr=log)
    try:
        yield lambda text: eventually(lambda: text in path.read_text(), f"the log has {text!r}", DEADLINE_SECONDS)
    finally:
        process.terminate()
        try:
            process.wait(DEADLINE_SECONDS)
        finally:
            process.kill()
            print(path.read_text())


def worker(folder, url, *functions):
    (folder / "periodic.py").write_text("".join([APP, *functions]))
    return command(folder, url, "worker", "periodic.py", "--grace=60")


def leap_day_task(name):
    return f"@app.task(cron='0 3 29 2 *')\ndef {name}() -> None: ...\n"


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.long
def test_each_row_creates_one_task_although_the_leader_dies_before_its_answer_arrives(cluster, client, tmp_path, kind):
    database, leader = Database(kind, tmp_path), cluster.leader()
    is_answered, is_killed = threading.Event(), threading.Event()

    def lose_answer_about_tasks(answer):
        if b'"task_id"' in answer:
            is_answered.set()
            is_killed.wait(DEADLINE_SECONDS)
            raise ConnectionResetError

    with LossyProxy(leader.url) as proxy:
        url = ",".join([proxy.url, *(node.url for node in cluster.nodes if node is not leader)])
        with command(tmp_path, url, "relay", database.url), command(tmp_path, url, "relay", database.url):
            keys = database.submit(*range(10))
            database.wait_until_empty()

            proxy.on_answer = lose_answer_about_tasks
            keys += database.submit(*range(10, 20))
            assert is_answered.wait(DEADLINE_SECONDS)
            created = {one.id for one in client.list_tasks()}
            leader.kill()
            is_killed.set()
            keys += database.submit(*range(20, 30))
            database.wait_until_empty()

    tasks = client.list_tasks(with_payload=True)
    assert sorted((one.payload["value"], one.labels["hive.outbox"]) for one in tasks) == list(enumerate(keys))
    assert len(created) > 10
    assert created < {one.id for one in tasks}


def test_a_failover_and_a_worker_restart_neither_double_nor_resume_a_declared_schedule(cluster, client, tmp_path):
    def schedules():
        return [(one.name, one.revision, one.is_paused) for one in client.list_schedules()]

    def wait_for_new_run():
        def has_run():
            return any(one.state == "completed" and one.id not in known for one in client.list_tasks(limit=10_000))

        known = {one.id for one in client.list_tasks(limit=10_000)}
        eventually(has_run, "the schedule fires, and its task completes", DEADLINE_SECONDS)

    functions = TICK, leap_day_task("vacuum")
    with worker(tmp_path, cluster.url, *functions) as logged:
        logged("was created name=shop.vacuum")
        client.pause_schedule("shop.vacuum")
        wait_for_new_run()
        before = schedules()
        assert [(name, is_paused) for name, _, is_paused in before] == [("shop.tick", False), ("shop.vacuum", True)]
        cluster.kill_leader()
        wait_for_new_run()
    with worker(tmp_path, cluster.url, *functions) as logged:
        logged("stays paused name=shop.vacuum")
        wait_for_new_run()

    assert schedules() == before
    tasks = client.list_tasks(with_payload=True, limit=10_000)
    times = sorted(datetime.fromisoformat(one.payload["at"].rstrip("Z")) for one in tasks)
    assert times == [times[0] + timedelta(seconds=number) for number in range(len(times))]


@pytest.mark.long
def test_a_restore_loses_the_rows_and_declared_schedules_from_after_the_backup(hive_server, tmp_path):
    def schedules():
        return {one.name: one.is_paused for one in client.list_schedules()}

    def relay():
        return outbox.Relay(database.url).drain()

    client, rig, database = hive_server.client, Rig([hive_server], tmp_path), Database("sqlite", tmp_path)
    with worker(tmp_path, hive_server.url, leap_day_task("older")) as logged:
        logged("was created name=shop.older")
    client.pause_schedule("shop.older")
    (kept,) = database.submit("kept")
    shutil.copy(database.path, tmp_path / "database-backup")
    assert relay() == 1
    kept_id = database.call(outbox.find, kept).task_id
    rig.ctl("backup", "copy")

    functions = leap_day_task("older"), leap_day_task("newer")
    with worker(tmp_path, hive_server.url, *functions) as logged:
        logged("was created name=shop.newer")
        (lost,) = database.submit("lost")
        assert relay() == 1
        database.submit("waiting")
        restore(hive_server, rig)
        logged("was deleted name=shop.newer")
        assert schedules() == {"shop.older": True}
    with worker(tmp_path, hive_server.url, *functions) as logged:
        logged("was created name=shop.newer")
        assert schedules() == {"shop.newer": False, "shop.older": True}

    assert relay() == 1
    assert created_values(client) == ["kept", "waiting"]
    with pytest.raises(NotFoundError):
        database.call(outbox.find, lost)

    # A restore of the application's database brings back a row whose task still exists.
    shutil.copy(tmp_path / "database-backup", database.path)
    assert relay() == 1
    assert created_values(client) == ["kept", "waiting"]
    assert database.call(outbox.find, kept).task_id == kept_id
    Rig([hive_server], tmp_path).check_tables()
