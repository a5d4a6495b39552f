"""The worker protocol over HTTP: tasks that come with the answer to a report, and those that must not come."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from http.client import HTTPException

import pytest
from raw_http import ask
from waiting_for import SECONDS, eventually

from hive_orchestration.testing import Server


@pytest.fixture(scope="module")
def server():
    with Server(["--set", "workers.grace_ms=120000"]) as started:
        yield started


def post(server, path, body=None):
    answer = ask(server, "POST", path, body or {})
    assert answer.status in (200, 201), answer.content
    return answer.json()


def attempts(tasks):
    return [{"task_id": one["task_id"], "attempt": one["attempt"]} for one in tasks]


def busy_worker(server, name):
    """A session with one slot, the attempt that fills it, and the id of the task that waits for it."""
    session = "/sessions/" + post(server, "/sessions", {"name": name, "task_types": [name]})["session_id"]
    post(server, "/tasks", {"type": name})
    (first,) = attempts(post(server, session + "/claim")["tasks"])
    return session, first, post(server, "/tasks", {"type": name})["task_id"]


def test_the_answer_to_a_report_has_tasks_only_if_it_claims_them(server):
    session, first, second = busy_worker(server, "plain")
    assert post(server, session + "/reports", {"reports": [{**first, "completed": {}}]}).keys() == {"items"}
    assert [one["task_id"] for one in post(server, session + "/claim")["tasks"]] == [second]


def test_a_report_takes_the_next_task_before_a_waiting_claim_and_a_lost_answer_loses_nothing(server):
    session, first, second = busy_worker(server, "chain")
    with ThreadPoolExecutor() as pool:
        # The later claim ends the earlier one, so one of them is waiting once the other has returned.
        claims = [pool.submit(post, server, session + "/claim?wait=20s", {"running": [first]}) for _ in range(2)]
        eventually(lambda: any(claim.done() for claim in claims), "a claim waits")
        answer = post(server, session + "/reports?claim=5", {"reports": [{**first, "completed": {}}]})
        assert [one["task_id"] for one in answer["tasks"]] == [second]
        assert [claim.result(min(SECONDS, 15))["tasks"] for claim in claims] == [[], []]
    assert post(server, session + "/claim", {"running": []})["tasks"] == answer["tasks"]


def test_only_a_claim_with_the_list_of_running_tasks_repeats_a_lost_delivery(server):
    session, first, _ = busy_worker(server, "unlisted")
    assert post(server, session + "/claim?wait=1ms")["tasks"] == []
    assert attempts(post(server, session + "/claim", {"running": []})["tasks"]) == [first]


def test_claims_without_the_list_repeat_a_cancel_until_the_attempt_ends(server):
    session, first, second = busy_worker(server, "told")
    post(server, f"/tasks/{first['task_id']}/cancel", {"grace_ms": 3_600_000})
    for _ in range(2):
        told = eventually(lambda: post(server, session + "/claim?wait=1s")["cancel"], "a claim has the cancel")
        assert attempts(told) == [first]
    post(server, session + "/reports", {"reports": [{**first, "canceled": {}}]})
    answer = post(server, session + "/claim")
    assert ([one["task_id"] for one in answer["tasks"]], answer["cancel"]) == ([second], [])


def test_a_task_that_ends_after_a_heartbeat_left_it_out_is_not_delivered_again(server):
    session, first, second = busy_worker(server, "late")
    post(server, session + "/heartbeat", {"running": []})
    post(server, session + "/reports", {"reports": [{**first, "completed": {}}]})
    assert [one["task_id"] for one in post(server, session + "/claim")["tasks"]] == [second]


@pytest.mark.parametrize("was_sent", [False, True])
def test_a_task_that_times_out_before_its_worker_has_read_it_loses_no_attempt(was_sent):
    with Server(["--set", "workers.grace_ms=120000", "--set", "tasks.cancel_grace_ms=120000"]) as server:
        session = "/sessions/" + post(server, "/sessions", {"name": "blocked", "task_types": ["short"]})["session_id"]
        task = server.client.create_task("short", max_attempts=1, run_timeout="1s")
        if was_sent:
            (unread,) = attempts(post(server, session + "/claim")["tasks"])
            eventually(lambda: attempts(post(server, session + "/heartbeat")["cancel"]) == [unread], "it is told")
            post(server, session + "/heartbeat", {"running": []})
        eventually(lambda: server.client.get_task(task).attempt > 1, "the task has another attempt")


def test_a_task_that_is_canceled_before_it_is_claimed_is_never_delivered(server):
    session, first, second = busy_worker(server, "canceled")
    post(server, session + "/reports", {"reports": [{**first, "completed": {}}]})
    post(server, f"/tasks/{second}/cancel", {"grace_ms": 3_600_000})
    assert ask(server, "GET", f"/tasks/{second}?wait=20s").json()["status"]["state"] == "canceled"
    assert post(server, session + "/claim?wait=1ms") == {"tasks": [], "cancel": [], "is_draining": False}


@pytest.mark.parametrize("value", ["-1", "4097", "many"])
def test_a_bad_claim_is_refused_by_name(server, value):
    session, first, _ = busy_worker(server, "bad" + value)
    answer = ask(server, "POST", f"{session}/reports?claim={value}", {"reports": [{**first, "completed": {}}]})
    assert (answer.status, answer.json()["field"]) == (400, "claim")


@pytest.mark.parametrize(("field", "value"), [("worker_id", "worker-0000000000001"), ("session", 5)])
def test_a_report_cannot_name_a_worker_or_a_session(server, field, value):
    session, first, _ = busy_worker(server, "names-" + field)
    answer = ask(server, "POST", session + "/reports", {"reports": [{**first, "completed": {}}], field: value})
    assert (answer.status, answer.json().get("field")) == (400, field)


def test_a_node_stops_cleanly_while_reports_are_under_way():
    sent = []

    def keep_reporting(session, attempt):
        with suppress(OSError, HTTPException):
            while True:
                sent.append(ask(node, "POST", session + "/reports", {"reports": [{**attempt, "log": {"data": "x"}}]}))

    with Server(["--set", "workers.grace_ms=120000"]) as node, ThreadPoolExecutor(8) as pool:
        session, first, _ = busy_worker(node, "stopping")
        for _ in range(8):
            pool.submit(keep_reporting, session, first)
        eventually(lambda: len(sent) > 50, "reports are under way")
        node.stop()
        assert "shutdown timed out" not in node.log()
