"""Async tasks share the worker's event loop, which also sends the reports of a lone task."""

import asyncio
import contextvars

import pytest
from unprefixed import task, workflow
from waiting_for import SECONDS

from hive_orchestration import Worker

tenant = contextvars.ContextVar("tenant", default=None)


@task
async def serve_async(name):
    inherited = tenant.get()
    tenant.set(name)
    await asyncio.sleep(0)
    return inherited


@task
def serve_plain(name):
    tenant.set(name)


@pytest.mark.parametrize("earlier", [serve_async, serve_plain], ids=["async", "plain"])
def test_an_async_task_does_not_inherit_the_context_variables_of_the_task_before(hive_server, monkeypatch, earlier):
    monkeypatch.setattr("hive_orchestration.worker.sender._ON_LOOP_SECONDS", SECONDS)  # as with a fast node
    handles = [function.submit(f"tenant-{number}") for number, function in enumerate([earlier, serve_async] * 3)]
    with Worker(tasks=[serve_async, serve_plain], slots=1):
        assert [handle.result(timeout=SECONDS) for handle in handles] == [None] * 6


def test_async_tasks_that_arrive_together_have_their_own_context_variables(hive_server):
    handles = serve_async.map(f"tenant-{number}" for number in range(8))
    with Worker(tasks=[serve_async], slots=8):
        assert [handle.result(timeout=SECONDS) for handle in handles] == [None] * 8


def test_a_call_that_is_awaited_after_its_function_has_ended_does_not_hang(hive_server):
    left = []

    @workflow
    async def leave(ctx):
        await ctx.step("first", asyncio.sleep, 0)
        left.append(ctx.signal("never"))

    @task
    async def pick_up():
        with pytest.raises(RuntimeError, match="attached to a different loop"):
            await left[0]
        return "refused"

    with Worker(tasks=[leave, pick_up]):
        leave.submit().result(timeout=SECONDS)
        assert pick_up.submit().result(timeout=SECONDS) == "refused"
