"""Finding and changing tasks by their attempts and keys, over HTTP and with hivectl."""

import json
import uuid
from collections.abc import Iterator
from typing import Any

import pytest
from programs import hivectl
from raw_http import ask
from unprefixed import task
from waiting_for import SECONDS, eventually

from hive_orchestration import Context, Worker
from hive_orchestration.testing import Server


@task("flaky")
def flaky(ctx: Context) -> None:
    if ctx.attempt < 3:
        raise ConnectionError("the shop refused")


@pytest.fixture(scope="module")
def node() -> Iterator[Server]:
    with Server() as server, Worker(tasks=[flaky], url=server.url, version="v2"):
        yield server


def listed(node: Server, query: str) -> Any:
    answer = ask(node, "GET", f"/tasks?{query}")
    assert answer.status == 200, answer.content
    return answer.json()


def found(node: Server, *options: str) -> list[str]:
    return [one["id"] for one in json.loads(hivectl(node, "task", "list", "-o", "json", *options))["tasks"]]


def test_a_type_that_needs_three_attempts_shows_its_errors_and_tasks(node: Server) -> None:
    ids = [node.client.create_task("flaky", {}, backoff=0.001, labels={"case": "three"}) for _ in range(2)]
    assert [node.client.get_task(one, wait=SECONDS).status for one in ids] == ["completed"] * 2
    assert not listed(node, "label=case=three&with_error_groups")["error_groups"]
    [group] = listed(node, "label=case=three&with_error_groups&with_retried")["error_groups"]
    assert (group["count"], group["retrying"], group["recovered"]) == (2, 0, 2)

    case = ("--label", "case=three")
    assert "2 (0 retrying, 2 recovered)" in hivectl(node, "task", "failures", *case, "--with-retried")
    assert found(node, *case, "--error-group", group["id"], "--with-retried") == ids
    assert " RAN " in hivectl(node, "task", "list", *case, "--slowest")
    for option, fitting, other in [
        ("--error-contains", "connectionerror", "timeout"),
        ("--ran-on-version", "v2", "v1"),
        ("--min-failures", "2", "3"),
    ]:
        assert found(node, *case, option, fitting) == ids
        assert hivectl(node, "task", "purge", *case, option, fitting, "--dry-run") == "2 would be purged\n"
        assert hivectl(node, "task", "purge", option, other) == "0 purged\n"


def test_one_bulk_move_starts_exactly_the_tasks_steps_and_items_that_wait_for_a_retry(node: Server) -> None:
    spec = {"type": "flaky", "payload": {}, "retry": {"backoff_initial_ms": 3_600_000}}
    later = node.client.create_task("flaky", {}, delay=3600)
    for path, body in [
        ("/tasks", spec),
        ("/tasks", {**spec, "fan_out": {"items": [{}, {}]}}),
        ("/plans", {"document": {"steps": [{"name": "a", "task": spec}]}}),
    ]:
        answer = ask(node, "POST", path, body)
        assert answer.status == 201, answer.content
    eventually(lambda: len(listed(node, "reason=retry_backoff")["tasks"]) == 4, "all back off")

    move = ("task", "move", "--reason", "retry_backoff", "--delay", "0s")
    assert hivectl(node, *move, "--dry-run") == "4 would be moved\n"
    assert not listed(node, "reason=retry_backoff&min_failures=2")["tasks"]
    assert hivectl(node, *move) == "4 moved\n"
    eventually(lambda: len(listed(node, "reason=retry_backoff&min_failures=2")["tasks"]) == 4, "all have run again")
    assert later in found(node, "--reason", "not_before")
    assert "--reason retry_backoff --state scheduled,blocked,queued" in hivectl(node, "bulk", "list")


def test_cancel_and_purge_select_by_state_and_keys_find_their_task(node: Server) -> None:
    later = node.client.create_task("idle", delay=3600)
    queued = hivectl(node, "task", "create", "--type", "idle", "--unique", "order/1", "--key", "request").split()[0]
    assert found(node, "--unique", "order/1") == [queued]
    assert hivectl(node, "task", "cancel", "--type", "idle", "--state", "queued") == "1 canceled\n"
    assert not listed(node, "unique_key=order%2F1")["tasks"]
    assert hivectl(node, "task", "purge", "--type", "idle", "--state", "completed,failed") == "0 purged\n"
    assert found(node, "--key", "request") == [queued]
    assert hivectl(node, "task", "purge", "--type", "idle", "--state", "canceled") == "1 purged\n"
    assert found(node, "--type", "idle") == [later]


