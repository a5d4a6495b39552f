"""Nodes, members and tokens, against real nodes."""

import subprocess
from pathlib import Path
from typing import Dict
from urllib.request import urlopen

import pytest
from cluster import free_ports

from hive_orchestration import (
    AlreadyExistsError,
    Client,
    FailedPreconditionError,
    InvalidArgumentError,
    NotFoundError,
    PermissionDeniedError,
)
from hive_orchestration.testing import Server, find_program


def test_a_node_proves_its_tables_consistent(hive_server: Server) -> None:
    hive_server.client.create_task("a")
    for found in (hive_server.client.check(), hive_server.client.check(wait=300)):
        assert (found["violations"], found["tasks"]) == ([], 1)


def test_a_node_has_a_page_to_look_at_and_one_for_its_api(hive_server: Server) -> None:
    for path in ("/", "/api/v1/"):
        with urlopen(hive_server.url + path) as page:
            assert page.url == hive_server.url + path
            assert page.headers["Content-Type"].startswith("text/html")


def test_members_come_vote_lead_and_go() -> None:
    endpoints = [f"127.0.0.1:{port}" for port in free_ports(2)]

    def member(number: int) -> Server:
        endpoint = endpoints[number - 1]
        settings = {"HIVE_NODE_LISTEN": endpoint, "HIVE_CLUSTER_ENDPOINT": endpoint, "HIVE_CLUSTER_NAME": "tests"}
        return Server(environment={**settings, "HIVE_CLUSTER_NODE_ID": str(number)})

    with member(1) as first, member(2):
        hivectl = str(Path(find_program()).with_name("hivectl"))
        subprocess.run([hivectl, "--endpoint", endpoints[0], "cluster", "init"], check=True, stdout=subprocess.DEVNULL)
        client = first.client
        client.get_queued_tasks()  # answered once there is a leader

        def roles() -> Dict[int, str]:
            return {one["node_id"]: one["role"] for one in client.get_cluster()["members"]}

        for node_id, endpoint, field in ((0, endpoints[1], "add.node_id"), (2, "127.0.0.1:0", "add.endpoint")):
            with pytest.raises(InvalidArgumentError) as refused:
                client.change_cluster("add", node_id, endpoint)
            assert refused.value.field == field
        with pytest.raises(NotFoundError) as unknown:
            client.change_cluster("remove", 99)
        assert unknown.value.field == "node_id"
        client.change_cluster("add", 2, endpoints[1])
        assert roles() == {1: "voter", 2: "stand_by"}
        with pytest.raises(AlreadyExistsError):
            client.change_cluster("add", 2, endpoints[1])
        client.change_cluster("promote", 2, wait=30)
        assert roles() == {1: "voter", 2: "voter"}
        client.change_cluster("transfer", 2)
        assert client.get_cluster()["leader_id"] == 2
        client.change_cluster("transfer", 1)  # asked of a node that does not lead
        with pytest.raises(FailedPreconditionError, match="fewer than 3 voters"):
            client.change_cluster("demote", 2)
        client.change_cluster("demote", 2, is_forced=True)
        assert roles() == {1: "voter", 2: "stand_by"}
        client.change_cluster("remove", 2)
        assert roles() == {1: "voter"}


def test_a_token_opens_what_its_role_may_until_it_is_revoked(hive_server: Server) -> None:
    admin = hive_server.client
    made = admin.create_token("dashboard", "reader", lifetime=3600)
    assert (made.name, made.role, made.expires_at > made.created_at) == ("dashboard", "reader", True)
    with pytest.raises(AlreadyExistsError) as taken:
        admin.create_token("dashboard", "admin")
    assert "idempotency" not in taken.value.next_step
    reader = Client(hive_server.url, token=made.secret)
    assert reader.get_queued_tasks() == []
    with pytest.raises(PermissionDeniedError):
        reader.create_task("a")
    assert admin.list_tokens() == [{**made, "secret": ""}]
    assert admin.revoke_token("dashboard").name == "dashboard"
    with pytest.raises(PermissionDeniedError):
        reader.get_queued_tasks()
    assert admin.list_tokens() == []
    assert admin.create_token("brief", "reader", lifetime=0.0004).expires_at  # not for ever
    reader.close()
