"""The node says why a request did less than its sender may expect."""

from collections.abc import Iterator

import pytest
from raw_http import ask
from waiting_for import eventually

from hive_orchestration.testing import Server


@pytest.fixture(scope="module")
def node() -> Iterator[Server]:
    with Server() as server:
        yield server


def test_an_update_warns_if_a_schedule_has_no_firings_left(node: Server) -> None:
    def notes(max_firings: int) -> str:
        spec = {"name": "once", "every_ms": 1000, "max_firings": max_firings, "task": {"type": "idle"}}
        answer = ask(node, "POST", "/schedules", {"spec": spec})
        assert answer.status < 300, answer.content
        return " ".join(answer.json()["notes"])

    assert "max_firings" not in notes(1)
    eventually(lambda: ask(node, "GET", "/schedules/once").json()["schedule"]["status"]["firings"], "it has fired")
    assert "raise max_firings above 1" in notes(1)
    assert "max_firings" not in notes(2)


def test_a_retry_whose_key_is_taken_points_to_the_holder(node: Server) -> None:
    first = node.client.create_task("idle", unique="scan")
    node.client.cancel_task(first)
    node.client.create_task("idle", unique="scan")
    assert "the task that has the key" in ask(node, "POST", f"/tasks/{first}/retry").json()["next"]


def test_only_a_missing_task_mentions_retention(node: Server) -> None:
    assert "retention" in ask(node, "GET", "/tasks/task-0000000000zzz").json()["detail"]
    assert ask(node, "GET", "/schedules/none").json()["next"] == "check the name"
