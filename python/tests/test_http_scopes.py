"""Routes that the HTTP API builds from several requests keep to a caller's scope, on the leader and on a follower."""

import hashlib
import itertools
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from typing import Any

import pytest
from api_document import Connection
from cluster import Cluster
from message_session import Events, Function
from raw_http import ask, port_of, request
from token_calls import Caller
from unprefixed import new_plan, task

import hive_orchestration as hive
from hive_orchestration.testing import Server

_numbers = itertools.count()


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with Cluster({"HIVE_WORKERS_GRACE_MS": "120000"}) as started:
        yield started


@pytest.fixture(params=["leader", "follower"])
def node(cluster: Cluster, request: pytest.FixtureRequest) -> Server:
    leader = cluster.leader()
    return next(one for one in cluster.nodes if (one is leader) == (request.param == "leader"))


@pytest.fixture
def ours() -> str:
    return f"ours-{next(_numbers)}"


@pytest.fixture
def theirs() -> str:
    return f"theirs-{next(_numbers)}"


@pytest.fixture
def app(node: Server, ours: str) -> Caller:
    return Caller(node, "submitter", task_types=[ours])


def create(node: Server, task_type: str, **spec: Any) -> str:
    return str(ask(node, "POST", "/tasks", {"type": task_type, "payload": "secret", **spec}).json()["task_id"])


def complete(node: Server, task: str) -> None:
    for update in ({"state": "running"}, {"state": "completed", "result": "secret"}):
        answer = ask(node, "PATCH", f"/tasks/{task}", update)
        assert answer.status == 200, answer.content


@pytest.mark.sampled
def test_whoami_shows_the_scope_and_its_operations(node: Server, app: Caller, ours: str) -> None:
    me = app.json("GET", "/whoami")
    assert (me["task_types"], me["queues"]) == ([ours], [])
    assert "CreateTasks" in me["operations"]
    unscoped = Caller(node, "submitter").json("GET", "/whoami")
    assert "task_types" not in unscoped
    assert "ListWorkers" in set(unscoped["operations"]) - set(me["operations"])


def test_a_refusal_for_the_scope_differs_from_one_for_the_token(node: Server, app: Caller, theirs: str) -> None:
    path = f"/tasks/{create(node, theirs)}"
    outside, unknown = app("GET", path), app("GET", path, Authorization="Bearer hive_0123")
    assert (outside.status, "www-authenticate" in outside.headers) == (403, False)
    assert (unknown.status, "www-authenticate" in unknown.headers) == (401, True)


@pytest.mark.long
def test_pages_about_the_whole_node_are_refused(node: Server, app: Caller) -> None:
    statuses = [
        request(port_of(node.url), "GET", "/metrics", headers=one.headers).status
        for one in (app, Caller(node, "reader"))
    ]
    assert statuses == [403, 200]
    with Events(node.url, "/events", app.headers, with_status="true") as stream:
        assert stream.status == 403
    assert app("GET", "/openapi.json").status == 200


def test_a_request_cannot_name_its_own_caller(app: Caller, ours: str) -> None:
    assert app("POST", "/tasks/wait", {"task_ids": [1], "caller": {}}).json()["field"] == "caller"
    assert app("GET", f"/tasks?scope={ours}").json()["field"] == "scope"


def test_contents_of_a_task(node: Server, app: Caller, ours: str, theirs: str) -> None:
    tasks = {create(node, ours): 200, create(node, theirs): 403}
    for one in tasks:
        complete(node, one)
    cases = [(f"/tasks/{one}/{part}", tasks[one]) for one in tasks for part in ("payload", "result", "logs")]
    # Reads of different callers arrive together, and must not share a batch.
    with ThreadPoolExecutor(8) as threads:
        scoped = [threads.submit(app, "GET", path) for path, _ in cases * 5]
        unscoped = [threads.submit(ask, node, "GET", path) for path, _ in cases * 5]
    assert [one.result().status for one in scoped] == [status for _, status in cases * 5]
    assert {one.result().status for one in unscoped} == {200}


def test_a_wait_outside_the_scope_is_refused_at_once(node: Server, app: Caller, theirs: str) -> None:
    task = create(node, theirs)
    plan = ask(node, "POST", "/plans", {"document": {"steps": [{"name": "a", "task": {"type": theirs}}]}}).json()
    for path in (f"/tasks/{task}", f"/plans/{plan['plan_id']}", f"/tasks/{task}/published", f"/tasks/{task}/stream"):
        assert app("GET", f"{path}?wait=10m").status == 403
    assert app("POST", f"/tasks/{task}/signals/ask?wait=10m", {"is_request": True}).status == 403
    answer = app("POST", "/tasks/wait?wait=10m", {"task_ids": [task], "with_payload": True})
    assert [one["status"]["code"] for one in answer.json()["items"]] == ["permission_denied"]
    assert b"secret" not in answer.content


def test_a_wait_inside_the_scope_sees_the_end(node: Server, app: Caller, ours: str) -> None:
    task = create(node, ours)
    with ThreadPoolExecutor() as threads:
        single = threads.submit(app.json, "GET", f"/tasks/{task}?wait=30s")
        many = threads.submit(app.json, "POST", "/tasks/wait", {"task_ids": [task], "with_result": True})
        complete(node, task)
    assert single.result()["status"]["state"] == "completed"
    assert many.result()["items"][0]["task"]["result"]["payload"] == "secret"


