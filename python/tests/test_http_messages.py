"""Requests, published state and streams over plain HTTP, with a worker that reports by hand."""

import itertools
import json
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing

import pytest
from api_document import API, Connection
from cluster import Cluster
from journal_session import entry_key
from message_session import PATIENT, Events, Function
from raw_http import NodeUsage, RawConnection, ask, port_of
from waiting_for import eventually

from hive_orchestration.testing import Server

MIB = 1 << 20
types = (f"function-{number}" for number in itertools.count())


@pytest.fixture(scope="module")
def node():
    with Server(PATIENT) as started:
        yield started


@pytest.fixture
def api(node):
    with closing(Connection(node.url)) as made:
        yield made


@pytest.fixture
def function(api):
    return Function(api, next(types))


@pytest.fixture
def later(node):
    """Makes a request on another thread, and returns the future of its JSON."""
    with ThreadPoolExecutor() as threads:
        yield lambda *request, at=node: threads.submit(lambda: ask(at, *request).json())


def test_a_request_starts_its_task_and_gets_the_reply(api, function, later):
    trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
    api.ask("SetQueue", {"name": "careful", "retry": {"max_attempts": 7}})
    start = {"type": function.type, "payload": {"n": 1}, "queue": "careful"}
    body = {**function.start, "start": start, "name": "say", "value": "hi", "is_request": True}
    answer = later("POST", "/signals?wait=1m", body, {"traceparent": trace})
    assignment = function.claim()
    spec = assignment["spec"]
    assert (spec["payload"], spec["retry"]["max_attempts"], spec["trace_parent"]) == ({"n": 1}, 7, trace)
    assert assignment["step_key_prefix"]
    assert function.signal("say")["value"] == "hi"
    function.reply("say", value="hello")
    sent = answer.result()
    assert (sent["has_started"], sent["reply"]) == (True, {"outcome": "replied", "value": "hello"})
    again = api.ask("GetReply", unique_key=function.type, idempotency_key=sent["idempotency_key"])
    assert again == {"task_id": assignment["task_id"], "reply": sent["reply"]}


def test_all_tries_of_a_call_are_one_request(api, function):
    task = function.begin()
    call = {"headers": {"Hive-Call-Id": "0123456789abcdef0123"}, "task_id": task, "name": "say"}
    first = api.ask("SignalTask", {"is_request": True}, **call)
    second = api.ask("SignalTask", {"is_request": True}, **call, wait="1ms")
    assert second == {**first, "is_replay": True}
    function.reply("say", is_rejected=True, message="no")
    third = api.ask("SignalTask", {"is_request": True}, **call, wait="1m")
    assert (third["count"], third["reply"]) == (1, {"outcome": "rejected", "message": "no"})


def test_a_waiting_request_follows_its_signal_to_the_successor_and_learns_of_its_end(api, function, later):
    api.ask("SignalByKey", {**function.start, "name": "say"})
    first = function.claim()["task_id"]
    answer = later("POST", "/signals?wait=1m", {**function.start, "name": "say", "is_request": True})
    function.signal("say", 2)
    function.report(completed={}, journal={"taken_signals": [entry_key("signal", "say")]})
    successor = function.claim()["task_id"]
    function.report(failed={"message": "broken"})
    assert (answer.result()["task_id"], answer.result()["reply"]["outcome"]) == (successor, "unanswered")
    assert successor != first


@pytest.mark.parametrize("query", ["", "?wait=1ms"])
def test_a_call_that_meets_a_stopping_holder_succeeds_when_it_is_repeated(node, api, function, query):
    holder = function.begin()
    function.end_try("completed")
    api.ask("CancelTasks", task_id=holder)
    body = {**function.start, "name": "say", "is_request": True}
    call = ("POST", "/signals" + query, body, {"Hive-Call-Id": f"{function.type:x<20}"})
    refused = ask(node, *call)
    assert (refused.status, refused.json()["field"]) == (503, "unique_key")
    assert refused.json()["detail"].endswith("is being stopped: try again")
    function.report(canceled={})
    assert ask(node, *call).json()["has_started"]


@pytest.mark.parametrize(
    ("method", "path", "body", "field"),
    [
        ("POST", "/signals?wait=1s", {"unique_key": "k", "name": "n"}, "wait"),
        ("POST", "/signals?wait=11m", {"unique_key": "k", "name": "n", "is_request": True}, "wait"),
        ("POST", "/signals", {"unique_key": "k", "name": "n", "start": {}}, "start.type"),
        ("GET", "/replies?unique_key=k&wait=1m", None, "idempotency_key"),
        ("GET", "/published?wait=1m", None, "unique_key"),
        ("GET", "/stream?wait=1m", None, "unique_key"),
        ("GET", "/stream?unique_key=k&after=nonsense&wait=1m", None, "after"),
    ],
)
def test_bad_input_is_refused_at_once(node, method, path, body, field):
    answer = ask(node, method, path, body)
    assert (answer.status, answer.json()["field"]) == (400, field)


