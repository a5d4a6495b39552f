"""Keyed handles and requests, from the client's side."""

import asyncio
import dataclasses
import pickle
import socket
import threading
import time
from contextlib import closing
from datetime import date

import pytest
from fake_node import FakeNode
from lossy_proxy import LossyProxy
from unprefixed import workflow
from waiting_for import SECONDS, eventually

from hive_orchestration import (
    Client,
    Context,
    DeadlineExceededError,
    FailedPreconditionError,
    File,
    InvalidArgumentError,
    KeyedHandle,
    NotFoundError,
    RequestRejectedError,
    RequestTimeoutError,
    RequestUnansweredError,
    UnavailableError,
    Worker,
)
from hive_orchestration.client import submit_timeout

TASK_ID = "task-0000000000001"


@dataclasses.dataclass
class Booking:
    day: date
    ticket: File


@workflow
def counter(ctx: Context, total: int = 0, key: str = ""):
    while True:
        request = ctx.request("add")
        if request.value == "quit":
            return key
        if request.value < 0:
            request.reject("must not be negative")
            continue
        total += request.value
        ctx.publish("total", total)
        request.reply(total)


@workflow
def postpone(ctx: Context, cover: File, days: int):
    request = ctx.request("move", result_type=Booking)
    texts = ctx.step("read", lambda: [cover.path().read_text(), request.value.ticket.path().read_text()])
    ctx.publish("texts", texts)
    request.reply(Booking(date.fromordinal(request.value.day.toordinal() + days), request.value.ticket))


@pytest.fixture
def worker(hive_server):
    with Worker(tasks=[counter, postpone], url=hive_server.url, token="") as running:
        yield running


def test_only_the_first_signal_starts_a_task_and_reading_starts_none(hive_server):
    handle = counter.with_options(priority=7).keyed("k", 5, key="an argument")
    assert isinstance(handle, KeyedHandle)
    assert (handle.published("total", "none"), handle.published()) == ("none", {})
    assert not hive_server.client.list_tasks()

    first, second = handle.signal("add", 1, idempotency_key="one"), handle.signal("add", 2)
    repeat = handle.signal("add", 1, idempotency_key="one")
    assert [(one.has_started, one.is_replay) for one in (first, second)] == [(True, False), (False, False)]
    assert repeat.is_replay
    task = hive_server.client.get_task(first.task_id)
    assert (task.payload, task.priority) == ({"total": 5, "key": "an argument"}, 7)
    assert [entry.value for entry in hive_server.client.get_journal(second.task_id)] == [1, 2]


@pytest.mark.usefixtures("worker")
def test_a_request_gives_its_reply_or_says_why_there_is_none(hive_server):
    client = hive_server.client
    handle = client.keyed("k", "counter", {"total": 10}, priority=1)
    assert handle.request("add", 1, timeout=SECONDS, idempotency_key="one") == 11
    assert handle.published("total") == 11
    task_id = handle.published_state().task_id
    assert counter.handle(task_id).request("add", 2, result_type=int) == 13
    assert client.request_task(task_id, "add", 3, timeout=SECONDS, result_type=int) == 16
    assert client.request_task(None, "add", 1, unique_key="k", idempotency_key="one") == 11

    with pytest.raises(RequestRejectedError) as rejected:
        handle.request("add", -1, idempotency_key="bad")
    copy = pickle.loads(pickle.dumps(rejected.value))
    assert (copy.message, copy.task_id, copy.idempotency_key) == ("must not be negative", task_id, "bad")
    with pytest.raises(InvalidArgumentError, match="the request was handled; idempotency_key="):
        handle.request("add", 0, result_type=date)
    with pytest.raises(RequestUnansweredError):
        handle.request("add", "quit", timeout=SECONDS)
    with pytest.raises(FailedPreconditionError):
        client.request_task(task_id, "add", 1)
    with pytest.raises(NotFoundError):
        client.request_task(None, "add", 1, unique_key="nobody")


