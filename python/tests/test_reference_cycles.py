"""Finished attempts are freed by reference counting. The garbage collector would stop the whole worker for them."""

import gc
import weakref
from collections.abc import Iterator
from typing import Any

import pytest
from unprefixed import new_app
from waiting_for import SECONDS

from hive_orchestration import Context, Suspended
from hive_orchestration.testing import Server


@pytest.fixture
def no_collector() -> Iterator[None]:
    gc.disable()
    yield
    gc.set_debug(0)
    gc.garbage.clear()
    gc.enable()


@pytest.mark.usefixtures("no_collector")
def test_finished_attempts_leave_nothing_for_the_garbage_collector(hive_server: Server) -> None:
    app = new_app("cycles", url=hive_server.url, token="", slots=1)  # with one slot, every wait suspends
    parts: weakref.WeakSet[Any] = weakref.WeakSet()

    def watch(ctx: Any) -> None:
        """Every other part of a workflow's attempt refers to its context or its machine."""
        parts.update([ctx._latest(), ctx._durable.replayer.machine])

    @app.task
    def job(ctx: Context) -> None:
        parts.add(ctx)

    @app.workflow
    def plain(ctx: Context) -> None:
        ctx.step("first", str)
        watch(ctx)
        ctx.sleep("pause", 0.05)
        ctx.step("last", str)

    @app.workflow
    async def on_loop(ctx: Context) -> None:
        await ctx.step("first", str)
        watch(ctx)
        await ctx.sleep("pause", 0.05)
        await ctx.step("last", str)

    async def count(ctx: Context, _state: dict[str, int], _value: None) -> None:
        watch(ctx)

    @app.workflow
    async def entity(ctx: Context, state: dict[str, int]) -> None:
        await ctx.serve(state, {"count": count}, restart_every=3)

    with app:
        for _ in range(6):
            entity.keyed("one", state={}).request("count", None, timeout=SECONDS)
        for run in [function.submit() for function in (plain, on_loop, job)]:
            run.result(SECONDS)
    remaining = set(map(id, parts))  # the worker may still hold its latest attempts
    gc.set_debug(gc.DEBUG_SAVEALL)
    gc.collect()
    assert [type(one).__name__ for one in gc.garbage if id(one) in remaining] == []


def test_a_handle_that_outlives_its_attempt_makes_no_call(hive_server: Server) -> None:
    app = new_app("outlived", url=hive_server.url, token="")
    handles: list[Any] = []

    @app.task
    def child() -> None:
        pass

    @app.workflow
    def parent(ctx: Context) -> None:
        handles.append(ctx.start(child))
        handles[-1].result()

    with app:
        for _ in range(2):  # the worker may still hold its latest attempt
            parent.submit().result(SECONDS)
    gc.collect()
    with pytest.raises(Suspended):
        handles[0].id()
    with pytest.raises(Suspended):
        handles[0].signal("late")
