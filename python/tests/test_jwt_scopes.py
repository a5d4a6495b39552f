"""Scopes and approvers from a JWT's claims, through a follower of a cluster."""

import json
import uuid
from collections.abc import Iterator
from typing import Any

import pytest
from cluster import Cluster
from oidc_node import call, refusal
from oidc_provider import Key, Provider, manual_example
from unprefixed import workflow
from waiting_for import SECONDS, eventually

from hive_orchestration import Context, Worker
from hive_orchestration.testing import Server

MORE_RULES = """
[[issuers.rules]]
claims = { groups = "mail" }
role = "reader"
task_types = ["mail"]

[[issuers.rules]]
claims = { groups = "machines" }
role = "worker"
queues = ["invoices"]

[[issuers.rules]]
claims = { sub = "*" }
role = "submitter"
"""
PARTNER = """
[[issuers]]
name = "partner"
issuer = "https://partner.example"
audiences = ["hive"]
keys_url = "{url}/keys"
approver_claims = ["groups", ["realm", "roles"]]
rules = [{{ claims = {{ sub = "*" }}, role = "submitter" }}]
"""
FINANCE = "claim company:groups=finance"


@pytest.fixture(scope="module")
def provider() -> Iterator[Provider]:
    with Provider(Key("one")) as made:
        yield made


@pytest.fixture(scope="module")
def follower(provider: Provider, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    path = tmp_path_factory.mktemp("oidc") / "issuers.toml"
    rules = manual_example('groups = "billing"') + MORE_RULES
    path.write_text(provider.issuers() + rules + PARTNER.format(url=provider.url))
    with Cluster({"HIVE_OIDC_ISSUERS_FILE": str(path)}) as cluster:
        leader = cluster.leader()
        yield next(node for node in cluster.nodes if node is not leader)


def create(node: Server, token: str, **spec: Any) -> int:
    return call(node, token, "POST", "/tasks", spec).status


def answer(node: Server, approver: str, token: str) -> int:
    step = {"name": "ok", "wait": {"approval": {"prompt": "Pay?", "by": [approver], "early": True}}}
    plan = json.dumps({"name": "gate", "steps": [step]})
    made = call(node, token, "POST", "/plan_files", {"file": {"name": "gate.json", "text": plan}})
    assert made.status < 300, made.content
    return call(node, token, "POST", f"/plans/{made.json()['plan_id']}/steps/ok/answer", {}).status


def test_a_rule_limits_a_token_to_its_scope(follower: Server, provider: Provider) -> None:
    token = provider.token(groups=["billing"])
    assert create(follower, token, type="billing.charge", queue="invoices") == 201
    assert create(follower, token, type="billing.charge", queue="other") == 403
    assert create(follower, token, type="mail") == 403
    other = follower.client.create_task("mail")
    assert call(follower, token, "GET", f"/tasks/{other}").status == 403
    assert {one["spec"]["type"] for one in call(follower, token, "GET", "/tasks").json()["tasks"]} == {"billing.charge"}
    assert call(follower, token, "GET", "/status").status == 403


def test_only_the_first_matching_rule_counts(follower: Server, provider: Provider) -> None:
    mail = follower.client.create_task("mail")
    reader, both = provider.token(groups=["mail"]), provider.token(groups=["mail", "billing"])
    assert call(follower, reader, "GET", f"/tasks/{mail}").status == 200
    assert create(follower, reader, type="mail") == 403  # although the last rule matches too
    assert call(follower, both, "GET", f"/tasks/{mail}").status == 403
    assert create(follower, both, type="billing.charge") == 201
    assert create(follower, provider.token(groups=[]), type="anything") == 201


def test_a_worker_gets_only_the_tasks_of_its_scope(follower: Server, provider: Provider) -> None:
    outside, inside = (follower.client.create_task("print", queue=queue) for queue in ("default", "invoices"))
    token = provider.token(groups=["machines"])
    session = call(follower, token, "POST", "/sessions", {"name": "w", "slots": 2, "task_types": ["print"]}).json()
    claimed = call(follower, token, "POST", f"/sessions/{session['session_id']}/claim?wait=20s").json()
    assert [one["task_id"] for one in claimed["tasks"]] == [inside]
    assert call(follower, token, "GET", f"/tasks/{outside}").status == 403


def test_a_claim_names_approvers(follower: Server, provider: Provider) -> None:
    assert FINANCE in manual_example("Pay the invoices?")
    for groups in ("finance", [7, None, "finance"], ["billing", "finance"]):
        assert answer(follower, FINANCE, provider.token(groups=groups)) == 200
    for groups in ([], ["Finance"], ["finance2"], ["*"], [["finance"]], {"finance": True}):
        assert answer(follower, FINANCE, provider.token(groups=groups)) == 403
    assert answer(follower, "claim company:email=alice@example.org", provider.token()) == 403  # not listed
    assert answer(follower, FINANCE, provider.token(iss="https://partner.example", groups=["finance"])) == 403
    nested = provider.token(iss="https://partner.example", realm={"roles": ["pay"]})
    assert answer(follower, "claim partner:realm.roles=pay", nested) == 200
    flat = provider.token(iss="https://partner.example", **{"realm.roles": ["pay"]})
    assert answer(follower, "claim partner:realm.roles=pay", flat) == 403


def test_a_claim_matches_no_other_kind_of_approver(follower: Server, provider: Provider) -> None:
    names = ["ci", "token ci", "certificate ci", "company:groups=ci", "oidc company:groups=ci"]
    token = provider.token(groups=names)
    assert [answer(follower, name, token) for name in names] == [403] * len(names)
    assert answer(follower, FINANCE, provider.token(sub="groups=finance", email=None)) == 403


def test_many_groups_and_long_ones_work_up_to_the_limits(follower: Server, provider: Provider) -> None:
    prefix = "claim company:groups="
    longest = "CN=Müller & Söhne,OU=".ljust(254 - len(prefix), "x")
    assert len((prefix + longest).encode()) == 256
    groups = [f"CN={uuid.uuid4()},OU=Groups,DC=example,DC=org" for _ in range(200)]
    assert answer(follower, prefix + longest, provider.token(groups=[*groups, longest + "x", longest])) == 200
    many = [str(number) for number in range(2001)]
    assert answer(follower, prefix + "999", provider.token(groups=many[:2000])) == 200
    assert "more than 2000 values" in refusal(follower, provider.token(groups=many))


def test_a_claim_answers_a_durable_function(follower: Server, provider: Provider) -> None:
    @workflow
    def pay(ctx: Context) -> str:
        return str(ctx.approval("pay", by=[FINANCE]).by)

    def approve(*groups: str) -> int:
        token = provider.token(groups=groups)
        return call(follower, token, "POST", f"/tasks/{task_id}/approve", {"name": "pay"}).status

    with Worker(tasks=[pay], url=follower.url):
        task_id = follower.client.create_task("pay", {})
        eventually(lambda: approve("support") == 403, "the function asks")
        assert approve("finance") == 200
        assert follower.client.get_task(task_id, wait=SECONDS).result == "oidc company:00u1ab (alice@example.org)"
