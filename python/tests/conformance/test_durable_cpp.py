"""The C++ API of workflows. They are in tests/integration/support/durable_api_handlers.cpp."""

import re

import pytest
from test_durable_conformance import running
from waiting_for import SECONDS, eventually

from hive_orchestration.testing import Server


@pytest.fixture(scope="module")
def client():
    with Server() as node, running("cpp", [node]):
        yield node.client


def ended(client, task_id):
    return client.get_task(task_id, wait=SECONDS)


def suspended(client, task_id):
    eventually(lambda: client.get_task(task_id).reason == "suspended", "the function is suspended")
    return task_id


def test_one_slot_completes_a_tree_of_calls(client):
    assert ended(client, client.create_task("tree", 3)).result == 8


def test_the_log_is_silent_during_a_replay_of_signals(client):
    task_id = client.create_task("narrating")
    for value in (1, 2, 3):
        client.signal_task(suspended(client, task_id), "line", value)
    assert ended(client, task_id).attempt == 4
    assert client.get_task_logs(task_id).splitlines() == ["start", "got 1", "got 2", "got 3"]


def test_a_journal_of_several_pages_is_replayed_whole(client):
    task_id = suspended(client, client.create_task("paged"))
    client.signal_task(task_id, "go")
    assert ended(client, task_id).result == 4 * 200_000
    assert [entry.attempt for entry in client.get_journal(task_id) if entry.kind == "step"] == [1] * 4


def test_a_suspension_is_no_exception_and_swallowing_it_changes_nothing(client):
    task_id = suspended(client, client.create_task("swallowing"))
    client.signal_task(task_id, "go", "signaled")
    assert ended(client, task_id).result == "signaled"


def test_a_wrong_name_fails_the_task_for_good(client):
    failed = ended(client, client.create_task("misnamed", max_attempts=3))
    assert (failed.state, failed.attempt) == ("failed", 1)
    assert "name: must have 1 to 128 bytes" in failed.message


def test_a_draining_worker_hands_a_function_over_at_its_next_step(tmp_path):
    flag = tmp_path / "go"
    with Server() as node:
        client = node.client
        task_id = client.create_task("relaying", str(flag))
        with running("cpp", [node]) as worker:
            eventually(lambda: client.get_task_logs(task_id), "the first step runs")
            worker_id = client.get_task(task_id).worker_id
            worker.terminate()
            eventually(lambda: client.get_worker(worker_id).status == "draining", "the worker drains")
            flag.touch()
            worker.wait(SECONDS)
        with running("cpp", [node]):
            result = ended(client, task_id).result
    assert (result["first_attempt"], result["second_attempt"]) == (1, 2)
    assert re.fullmatch(r"[0-9A-Za-z]{17}/0/second#2", result["key"])
