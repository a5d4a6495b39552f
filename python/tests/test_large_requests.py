"""Requests that are larger than one ordinary message. A follower passes them on."""

import pytest
from cluster import Cluster
from raw_http import ask
from waiting_for import eventually


@pytest.fixture(scope="module")
def follower(tmp_path_factory):
    settings = {"HIVE_FILES_STORE": str(tmp_path_factory.mktemp("store")), "HIVE_CLUSTER_ELECTION_MS": "3000"}
    with Cluster(settings) as cluster:
        leader = cluster.leader()
        yield next(node for node in cluster.nodes if node is not leader)


def post(server, path, body):
    answer = ask(server, "POST", path, body)
    assert answer.status in (200, 201), answer.content[:300]
    return answer.json()


def test_a_listing_can_be_larger_than_a_piece(follower):
    paths = ["/".join(["f" * 254] * 4) + f"/{number:04}" for number in range(4_500)]
    tree = post(follower, "/files", {"entries": [{"path": path} for path in paths]})["file"]["tree"]
    assert [one["path"] for one in ask(follower, "GET", f"/files/{tree}").json()["entries"]] == paths


def test_each_report_of_a_batch_has_its_own_size_limit(follower):
    sizes = [900_000, 900_000, 3_000_000, 900_000, 10]
    tasks = [post(follower, "/tasks", {"type": "large"})["task_id"] for _ in sizes]
    opened = post(follower, "/sessions", {"name": "w", "slots": len(sizes), "grace_ms": 60_000})
    session = "/sessions/" + opened["session_id"]
    eventually(lambda: len(post(follower, session + "/claim?wait=1s", {"running": []})["tasks"]) == 5, "all are leased")
    reports = [
        {"task_id": one, "attempt": 1, "completed": {"result": "x" * size}}
        for one, size in zip(tasks, sizes, strict=False)
    ]
    items = post(follower, session + "/reports", {"reports": reports})["items"]
    assert [item["task_id"] for item in items] == tasks
    assert [item.get("state") for item in items] == ["completed", "completed", None, "completed", "completed"]
    assert items[2]["status"]["code"] == "invalid_argument"
