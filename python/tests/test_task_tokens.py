"""Signed tokens with which a browser follows one task."""

import itertools
import json
import re
import shutil
import ssl
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from datetime import UTC, datetime, timedelta
from http.client import HTTPSConnection
from pathlib import Path
from typing import Any

import pytest
from api_document import API, Answer, Connection
from certificate_rig import holding, make_authority
from cluster import Cluster
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from file_rig import Rig
from message_session import PATIENT, Events, Function
from oidc_node import call, node_with
from oidc_provider import Key, Provider
from raw_http import ask, port_of, request
from token_calls import Caller
from waiting_for import eventually

from hive_orchestration import Client
from hive_orchestration.testing import Server

PAGE = "https://app.example.org"
ROUTES = ("", "/published", "/stream")
_types = (f"followed-{number}" for number in itertools.count())


@pytest.fixture(scope="module")
def node() -> Iterator[Server]:
    settings = {"HIVE_HTTP_TASK_TOKEN_ORIGINS": "https://App.example.org:443", "HIVE_LOG_LEVEL": "debug"}
    with Server(PATIENT, settings) as started:
        yield started
        metrics = request(port_of(started.url), "GET", "/metrics").content.decode()
        assert not re.search("hive_task_[0-9]", started.log() + metrics)


@pytest.fixture
def function(node: Server) -> Iterator[Function]:
    with closing(Connection(node.url)) as api:
        yield Function(api, next(_types))


def create(node: Server) -> str:
    return str(ask(node, "POST", "/tasks", {"type": "idle"}).json()["task_id"])


def token_for(node: Server, task: str, headers: dict[str, str] | None = None, **body: Any) -> str:
    answer = ask(node, "POST", f"/tasks/{task}/tokens", body, headers)
    assert (answer.status, answer.headers.get("cache-control")) == (200, "no-store"), answer.content
    return str(answer.json()["token"])


def follow(node: Server, token: str, path: str, **headers: str) -> Answer:
    answer: Answer = ask(node, "GET", f"/tasks/{path}{'&' if '?' in path else '?'}access_token={token}", None, headers)
    assert token.encode() not in answer.content
    return answer


def seconds_left(created: dict[str, str]) -> float:
    return datetime.fromisoformat(created["expires_at"].replace("Z", "+00:00")).timestamp() - time.time()


def test_a_token_reads_status_state_and_stream(node: Server, function: Function) -> None:
    task = function.begin(payload="secret", title="secret")
    token = function.api.ask("CreateTaskToken", {}, task_id=task)["token"]
    function.publish(page=3)
    function.emit("word")
    assert follow(node, token, f"{task}/published").json()["values"] == [{"name": "page", "value": 3}]
    for route in ROUTES:
        answer = ask(node, "GET", f"/tasks/{task}{route}", headers={"Authorization": f"Bearer {token}"})
        assert (answer.status, answer.headers["cache-control"]) == (200, "no-store")
    with Events(node.url, f"/tasks/{task}/stream", access_token=token) as stream, ThreadPoolExecutor() as threads:
        assert stream.values(1) == ["word"]
        waiting = threads.submit(follow, node, token, f"{task}?wait=30s")
        function.report(failed={"message": "secret", "is_retryable": False})
        ended = waiting.result()
    assert b"secret" not in ended.content
    assert set(ended.json()) == {"id", "status"}
    assert ended.json()["status"]["state"] == "failed"
    assert set(ended.json()["status"]) <= {"state", "reason", "attempt", "progress_ppm"} | {
        f"{time}_at" for time in ("created", "started", "finished", "updated")
    }
    assert follow(node, token, f"{task}?with_payload=true").status == 400


