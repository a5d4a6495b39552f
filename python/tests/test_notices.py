"""Status and the metrics tell an operator about history, backups, members and damage."""

import json
import urllib.request
from contextlib import closing
from typing import Any, List

from api_document import Connection
from cluster import Cluster
from programs import hivectl
from waiting_for import eventually

from hive_orchestration.testing import Server


def status(node: Server) -> Any:
    with closing(Connection(node.url)) as api:
        return api.ask("GetStatus")


def commands(node: Server) -> List[str]:
    return [one["command"] for one in status(node)["notices"]]


def metrics(node: Server) -> str:
    port = json.loads((node.folder / "data" / "ports.json").read_text())["metrics"]
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=30) as answer:
        return str(answer.read().decode())


def test_members_know_their_history_the_last_backup_and_who_is_missing() -> None:
    with Cluster() as cluster:
        leader = cluster.leader()
        follower = next(node for node in cluster.nodes if node is not leader)
        leader.client.cancel_task(leader.client.create_task("a", idempotency_key="invoice-1"))
        eventually(lambda: commands(leader) == [], "a young cluster needs no operator")
        assert "last_backup_at" not in status(leader)
        hivectl(leader, "backup", str(leader.folder / "backup"))
        eventually(lambda: all("last_backup_at" in status(node) for node in cluster.nodes), "all know of the backup")
        ended = status(leader)["last_backup_at"]
        follower.stop()
        eventually(lambda: commands(leader) == ["hivectl cluster status"], "the leader misses a member")
        for node in cluster.nodes:
            node.kill()
        assert status(follower.start())["last_backup_at"] == ended
        eventually(lambda: "keyed_since_at" in status(follower)["history"], "the member has measured its history")
        assert set(status(follower)["history"]) == {"keyed_since_at", "events_since_at", "is_cut_short"}
        assert 'hive_storage_history_seconds{kind="keyed"}' in metrics(follower)


def test_a_node_that_cannot_read_its_status_still_reports_its_damage() -> None:
    with Server() as node:
        node.client.create_task("counted-type")
        assert commands(node) == []
        assert "\nhive_storage_damaged 0" in metrics(node)
        node.stop()
        node.start()
        data = node.folder / "data"
        with (data / "data.mdb").open("r+b") as file:
            content = file.read()
            at = -1
            while (at := content.find(b"counted-type", at + 1)) >= 0:
                file.seek(at)
                file.write(b"b")
        repair = f"hivectl storage repair --data-dir {data}"
        assert commands(node) == [repair]
        assert "\nhive_storage_damaged 1" in metrics(node)
        assert hivectl(node, "status").endswith(f"  next: {repair}\n")
