"""Schedules, against a real node."""

from datetime import datetime, timedelta, timezone

import pytest

from hive_orchestration import (
    AlreadyExistsError,
    FailedPreconditionError,
    InvalidArgumentError,
    NotFoundError,
    get_event_bus,
)
from hive_orchestration.testing import Server


def test_a_schedule_makes_a_task_at_its_time(hive_server: Server) -> None:
    client = hive_server.client
    made = client.set_schedule("often", "greet", {"at": "${{ schedule.fire_time }}"}, every=1, title="hello")
    assert (made.name, made.every, len(made.next_times)) == ("often", 1.0, 10)
    for event in get_event_bus().subscribe("task.created", after="0"):
        task = client.get_task(event.task_id)
        assert (task.title, task.task_type) == ("hello", "greet")
        assert task.payload["at"] in made.next_times
        break
    known = client.get_schedule("often", next_count=2)
    assert len(known.next_times) == 2
    assert known.firings >= 1
    assert known.under_way == 1
    assert known.recent[0].task_id == task.id
    assert known.recent[0].state == "queued"


def test_cron_lines_have_a_time_zone_and_tell_of_surprises(hive_server: Server) -> None:
    made = hive_server.client.set_schedule("nightly", "backup", cron="30 2 * * *", time_zone="Europe/Berlin")
    assert made.next_times[0][11:19] in ("02:30:00", "03:00:00")
    assert len(made.notes) == 2
    assert "Europe/Berlin" in repr(made)


def test_a_schedule_can_make_a_plan(hive_server: Server) -> None:
    client = hive_server.client
    steps = [{"name": "fetch", "task_type": "a"}, {"name": "count", "task_type": "b", "needs": ["fetch"]}]
    client.set_schedule("report", plan=steps, cron=["@monthly", "@weekly"], time_zone="Asia/Kathmandu")
    (plan_id,) = client.trigger_schedule("report")
    assert client.get_execution_plan_status(plan_id).step_count == 2


def test_schedules_are_changed_paused_and_deleted(hive_server: Server) -> None:
    client = hive_server.client
    made = client.set_schedule("s", "a", every=3600, offset=60, is_new=True)
    with pytest.raises(AlreadyExistsError):
        client.set_schedule("s", "b", every=3600, is_new=True)
    changed = client.set_schedule(
        "s",
        "a",
        every=3600,
        overlap="cancel_other",
        catch_up="all",
        catch_up_window=7200,
        catch_up_max=5,
        jitter=30,
        end=datetime(2037, 1, 1, tzinfo=timezone.utc),
        max_firings=9,
        expected_revision=made.revision,
    )
    assert changed.spec["overlap"] == "cancel_other"
    assert changed.spec["end_at"].startswith("2037-01-01")
    with pytest.raises(FailedPreconditionError):
        client.set_schedule("s", "c", every=3600, expected_revision=made.revision)
    assert client.pause_schedule("s", message="holidays").is_paused
    assert client.get_schedule("s").next_times == []
    assert client.get_schedule("s").pause_text == "holidays"
    assert client.resume_schedule("s").next_fire_at
    client.set_schedule("t", "a", every=60)
    assert [one.name for one in client.list_schedules(limit=5)] == ["s", "t"]
    now = datetime.now(timezone.utc)
    assert len(client.trigger_schedule("t", after=now - timedelta(minutes=10), before=now)) == 10
    client.delete_schedule("s")
    with pytest.raises(NotFoundError):
        client.get_schedule("s")


def test_what_is_wrong_with_a_schedule_is_told_by_its_field(hive_server: Server) -> None:
    with pytest.raises(InvalidArgumentError) as refused:
        hive_server.client.set_schedule("s", "a", cron="61 * * * *")
    assert refused.value.field == "cron[0]"
    assert "0 to 59" in str(refused.value)