@pytest.mark.usefixtures("worker")
def test_the_calls_are_awaited_in_async_def():
    async def talk():
        handle = counter.with_options(submit_timeout=SECONDS).keyed("k")
        task_id = (await handle.signal("add", 100)).task_id
        totals = await asyncio.gather(*(handle.request("add", 1, timeout=SECONDS) for _ in range(20)))
        return sorted(totals), await counter.handle(task_id).request("add", 1), await handle.published("total")

    assert asyncio.run(talk()) == (list(range(101, 121)), 121, 121)


def test_a_request_that_is_not_awaited_is_sent_without_waiting_for_its_reply(hive_server):
    async def forget():
        counter.keyed("k").request("add", 4)

    asyncio.run(forget())
    (task,) = hive_server.client.list_tasks()
    assert [entry.value for entry in hive_server.client.get_journal(task.id)] == [4]


@pytest.mark.usefixtures("worker")
def test_typed_values_and_files_travel_both_ways(tmp_path):
    for name in ("cover", "ticket"):
        (tmp_path / name).write_text(f"a {name}")
    handle = postpone.keyed("k", File(tmp_path / "cover"), days=2)
    booking = Booking(date(2030, 1, 1), File(tmp_path / "ticket"))
    moved = handle.request("move", booking, result_type=Booking, timeout=SECONDS)
    assert (moved.day, moved.ticket.path().read_text()) == (date(2030, 1, 3), "a ticket")
    assert handle.published("texts", result_type=tuple[str, str]) == ("a cover", "a ticket")


def test_a_timeout_says_what_the_task_waits_for_and_how_to_wait_again(hive_server):
    handle = counter.keyed("k")
    with pytest.raises(RequestTimeoutError, match="got no reply within 0 s") as late:
        handle.request("add", 1, timeout=0)
    assert isinstance(late.value, DeadlineExceededError)
    assert f"idempotency_key={late.value.idempotency_key!r}" in str(late.value)
    with Worker(tasks=[counter], slots=1):
        assert handle.request("add", 1, idempotency_key=late.value.idempotency_key, timeout=SECONDS) == 1
        eventually(lambda: hive_server.client.get_task(late.value.task_id).reason == "suspended", "it is suspended")
    with pytest.raises(RequestTimeoutError, match=r"the request 'ad' got no reply .*signal.* '?add"):
        handle.request("ad", 1, timeout=0.05)


@pytest.mark.usefixtures("worker")
def test_lost_answers_repeat_nothing(hive_server):
    with LossyProxy(hive_server.url) as proxy, closing(Client(proxy.url)) as client:
        handle = counter.with_options(client=client).keyed("k")
        proxy.lose_answers(2)
        handle.signal("add", 1)
        proxy.lose_answers(2)
        assert handle.request("add", 10, timeout=SECONDS) == 11
        assert (proxy.lost, handle.request("add", 0, timeout=SECONDS)) == (4, 11)


def test_submit_timeout_limits_the_sending_but_not_the_wait_for_the_reply():
    with socket.create_server(("127.0.0.1", 0)) as silent:
        client = Client(f"http://127.0.0.1:{silent.getsockname()[1]}")
        handle = counter.with_options(client=client, submit_timeout=0.1).keyed("k")

        async def send_async():
            await handle.request("add", 1, idempotency_key="mine")

        for send in (lambda: handle.signal("add", 1, idempotency_key="mine"), lambda: asyncio.run(send_async())):
            with pytest.raises(UnavailableError, match=r"submit_timeout of 0.1 s.*idempotency_key='mine'"):
                send()

    def slow_function(method, _place, _body):
        if method == "POST":
            return 200, {"task_id": TASK_ID, "count": 1}
        time.sleep(1.2)  # sleep-allowed: a reply that takes longer than the submit_timeout
        return 200, {"task_id": TASK_ID, "reply": {"outcome": "replied", "value": 7}}

    with FakeNode(slow_function) as node, closing(Client(node.url)) as client:
        assert counter.with_options(client=client, submit_timeout=1).keyed("k").request("add") == 7


