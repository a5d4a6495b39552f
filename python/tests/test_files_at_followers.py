"""A worker can read its task's files at a member that learns of the lease only afterwards."""

from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import closing

from cluster import Cluster
from file_stores import FolderStore
from raw_http import ask

from hive_orchestration import File


def test_a_read_that_arrives_before_its_lease_waits_for_it(tmp_path):
    (tmp_path / "note").write_text("content")
    store = FolderStore(tmp_path)
    with closing(store), Cluster(store.settings) as cluster, ThreadPoolExecutor() as threads:
        store.start()
        leader = cluster.leader()
        follower = next(node for node in cluster.nodes if node is not leader)
        file = File(tmp_path / "note", client=leader.client).reference()
        task_id = leader.client.create_task("read", {"note": file})
        path = f"/tasks/{task_id}/files/{file['$file']}?attempt=1"
        read = threads.submit(ask, follower, "GET", path)
        wait([read], timeout=0.2)
        ask(leader, "POST", "/sessions", {"name": "reader", "task_types": ["read"], "supports_files": True})
        assert read.result().status == 200
