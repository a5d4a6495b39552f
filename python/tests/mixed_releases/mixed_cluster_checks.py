"""Today's package through a rolling upgrade from release 1.2.0, which HIVE_RELEASE_HIVED names. Run by test-upgrade."""

import os
import subprocess
from contextlib import ExitStack

import pytest
from cluster import Cluster
from outbox_scene import Database
from programs import environment, hivectl, program
from raw_http import ask
from waiting_for import SECONDS, eventually

from hive_orchestration import Hive, NotFoundError, Worker, outbox, task
from hive_orchestration.worker.schedules import keeper


class MixedCluster:
    """Two members of the release, and one of today. Clients ask ``entry``, which keeps its address."""

    def __init__(self, running, entry, leader):
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("HIVED", os.environ["HIVE_RELEASE_HIVED"])
            self._cluster = Cluster()
        self.nodes = running.enter_context(self._cluster).nodes
        self._upgrade(0)
        self.entry = self.nodes[{"new": 0, "old": 1}[entry]]
        self.lead({"new": 0, "old": 2}[leader])

    def lead(self, index):
        eventually(lambda: self.nodes[index].client.get_queued_tasks() is not None, "the member has joined")
        if self._cluster.leader() is not self.nodes[index]:
            hivectl(self.nodes[0], "cluster", "transfer", str(index + 1))
        assert self._cluster.leader() is self.nodes[index]

    def finish_upgrade(self):
        self._upgrade(1)
        self._upgrade(2)
        eventually(lambda: self.entry.client.get_cluster()["rules_level"] >= 22, "the rules level is raised")

    def fail_over(self):
        self.lead(2)
        self.nodes[2].kill()
        self.nodes[2].start()

    def check(self):
        for node in self.nodes:
            subprocess.run([program("hivectl"), "debug", "check"], env=environment(node), timeout=SECONDS, check=True)

    def _upgrade(self, index):
        node = self.nodes[index]
        node.stop()
        node._program = program("hived")
        node.start()


@pytest.fixture(params=[("old", "new"), ("new", "old"), ("new", "new")], ids="{0[0]} entry, {0[1]} leader".format)
def cluster(request):
    with ExitStack() as running:
        mixed = MixedCluster(running, *request.param)
        yield mixed
        mixed.check()


def test_workers_pause_only_after_the_upgrade_and_never_override_an_operator(cluster, caplog, monkeypatch):
    monkeypatch.setattr(keeper, "_PAUSE_SECONDS_MAX", 0.2)
    scoped = cluster.entry.client.create_token("scoped", "submitter", task_types=["scoped"]).secret

    def deploy(every):
        workers = ExitStack()
        # Only an app's function pauses its schedule.
        declare, options = (task, {}) if every else (Hive("shop", edition=2027).task, {"prefix": False})
        for names, token in ((("held", "plain"), None), (("scoped",), scoped)):
            tasks = [declare(name, every=every, queue=names[0], **options)(lambda: None) for name in names]
            workers.enter_context(Worker(tasks=tasks, queues=names[:1], url=cluster.entry.url, submitter_token=token))
        return workers

    def paused():
        return [one.name for one in cluster.entry.client.list_schedules() if one.is_paused]

    with deploy("1h"):
        eventually(lambda: len(cluster.entry.client.list_schedules()) == 3, "the schedules exist")
    cluster.entry.client.pause_schedule("held")
    for path in ("/schedules/held/resume", "/schedules/plain/pause"):
        assert ask(cluster.entry, "POST", path, {"is_automatic": True}).json()["field"] == "is_automatic"
    with deploy(None):
        eventually(lambda: caplog.text.count("no longer in the code") == 2, "both workers warn")
        assert paused() == ["held"]
        cluster.finish_upgrade()
        eventually(lambda: paused() == ["held", "plain", "scoped"], "the workers pause their schedules")
    cluster.fail_over()
    with deploy("1h"):
        eventually(lambda: paused() == ["held"], "the rollback resumes only the pauses of workers")


def test_rows_merge_during_the_upgrade_and_keep_their_keys_after_it(cluster, tmp_path):
    database = Database("sqlite", tmp_path)
    index = Hive("shop", edition=2027, url=cluster.entry.url).task("index", unique="17")(lambda: None)

    def relay_row():
        with database.transaction() as connection:
            key = outbox.submit(connection, index)
        assert outbox.Relay(database.url, client=cluster.entry.client).drain() == 1
        return key

    def task_of(key):
        return database.call(outbox.find, key, index).task_id

    holder = task_of(relay_row())
    early = relay_row()
    assert len(cluster.entry.client.get_queued_tasks()) == 1
    cluster.check()
    cluster.finish_upgrade()
    late = relay_row()
    cluster.fail_over()
    index.handle(holder).cancel()
    assert task_of(late) == holder
    with pytest.raises(NotFoundError, match="another task held its unique key"):
        task_of(early)
