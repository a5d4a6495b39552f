"""A Python worker and client on a link that is slow, stalls or is closed."""

import asyncio
import itertools
import math
import threading
from contextlib import closing, suppress
from types import SimpleNamespace

import pytest
from fake_node import FakeNode
from lossy_proxy import LossyProxy
from scripted_node import Script, assignment
from unprefixed import new_app, task
from waiting_for import SECONDS, eventually

from hive_orchestration import Client, Context, Worker
from hive_orchestration.context import TaskStoppedError
from hive_orchestration.errors import UnavailableError
from hive_orchestration.files.transfer import Transfer
from hive_orchestration.messages.exchange import Reply, Request, change, once
from hive_orchestration.transport.blocking import BlockingConnections
from hive_orchestration.transport.http_connection import HttpConnection
from hive_orchestration.transport.retries import Nodes
from hive_orchestration.transport.settings import read_settings
from hive_orchestration.worker.session import Registration, Session

LARGE = 200_000


def job(ctx, number):
    ctx.log("before the end")
    return "x" * number


def has_large_result(body):
    return any(len(one.get("completed", {}).get("result", "")) == LARGE for one in body.get("reports", ()))


def test_other_tasks_end_while_a_large_result_is_on_its_way():
    script, is_sending, has_arrived = Script(), threading.Event(), threading.Event()

    def answer(action, place, body):
        if place == "reports" and has_large_result(body):
            is_sending.set()
            has_arrived.wait(SECONDS)
        return script(action, place, body)

    with FakeNode(answer) as node, Worker(tasks=[task(job)], url=node.url):
        script.claims.put([assignment(LARGE)])
        assert is_sending.wait(SECONDS)
        assert any("log" in report for report in script.reports)
        script.claims.put([assignment(1)])
        assert eventually(script.completed, "the small task has ended") == ["task-1"]
        has_arrived.set()
    assert set(script.completed()) == {"task-1", f"task-{LARGE}"}


def test_a_result_that_the_node_never_reads_in_time_fails_its_attempt(monkeypatch):
    monkeypatch.setattr("hive_orchestration.worker.sender._TOO_SLOW_SECONDS", -math.inf)
    script, tries = Script(), []

    def answer(action, place, body):
        if place == "reports" and has_large_result(body):
            tries.append(place)
            return 408, {"code": "deadline_exceeded"}
        return script(action, place, body)

    with FakeNode(answer) as node, Worker(tasks=[task(job)], url=node.url):
        script.claims.put([assignment(LARGE)])
        (failed,) = eventually(lambda: [one["failed"] for one in script.reports if "failed" in one], "it has failed")
    assert (len(tries), failed["is_retryable"], "link is too slow" in failed["message"]) == (2, True, True)


def test_only_a_timeout_doubles_the_next_one_also_in_a_new_session(monkeypatch):
    clock = SimpleNamespace(now=0.0, monotonic=lambda: clock.now)
    monkeypatch.setattr("hive_orchestration.worker.session.time", clock)
    needed, given, timeouts = iter([12, 12, None, 12, 12]), [], {}

    def send_to(_url, _request, timeout, _sent):
        given.append(timeout)
        seconds = next(needed)
        clock.now += min(seconds or 0, timeout)
        if seconds is None or seconds > timeout:
            raise UnavailableError("no answer")
        return Reply(200, "application/json", b"{}")

    for number in range(5):
        opened = {"session_id": f"s{number}", "grace_ms": 2000}
        session = Session(SimpleNamespace(send_to=send_to), "", opened, timeouts)
        with suppress(UnavailableError):
            session.report(session.report_request([], 0, number), None)
    assert given == [5, 10, 20, 20, 5]


@pytest.mark.parametrize(("allows_slow_link", "limit"), [(False, (5, True)), (True, (15, False))])
def test_a_request_gets_time_for_its_size_and_its_answer(monkeypatch, allows_slow_link, limit):
    limits = []

    def exchange(_connection, _request, timeout, *, is_total):
        limits.append((timeout, is_total))
        return 200, {}, b""

    monkeypatch.setattr(HttpConnection, "exchange", exchange)
    with FakeNode(Script()) as node:
        nodes = Nodes([node.url])
        with closing(
            BlockingConnections(read_settings(node.url, ""), nodes, allows_slow_link=allows_slow_link)
        ) as link:
            link.send_to(node.url, Request("PUT", "/", bytes(320_000)), 5)
    assert limits == [limit]


def test_a_stopping_worker_does_not_wait_for_a_stalled_report(monkeypatch):
    monkeypatch.setattr("hive_orchestration.worker.session._ANSWER_SECONDS", 10 * SECONDS)
    monkeypatch.setattr("hive_orchestration.worker.engine._STOP_SECONDS", 0.1)
    script, is_stalled, is_over, actions = Script(), threading.Event(), threading.Event(), []

    def answer(action, place, body):
        actions.append(action)
        if place == "reports":
            is_stalled.set()
            is_over.wait(2 * SECONDS)
        return script(action, place, body)

    with FakeNode(answer) as node, Worker(tasks=[task(job)], url=node.url) as worker:
        script.claims.put([assignment(1)])
        assert is_stalled.wait(SECONDS)
        worker.stop()
        has_stopped = worker.wait(SECONDS)
        is_over.set()
    assert (has_stopped, "DELETE" in actions) == (True, True)


