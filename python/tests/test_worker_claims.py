"""A worker that holds many tasks lists them only in some claims, and still loses no delivery."""

import json
import threading
from types import SimpleNamespace

import pytest
from lossy_proxy import LossyProxy
from unprefixed import task
from waiting_for import SECONDS

from hive_orchestration import Worker
from hive_orchestration.errors import UnavailableError
from hive_orchestration.messages.exchange import Reply
from hive_orchestration.worker.session import Session

HELD = [f'"task_id":"task-{number}","attempt":1' for number in range(9)]


def test_a_long_list_is_sent_first_then_once_a_second_and_after_a_failure(monkeypatch):
    now, failures = 0.0, []
    monkeypatch.setattr("hive_orchestration.worker.session.time", SimpleNamespace(monotonic=lambda: now))

    def echo(_url, request, _timeout, _sent):
        if failures:
            raise failures.pop()
        asked = ["running" in json.loads(request.body), request.path.rpartition("=")[2]]
        return Reply(200, "application/json", json.dumps({"asked": asked}).encode())

    session = Session(SimpleNamespace(send_to=echo), "", {"session_id": "s", "grace_ms": 2000}, {})
    listed, unlisted = {"asked": [True, "10s"]}, {"asked": [False, "1s"]}
    assert [session.claim(1, HELD, 10) for _ in range(3)] == [listed, unlisted, unlisted]
    assert session.claim(1, HELD[:8], 10) == listed
    now = 1.0
    assert [session.claim(1, HELD, 10) for _ in range(2)] == [listed, unlisted]
    failures.append(UnavailableError("lost"))
    with pytest.raises(UnavailableError):
        session.report(session.report_request([], 0, 1), None)
    assert session.claim(1, HELD, 10) == listed


@pytest.mark.parametrize("is_noticed", [True, False])
def test_a_busy_worker_gets_a_lost_delivery_again(hive_server, monkeypatch, is_noticed):
    started, may_end, is_lost = threading.Semaphore(0), threading.Event(), threading.Event()
    claim = Session.claim

    @task
    def hold():
        started.release()
        may_end.wait(SECONDS)

    @task
    def latecomer(ctx):
        return ctx.attempt

    def cut_first_delivery(data):
        if b"latecomer" in data and not is_lost.is_set():
            is_lost.set()
            raise ConnectionResetError

    def drop_first_delivery(*arguments):
        answer = claim(*arguments)
        if "latecomer" in str(answer) and not is_lost.is_set():
            is_lost.set()
            answer["tasks"] = []
        return answer

    if not is_noticed:
        monkeypatch.setattr(Session, "claim", drop_first_delivery)
    with LossyProxy(hive_server.url) as proxy, Worker(tasks=[hold, latecomer], url=proxy.url, slots=11):
        try:
            for _ in range(10):
                hold.submit()
                assert started.acquire(timeout=SECONDS)
            if is_noticed:
                proxy.on_answer = cut_first_delivery
            assert latecomer.submit().result(SECONDS) == 1
            assert is_lost.is_set()
        finally:
            may_end.set()
