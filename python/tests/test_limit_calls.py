"""Limits and queues, against a real node and real workers."""

import json
import threading
import time
from typing import Any, List, Mapping

import pytest
from programs import hivectl
from unprefixed import new_app
from waiting_for import eventually

from hive_orchestration import (
    AlreadyExistsError,
    FailedPreconditionError,
    InvalidArgumentError,
    NotFoundError,
    ResourceExhaustedError,
    TaskError,
)
from hive_orchestration.testing import Server


def test_a_limit_lets_so_many_run_and_tells_who_they_are(hive_server: Server) -> None:
    client = hive_server.client
    made = client.set_limit("api", max_running=2, rate=(1000, 1), burst=1000, keys={"acme": {"max_running": 1}})
    assert (made["max_running"], made["rate"]["count"], made["keys"][0]["key"]) == (2, 1000, "acme")
    lock = threading.Lock()
    running: List[str] = []
    most = {"acme": 0, "other": 0}

    app = new_app(worker_name="w", slots=16, url=hive_server.url)

    @app.task("call", prefix=False)
    def call(key: str) -> None:
        with lock:
            running.append(key)
            most[key] = max(most[key], running.count(key))
        eventually(lambda: most["other"] >= 2, "two tasks have run together")
        time.sleep(0.02)
        with lock:
            running.remove(key)

    ids = [client.create_task("call", {"key": key}, limits=[f"api:{key}"]) for key in ("acme", "other") * 20]
    with app:
        for task_id in ids:
            assert client.get_task(task_id, wait=20).status == "completed"
    assert most == {"acme": 1, "other": 2}
    assert client.get_limit("api")["limit"]["is_set"]
    client.delete_limit("api")
    with pytest.raises(NotFoundError):
        client.delete_limit("api")


def test_units_that_can_never_fit_are_refused(hive_server: Server) -> None:
    hive_server.client.set_limit("gpu", max_running=2)
    with pytest.raises(InvalidArgumentError) as refused:
        hive_server.client.create_task("train", limits=[{"name": "gpu", "units": 3}])
    assert refused.value.field == "limits[0].units"
    with pytest.raises(InvalidArgumentError) as text:
        hive_server.client.create_task("train", limits="gpu")
    assert text.value.next_step == "write ['gpu']"


def test_a_hold_keeps_a_key_from_starting(hive_server: Server) -> None:
    client = hive_server.client
    client.hold_limit("api", "acme", seconds=60, message="429")
    held = client.create_task("call", limits=["api:acme"])
    assert "is held until" in client.explain_task(held).summary
    (limit,) = client.list_limits()
    assert (limit["limit"]["name"], limit.get("is_set", False), limit["waiting"]) == ("api", False, 1)
    client.hold_limit("api", "acme", seconds=0)
    assert "is held until" not in client.explain_task(held).summary


def test_a_function_that_was_told_to_come_back_later_lets_others_of_its_key_wait(hive_server: Server) -> None:
    client = hive_server.client
    app = new_app(worker_name="w", slots=1, url=hive_server.url)

    @app.task("call", prefix=False)
    def call() -> None:
        raise TaskError("429 Too Many Requests", is_retryable=False, hold_limits=60)

    with app:
        first = client.create_task("call", limits=["api"])
        assert client.get_task(first, wait=20).status == "failed"
        second = client.create_task("call", limits=["api"])
        assert "429 Too Many Requests" in client.explain_task(second).summary


def test_a_worker_takes_tasks_of_its_queues_unless_they_are_paused(hive_server: Server) -> None:
    client = hive_server.client
    assert client.set_queue("night", max_running=5, rate=(10, 1), burst=2)["max_running"] == 5
    assert client.pause_queue("night", "backup")["is_paused"]
    task_id = client.create_task("call", queue="night")
    app = new_app(worker_name="w", queues=["night"], url=hive_server.url)
    app.task("call", prefix=False)(lambda: None)
    with app:
        other = client.create_task("call")
        queues = {one["queue"]["name"]: one for one in client.list_queues()}
        assert (queues["night"]["waiting"], queues["default"]["waiting"]) == (1, 1)
        assert client.get_task(task_id, wait=0.2).status == "queued"
        client.resume_queue("night", message="done")
        assert client.get_task(task_id, wait=20).status == "completed"
        assert client.get_task(other).status == "queued"
    client.delete_queue("night")
    with pytest.raises(NotFoundError):
        client.delete_queue("night")