def test_an_interrupted_entity_is_still_the_holder_of_its_key(node: Server) -> None:
    start = {"type": "cart", "unique": {"key": "cart/1", "keeps_signals": True}}
    entity = ask(node, "POST", "/signals", {"unique_key": "cart/1", "name": "add", "start": start}).json()["task_id"]
    node.client.cancel_task(entity)
    assert found(node, "--unique", "cart/1", "--state", "canceled") == [entity]


@pytest.mark.parametrize(("field", "value"), [("slowest_first", True), ("unique_key", "a"), ("idempotency_key", "a")])
def test_a_bulk_change_refuses_the_filters_of_lists(node: Server, field: str, value: object) -> None:
    change = {"action": "cancel", "filter": {"type": "none", field: value}}
    answer = ask(node, "POST", "/bulk-changes", change)
    assert (answer.status, answer.json()["field"]) == (400, f"change.filter.{field}")


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ("cancel --state queued", "must select tasks by"),
        ("cancel --reason not_before", "must select tasks by"),
        ("cancel task-0000000000001 --state queued", "not both"),
        ("list --reason backoff", "there is no reason 'backoff'"),
        ("list --slowest --limit 1001", "at most 1000"),
    ],
)
def test_hivectl_explains_a_wrong_filter(node: Server, words: str, message: str) -> None:
    assert message in hivectl(node, "task", *words.split())


@pytest.mark.parametrize(
    "command",
    [
        "task cancel --reason retry_backoff --error-contains refused --ran-on-version v2 --min-failures 1",
        "task move --delay 2h --state scheduled --error-contains refused --ran-on-version v2 --min-failures 1",
        "task reprioritize --priority 5 --state scheduled --reason retry_backoff",
        "task reprioritize --priority 5 --error-contains refused --ran-on-version v2 --min-failures 1",
        "task retry --state failed --reason handler_error",
        "task retry --error-contains refused --ran-on-version v2 --min-failures 1",
        "task purge --reason handler_error --error-contains refused --ran-on-version v2 --min-failures 1",
        "task failures --reason handler_error --error-contains refused --ran-on-version v2 --min-failures 1",
        "task list --reason retry_backoff --with-retried --error-group GROUP --unique KEY",
        "task list --key KEY",
    ],
)
def test_each_filter_of_a_command_decides_whether_a_task_is_selected(node: Server, command: str) -> None:
    case, action = uuid.uuid4().hex, command.split()[1]
    attempts = 1 if action in ("retry", "purge", "failures") else 2
    task_id = node.client.create_task(
        "flaky", {}, max_attempts=attempts, backoff=3600, labels={"case": case}, unique=case, idempotency_key=case
    )
    [group] = eventually(
        lambda: listed(node, f"label=case={case}&with_error_groups&with_retried")["error_groups"], "the task fails"
    )
    words = [*command.replace("GROUP", group["id"]).replace("KEY", case).split(), "--label", f"case={case}"]
    unfitting = {
        "--state": "canceled" if attempts == 1 else "queued",
        "--reason": "not_before",
        "--error-contains": "timeout",
        "--ran-on-version": "v1",
        "--min-failures": "2",
        "--error-group": "0" * 16,
        "--unique": "other",
        "--key": "other",
    }

    def count(arguments: list[str]) -> int:
        if action in ("list", "failures"):
            return int(task_id in json.dumps(json.loads(hivectl(node, *arguments, "-o", "json"))))
        return int(hivectl(node, *arguments, "--dry-run").split()[0])

    assert count(words) == 1
    for i, word in enumerate(words):
        if word in unfitting:
            assert count([*words[: i + 1], unfitting[word], *words[i + 2 :]]) == 0, word
    if attempts == 2:
        node.client.cancel_task(task_id)  # another test counts all tasks that wait for a retry