@pytest.mark.usefixtures("worker")
@pytest.mark.parametrize(("options", "wait"), [({}, b"?wait=250ms"), ({"submit_timeout": 3600}, b"")])
def test_only_an_apps_default_submit_timeout_lets_the_confirmation_wait_for_the_reply(
    hive_server, monkeypatch, options, wait
):
    monkeypatch.setattr(submit_timeout, "_is_default_chosen", False)
    in_app = counter.with_options(submit_timeout=submit_timeout.OutsideTasks(SECONDS))
    with LossyProxy(hive_server.url) as proxy, closing(Client(proxy.url)) as client:
        assert in_app.with_options(client=client, **options).keyed("k").request("add", 2) == 2
    assert b"/signals%s HTTP/1.1" % wait in proxy.heard


def test_the_404_of_a_proxy_is_an_outage_and_not_a_missing_task():
    proxy = FakeNode(lambda *_: (404, {"message": "no route"}))
    with proxy, closing(Client(proxy.url, timeout=1)) as client, pytest.raises(UnavailableError, match="status 404"):
        client.get_task(TASK_ID)


@pytest.mark.parametrize("status", [302, 400, 401, 403, 405, 500])
def test_a_proxys_error_is_outlasted_once_a_request_has_succeeded(status):
    statuses = [200, status, status, 200, 403]
    with FakeNode(lambda *_: (statuses.pop(0), {})) as proxy, closing(Client(proxy.url)) as client:
        client.get_cluster()
        client.get_cluster()
        assert statuses == [403]
        with closing(Client(proxy.url)) as stranger, pytest.raises(PermissionError, match="did not come from a node"):
            stranger.get_cluster()


@pytest.mark.parametrize("is_async", [False, True])
def test_a_connection_on_which_a_proxy_has_answered_is_replaced(is_async):
    connections = []

    def balancer(*_):
        if threading.current_thread() not in connections:  # each connection has its thread
            connections.append(threading.current_thread())
        return (404, {}) if len(connections) == 1 else (200, {})

    async def ask():
        await client.get_cluster()

    with FakeNode(balancer) as proxy, closing(Client(proxy.url, timeout=SECONDS)) as client:
        asyncio.run(ask()) if is_async else client.get_cluster()
    assert len(connections) == 2


def test_a_nodes_refusal_that_quotes_a_proxys_error_is_final():
    answers = [(200, {}), (400, {"code": "invalid_argument", "detail": "'did not come from a node' is no queue"})]
    with FakeNode(lambda *_: answers.pop(0)) as node, closing(Client(node.url)) as client:
        client.get_cluster()
        with pytest.raises(InvalidArgumentError):
            client.get_cluster()


@pytest.mark.parametrize(
    ("field", "call"),
    [
        ("key", lambda: counter.keyed("")),
        ("key", lambda: counter.keyed(7)),
        ("key", lambda: counter.keyed("é" * 65)),
        ("unique", lambda: counter.with_options(unique="other").keyed("k")),
        ("items", lambda: counter.with_options(items=[1]).keyed("k")),
        ("idempotency_key", lambda: counter.with_options(idempotency_key="one").keyed("k")),
        ("idempotency_key", lambda: counter.keyed("k").signal("add", idempotency_key="x" * 129)),
        ("name", lambda: counter.keyed("k").request("a#b")),
        ("value", lambda: counter.keyed("k").signal("add", object())),
        ("timeout", lambda: counter.keyed("k").request("add", timeout=-1)),
        ("after", lambda: counter.keyed("k").stream(after=5)),
        ("unique_key", lambda: Client().get_published(TASK_ID, unique_key="k")),
        ("unique_key", lambda: Client().stream_task(None)),
    ],
)
def test_bad_arguments_are_refused_before_anything_is_sent(field, call, monkeypatch):
    monkeypatch.setattr("hive_orchestration.transport.in_process.answer", lambda sent: pytest.fail(f"sent {sent}"))
    with pytest.raises(InvalidArgumentError) as refusal:
        call()
    assert refusal.value.field == field
