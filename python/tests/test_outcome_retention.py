"""Retention by outcome, with real nodes, workers and hivectl."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from cluster import Cluster
from programs import ended_task, hivectl, running
from raw_http import ask
from unprefixed import task, workflow
from waiting_for import SECONDS, eventually

from hive_orchestration import Context, Worker
from hive_orchestration.testing import Server

HOUR_MS = 3_600_000
SETTINGS = """\
queues:
  night: {retention: {completed: 1h, failed: 2h}}
schedules:
  sweep: {every: 1000h, task: {type: sweep, retention: {completed: 1s}}}
"""


@pytest.fixture(scope="module")
def node() -> Iterator[Server]:
    with Server() as server:
        yield server


def data(node: Server, *words: str) -> Any:
    return json.loads(hivectl(node, "-o", "json", *words))


def wait_for_purge(node: Server, task_id: str) -> None:
    eventually(lambda: ask(node, "GET", f"/tasks/{task_id}").status == 404, "the task is purged")


def test_a_failed_task_stays_through_a_failover_and_goes_when_its_retry_completes(tmp_path: Path) -> None:
    keys = ("--key", "request", "--unique", "order", "--unique-while", "always")
    create = ("task", "create", "--keep-failed", "30d", "--max-attempts", "1", *keys)
    command = ("--", "test", "-e", str(tmp_path / "fixed"))
    with Cluster() as cluster:
        leader = cluster.leader()
        survivor = next(one for one in cluster.nodes if one is not leader)
        data(leader, "queue", "create", "default", "--keep-completed", "1s", "--keep-failed", "1s")
        kept = data(leader, *create, *command)["task_id"]
        with running(leader, "hive-worker"):
            assert ended_task(leader, kept)["state"] == "failed"
        canceled = data(leader, "task", "create", "--type", "idle", "--keep-canceled", "1s")["task_id"]
        leader.client.cancel_task(canceled)
        leader.kill()

        wait_for_purge(survivor, canceled)
        assert data(survivor, *create, *command)["task_id"] == kept
        (tmp_path / "fixed").touch()
        with running(survivor, "hive-worker"):
            data(survivor, "task", "retry", kept)
            wait_for_purge(survivor, kept)
        assert "not_found" in hivectl(survivor, "task", "result", kept)
        assert data(survivor, *create, *command)["task_id"] != kept
        assert data(survivor, "debug", "check")["violations"] == []


def test_a_workflow_replays_the_result_of_a_child_that_has_been_purged(node: Server) -> None:
    children: list[str] = []

    @task("price", retention={"completed": "1s"})
    def price(ctx: Context) -> int:
        children.append(ctx.task_id)
        return 7

    @workflow("order")
    def order(ctx: Context) -> int:
        return int(ctx.call(price) * ctx.signal("count"))

    run = node.client.create_task("order", {})
    with Worker(tasks=[price, order], url=node.url):
        wait_for_purge(node, eventually(lambda: children, "the child runs")[0])
    data(node, "task", "signal", run, "count", "3")
    with Worker(tasks=[price, order], url=node.url):
        assert node.client.get_task(run, wait=SECONDS).result == 21
    assert len(children) == 1


def test_files_set_the_retention_of_queues_and_schedules(node: Server, tmp_path: Path) -> None:
    (tmp_path / "settings.yaml").write_text(SETTINGS)
    for change in ("created", "unchanged"):
        assert {one["change"] for one in data(node, "apply", "-f", str(tmp_path))["changes"]} == {change}
    data(node, "queue", "update", "night", "--keep-completed", "none", "--keep-canceled", "3h")
    assert "  failed 2h, canceled 3h\n" in hivectl(node, "queue", "show", "night")

    for state in ("failed", "completed"):
        [run] = node.client.trigger_schedule("sweep")
        node.client.update_task_status(run, "running")
        node.client.update_task_status(run, state)
    wait_for_purge(node, run)
    assert node.client.get_schedule("sweep").last_finished is None  # and not the older, failed run


@pytest.mark.parametrize(("times", "message"), [("{failed: 0s}", "from 1 second"), ("{done: 1h}", "unknown key")])
def test_a_file_with_a_wrong_retention_is_refused(node: Server, tmp_path: Path, times: str, message: str) -> None:
    (tmp_path / "settings.yaml").write_text(f"queues: {{night: {{retention: {times}}}}}")
    assert message in hivectl(node, "apply", "-f", str(tmp_path))


def test_a_plan_has_one_retention_which_its_rerun_keeps(node: Server, tmp_path: Path) -> None:
    file = tmp_path / "report.yaml"
    file.write_text("steps: [{name: a}]")
    brief = data(node, "plan", "submit", str(file), "--keep-completed", "1s")["plan_id"]
    data(node, "apply", "-f", str(file))
    plan = data(node, "plan", "run", "report", "--keep-completed", "1h")["plan_id"]
    assert ended_task(node, plan)["state"] == "completed"
    rerun = data(node, "plan", "rerun", plan, "--from", "a")["plan_id"]
    assert "completed 1h\n" in hivectl(node, "task", "get", rerun)
    wait_for_purge(node, brief)

    step = {"name": "a", "task": {"type": "idle", "retention": {"failed_ms": HOUR_MS}}}
    refusal = ask(node, "POST", "/plans", {"document": {"steps": [step]}})
    assert refusal.status == 400
    assert refusal.json()["field"].endswith("steps[0].task.retention")


def test_each_command_stores_the_time_of_each_outcome(node: Server, tmp_path: Path) -> None:
    def stored_by(command: str, *more: str) -> list[int]:
        answer = data(node, *command.split(), *more)
        if command.startswith("schedule"):
            holder = ask(node, "GET", "/schedules/kept").json()["schedule"]["spec"]["task"]
        elif command.startswith("queue"):
            holder = answer.get("queue", answer)
        else:
            holder = ask(node, "GET", f"/tasks/{answer.get('task_id') or answer['plan_id']}").json()["spec"]
        return [holder["retention"][f"{outcome}_ms"] // HOUR_MS for outcome in ("completed", "failed", "canceled")]

    file = tmp_path / "kept.yaml"
    file.write_text("steps: [{name: a}]")
    data(node, "apply", "-f", str(file))
    assert stored_by("plan submit --keep-completed 1h --keep-failed 2h --keep-canceled 3h", str(file)) == [1, 2, 3]
    for command in (
        "plan run kept --keep-completed 1h --keep-failed 2h --keep-canceled 3h",
        "task create --type idle --keep-completed 1h --keep-failed 2h --keep-canceled 3h",
        "queue create kept --keep-completed 1h --keep-failed 2h --keep-canceled 3h",
        "schedule create kept --every 24h --type idle --keep-completed 1h --keep-failed 2h --keep-canceled 3h",
    ):
        assert stored_by(command) == [1, 2, 3], command
    assert stored_by("queue update kept --keep-failed 5h") == [1, 5, 3]
    update = "schedule update kept --type idle --keep-completed 4h --keep-failed 5h --keep-canceled 6h"
    assert stored_by(update) == [4, 5, 6]
