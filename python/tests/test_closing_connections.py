"""Whatever is under way when a client or a worker ends, its connection is closed and not left to the collector."""

import asyncio
import gc
import pickle
import threading
from collections import deque
from contextlib import closing

import pytest
from fake_node import FakeNode
from unprefixed import task
from waiting_for import SECONDS, eventually

from hive_orchestration import Client, Worker
from hive_orchestration.transport.http_connection import HttpConnection
from hive_orchestration.worker import engine as worker_engine

SESSION = {"session_id": "s1", "grace_ms": 60_000}
TASK = {"task_id": "task-0000000000001", "attempt": 1, "journal_level": 23, "spec": {"type": "work"}}


@task("work")
async def work():
    await asyncio.sleep(0)


@pytest.fixture
def all_closed(monkeypatch):
    """Whether all connections of the test are closed. It keeps their sockets from the collector."""
    opened, connect = [], HttpConnection._connect

    def connect_and_note(connection, *arguments):
        connect(connection, *arguments)
        opened.append(connection._socket)

    monkeypatch.setattr(HttpConnection, "_connect", connect_and_note)
    yield lambda: bool(opened) and all(one.fileno() < 0 for one in opened)
    for one in opened:
        one.close()


def test_a_worker_that_stops_while_it_registers_ends_the_late_session(all_closed):
    requests, has_stopped = [], threading.Event()

    def answer(action, place, _body):
        requests.append((action, place))
        has_stopped.wait(SECONDS)
        return 200, SESSION

    with FakeNode(answer) as node:
        with Worker(tasks=[work], url=node.url) as worker:
            eventually(lambda: requests, "the worker registers")
        has_stopped.set()
        eventually(all_closed, "the connection is closed")
    assert requests == [("POST", "sessions"), ("DELETE", "s1")]
    assert not worker.wait_active(0)


def test_a_worker_closes_the_connection_of_a_report_whose_answer_it_has_not_read(all_closed, monkeypatch):
    has_reported, may_run, has_stopped = threading.Event(), threading.Event(), threading.Event()
    claims = iter([{"tasks": [TASK]}])

    def answer(_action, place, _body):
        if place == "claim" and (claim := next(claims, None)):
            return 200, claim
        if place in ("claim", "reports"):
            (has_reported if place == "reports" else may_run).set()
            has_stopped.wait(SECONDS)
            return 503, {"code": "unavailable"}
        return 200, SESSION

    @task("work")
    async def work_beside_an_idle_connection():
        await asyncio.to_thread(may_run.wait, SECONDS)
        await asyncio.to_thread(worker._engine._registration.wait_open(0).heartbeat, SECONDS)

    # The reporting thread gives up just after the event loop has sent the task's end.
    monkeypatch.setattr(worker_engine.Engine, "_report_until_over", lambda _: has_reported.wait(SECONDS))
    with FakeNode(answer) as node:
        worker = Worker(tasks=[work_beside_an_idle_connection], url=node.url)
        worker.start()
        assert worker.wait(SECONDS)
        has_stopped.set()
        assert has_reported.is_set()
        eventually(all_closed, "the connections are closed")


def test_a_client_that_closes_while_a_request_returns_its_connection_closes_that_too(all_closed):
    class ClosedMeanwhile(deque):
        def append(self, connection):
            client.close()
            super().append(connection)

    with FakeNode(lambda *_: (200, {"queues": []})) as node:
        client = Client(node.url)
        client.blocking._idle[node.url] = ClosedMeanwhile()
        client.list_queues()
        assert all_closed()


def test_an_interrupt_closes_an_event_stream_that_is_being_opened(all_closed, monkeypatch):
    def interrupted(*_):
        raise KeyboardInterrupt

    monkeypatch.setattr(HttpConnection, "begin", interrupted)
    with FakeNode(lambda *_: (200, {})) as node, closing(Client(node.url)) as client:
        with pytest.raises(KeyboardInterrupt):
            client.blocking.open_events(node.url, "/api/v1/events")
        assert all_closed()


def test_the_client_of_an_unpickled_handle_closes_when_the_handle_is_dropped(all_closed):
    with FakeNode(lambda *_: (200, {"queues": []})) as node:
        handle = pickle.loads(pickle.dumps(work.handle(TASK["task_id"], Client(node.url))))
        handle.client.list_queues()
        del handle
        gc.collect()
        assert all_closed()