def test_a_customer_with_few_tasks_takes_turns_with_one_that_has_many(hive_server: Server) -> None:
    client = hive_server.client
    order: List[str] = []
    app = new_app(worker_name="w", slots=1, url=hive_server.url)

    @app.task("call", prefix=False)
    def call(key: str) -> None:
        order.append(key)

    ids = [client.create_task("call", {"key": "large"}, fair_key="large") for _ in range(20)]
    ids += [client.create_task("call", {"key": "small"}, fair_key="small", fair_weight=2) for _ in range(4)]
    with app:
        for task_id in ids:
            assert client.get_task(task_id, wait=20).status == "completed"
    assert len(order) == 24
    assert order[:10].count("small") == 4


def test_there_is_one_task_of_a_unique_key(hive_server: Server) -> None:
    client = hive_server.client
    first = client.create_task("call", unique="report")
    assert client.create_task("call", unique="report") == first
    with pytest.raises(AlreadyExistsError):
        client.create_task("call", unique={"key": "report", "on_conflict": "reject"})
    client.cancel_task(first)
    assert client.create_task("call", unique="report") != first


def test_a_task_that_waits_gets_another_place(hive_server: Server) -> None:
    client = hive_server.client
    task_id = client.create_task("call")
    revision = client.get_task(task_id).revision
    assert client.move_task(task_id, queue="night", priority=4, delay=60, expected_revision=revision).state == "scheduled"
    (moved,) = client.list_tasks(queue="night")
    assert (moved.id, moved.priority) == (task_id, 4)
    assert client.move_task(task_id, delay=0).state == "queued"
    client.cancel_task(task_id)
    with pytest.raises(FailedPreconditionError):
        client.move_task(task_id, priority=1)


def test_what_is_held_starts_nothing(hive_server: Server) -> None:
    client = hive_server.client
    assert client.create_hold("type:call", "a bad release")["reason"] == "a bad release"
    task_id = client.create_task("call", labels={"team": "web"})
    assert "a bad release" in client.explain_task(task_id).summary
    client.create_hold("label:team=web")
    client.pause_queue("night")
    assert [hold["name"] for hold in client.list_holds()] == ["label:team=web", "queue:night", "type:call"]
    assert client.release_hold("type:call", message="mended")["name"] == "type:call"
    assert "team=web are held" in client.explain_task(task_id).summary
    client.release_hold("label:team=web")
    assert "held" not in client.explain_task(task_id).summary
    with pytest.raises(InvalidArgumentError) as wrong:
        client.create_hold("call")
    assert wrong.value.field == "name"


def test_a_queue_says_what_its_tasks_do_not(hive_server: Server) -> None:
    client = hive_server.client
    made = client.set_queue(
        "night",
        aging=60,
        max_attempts=7,
        backoff=2,
        queue_timeout=300,
        run_timeout=100,
        total_timeout=900,
    )
    assert made["aging_ms"] == 60_000
    assert (made["retry"]["max_attempts"], made["retry"]["backoff_initial_ms"]) == (7, 2000)
    assert made["timeouts"] == {"queue_ms": 300_000, "run_ms": 100_000, "total_ms": 900_000}


def test_a_limit_has_a_total_for_all_its_keys(hive_server: Server) -> None:
    client = hive_server.client
    assert client.set_limit("api", max_running=2, total=3)["total"] == 3
    with pytest.raises(InvalidArgumentError) as refused:
        client.create_task("call", limits=["api:a=2", "api:b=2"])
    assert "which allows 3 in total" in str(refused.value)


def test_a_plan_waits_for_its_limits(hive_server: Server) -> None:
    client = hive_server.client
    client.set_limit("deploy", max_running=1)
    steps = [{"name": "a", "task_type": "call"}]
    first = client.submit_plan(steps, limits=["deploy"])
    second = client.submit_plan({"steps": steps, "limits": [{"name": "deploy"}]})
    assert client.get_execution_plan_status(second.plan_id).status == "waiting"
    client.cancel_plan(first.plan_id)
    assert client.get_execution_plan_status(second.plan_id).status == "running"


