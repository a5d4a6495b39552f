"""What the keywords of the calls do, against a real node."""

import asyncio
import json
import os
import socket
import time
from pathlib import Path
from typing import Any, Callable, List

import pytest
from unprefixed import new_plan
from lossy_proxy import LossyProxy
from raw_http import ask

from hive_orchestration import (
    Client,
    EventBus,
    FailedPreconditionError,
    Id,
    NotFoundError,
    PlanCreated,
    ResourceExhaustedError,
    UnavailableError,
    WorkflowEvent,
    create_task,
    delete_task,
    get_event_bus,
    get_task,
    get_worker,
    unregister_worker,
)
from hive_orchestration.messages.exchange import change, once
from hive_orchestration.testing import Server, find_program
from hive_orchestration.transport.settings import read_settings

SECONDS = 10.0


# ---- clients


def test_the_token_is_shown_with_every_call(
    hive_server: Server, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    given, in_file, in_variable = (
        ask(hive_server, "POST", "/tokens", {"name": name, "role": "submitter"}).json()["secret"] for name in "abc"
    )
    (tmp_path / "token").write_text(in_file + "\n")

    def heard_from(make: Callable[[str], Client]) -> bytes:
        with LossyProxy(hive_server.url) as proxy:
            client = make(proxy.url)
            client.create_task("a")
            asyncio.run(_created(client))
            client.close()
            assert proxy.heard.count(b"POST /api/v1/tasks ") == 2
            return proxy.heard

    assert b"uthorization" not in heard_from(Client)
    assert heard_from(lambda url: Client(url, token=given)).count(f"Authorization: Bearer {given}\r\n".encode()) == 2
    monkeypatch.setenv("HIVE_CLIENT_TOKEN_FILE", str(tmp_path / "token"))
    assert heard_from(Client).count(f"Authorization: Bearer {in_file}\r\n".encode()) == 2
    monkeypatch.setenv("HIVE_TOKEN", in_variable)
    assert heard_from(Client).count(f"Authorization: Bearer {in_variable}\r\n".encode()) == 2
    monkeypatch.delenv("HIVE_TOKEN")
    monkeypatch.setenv("HIVE_CLIENT_TOKEN_FILE", str(tmp_path / "missing"))
    with pytest.raises(ValueError, match=r"HIVE_CLIENT_TOKEN_FILE"):
        read_settings()


async def _created(client: Client) -> Id:
    return await client.create_task("a")


def test_a_call_ends_within_its_timeout() -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:  # connects, and never answers
        client = Client(f"http://127.0.0.1:{silent.getsockname()[1]}", timeout=0.3)
        calls: List[Callable[[], Any]] = [lambda: client.create_task("a"), lambda: asyncio.run(_created(client))]
        for call in calls:
            began = time.monotonic()
            with pytest.raises(UnavailableError):
                call()
            assert time.monotonic() - began >= 0.2
        client.close()


def test_proxies_of_the_environment_are_not_for_nodes(hive_server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HTTP_PROXY", "http://127.0.0.1:1")
    monkeypatch.setenv("http_proxy", "http://127.0.0.1:1")
    client = Client(hive_server.url)
    assert client.create_task("a")
    assert asyncio.run(_created(client))
    client.close()


# ---- tasks


def test_a_task_fails_when_its_whole_time_is_over(hive_server: Server) -> None:
    task = get_task(create_task("nobody does it", total_timeout=0.2), wait=SECONDS)
    assert (task.status, task.reason) == ("failed", "total_timeout")


def test_lists_hold_what_matches_and_no_more(hive_server: Server) -> None:
    client = hive_server.client
    first, second, third = (client.create_task(task_type) for task_type in ("a", "b", "a"))
    plan_id = client.submit_plan([{"name": "x", "task_type": "a"}]).plan_id
    step = client.get_plan_steps(plan_id)[0].id

    assert [task.id for task in client.list_tasks(plan_id=plan_id)] == [step]
    assert [task.id for task in client.list_tasks(task_type="a", newest_first=True)] == [step, third, first]
    client.update_task_status(second, "running")
    assert [task.id for task in client.list_tasks(status="running", task_type="b")] == [second]
    assert [task.id for task in client.get_tasks_by_status("queued", task_type="a", limit=2)] == [first, third]
    assert [task.id for task in client.get_pending_tasks(task_type="a", limit=1)] == [first]


def test_a_task_driven_by_hand_tells_what_it_was_told(hive_server: Server) -> None:
    client = hive_server.client
    task_id = client.create_task("a")
    assert client.update_task_status(task_id, "running").attempt == 1
    client.update_task_status(task_id, progress=0.25, message="a quarter")
    task = client.get_task(task_id)
    assert (task.progress, task.progress_message) == (0.25, "a quarter")
    with pytest.raises(FailedPreconditionError):
        client.update_task_status(task_id, "completed", attempt=2)
    client.update_task_status(task_id, "completed", metadata={"score": 7}, attempt=1)
    assert client.get_task(task_id).result == {"score": 7}


def test_a_deleted_task_is_gone(hive_server: Server) -> None:
    task_id = create_task("a")
    hive_server.client.cancel_task(task_id)
    delete_task(task_id)
    assert get_task(task_id) is None


# ---- plans


def test_a_plan_is_made_once_for_a_key(hive_server: Server) -> None:
    client = hive_server.client
    parent = client.create_task("parent")
    steps = [{"name": "a"}]
    submits: List[Callable[[], PlanCreated]] = [
        lambda: client.submit_plan(steps, idempotency_key="one"),
        lambda: client.create_planned_subtasks_from_plan(parent, steps, idempotency_key="two"),
    ]
    for submit in submits:
        first, again = submit(), submit()
        assert (first.is_replay, again.is_replay, again.plan_id) == (False, True, first.plan_id)
    assert len(client.list_plans()) == 2


def test_a_plan_ends_at_its_deadline(hive_server: Server) -> None:
    client = hive_server.client
    plan = new_plan("late", deadline=0.2)
    plan.step("never", "nobody does it")
    assert plan.document()["deadline_ms"] == 200
    parent = client.create_task("parent")
    assert plan.submit(parent, client=client).plan_id == parent
    ended = client.get_execution_plan_status(parent, wait=SECONDS)
    assert ended.status == "failed"
    assert "deadline" in ended.message


# ---- workers that are registered by hand


def test_a_registered_worker_is_known_by_id_and_name(hive_server: Server) -> None:
    client = hive_server.client
    worker_id = client.register_worker("w", "trainer", ["python"], labels={"zone": "a"}, slots=3)
    client.register_worker("other", "tester")
    for key in ("w", worker_id):
        known = get_worker(key)
        assert (known.id, known.role, known.labels, known.slots) == (worker_id, "trainer", {"zone": "a"}, 3)
    assert [worker.id for worker in client.get_active_workers(role="trainer")] == [worker_id]
    assert client.update_worker_heartbeat("w", status="draining").status == "draining"
    assert get_worker("w").status == "draining"
    unregister_worker("w")
    assert [worker.name for worker in client.get_active_workers()] == ["other"]
    assert client.get_cluster()["members"] == []


@pytest.mark.long
def test_a_node_holds_ten_thousand_sessions_of_workers_and_says_when_it_is_full() -> None:
    async def open_sessions(client: Client, numbers: range) -> None:
        def session(number: int) -> Any:
            spec = {"name": f"w{number}", "incarnation": number, "task_types": ["a"]}
            return client.run(once(change("POST", "/sessions", spec, is_repeatable=True)))

        await asyncio.gather(*map(session, numbers))

    patience = {"HIVE_WORKERS_GRACE_MS": "600000", "HIVE_WORKERS_HEARTBEAT_INTERVAL_MS": "60000"}
    with Server(environment=patience) as server:
        client = Client(server.url, timeout=300)
        for first in range(0, 10_000, 1000):
            asyncio.run(open_sessions(client, range(first, first + 1000)))
        assert len(client.get_active_workers()) == 10_000
        with pytest.raises(ResourceExhaustedError, match="this node has reached its limit of 10000 sessions"):
            asyncio.run(open_sessions(Client(server.url, timeout=0.5), range(10_000, 10_001)))
        client.close()


# ---- events


def test_events_are_chosen_by_plan_and_by_worker(hive_server: Server) -> None:
    client = hive_server.client
    plan_ids = [client.submit_plan([{"name": "a"}]).plan_id for _ in range(2)]
    workers = [client.register_worker(name) for name in ("first", "second")]
    bus = get_event_bus()
    for plan_id in plan_ids:
        bus.publish(WorkflowEvent(plan_id, "reviewed"))
    for event in bus.subscribe("workflow.reviewed", after="0", workflow_id=plan_ids[1]):
        assert event.workflow_id == plan_ids[1]
        break
    for event in EventBus(client).subscribe(after="0", worker_id=workers[1]):
        assert (event.event_type, event.worker_id) == ("worker.registered", workers[1])
        break


# ---- nodes for tests


def test_a_server_takes_arguments_and_keeps_its_data_over_a_stop() -> None:
    assert os.access(find_program(), os.X_OK)
    with Server(["--set", "tasks.payload_bytes_max=1024"]) as server:
        with pytest.raises(ValueError, match="payload"):
            server.client.create_task("a", "x" * 2000)
        task_id = server.client.create_task("a")
        url = server.url
        server.stop()
        assert "stopping signal=15" in server.log()
        server.start()
        assert (server.url, server.client.get_task(task_id).status) == (url, "queued")
        with pytest.raises(NotFoundError):
            server.client.get_worker("nobody")
        assert json.loads((server.folder / "data" / "ports.json").read_text())["http"] == int(url.rpartition(":")[2])
