"""Task functions and their handles."""

import asyncio
import socket
import threading
import time
from typing import Any, Callable, Iterator, List

import pytest
from unprefixed import task, new_plan

from hive_orchestration import (
    Client,
    Context,
    DeadlineExceededError,
    Handle,
    InvalidArgumentError,
    NotFoundError,
    Worker,
    get_client,
    get_execution_plan_status,
    get_task,
    wait_all,
    wait_first,
    wait_first_async,
)
from hive_orchestration.testing import Server

SECONDS = 10.0


@task
def add(a: int, b: int = 1) -> int:
    return a + b


@task("slow.double")
async def double(x: int) -> int:
    await asyncio.sleep(0.001)
    return 2 * x


@task
def hang(ctx: Context, key: str) -> str:
    while not MAY_END[key].wait(0.01):
        ctx.raise_if_canceled()
    return key


MAY_END = {key: threading.Event() for key in ("a", "b")}


@task
def total(payload: Any) -> int:
    return sum(payload["numbers"] if isinstance(payload, dict) else [payload])


@pytest.fixture
def worker(hive_server: Server) -> Iterator[Worker]:
    with Worker(slots=8, tasks=[add, double, hang, total]) as working:
        yield working


def test_a_task_function_is_still_a_function() -> None:
    assert add(1, b=2) == 3
    assert asyncio.run(double(4)) == 8
    assert (add.__name__, add.task_type, double.task_type) == ("add", "add", "slow.double")


def test_calls_become_tasks_with_readable_payloads(worker: Worker) -> None:
    handle = add.submit(1, b=2)
    assert handle.result(SECONDS) == 3
    assert get_task(handle.task_id).payload == {"a": 1, "b": 2}
    with pytest.raises(TypeError, match="missing a required argument: 'a'"):
        add.submit()  # type: ignore[call-arg]


@pytest.mark.long
def test_many_calls_travel_together(worker: Worker) -> None:
    assert wait_all(add.map(range(2500)), 6 * SECONDS) == list(range(1, 2501))
    assert [handle.result(SECONDS) for handle in add.map([1, 2], [10, 20])] == [11, 22]


def test_handles_are_awaited_in_coroutines(worker: Worker) -> None:
    async def main() -> List[int]:
        handles = await asyncio.gather(*(double.submit_async(x) for x in range(300)))
        first = await wait_first_async(handles, SECONDS)
        assert first in handles
        results: List[int] = await asyncio.gather(*handles)
        return results

    assert asyncio.run(main()) == [2 * x for x in range(300)]


def test_the_first_to_end_is_found(worker: Worker) -> None:
    slow, fast = hang.submit("a"), hang.submit("b")
    with pytest.raises(DeadlineExceededError):
        wait_first([slow, fast], timeout=0.05)
    assert not slow.is_done()
    MAY_END["b"].set()
    assert wait_first([slow, fast], SECONDS) is fast
    assert fast.result() == "b"
    with pytest.raises(DeadlineExceededError, match="not finished within"):
        slow.result(timeout=0.05)
    MAY_END["a"].set()
    assert slow.result(SECONDS) == "a"
    with pytest.raises(InvalidArgumentError):
        wait_first([])


def test_results_flow_through_a_plan(worker: Worker) -> None:
    plan = new_plan("sum")
    left = plan.call(add, 1, 2)
    right = plan.call(double, 5)
    whole = plan.call(total, plan.call(add, left, b=right))
    plan.call(total, {"numbers": [left, whole, 1]})
    created = plan.submit()
    assert get_execution_plan_status(created.plan_id, wait=SECONDS).status == "completed"
    steps = {step.name: step.id for step in get_client().get_plan_steps(created.plan_id)}
    assert set(steps) == {"add", "slow.double", "add-2", "total", "total-2"}
    assert [get_task(steps[name]).result for name in ("add-2", "total", "total-2")] == [13, 13, 17]


def test_a_wait_ends_in_time_although_no_node_answers(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("hive_orchestration.transport.retries._TRY_TIMEOUT", 60)
    with socket.create_server(("127.0.0.1", 0)) as silent:  # connects, and never answers
        for port in (1, silent.getsockname()[1]):
            client = Client(f"http://127.0.0.1:{port}", timeout=60)
            handles = [Handle[int](f"task-000000000000{number}", client) for number in (1, 2)]
            waits: List[Callable[[], object]] = [
                lambda handles=handles: handles[0].result(timeout=0.3),  # type: ignore[misc]
                lambda handles=handles: wait_first(handles, timeout=0.3),  # type: ignore[misc]
                lambda handles=handles: wait_all(handles, timeout=0.3),  # type: ignore[misc]
                lambda handles=handles: asyncio.run(wait_first_async(handles, timeout=0.3)),  # type: ignore[misc]
            ]
            for wait in waits:
                began = time.monotonic()
                with pytest.raises(DeadlineExceededError):
                    wait()
                assert time.monotonic() - began < 30  # it has not waited for the client's timeout
            client.close()


def test_a_wrong_id_fails_nobody_elses_wait(worker: Worker) -> None:
    async def main() -> List[Any]:
        handles = [await add.submit_async(number) for number in range(5)]
        wrong = [Handle[int](task_id, get_client()) for task_id in ("nonsense", "task-1", "task-0000000zzzzzz")]
        results: List[Any] = await asyncio.gather(*handles[:3], *wrong, *handles[3:], return_exceptions=True)
        return results

    results = asyncio.run(main())
    assert [type(one) for one in results[3:6]] == [InvalidArgumentError, InvalidArgumentError, NotFoundError]
    assert results[:3] + results[6:] == [1, 2, 3, 4, 5]


def test_a_handle_of_any_task_can_be_made(worker: Worker) -> None:
    known = add.submit(1)
    assert Handle[int](known.task_id, get_client()).result(SECONDS) == 2