def test_conditional_requests_see_only_the_reduced_task(node: Server) -> None:
    task = create(node)
    token = token_for(node, task)
    known = {"If-None-Match": follow(node, token, task).headers["etag"]}
    assert ask(node, "GET", f"/tasks/{task}").json()["revision"] not in known["If-None-Match"]
    assert follow(node, token, task, **known).status == 304
    assert ask(node, "PATCH", f"/tasks/{task}", {"stage": "packing"}).status == 200
    assert follow(node, token, task, **known).json()["status"]["stage"] == "packing"


def test_no_other_route_accepts_it_although_the_local_user_may_do_anything(node: Server, function: Function) -> None:
    task, other = function.begin(), create(node)
    token = token_for(node, task)
    for route in ROUTES:
        assert follow(node, token, other + route).status == 403
    for path in (f"{task}/published", f"{task}/stream"):
        assert follow(node, token, f"{path}?unique_key={function.type}").status == 400
    assert follow(node, token, f"{task}?task_ids={other}").status == 400
    for operation in function.api.description.operations():
        if "security" in operation.description:
            continue
        path = "/".join(task if part.startswith("{") else part for part in operation.path.split("/"))
        body = {} if operation.body else None
        in_header = ask(node, operation.method, path, body, {"Authorization": f"Bearer {token}"})
        in_query = ask(node, operation.method, f"{path}?access_token={token}", body)
        assert (in_header.status, in_query.status) == (403, 403), operation.name
    assert request(port_of(node.url), "GET", f"/metrics?access_token={token}").status == 403


def test_changed_and_other_tokens_are_refused(node: Server) -> None:
    task = create(node)
    token = token_for(node, task)
    changed = [token[:i] + ("1" if token[i] == "0" else "0") + token[i + 1 :] for i in range(len(token))]
    for wrong in (*changed, token[:-1], token + "0", token.upper(), Caller(node, "admin").secret):
        assert follow(node, wrong, task).status == 401
    assert ask(node, "GET", f"/tasks/{task}?access_token=").status == 401


def test_only_a_caller_who_may_read_the_task_gets_one(node: Server) -> None:
    path = f"/tasks/{create(node)}/tokens"
    assert Caller(node, "reader", task_types=["idle"])("POST", path).status == 200
    assert Caller(node, "submitter", task_types=["other"])("POST", path).status == 403
    assert Caller(node, "worker")("POST", path).status == 403
    assert ask(node, "POST", "/tasks/999999999/tokens").status == 404
    assert ask(node, "POST", path, {"token_creator": {}}).json()["field"] == "token_creator"


def test_lifetimes(node: Server) -> None:
    path = f"/tasks/{create(node)}/tokens"
    assert 800 < seconds_left(ask(node, "POST", path).json()) <= 900
    assert 3500 < seconds_left(ask(node, "POST", path, {"lifetime_ms": 3_600_000}).json()) <= 3600
    for wrong in (3_600_001, -1):
        assert ask(node, "POST", path, {"lifetime_ms": wrong}).json()["field"] == "lifetime_ms"
    assert seconds_left(Caller(node, "reader", lifetime_ms=60_000).json("POST", path)) <= 61


@pytest.mark.long
def test_a_token_does_not_outlast_a_jwt(tmp_path: Path) -> None:
    with Provider(Key("one")) as provider, node_with(provider.issuers(), tmp_path) as node:
        jwt = provider.token(exp=int(time.time()) + 60)
        task = call(node, jwt, "POST", "/tasks", {"type": "idle"}).json()["task_id"]
        assert 0 < seconds_left(call(node, jwt, "POST", f"/tasks/{task}/tokens").json()) <= 60


def shorten_certificate(path: Path, seconds: int) -> None:
    """hivectl issues none for less than a day."""
    old = x509.load_pem_x509_certificate(path.read_bytes())
    now = datetime.now(UTC)
    times = (now - timedelta(hours=1), now + timedelta(seconds=seconds))
    new = x509.CertificateBuilder(
        old.issuer, old.subject, old.public_key(), 1, *(t.replace(tzinfo=None) for t in times)
    )
    for one in old.extensions:
        new = new.add_extension(one.value, one.critical)
    key: Any = serialization.load_pem_private_key(path.with_name("authority.key").read_bytes(), None)
    algorithm: Any = old.signature_hash_algorithm
    path.write_bytes(new.sign(key, algorithm).public_bytes(serialization.Encoding.PEM))


