"""Runs that a newer task or a changed schedule has made outdated, against a real node."""

from pathlib import Path

import pytest
from file_rig import Rig
from unprefixed import task, workflow
from waiting_for import SECONDS, eventually

from hive_orchestration import Client, Context, Worker
from hive_orchestration.testing import Server


@pytest.fixture
def rig(hive_server: Server, tmp_path: Path) -> Rig:
    return Rig([hive_server], tmp_path)


def ids_of(client: Client, task_type: str, status: str) -> list[str]:
    return [found.id for found in client.list_tasks(task_type=task_type, status=status)]


def assert_retry_is_refused(client: Client, task_type: str) -> None:
    change_id = client.start_bulk_change("retry", task_type=task_type)["id"]
    eventually(lambda: client.get_bulk_change(change_id).get("ended_at"), "the retry has ended")
    change = client.get_bulk_change(change_id)
    assert (change["changed"], change["refused"]) == (0, 1)
    assert "a newer task has replaced it" in change["refusals"][0]["message"]


def test_replaced_tasks_alone_do_not_fail_a_retry_by_filter(rig: Rig) -> None:
    create = ("task", "create", "--type", "sync", "--unique")
    retry = ("task", "retry", "--type", "sync")
    rig.ctl(*create, "a")
    rig.ctl("task", "cancel", rig.json(*create, "a", "--on-conflict", "restart")["task_id"])
    assert rig.ctl(*retry, "--dry-run").startswith("1 would be retried, 1 refused")
    assert rig.ctl(*retry).startswith("1 retried, 1 refused")
    assert rig.ctl(*retry).startswith("0 retried, 1 refused")

    # This task is not replaced, but another one holds its key.
    rig.ctl("task", "cancel", rig.json(*create, "b")["task_id"])
    rig.ctl(*create, "b")
    ended = rig.try_ctl(*retry)
    assert (ended.returncode, ended.stdout.splitlines()[0]) == (3, "0 retried, 2 refused")


def test_a_retry_by_filter_leaves_out_a_run_that_the_next_one_canceled(hive_server: Server, rig: Rig) -> None:
    client = hive_server.client
    client.set_schedule("sync", "sync", every=1, overlap="cancel_other", max_firings=2)
    (older,) = eventually(lambda: ids_of(client, "sync", "canceled"), "the schedule has fired twice")
    assert_retry_is_refused(client, "sync")
    rig.ctl("task", "purge", older)
    rig.check_tables()


def test_a_retry_by_filter_leaves_out_the_child_of_a_replaced_workflow(hive_server: Server, rig: Rig) -> None:
    @task("store")
    def store() -> None:
        pass

    @workflow("reprice")
    def reprice(ctx: Context) -> None:
        ctx.call(store)

    client = hive_server.client
    create = ("task", "create", "--type", "reprice", "--payload", "{}", "--unique", "price", "--on-conflict", "restart")
    with Worker(tasks=[reprice], url=hive_server.url, token=""):
        rig.ctl(*create)
        (child,) = eventually(lambda: ids_of(client, "store", "queued"), "the child waits")
        rig.ctl(*create)
        assert client.get_task(child, wait=SECONDS).status == "canceled"
        assert_retry_is_refused(client, "store")


def test_a_run_leaves_its_unique_key_to_its_replacement(hive_server: Server, rig: Rig) -> None:
    key = ("--unique", "report", "--unique-while", "always", "--unique-for", "1h")
    rig.ctl("schedule", "create", "daily", "--every", "1d", "--type", "old", *key)
    rig.ctl("schedule", "trigger", "daily")
    rig.ctl("schedule", "update", "daily", "--type", "new", *key)
    assert len(ids_of(hive_server.client, "new", "queued")) == 1
    rig.check_tables()


@pytest.mark.parametrize("task_type", ["old", "new"])
def test_a_long_backfill_follows_its_schedule_in_order(hive_server: Server, rig: Rig, task_type: str) -> None:
    days: list[str] = []

    @task(task_type, queue="night")
    def report(day: str) -> None:
        days.append(day)

    client = hive_server.client
    payload = {"day": "${{ schedule.fire_time }}"}
    client.set_schedule("daily", "old", payload, every=86_400)
    client.pause_schedule("daily")
    rig.ctl("schedule", "backfill", "daily", "--from", "2026-01-01T00:00:00Z", "--to", "2026-04-14T00:00:00Z")
    client.set_schedule("daily", task_type, payload, every=86_400, queue="night")
    with Worker(tasks=[report], url=hive_server.url, token=""):
        eventually(lambda: len(days) == 103, "all days have run")
    assert days == sorted(set(days))
    rig.check_tables()
