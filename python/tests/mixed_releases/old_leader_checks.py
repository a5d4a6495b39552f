"""Today's HTTP API on a follower whose leader is of release 1.1.0. Run by scripts/dev/releases/test-upgrade."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import ExitStack

import pytest
from cluster import Cluster
from message_session import Events
from oidc_node import call
from oidc_provider import Key, Provider
from raw_http import ask
from waiting_for import eventually

from hive_orchestration.testing import Server

SCOPED_RULES = """
[[issuers.rules]]
claims = { groups = "app" }
role = "submitter"
task_types = ["mail"]

[[issuers.rules]]
claims = { groups = "robots" }
role = "worker"
task_types = ["mail"]
"""


@pytest.fixture(scope="module")
def provider() -> Iterator[Provider]:
    with Provider(Key("one")) as made:
        yield made


@pytest.fixture(scope="module")
def follower(provider: Provider, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    issuers = tmp_path_factory.mktemp("oidc") / "issuers.toml"
    issuers.write_text(provider.issuers() + SCOPED_RULES)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("HIVED", os.environ["HIVE_RELEASE_HIVED"])
        cluster = Cluster()
    with ExitStack() as running:
        running.enter_context(cluster)
        old = next(one for one in cluster.nodes if one is not cluster.leader())
        old.stop()
        settings = {**old._environment, "HIVE_OIDC_ISSUERS_FILE": str(issuers)}
        node = running.enter_context(Server(environment=settings, data_dir=old.folder / "data"))
        eventually(lambda: call(node, provider.token(), "GET", "/tasks").status == 200, "the node has the keys")
        assert cluster.leader() is not old
        yield node


def test_no_request_with_a_scope_reaches_the_leader(follower: Server, provider: Provider) -> None:
    app, worker = provider.token(groups=["app"]), provider.token(groups=["robots"])
    task = ask(follower, "POST", "/tasks", {"type": "mail"}).json()["task_id"]
    steps = [{"name": f"s{i}", "task": {"type": "mail", "payload": "x" * 400_000}} for i in range(3)]
    for token, method, path, body in (
        (app, "POST", "/tasks", {"type": "mail"}),
        (app, "GET", "/tasks", None),
        (app, "GET", "/events", None),
        (app, "GET", f"/tasks/{task}?wait=10m", None),
        (app, "GET", f"/tasks/{task}/payload", None),
        (app, "GET", f"/tasks/{task}/logs", None),
        (app, "POST", "/tasks/wait", {"task_ids": [task]}),
        (app, "POST", "/plans", {"document": {"steps": steps}}),
        (worker, "POST", "/sessions", {"name": "w", "task_types": ["mail"]}),
        (worker, "GET", "/workers/w", None),
    ):
        problem = call(follower, token, method, path, body).json()
        assert (problem["code"], "too old to limit" in problem["detail"]) == ("failed_precondition", True), path
    with Events(follower.url, "/events", {"Authorization": f"Bearer {app}"}, after="e0") as stream:
        name, problem = stream.next()
        assert (name, problem["code"]) == ("end", "failed_precondition")


def test_claims_do_not_hinder_a_caller_without_a_scope(follower: Server, provider: Provider) -> None:
    token = provider.token(groups=["developers"])
    task = call(follower, token, "POST", "/tasks", {"type": "mail"}).json()["task_id"]
    assert call(follower, token, "PATCH", f"/tasks/{task}", {"state": "running"}).status == 200
    assert call(follower, token, "POST", f"/tasks/{task}/tokens").json()["code"] == "failed_precondition"