def test_a_token_does_not_outlast_a_certificate(tmp_path: Path) -> None:
    with Server(environment=make_authority(tmp_path)) as node, Rig([node], tmp_path) as rig:
        shorten_certificate(tmp_path / "admin.crt", 300)
        context = ssl.create_default_context(cafile=tmp_path / "authority.crt")
        context.load_cert_chain(tmp_path / "admin.crt", tmp_path / "admin.key")
        with closing(HTTPSConnection("127.0.0.1", port_of(node.url), context=context, timeout=60)) as connection:

            def post(path: str, body: object) -> Any:
                connection.request("POST", API + path, json.dumps(body))
                return json.load(connection.getresponse())

            task = post("/tasks", {"type": "idle"})["task_id"]
            assert 0 < seconds_left(post(f"/tasks/{task}/tokens", {})) <= 300
        assert 0 < seconds_left(holding(rig, tmp_path, "admin").json("task", "token", task)) <= 300


@pytest.mark.parametrize("cause", ["revoked", "expired"])
def test_streams_and_waits_end_with_the_token(node: Server, cause: str) -> None:
    task, creator = create(node), Caller(node, "reader")
    token = token_for(node, task, creator.headers, lifetime_ms=3_000 if cause == "expired" else 0)
    with Events(node.url, f"/tasks/{task}/stream", access_token=token) as stream, ThreadPoolExecutor() as threads:
        assert stream.status == 200
        waiting = threads.submit(follow, node, token, f"{task}?wait=10m", Origin=PAGE)
        if cause == "revoked":
            assert ask(node, "DELETE", f"/tokens/{creator.name}").status == 200
        stream.wait_until_closed()
    for answer in (waiting.result(), follow(node, token, task, Origin=PAGE)):
        assert (answer.status, answer.headers["access-control-allow-origin"]) == (401, PAGE)
        assert cause in answer.json()["detail"]


def test_only_these_routes_are_open_to_the_listed_origins(node: Server) -> None:
    task = create(node)
    token = token_for(node, task)

    def seen(answer: Answer) -> tuple[int, str | None]:
        assert "access-control-allow-credentials" not in answer.headers
        return answer.status, answer.headers.get("access-control-allow-origin")

    def preflight(path: str, origin: str = PAGE, method: str = "GET") -> Answer:
        answer: Answer = ask(node, "OPTIONS", path, None, {"Origin": origin, "Access-Control-Request-Method": method})
        return answer

    for path in (task + route for route in ROUTES):
        assert seen(follow(node, token, path, Origin=PAGE)) == (200, PAGE)
        assert seen(follow(node, token, path, Origin=PAGE + ".evil.example")) == (403, None)
        assert follow(node, token, path, Origin=PAGE, Host="stranger.example").status == 403
        assert seen(preflight(f"/tasks/{path}")) == (204, PAGE)
        assert seen(preflight(f"/tasks/{path}", "https://other.example")) == (403, None)
        for headers in ({}, Caller(node, "reader").headers):
            assert seen(ask(node, "GET", f"/tasks/{path}", None, {"Origin": PAGE, **headers})) == (403, None)
    allowed = preflight(f"/tasks/{task}/stream").headers["access-control-allow-headers"].split(", ")
    assert {"Authorization", "Last-Event-ID"} <= set(allowed)
    assert seen(preflight(f"/tasks/{task}", method="DELETE")) == (403, None)
    assert seen(preflight(f"/tasks/{task}/payload")) == (403, None)
    assert seen(follow(node, token, f"{task}/payload", Origin=PAGE)) == (403, None)
    assert seen(follow(node, token, f"{task}?wait=soon", Origin=PAGE)) == (400, PAGE)
    with Events(node.url, f"/tasks/{task}/stream", {"Origin": PAGE}, access_token=token) as stream:
        assert f"Access-Control-Allow-Origin: {PAGE}\r\n" in stream.head