def test_a_cancel_ends_a_stalled_upload(tmp_path):
    (tmp_path / "file").write_text("1")
    context, is_over, answered = Context(), threading.Event(), []

    def answer(action, _place, body):
        if action != "PUT":
            return 200, {"missing": [piece["hash"] for piece in body["pieces"]]}
        context.cancel()
        is_over.wait(SECONDS)
        answered.append(action)
        return 200, {}

    with FakeNode(answer) as node, Transfer(read_settings(node.url, ""), context) as transfer:
        with pytest.raises(TaskStoppedError):
            transfer.put(tmp_path / "file")
        assert not answered
        is_over.set()


def test_after_a_silence_a_task_with_a_free_slot_waits_for_an_answer():
    script, is_stalled, may_answer = Script(), threading.Event(), threading.Event()

    def answer(action, place, body):
        if place == "heartbeat":
            is_stalled.set()
            may_answer.wait(SECONDS)
        return script(action, place, body)

    with FakeNode(answer) as node, Worker(tasks=[task(job)], url=node.url) as worker:
        assert is_stalled.wait(SECONDS)
        session = worker._engine._registration.wait_open(0)
        session.heard_at, session.grace = -math.inf, SECONDS
        script.claims.put([assignment(1)])
        eventually(lambda: script.claim_count == 2, "the worker has taken the task")
        assert (worker._engine._slots.is_full(), script.reports) == (False, [])
        may_answer.set()
        assert eventually(script.completed, "the task has ended") == ["task-1"]


@pytest.mark.parametrize("mode", ["threads", "async", "processes"])
@pytest.mark.parametrize(("is_kept", "end"), [(True, {"completed": {"result": True}}), (False, {"canceled": {}})])
def test_after_a_silence_during_its_download_a_task_waits_for_an_answer(monkeypatch, tmp_path, mode, is_kept, end):
    script, is_silent, checks, answered = Script(), threading.Event(), itertools.count(), tmp_path / "answered"

    def answer(action, place, body):
        if action != "GET" or place == "whoami":
            return script(action, place, body)
        is_silent.set()
        return 200, {"entries": [{"kind": "file", "path": ""}]}

    def holds_leases(_registration):
        if is_silent.is_set() and next(checks) == 2:  # the worker has asked in vain twice
            if not is_kept:
                app._engine._heed_cancels([assignment(1)])
            answered.touch()
        return not is_silent.is_set() or answered.exists()

    def on_thread():
        return answered.exists()

    async def on_loop():
        return answered.exists()

    def ends():
        return [
            {kind: one[kind]} for one in script.reports for kind in ("completed", "failed", "canceled") if kind in one
        ]

    monkeypatch.setattr(Registration, "holds_leases", holds_leases)
    spec = {"type": "job", "input_files": [{"path": "in", "file": {"tree": "a" * 64}}]}
    with FakeNode(answer) as node:
        app = new_app(url=node.url, **({"processes": 1, "start_method": "fork"} if mode == "processes" else {}))
        app.task("job", prefix=False)(on_loop if mode == "async" else on_thread)
        with app:
            script.claims.put([{**assignment(1), "spec": spec}])
            assert eventually(ends, "the task has ended") == [end]


def test_a_task_that_waited_for_a_blocked_event_loop_checks_for_a_silence(monkeypatch):
    script, checks = Script(), []

    def holds_leases(_registration):
        checks.append(len(checks) not in (1, 2))  # the silence begins when the task has its slot
        return checks[-1]

    async def job(**_):
        return checks[:]

    monkeypatch.setattr(Registration, "holds_leases", holds_leases)
    with FakeNode(script) as node, Worker(tasks=[task(job)], url=node.url):
        script.claims.put([assignment(1)])
        eventually(script.completed, "the task has ended")
    assert [one["completed"]["result"] for one in script.reports if "completed" in one] == [[True, False, False, True]]


def test_a_change_is_not_sent_on_a_connection_that_was_closed_while_idle(hive_server):
    def create_once(name):
        return client.run(once(change("POST", "/tasks", {"type": name}, is_repeatable=False)))

    async def create_twice():
        await create_once("before")
        proxy.cut()  # the event loop has no turn before the next call
        await create_once("after")

    with LossyProxy(hive_server.url) as proxy, closing(Client(proxy.url)) as client:
        create_once("before")
        proxy.cut()
        create_once("after")
        asyncio.run(create_twice())
    assert sorted(one.task_type for one in hive_server.client.list_tasks()) == ["after", "after", "before", "before"]
