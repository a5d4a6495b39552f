"""What the options of workers and of task functions do, against a real node."""

import asyncio
import json
import threading
import urllib.request
from typing import List

import pytest
from lossy_proxy import LossyProxy
from unprefixed import new_app, task

from hive_orchestration import (
    Context,
    DeadlineExceededError,
    Handle,
    TaskCanceledError,
    Worker,
    create_task,
    get_client,
)
from hive_orchestration.testing import Server

SECONDS = 10.0


def test_a_worker_is_seen_as_it_was_made(hive_server: Server) -> None:
    token = (hive_server.folder / "data" / "token").read_text().strip()
    with LossyProxy(hive_server.url) as proxy:
        app = new_app(worker_name="w", role="trainer", labels={"zone": "a"}, slots=2, url=proxy.url, token=token)

        @app.task(prefix=False)
        def see() -> List[str]:
            return [task.id for task in get_client().list_tasks(worker_id=get_client().get_worker("w").id)]

        with app:
            assert app.wait_active(SECONDS)
            known = get_client().get_worker("w")
            assert (known.role, known.labels, known.slots, known.task_types) == ("trainer", {"zone": "a"}, 2, ["see"])
            handle = see.submit()
            assert handle.result(SECONDS) == [handle.task_id]
        assert f"\r\nAuthorization: Bearer {token}\r\n".encode() in proxy.heard


def test_a_task_goes_to_a_worker_with_the_labels_that_it_asks_for(hive_server: Server) -> None:
    def make(zone: str) -> Worker:
        app = new_app(worker_name=zone, labels={"zone": zone}, slots=4)

        @app.task("where", prefix=False)
        def where() -> str:
            return zone

        return app

    with make("a"), make("b"):
        ids = [create_task("where", worker_selector={"zone": zone}) for zone in "abba"]
        assert [Handle[str](task_id, get_client()).result(SECONDS) for task_id in ids] == list("abba")


@pytest.mark.parametrize("way", ["drain_timeout", "stop"])
def test_what_runs_too_long_is_canceled_when_the_worker_ends(way: str, hive_server: Server) -> None:
    app = new_app(drain_timeout=0.1 if way == "drain_timeout" else 60)
    begun = threading.Event()
    canceled: List[bool] = []

    @app.task
    def endless(ctx: Context) -> None:
        begun.set()
        canceled.append(ctx.canceled.wait(SECONDS))
        ctx.raise_if_canceled()

    app.start()
    handle = endless.submit()
    assert begun.wait(SECONDS)
    if way == "stop":
        app.stop()
    else:
        app.drain()
    assert app.wait(SECONDS)
    assert canceled == [True]
    assert not handle.is_done()  # another worker shall do it


@pytest.mark.long
def test_without_prefetch_a_worker_holds_no_more_than_its_slots(hive_server: Server) -> None:
    app = new_app(slots=2, prefetch_max=0)

    @app.task(prefix=False)
    def short() -> None: ...

    @app.task(prefix=False)
    def count_held() -> int:
        return len(get_client().list_tasks(status="running"))

    calls = [{"task_type": "short"}] * 30 + [{"task_type": "count_held"}]
    with app:
        ids = get_client().create_tasks(calls * 10)
        held = [Handle[int](task_id, get_client()).result(SECONDS) for task_id in ids[30::31]]
    assert set(held) <= {1, 2}


def test_a_log_keeps_both_streams(hive_server: Server) -> None:
    app = new_app()

    @app.task
    def speak(ctx: Context) -> None:
        ctx.log("told")
        ctx.log("warned", stream="stderr")

    with app:
        handle = speak.submit()
        handle.result(SECONDS)
    request = urllib.request.Request(
        f"{hive_server.url}/api/v1/tasks/{handle.task_id}/logs", headers={"Accept": "application/json"}
    )
    with urllib.request.urlopen(request, timeout=SECONDS) as answer:
        chunks = json.load(answer)["chunks"]
    assert [(chunk["stream"], chunk["data"]) for chunk in chunks] == [("stdout", "told\n"), ("stderr", "warned\n")]


def test_a_function_that_does_not_heed_cancel_is_given_up_after_the_grace(hive_server: Server) -> None:
    app = new_app()
    begun, may_end = threading.Event(), threading.Event()

    @app.task
    def deaf() -> None:
        begun.set()
        may_end.wait(SECONDS)

    with app:
        handle = deaf.submit()
        assert begun.wait(SECONDS)
        get_client().cancel_task(handle.task_id, grace=0.1)
        with pytest.raises(TaskCanceledError):
            handle.result(SECONDS)
        assert not may_end.is_set()
        may_end.set()


def test_calls_of_coroutines_have_the_same_options(hive_server: Server) -> None:
    may_end = threading.Event()

    @task
    def patient(number: int) -> int:
        may_end.wait(SECONDS)
        return number

    async def main() -> List[int]:
        handles = await patient.map_async([1, 2, 3])
        with pytest.raises(DeadlineExceededError, match="did not finish within"):
            await handles[0].result_async(timeout=0.05)
        with pytest.raises(DeadlineExceededError):
            await handles[0].result_async(timeout=0)
        may_end.set()
        results: List[int] = await asyncio.gather(*handles)
        assert await patient.handle(handles[0].task_id).result_async(timeout=0) == 1
        return results

    with Worker(slots=3, tasks=[patient]):
        assert asyncio.run(main()) == [1, 2, 3]