def test_each_token_has_its_own_rate_limit() -> None:
    with Server(["--set", "http.requests_per_second_max=5"]) as node:
        task, creator = create(node), Caller(node, "reader")
        busy, quiet = (token_for(node, task, creator.headers, lifetime_ms=ms) for ms in (100_000, 200_000))
        assert any(follow(node, busy, task).status == 429 for _ in range(500))
        assert follow(node, quiet, task).status == 200
        assert creator("GET", f"/tasks/{task}").status == 200


@pytest.mark.long
def test_every_member_accepts_a_token_also_after_a_failover(node: Server) -> None:
    foreign = token_for(node, create(node))
    with Cluster() as cluster:
        leader = cluster.leader()
        followers = [one for one in cluster.nodes if one is not leader]
        task, creator = create(leader), Caller(followers[0], "reader")
        assert follow(followers[0], foreign, task).status == 401  # there is no key yet
        with ThreadPoolExecutor(6) as threads:  # the first requests race to store the key
            tokens = list(threads.map(lambda one: token_for(one, task), cluster.nodes * 2))
        revocable = token_for(followers[0], task, creator.headers)
        for one in cluster.nodes:
            eventually(lambda one=one: follow(one, revocable, task).status == 200, "the member has the key")
            assert {follow(one, token, task).status for token in tokens} == {200}
            assert follow(one, foreign, task).status == 401
        assert ask(leader, "DELETE", f"/tokens/{creator.name}").status == 200
        eventually(lambda: follow(followers[1], revocable, task).status == 401, "the revocation has arrived")
        assert ask(leader, "POST", "/check").json()["violations"] == []
        leader.kill()
        eventually(lambda: follow(followers[1], tokens[0], task).status == 200, "there is a new leader")
        assert follow(followers[1], token_for(followers[0], task), task).status == 200


@pytest.mark.long
def test_a_follower_accepts_tokens_that_have_just_been_created() -> None:
    with Cluster() as cluster:
        leader = cluster.leader()
        follower = next(one for one in cluster.nodes if one is not leader)
        task = create(leader)
        assert follow(follower, token_for(leader, task), task).status == 200
        for _ in range(5):
            assert ask(follower, "POST", "/tasks", {"type": "idle"}, Caller(leader, "submitter").headers).status == 201
            assert follow(follower, token_for(leader, task, Caller(leader, "reader").headers), task).status == 200
        assert ask(follower, "GET", "/whoami", None, {"Authorization": "Bearer hive_" + "0" * 64}).status == 401


@pytest.mark.long
def test_a_member_that_lost_its_data_does_not_call_a_token_invalid() -> None:
    with Cluster() as cluster:
        leader = cluster.leader()
        emptied = next(one for one in cluster.nodes if one is not leader)
        secret = leader.client.create_token("app", "submitter").secret
        emptied.kill()
        shutil.rmtree(emptied.folder / "data")
        emptied.start()
        assert call(emptied, secret).status == 503
        with closing(Client(f"{emptied.url},{leader.url}", token=secret)) as client:
            assert client.get_task(client.create_task("idle")) is not None


def test_a_token_is_not_for_another_task_with_the_same_id(tmp_path: Path) -> None:
    data = tmp_path / "data"
    with Server(data_dir=data) as node:
        token_for(node, create(node))
    shutil.copytree(data, tmp_path / "copy")
    with Server(data_dir=data) as node:
        task = create(node)
        token = token_for(node, task)
    with Server(data_dir=tmp_path / "copy") as node:
        assert follow(node, token, task).status == 404
        assert create(node) == task
        assert "earlier task" in follow(node, token, task).json()["detail"]
