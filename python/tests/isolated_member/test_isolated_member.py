"""A member without a leader ends its streams and waiting reads, and the clients move on."""

import http.client
import json
import os
import subprocess
import sys
from contextlib import ExitStack, closing
from pathlib import Path

import pytest
from partitioned_cluster import PartitionedCluster
from programs import program
from waiting_for import START_SECONDS, eventually

pytestmark = pytest.mark.long

HERE = Path(__file__).parent
ROOT = HERE.parents[2]
SUBSCRIBERS = {
    "blocking": [sys.executable, HERE / "subscriber.py", "blocking"],
    "async": [sys.executable, HERE / "subscriber.py", "async"],
    "typescript": ["node", HERE / "subscriber.mjs"],
}
STREAM = {"Accept": "text/event-stream"}
# Without a timeout, hivectl gives a connection five seconds. The relays take longer while many programs start.
CONNECT = ("--timeout", f"{START_SECONDS:.0f}s", "--endpoint")


@pytest.fixture
def stack():
    with ExitStack() as opened:
        yield opened


@pytest.fixture
def cluster():
    with PartitionedCluster() as started:
        yield started


def send(stack, node, request, body=None, headers=()):
    """Returns the connection, without waiting for the response."""
    method, path = request.split()
    connection = http.client.HTTPConnection(node.url.rpartition("/")[2], timeout=START_SECONDS)
    stack.enter_context(closing(connection))
    connection.request(method, f"/api/v1{path}", body and json.dumps(body), dict(headers))
    return connection


def hivectl(endpoint, *words):
    command = [program("hivectl"), *CONNECT, endpoint, *words]
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout


@pytest.mark.parametrize("role", ["follower", "leader"])
def test_the_clients_leave_an_isolated_member(cluster, stack, tmp_path, role):
    subprocess.run([ROOT / "scripts/dev/setup/build-typescript"], check=True)
    leader = cluster.leader()
    member = next(node for node in cluster.nodes if (node is leader) == (role == "leader"))
    others = [node for node in cluster.nodes if node is not member]
    urls = ",".join(node.url for node in (member, *others))
    endpoint = cluster.endpoints[cluster.nodes.index(member)]
    other_endpoints = ",".join(one for one in cluster.endpoints if one != endpoint)
    task = leader.client.create_task("never")
    eventually(lambda: task in hivectl(endpoint, "task", "list"), "the task is listed")
    subscribers, commands = [], []

    def keep(process):
        stack.enter_context(process)
        stack.callback(process.kill)

    environment = {name: value for name, value in os.environ.items() if not name.startswith("HIVE_")}
    environment |= {"HIVE_URL": urls, "PYTHONPATH": str(ROOT / "python/src")}
    for name, command in SUBSCRIBERS.items():
        log = tmp_path / name
        with log.open("w") as output:
            keep(subprocess.Popen([*command, task], env=environment, stdout=output, stderr=output))
        subscribers.append(log)
    waiters = list(subscribers)
    for prefer in ("leader", "any"):
        log = tmp_path / f"tail-{prefer}"
        command = [program("hivectl"), *CONNECT, endpoint, "events", "tail", "--name", "note.*", "--from-start"]
        with log.open("w") as output:
            keep(subprocess.Popen(command, env={"HIVE_CLIENT_PREFER": prefer}, stdout=output, stderr=output))
        subscribers.append(log)
    for prefer, words in (("any", ["stream", task, "--follow"]), ("leader", ["wait", task])):
        log = tmp_path / words[0]
        command = [program("hivectl"), *CONNECT, endpoint, "-o", "json", "task", *words]
        with log.open("w") as output:
            process = subprocess.Popen(command, env={"HIVE_CLIENT_PREFER": prefer}, stdout=output, stderr=output)
        keep(process)
        commands.append(process)

    def publish(name):
        hivectl(other_endpoints, "events", "publish", name)
        for log in subscribers:
            eventually(lambda log=log: name in log.read_text(), f"{log.name} hears {name}", START_SECONDS)

    publish("note.before")
    cluster.isolated = member
    eventually(lambda: cluster.leader() is not member, "another member leads")
    publish("note.after")
    hivectl(other_endpoints, "task", "cancel", task)
    for log in waiters:
        eventually(lambda log=log: "task canceled" in log.read_text(), f"{log.name} sees the task's end")
    assert [process.wait(START_SECONDS) for process in commands] == [0, 3]  # 3: the task has not completed
    for log in subscribers:
        assert [log.read_text().count(name) for name in ("note.before", "note.after")] == [1, 1], log.name