def test_many_tasks_are_changed_at_once(hive_server: Server) -> None:
    client = hive_server.client
    for number in range(20):
        client.create_task("call", queue="night", labels={"team": "web" if number % 2 else "data"}, title="made up")

    def end_of(change_id: int) -> Mapping[str, Any]:
        until = time.monotonic() + 20
        while "ended_at" not in (change := client.get_bulk_change(change_id)):
            assert time.monotonic() < until
            time.sleep(0.01)
        return change

    tried = client.start_bulk_change("cancel", task_type="call", labels={"team": "web"}, is_dry_run=True)
    assert end_of(tried["id"])["changed"] == 10
    moved = client.start_bulk_change("move", queue="night", to_queue="day", priority=4, delay=60, created_after="1h")
    assert end_of(moved["id"])["changed"] == 20
    assert len(client.list_tasks(queue="day", status="pending")) == 20
    slow = client.start_bulk_change(
        "cancel", queue="day", title_contains="made", status="pending", message="why", grace=1, rate=1, created_before="0s"
    )
    assert client.stop_bulk_change(slow["id"])["is_stopped"]
    assert [change["id"] for change in client.list_bulk_changes()] == [slow["id"], moved["id"], tried["id"]]
    plan = client.submit_plan([{"name": "a", "task_type": "other"}])
    assert end_of(client.start_bulk_change("cancel", plan_id=plan.plan_id)["id"])["changed"] == 1
    purged = client.start_bulk_change("purge", queue="day", finished_after="1h", finished_before="1h")
    assert end_of(purged["id"])["changed"] == 0
    with pytest.raises(InvalidArgumentError) as wide:
        client.start_bulk_change("purge")
    assert "must select tasks" in str(wide.value)
    with pytest.raises(NotFoundError):
        client.get_bulk_change(999)


def test_a_full_queue_refuses_tasks(hive_server: Server) -> None:
    client = hive_server.client
    assert client.set_queue("night", max_queued=1, weight=3)["weight"] == 3
    client.create_task("call", queue="night")
    with pytest.raises(ResourceExhaustedError) as full:
        client.create_task("call", queue="night")
    assert full.value.field == "queue"


def test_there_is_one_plan_of_a_unique_key(hive_server: Server) -> None:
    client = hive_server.client
    steps = [{"name": "a", "task_type": "call"}]
    first = client.submit_plan(steps, unique="deploy")
    assert client.submit_plan(steps, unique="deploy").plan_id == first.plan_id
    with pytest.raises(AlreadyExistsError):
        client.submit_plan(steps, unique={"key": "deploy", "on_conflict": "reject"})


def test_small_tasks_do_not_starve_a_large_one(hive_server: Server) -> None:
    client = hive_server.client
    assert client.set_limit("gpu", max_running=2, reserve_after=0.2)["reserve_after_ms"] == 200
    app = new_app(worker_name="w", slots=4, url=hive_server.url)

    @app.task("render", prefix=False)
    def render(seconds: float) -> None:
        time.sleep(seconds)

    # The first one shifts the two slots against each other, so that both units are never free by chance.
    small = [client.create_task("render", {"seconds": 0.4 if i else 0.2}, limits=["gpu"]) for i in range(100)]
    with app:
        assert client.get_task(small[0], wait=20).status == "completed"
        large = client.create_task("render", {"seconds": 0}, limits=["gpu=2"], priority=1)
        assert client.get_task(large, wait=15).status == "completed"
        assert client.get_task(small[-1]).status == "queued"
    client.delete_limit("gpu")


def test_a_key_that_loses_a_setting_warns(hive_server: Server, caplog: pytest.LogCaptureFixture) -> None:
    both = {"max_running": 3, "rate": (1, 1)}
    hive_server.client.set_limit("api", **both, keys={"whole": both, "exempt": {}})
    hive_server.client.set_limit("db", max_running=3, keys={"a": {"max_running": 5}})
    assert not caplog.text
    hive_server.client.set_limit("api", **both, keys={"a": {"max_running": 5}, "b": {"rate": (9, 1)}})
    assert "key a has no rate, key b has no max_running" in caplog.text
    assert "drops keys.exempt" in caplog.text
    command = ("-o", "json", "limit", "set", "db")
    assert "key a has no rate," in json.loads(hivectl(hive_server, *command, "--rate", "1/1s"))["advice"][0]
    assert "advice" not in json.loads(hivectl(hive_server, *command, "--key", "a", "--rate", "2/1s"))
    (advice,) = json.loads(hivectl(hive_server, *command, "--key", "b", "--rate", "2/1s"))["advice"]
    assert "key b has no max_running," in advice