def test_users_json_passes_through_unchanged(node, api, function):
    exact = '{"z":18446744073709551617,"a":1.10}'
    task = function.begin()
    key = api.ask("SignalTask", {"is_request": True}, task_id=task, name="say")["idempotency_key"]
    reply = {"key": entry_key("step", "say.reply:1"), "reply": {"request": entry_key("signal", "say"), "value": "?"}}
    failure = {"key": entry_key("step", "f"), "step": {"outcome": "failed", "error_fields": "?"}}
    reports = [
        {"emit": {"step": entry_key("step", "s"), "values": ["?", None, "text", {"base64": "AA=="}]}},
        {"record": reply, "journal": {"published": [{"name": "n", "value": "?"}]}},
        {"record": failure},
    ]
    body = json.dumps({"reports": [{**function.held, **one} for one in reports]}).replace('"?"', exact)
    assert "status" not in str(ask(node, "POST", f"/sessions/{function.id}/reports", body).json())
    for path in (f"/replies?task_id={task}&idempotency_key={key}", f"/tasks/{task}/published", f"/tasks/{task}/stream"):
        assert f'"value":{exact}' in ask(node, "GET", path).content.decode()
    assert f'"error_fields":{exact}' in ask(node, "GET", f"/tasks/{task}/journal").content.decode()
    values = [item["value"] for item in api.ask("GetStream", task_id=task)["items"]]
    assert values[1:] == [None, "text", {"base64": "AA=="}]


@pytest.mark.long
def test_values_of_the_largest_size_share_one_message(api, function):
    largest = "x" * (MIB - 2)
    start = {"type": function.type, "payload": largest}
    sent = api.ask(
        "SignalByKey", {**function.start, "start": start, "name": "say", "value": largest, "is_request": True}
    )
    function.claim()
    reply = {"request": entry_key("signal", "say"), "value": largest}
    note = {"published": [{"name": "s", "value": largest[1:]}]}
    function.report(record={"key": entry_key("step", "say.reply:1"), "reply": reply}, journal=note)
    answer = api.ask("GetReply", unique_key=function.type, idempotency_key=sent["idempotency_key"])
    assert answer["reply"]["value"] == largest


def test_a_reader_of_published_state_waits_for_a_holder_a_change_and_the_end(api, function, later):
    api.ask("GetPublishedByKey", unique_key=function.type, wait="20ms", status=404)
    first = later("GET", f"/published?unique_key={function.type}&wait=1m")
    task = function.begin()
    assert (first.result()["task_id"], first.result()["values"]) == (task, [])
    changed = later("GET", f"/published?unique_key={function.type}&wait=1m&after={first.result()['revision']}")
    function.publish(count=1)
    assert changed.result()["values"] == [{"name": "count", "value": 1}]
    ended = later("GET", f"/tasks/{task}/published?wait=1m&after={changed.result()['revision']}")
    function.report(completed={})
    assert ended.result() == {**changed.result(), "state": "completed"}


def test_a_stream_sends_values_discards_and_its_end(node, function):
    task = function.begin()
    path = f"/tasks/{task}/stream"
    with Events(node.url, path) as events:
        assert "text/event-stream" in events.head
        function.emit("wrong")
        name, item = events.next()
        assert (name, item["value"], item["id"]) == ("value", "wrong", events.last_id)
        function.end_try("failed")
        name, discard = events.next()
        assert (name, discard["try_id"]) == ("discard", item["try_id"])
        function.emit("right", "line\n\nbreaks", try_number=2)
        assert events.values(2) == ["right", "line\n\nbreaks"]
        function.end_try("completed", try_number=2)
        function.report(completed={})
        assert events.next() == ("end", {"task_id": task, "state": "completed"})
        events.wait_until_closed()
    with Events(node.url, path, {"Last-Event-ID": discard["id"]}, after=item["id"]) as resumed:
        assert resumed.values(2) == ["right", "line\n\nbreaks"]
        assert resumed.next()[0] == "end"
    with Events(node.url, path, {"Last-Event-ID": events.last_id}) as over:
        assert over.status == 204
    with Events(node.url, path, {"Last-Event-ID": "nonsense"}) as refused:
        assert (refused.status, json.loads(refused.read_through("}"))["field"]) == (400, "after")


def test_a_stream_by_key_waits_for_each_holder(node, function):
    last = {}
    for value in ("first", "second"):
        with Events(node.url, "/stream", last, unique_key=function.type) as events:
            task = function.begin()
            function.emit(value)
            assert events.values(1) == [value]
            function.end_try("completed")
            function.report(completed={})
            assert events.next() == ("end", {"task_id": task, "state": "completed"})
        last = {"Last-Event-ID": events.last_id}


