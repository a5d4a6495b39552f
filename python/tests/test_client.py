"""The client against a real node."""

import asyncio
import os
import subprocess
import sys
import threading
from typing import Any, Callable, List

import pytest
from lossy_proxy import LossyProxy

from hive_orchestration import (
    AlreadyExistsError,
    Client,
    EventBus,
    FailedPreconditionError,
    InvalidArgumentError,
    TaskEvent,
    UnavailableError,
    get_client,
)
from hive_orchestration.testing import Server

UNKNOWN = "task-0000000zzzzzz"


def test_tasks_have_all_that_they_were_given(hive_server: Server) -> None:
    client = hive_server.client
    task_id = client.create_task(
        "train",
        {"epochs": 3},
        title="Train it",
        priority=-7,
        required_capabilities=["gpu"],
        labels={"team": "a=b"},
        max_attempts=5,
        delay=3600,
        run_timeout=1.5,
    )
    task = client.get_task(task_id)
    assert (task.title, task.priority, task.required_capabilities) == ("Train it", -7, ["gpu"])
    assert (task.payload, task.labels, task.state, task.status) == (
        {"epochs": 3},
        {"team": "a=b"},
        "scheduled",
        "pending",
    )
    assert [found.id for found in client.list_tasks(labels={"team": "a=b"})] == [task_id]
    assert client.list_tasks(labels={"team": "other"}) == []
    assert client.explain_task(task_id).state == "scheduled"
    client.cancel_task(task_id, "not needed")
    assert client.get_task(task_id).message == "not needed"
    client.retry_task(task_id)
    assert client.get_task(task_id, wait=0.05).status in ("pending", "queued")


@pytest.mark.long
def test_lists_go_on_where_they_ended(hive_server: Server) -> None:
    client = hive_server.client
    ids = client.create_tasks({"task_type": "a", "payload": number} for number in range(1500))
    assert len(set(ids)) == 1500
    assert [task.id for task in client.get_queued_tasks(task_type="a", limit=5000)] == ids
    first = client.list_tasks(task_type="a", limit=1200)
    assert len(first) == 1200
    rest = client.list_tasks(task_type="a", page_token=first.next_page_token)
    assert [task.id for task in first + rest] == ids
    assert rest.next_page_token == ""


