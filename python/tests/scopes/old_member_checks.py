"""A cluster with one member of release 1.1.0, which HIVE_RELEASE_HIVED names.

scripts/dev/releases/test-upgrade runs this file.
"""

import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest
from cluster import Cluster
from scope_scene import Node, refusal_code, refused
from waiting_for import eventually

from hive_orchestration.testing import Server, find_program

SCOPED = {"role": "reader", "queues": ["eu"]}


def test_a_scoped_token_is_created_only_once_all_members_know_scopes(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = Cluster()
    old = cluster.nodes[2]
    monkeypatch.setattr(old, "_program", os.environ["HIVE_RELEASE_HIVED"])
    with ExitStack() as stack:
        for server in cluster.nodes:
            stack.callback(server.close)
        with ThreadPoolExecutor() as threads:
            list(threads.map(Server.start, cluster.nodes))
        admin = Node(cluster.nodes[0]).admin
        eventually(lambda: admin.ask("GetClusterStatus").get("rules_level") == 20, "the cluster is at level 20")

        def check_refusal() -> None:
            eventually(lambda: not refusal_code(admin.send("CreateToken", {"role": "reader"})), "there is a leader")
            assert "upgrade" in refused(admin.send("CreateToken", SCOPED), "failed_precondition")

        check_refusal()
        old.stop()  # now a node of today leads
        check_refusal()
        assert not any(token.get("queues") for token in admin.ask("ListTokens")["tokens"])

        monkeypatch.setattr(old, "_program", find_program())
        old.start()
        eventually(lambda: not refusal_code(admin.send("CreateToken", SCOPED)), "the rules level is raised")
