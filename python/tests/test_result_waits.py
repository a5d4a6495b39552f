"""A wait for a task's result is a read that waits at the leader, without an event subscription."""

import asyncio
import http.client
import json
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from typing import Any

import pytest
from api_document import API
from cluster import Cluster
from raw_http import ask, port_of
from unprefixed import new_app
from waiting_for import SECONDS

from hive_orchestration.testing import Server


def create(node: Server, count: int = 1) -> list[str]:
    return [item["task_id"] for item in ask(node, "POST", "/tasks", [{"type": "nobody"}] * count).json()["items"]]


def complete(node: Server, task: str, result: object) -> None:
    for update in ({"state": "running"}, {"state": "completed", "result": result}):
        answer = ask(node, "PATCH", f"/tasks/{task}", update)
        assert answer.status == 200, answer.content


@contextmanager
def waiting(node: Server, tasks: list[str]) -> Iterator[http.client.HTTPConnection]:
    """Begins a wait. A short wait follows it, so that the first has normally reached the leader."""
    with closing(http.client.HTTPConnection("127.0.0.1", port_of(node.url), timeout=60)) as connection:
        connection.request("POST", f"{API}/tasks/wait?wait=10m", json.dumps({"task_ids": tasks, "with_result": True}))
        assert ask(node, "POST", "/tasks/wait?wait=20ms", {"task_ids": tasks}).json() == {"items": []}
        yield connection


def results_of(connection: http.client.HTTPConnection) -> dict[str, Any]:
    return {
        item["task"]["id"]: item["task"]["result"]["payload"] for item in json.load(connection.getresponse())["items"]
    }


def subscribers(node: Server) -> int:
    return int(ask(node, "GET", "/status").json()["subscribers"])


def test_waiters_for_many_tasks_need_no_subscription(hive_server: Server) -> None:
    tasks = create(hive_server, 1000)
    with ExitStack() as stack:
        waits = [stack.enter_context(waiting(hive_server, tasks[start:])) for start in range(0, 1000, 50)]
        assert subscribers(hive_server) == 0
        complete(hive_server, tasks[-1], 7)
        assert [results_of(one) for one in waits] == [{tasks[-1]: 7}] * len(waits)


def test_results_that_exceed_one_message_arrive_whole(hive_server: Server) -> None:
    results = {task: str(number) * 1_000_000 for number, task in enumerate(create(hive_server, 8))}
    for task, result in results.items():
        complete(hive_server, task, result)
    items = ask(hive_server, "POST", "/tasks/wait", {"task_ids": list(results), "with_result": True}).json()["items"]
    assert [(item["task"]["id"], item["task"]["result"]["payload"]) for item in items] == list(results.items())


def test_the_field_of_the_waiting_read_is_not_part_of_the_api(hive_server: Server) -> None:
    (task,) = create(hive_server)
    assert ask(hive_server, "POST", "/tasks/wait", {"task_ids": [task], "await_end_ms": 1}).status == 400
    assert ask(hive_server, "GET", f"/tasks/{task}?await_end_ms=1").status == 400


@pytest.mark.parametrize("ending", ["kill", "stop"])
def test_a_wait_at_a_follower_outlasts_the_leader(ending: str) -> None:
    with Cluster() as cluster:
        leader = cluster.leader()
        follower = next(node for node in cluster.nodes if node is not leader)
        (task,) = create(follower)
        with waiting(follower, [task]) as wait:
            getattr(leader, ending)()
            complete(follower, task, "late")
            assert results_of(wait) == {task: "late"}


def test_coroutines_that_share_polls_get_their_results_after_a_failover() -> None:
    with Cluster() as cluster:
        leader = cluster.leader()
        followers = [node for node in cluster.nodes if node is not leader]
        app = new_app("shop", url=[node.url for node in (leader, *followers)])
        square = app.task("square")(lambda number: number**2)

        async def main() -> list[int]:
            handles = await square.map_async(range(40))  # more than a client has polls
            results = asyncio.gather(*handles)
            await asyncio.to_thread(complete, leader, handles[0].task_id, 0)
            await handles[0]  # so the polls have begun at the leader
            leader.kill()
            for number, handle in enumerate(handles[1:], 1):
                await asyncio.to_thread(complete, followers[0], handle.task_id, number**2)
            return await asyncio.wait_for(results, SECONDS)

        assert asyncio.run(main()) == [number**2 for number in range(40)]