def test_creates_at_the_same_time_share_requests(hive_server: Server) -> None:
    client = hive_server.client

    async def many() -> List[str]:
        return list(await asyncio.gather(*(client.create_task("async", number) for number in range(2000))))

    assert len(set(asyncio.run(many()))) == 2000
    found: List[str] = []
    threads = [threading.Thread(target=lambda: found.append(client.create_task("thread"))) for _ in range(50)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert len(set(found)) == 50


def test_a_refused_create_does_not_spoil_its_neighbours(hive_server: Server) -> None:
    client = hive_server.client

    async def mixed() -> List[Any]:
        wrong: Any = {"labels": 5}
        calls = [client.create_task("a"), client.create_task("x" * 200), client.create_task("a", priority=wrong)]
        return list(await asyncio.gather(*calls, client.create_task("a"), return_exceptions=True))

    first, too_long, no_number, last = asyncio.run(mixed())
    assert isinstance(too_long, InvalidArgumentError)
    assert isinstance(no_number, InvalidArgumentError)
    assert client.get_task(first).status == client.get_task(last).status == "queued"


def test_an_idempotency_key_creates_once(hive_server: Server) -> None:
    client = hive_server.client
    first = client.create_task("a", {"x": 1}, idempotency_key="order-17")
    assert client.create_task("a", {"x": 1}, idempotency_key="order-17") == first
    with pytest.raises(AlreadyExistsError):
        client.create_task("a", {"x": 2}, idempotency_key="order-17")


def test_a_create_whose_answer_was_lost_is_done_once(hive_server: Server) -> None:
    with LossyProxy(hive_server.url) as proxy:
        client = Client(proxy.url)
        proxy.lose_answers(2)
        task_id = client.create_task("a")
        assert proxy.lost == 2
        proxy.lose_answers(1)
        other = asyncio.run(_awaited(lambda: client.create_task("a")))
        assert [task.id for task in client.list_tasks()] == [task_id, other]
        client.close()


def test_an_update_whose_answer_was_lost_is_found_to_be_done(hive_server: Server) -> None:
    with LossyProxy(hive_server.url) as proxy:
        client = Client(proxy.url)
        task_id = client.create_task("a")
        for status in ("running", "completed"):
            proxy.lose_answers(1)
            assert client.update_task_status(task_id, status).is_replay
            with pytest.raises(FailedPreconditionError):
                client.update_task_status(task_id, status)  # somebody else's, as far as this call knows
        client.close()


def test_what_would_be_done_twice_is_not_repeated(hive_server: Server) -> None:
    with LossyProxy(hive_server.url) as proxy:
        client = Client(proxy.url)
        task_id = client.create_task("a")
        proxy.lose_answers(1)
        with pytest.raises(UnavailableError, match="lost the connection"):
            EventBus(client).publish(TaskEvent(task_id, "mine"))
        events = EventBus(hive_server.client).get_events("task.mine")
        assert [event.task_id for event in events] == [task_id]
        client.close()


def test_a_node_that_is_down_is_told_after_the_timeout() -> None:
    client = Client("http://127.0.0.1:1", timeout=0.2)
    with pytest.raises(UnavailableError, match="is a node running at HIVE_URL"):
        client.get_task(UNKNOWN)
    with pytest.raises(UnavailableError, match="is a node running at HIVE_URL"):
        asyncio.run(_awaited(lambda: client.get_task(UNKNOWN)))


def test_the_next_node_is_asked_when_one_is_down(hive_server: Server) -> None:
    client = Client(f"http://127.0.0.1:1,{hive_server.url}")
    assert client.get_task(client.create_task("a")).task_type == "a"
    client.close()


def test_a_client_can_block_where_a_loop_runs(hive_server: Server) -> None:
    async def main() -> str:
        client = Client(hive_server.url, is_blocking=True)
        task_id = client.create_task("a")
        assert isinstance(task_id, str)
        client.close()
        return task_id

    assert hive_server.client.get_task(asyncio.run(main())).status == "queued"


@pytest.mark.skipif(not hasattr(os, "fork"), reason="there is no fork")
@pytest.mark.long
def test_a_forked_process_has_connections_of_its_own(hive_server: Server) -> None:
    client = hive_server.client
    client.create_task("parent")
    child = os.fork()
    if child == 0:
        for _ in range(100):
            client.create_task("child")
        os._exit(0)
    for _ in range(100):
        client.create_task("parent")
    assert os.waitpid(child, 0)[1] == 0
    assert [len(client.list_tasks(task_type=name)) for name in ("parent", "child")] == [101, 100]


@pytest.mark.skipif(not hasattr(os, "getuid") or os.getuid() != 0, reason="only root can be somebody else")
def test_another_user_shows_the_token_of_the_node(hive_server: Server) -> None:
    token_file = hive_server.folder / "data" / "token"

    def as_nobody(program: str, token: str) -> "subprocess.CompletedProcess[str]":
        environment = {"HIVE_URL": hive_server.url, "HIVE_TOKEN": token, "PYTHONPATH": os.pathsep.join(sys.path)}
        arguments = [sys.executable, "-c", f"import hive_orchestration as hive; {program}"]
        return subprocess.run(arguments, user="nobody", env=environment, capture_output=True, text=True, check=False)

    try:
        can_run = as_nobody("", "").returncode == 0
    except PermissionError:
        can_run = False
    if not can_run:
        pytest.skip("nobody may not run this Python, or not read this package")
    told = [as_nobody("hive.create_task('a')", token).stderr for token in ("", "wrong", token_file.read_text())]
    assert ["PermissionDeniedError" in text for text in told] == [True, True, False]
    assert told[2] == ""


async def _awaited(call: Callable[[], Any]) -> Any:
    return await call()


def test_a_forgotten_await_is_named() -> None:
    async def main() -> None:
        client = Client()
        forgotten = client.create_task("a")
        try:
            with pytest.raises(InvalidArgumentError, match="await the call that returned it"):
                await client.get_task(forgotten)
        finally:
            forgotten.close()  # type: ignore[attr-defined]

    asyncio.run(main())


def test_a_call_that_waits_for_a_node_says_so(
    caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("hive_orchestration.transport.retries._WARN_AFTER", 0)
    client = Client("http://127.0.0.1:1", timeout=2)
    with pytest.raises(UnavailableError):
        client.get_task(UNKNOWN)
    assert [record.levelname for record in caplog.records] == ["WARNING"]  # once, however often it is tried
    assert "no connection to http://127.0.0.1:1" in caplog.text


def test_only_the_fixture_makes_its_node_the_default(hive_server: Server) -> None:
    with Server() as other:
        assert other.client.settings.urls == (other.url,)
        assert (os.environ["HIVE_URL"], get_client().settings.urls) == (hive_server.url, (hive_server.url,))