def test_the_stream_of_a_task_that_never_emits_ends_with_it(node, api):
    task = api.ask("CreateTasks", {"type": "nobody"})["task_id"]
    with Events(node.url, f"/tasks/{task}/stream") as events:
        api.ask("CancelTasks", task_id=task)
        assert events.next() == ("end", {"task_id": task, "state": "canceled"})


def test_a_reader_token_reads_until_it_is_revoked(node, api, function):
    secret = api.ask("CreateToken", {"name": "reader", "role": "reader"})["secret"]
    bearer = {"Authorization": f"Bearer {secret}"}
    task = function.begin()
    api.ask("SignalTask", {"is_request": True}, task_id=task, name="say", wait="1s", headers=bearer, status=403)
    with Events(node.url, f"/tasks/{task}/stream", bearer) as events:
        function.emit(1)
        assert events.values(1) == [1]
        api.ask("RevokeToken", name="reader")
        events.wait_until_closed()
    worker = {"Authorization": "Bearer " + api.ask("CreateToken", {"role": "worker"})["secret"]}
    with Events(node.url, f"/tasks/{task}/stream", worker) as refused:
        assert refused.status == 403


@pytest.mark.long
def test_readers_that_stall_cost_little_memory_and_miss_nothing(node, function):
    path = f"/tasks/{function.begin()}/stream"
    items, stalled_count = 200, 20
    with ExitStack() as streams:
        stalled = [streams.enter_context(Events(node.url, path, receive_buffer=4096)) for _ in range(stalled_count)]
        reader = streams.enter_context(Events(node.url, path))

        def emit_and_read():
            for index in range(items):
                function.emit(f"{index:60000}", first_index=index)
                assert int(reader.values(1)[0]) == index

        # The stalled readers are 240 MB behind in all. The stream itself takes 12 MB, in memory and in the tables.
        assert NodeUsage(node).peak_growth(emit_and_read) < 100 * MIB
        assert list(map(int, stalled[0].values(20))) == list(range(20))


def test_streams_and_waits_leave_connections_for_other_callers():
    with Server([*PATIENT, "--set", "http.connections_max=16"]) as server, ExitStack() as streams:
        opened = [streams.enter_context(Events(server.url, "/stream", unique_key="k")) for _ in range(13)]
        assert [one.status for one in opened] == [200] * 12 + [429]
        request = {"unique_key": "k", "name": "say", "is_request": True, "start": {"type": "t"}}
        refused = ask(server, "POST", "/signals?wait=1m", request)
        assert (refused.status, "http.connections_max" in refused.json()["detail"]) == (429, True)
        assert ask(server, "GET", "/tasks").json()["tasks"] == []
        assert ask(server, "POST", "/signals", request).json()["has_started"]
        opened[0].socket.close()
        eventually(lambda: ask(server, "GET", "/stream?unique_key=k&wait=1ms").status == 200, "a place is free")


def test_open_streams_and_waits_do_not_delay_a_stop():
    with Server() as server, Events(server.url, "/stream", unique_key="k") as events:
        wait = f"GET {API}/published?unique_key=k&wait=10m HTTP/1.0\r\n\r\n"
        with RawConnection(port_of(server.url), wait):
            ask(server, "GET", "/status")
            process = server._process
            server.stop()
            # A single read waits for longer than a stopping node waits for its threads.
            assert "exiting without waiting" not in server.log()
            assert process.returncode == 0
        events.wait_until_closed()


@pytest.mark.long
def test_a_stream_and_a_request_through_a_follower_outlast_the_leader(later):
    with Cluster({"HIVE_WORKERS_GRACE_MS": "120000"}) as cluster:
        leader = cluster.leader()
        follower = next(one for one in cluster.nodes if one is not leader)
        with closing(Connection(follower.url)) as api:
            function = Function(api, "function")
            task = function.begin()
            with Events(follower.url, f"/tasks/{task}/stream") as events:
                answer = later("POST", f"/tasks/{task}/signals/say?wait=1m", {"is_request": True}, at=follower)
                function.signal("say")
                function.emit("before")
                assert events.values(1) == ["before"]
                leader.kill()
                emit = {"step": entry_key("step", "answer"), "values": ["before", "after"]}
                reports = {"reports": [{**function.held, "emit": emit}]}
                path = f"/sessions/{function.id}/reports"
                eventually(lambda: ask(follower, "POST", path, reports).status == 200, "a new leader has the values")
                assert events.values(1) == ["after"]
                function.reply("say", value=7)
                assert (answer.result()["count"], answer.result()["reply"]["value"]) == (1, 7)