def test_streams_of_tasks(node: Server, app: Caller, ours: str, theirs: str) -> None:
    with closing(Connection(node.url)) as api:
        for task_type, status in ((ours, 200), (theirs, 403)):
            function = Function(api, task_type)
            task = function.begin()
            function.emit("word")
            for path, query in ((f"/tasks/{task}/stream", {}), ("/stream", {"unique_key": task_type})):
                with Events(node.url, path, app.headers, **query) as stream:
                    assert stream.status == status
                    assert status != 200 or stream.values(1) == ["word"]


def test_a_request_inside_the_scope_gets_its_reply(node: Server, app: Caller, ours: str) -> None:
    with closing(Connection(node.url)) as api, ThreadPoolExecutor() as threads:
        function = Function(api, ours)
        sent = threads.submit(app.json, "POST", f"/tasks/{function.begin()}/signals/ask?wait=30s", {"is_request": True})
        function.reply("ask", value=7)
    assert sent.result()["reply"]["value"] == 7


def test_event_streams_with_one_filter_do_not_share_scopes(node: Server, app: Caller, ours: str, theirs: str) -> None:
    start = ask(node, "GET", "/events?limit=1").json()["last_cursor"]
    other = Caller(node, "reader", task_types=[theirs])
    streams = [
        Events(node.url, "/events", headers, name="task.created", after=start)
        for headers in ({}, app.headers, other.headers)
    ]
    tasks = [create(node, task_type) for task_type in (theirs, ours, theirs, ours)]
    for stream, expected in zip(streams, (tasks, tasks[1::2], tasks[::2]), strict=False):
        with stream:
            assert [stream.next()[1]["task"]["task_id"] for _ in expected] == expected
    page = app.json("GET", f"/events?name=task.created&after={start}")
    assert [one["task"]["task_id"] for one in page["events"]] == tasks[1::2]


def test_a_plan_that_is_uploaded_in_parts(app: Caller, ours: str, theirs: str) -> None:
    steps = [{"name": f"s{i}", "task": {"type": ours, "payload": "x" * 400_000}} for i in range(3)]
    plan = app.json("POST", "/plans", {"document": {"steps": steps}})["plan_id"]
    assert app.json("GET", f"/plans/{plan}?wait=1ms")["plan"]["spec"]["scope"]["task_types"] == [ours]
    steps.append({"name": "last", "task": {"type": theirs}})
    assert app("POST", "/plans", {"document": {"steps": steps}}).status == 403


def test_the_content_of_a_file(ours: str, theirs: str) -> None:
    piece = hashlib.sha256(b"content").hexdigest()
    with Server() as node:
        owner, other = (Caller(node, "submitter", task_types=[one]) for one in (ours, theirs))
        owner.json("POST", "/pieces", {"pieces": [{"hash": piece, "bytes": 7}]})
        owner.json("PUT", f"/pieces/{piece}", "content")
        added = owner.json("POST", "/files", {"entries": [{"kind": "file", "bytes": 7, "pieces": [piece]}]})
        path = f"/files/{added['file']['tree']}/content"
        assert owner("GET", path).content == b"content"
        assert other("GET", path).status == 403


def test_a_session_belongs_to_its_opener(node: Server, ours: str, theirs: str) -> None:
    worker, other = (Caller(node, "worker", task_types=[ours]) for _ in range(2))
    spec = {"name": ours, "slots": 2, "task_types": [ours, theirs]}
    session = "/sessions/" + worker.json("POST", "/sessions", spec)["session_id"]
    for method, path in (("POST", "/claim"), ("POST", "/heartbeat"), ("POST", "/drain"), ("DELETE", "")):
        refusal = other(method, session + path)
        assert (refusal.status, refusal.json()["field"]) == (404, "session_id")
    assert other("POST", "/sessions", spec).status == 403
    assert other("POST", f"/workers/{ours}/drain").status == 403

    create(node, theirs)
    task = create(node, ours)
    (held,) = worker.json("POST", session + "/claim")["tasks"]
    assert held["task_id"] == task
    report = {"task_id": task, "attempt": held["attempt"], "completed": {}}
    assert worker.json("POST", session + "/reports", {"reports": [report]})["items"][0]["state"] == "completed"

    reopened = "/sessions/" + worker.json("POST", "/sessions", spec)["session_id"]
    assert worker("POST", session + "/heartbeat").status == 404
    worker.json("POST", reopened + "/drain")
    assert worker.json("POST", reopened + "/heartbeat")["is_draining"]


@pytest.mark.long
def test_a_session_reads_large_inputs_for_its_markers(node: Server, ours: str, theirs: str) -> None:
    worker, plan = Caller(node, "worker", task_types=[ours]), new_plan()
    session = "/sessions/" + worker.json("POST", "/sessions", {"name": ours, "task_types": [ours]})["session_id"]
    letters = task(theirs)(lambda count: "x" * count)
    plan.call(task(ours)(lambda payload: payload), [plan.call(letters, 600_000 + extra) for extra in range(2)])
    with hive.Worker(tasks=[letters], url=node.url):
        plan.submit(client=node.client)
        (held,) = worker.json("POST", session + "/claim")["tasks"]
    assert [len(one) for one in held["spec"]["payload"]] == [600_000, 600_001]


def test_a_token_without_a_scope_still_replaces_the_session_of_another(node: Server, ours: str) -> None:
    first, second = (Caller(node, "worker") for _ in range(2))
    spec = {"name": ours, "task_types": [ours]}
    session = "/sessions/" + first.json("POST", "/sessions", spec)["session_id"]
    second.json("POST", session + "/heartbeat")
    second.json("POST", "/sessions", spec)
    assert first("POST", session + "/heartbeat").status == 404
