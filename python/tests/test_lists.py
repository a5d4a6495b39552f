"""Lists that are narrowed down, and changes that expect a revision."""

from datetime import datetime, timedelta, timezone
from typing import Any, Callable

import pytest

from hive_orchestration import FailedPreconditionError
from hive_orchestration.testing import Server

HOUR = timedelta(hours=1)


def test_tasks_are_found_by_title_and_time_and_counted(hive_server: Server) -> None:
    client = hive_server.client
    begin = datetime.now(timezone.utc) - timedelta(seconds=1)
    ended = client.create_task("a", title="Monthly report")
    client.cancel_task(ended)
    waiting = client.create_task("a", title="Daily report")
    found = client.list_tasks(title_contains="REPORT", created_after=begin, limit=1, with_counts=True)
    assert [task.id for task in found] == [ended]
    assert (found.counts.total, found.counts.by_state["queued"], found.counts.is_at_least) == (2, 1, False)
    assert [task.id for task in client.list_tasks(finished_after=HOUR)] == [ended]
    assert client.list_tasks(finished_before="1h") == []
    assert client.list_tasks(created_before=begin) == []
    assert client.list_tasks(title_contains="daily")[0].id == waiting


def test_tasks_are_found_by_part_of_a_label_value(hive_server: Server) -> None:
    client = hive_server.client
    wanted = client.create_task("a", labels={"team": "Shop=1", "env": "prod"})
    client.create_task("a", labels={"shop": "other", "env": "prod"})
    found = client.list_tasks(label_contains="shop=", labels={"env": "prod"}, with_counts=True)
    assert ([task.id for task in found], found.counts.total) == ([wanted], 1)


def test_plans_are_found_by_name_and_time(hive_server: Server) -> None:
    client = hive_server.client
    ids = [client.submit_plan({"name": name, "steps": [{"name": "a"}]}).plan_id for name in ("one", "two")]
    client.cancel_plan(ids[0])
    assert [plan.id for plan in client.list_plans(oldest_first=True, created_after=HOUR)] == ids
    assert [plan.id for plan in client.list_plans(name_contains="TW")] == ids[1:]
    assert [plan.id for plan in client.list_plans(finished_after=HOUR)] == ids[:1]
    assert client.list_plans(created_before=HOUR) == []
    assert client.list_plans(finished_before=HOUR) == []


def test_a_change_that_expects_a_revision_is_made_only_if_nothing_has_changed(hive_server: Server) -> None:
    client = hive_server.client

    def check(present: Callable[[], Any], change: Callable[[str], object]) -> None:
        before = present().revision
        with pytest.raises(FailedPreconditionError) as refusal:
            change("1")
        assert refusal.value.field == "expected_revision"
        assert present().revision == before
        change(before)

    task = client.create_task("a")

    def shown() -> Any:
        return client.get_task(task)

    check(shown, lambda revision: client.update_task_status(task, "running", expected_revision=revision))
    check(shown, lambda revision: client.cancel_task(task, expected_revision=revision))
    check(shown, lambda revision: client.retry_task(task, expected_revision=revision))
    client.cancel_task(task)
    check(shown, lambda revision: client.delete_task(task, expected_revision=revision))

    plan = client.submit_plan([{"name": "a"}]).plan_id

    def status() -> Any:
        return client.get_execution_plan_status(plan)

    check(status, lambda revision: client.pause_plan(plan, expected_revision=revision))
    check(status, lambda revision: client.resume_plan(plan, expected_revision=revision))
    check(status, lambda revision: client.cancel_plan(plan, expected_revision=revision))
    check(status, lambda revision: client.retry_plan(plan, expected_revision=revision))

    client.register_worker("w")
    check(lambda: client.get_worker("w"), lambda revision: client.unregister_worker("w", expected_revision=revision))