def test_an_isolated_member_ends_only_the_requests_that_wait_for_news(cluster, stack):
    leader = cluster.leader()
    member = next(node for node in cluster.nodes if node is not leader)
    endpoint = cluster.endpoints[cluster.nodes.index(member)]
    task = member.client.create_task("never", unique="k")
    document = {"name": "p", "steps": [{"name": "a", "task": {"type": "never"}}]}
    plan = json.load(send(stack, member, "POST /plans", {"document": document}).getresponse())["plan_id"]
    revision = json.load(send(stack, member, f"GET /tasks/{task}/published").getresponse())["revision"]
    asked = {"is_request": True, "idempotency_key": "r"}
    signal = send(stack, member, f"POST /tasks/{task}/signals/ping?wait=10m", asked)
    eventually(lambda: "ping" in hivectl(endpoint, "task", "journal", task), "the request is delivered")
    waits = [
        (f"GET /tasks/{task}?wait=10m",),
        (f"GET /plans/{plan}?wait=10m",),
        ("POST /tasks/wait?wait=10m", {"task_ids": [task]}),
        (f"GET /tasks/{task}/published?after={revision}&wait=10m",),
        ("GET /published?unique_key=none&wait=10m",),
        (f"GET /tasks/{task}/stream?wait=10m",),
        ("GET /stream?unique_key=k&wait=10m",),
        (f"GET /replies?task_id={task}&idempotency_key=r&wait=10m",),
    ]
    streams = ["GET /events", f"GET /tasks/{task}/stream", "GET /stream?unique_key=k"]
    waiting = [send(stack, member, *request) for request in waits]
    streaming = [send(stack, member, request, None, STREAM).getresponse() for request in streams]
    assert [response.status for response in streaming] == [200] * len(streams)

    cluster.isolated = member
    for response in streaming:
        with pytest.raises(http.client.IncompleteRead) as closed:
            response.read()
        assert b"event: end" not in closed.value.partial
    waits += [(f"GET /tasks/{task}/journal?wait_ms=1000",), ("POST /tasks/wait", {"task_ids": [task]})]
    waiting += [send(stack, member, *request) for request in waits]
    waiting += [send(stack, member, request, None, STREAM) for request in streams]
    for response in (connection.getresponse() for connection in waiting):
        assert (response.status, response.getheader("Retry-After")) == (503, "1"), response.read()
        assert "no leader for 5 s" in json.load(response)["detail"]
    delivered = signal.getresponse()
    assert (delivered.status, json.load(delivered)["idempotency_key"]) == (200, "r")
    for headers in ({"Last-Event-ID": "e1"}, {"Cache-Control": "no-cache"}):
        event_source = send(stack, member, "GET /events", None, STREAM | headers).getresponse()
        assert (event_source.status, event_source.read()) == (200, b"retry: 1000\n\n")

    assert [send(stack, member, f"GET /{path}").getresponse().status for path in ("status", "cluster")] == [200, 200]
    with send(stack, member, "GET /events?with_status=true", None, STREAM).getresponse() as dashboard:
        assert b"event: status\n" in dashboard
    newer = leader.client.create_task("never")
    command = [program("hivectl"), *CONNECT, endpoint, "task", "list"]
    stale = subprocess.run(command, env={"HIVE_CLIENT_PREFER": "any"}, capture_output=True, text=True, check=True)
    assert task in stale.stdout
    assert newer not in stale.stdout

    cluster.isolated = None
    eventually(lambda: send(stack, member, f"GET /tasks/{newer}?wait=1ms").getresponse().status == 200, "it serves")
