"""``current_context().emit`` in the tasks that Pydantic AI and LangGraph start inside a step."""

import asyncio
from typing import TypedDict

import pytest
from langgraph.graph import START, StateGraph
from pydantic_ai import Agent
from scripted_agents import SECONDS, Script, agent_of, asking, running, stream_of

from hive_orchestration import Context, FailedPreconditionError, current_context

pytestmark = pytest.mark.usefixtures("node")


async def soon() -> None:
    current_context().emit("soon")


def plain() -> None:
    current_context().emit("plain")


def inner_agent():
    return Agent(Script([("soon", {}), ("plain", {})], "done").model, tools=[soon, plain])


def emitted_by(function):
    with running(function) as run:
        run.result(timeout=SECONDS)
        return sorted(value for value in stream_of(run) if isinstance(value, str))


def in_step(function):
    async def call(ctx: Context):
        await ctx.step("all", function, max_attempts=1)

    return call


async def delegate() -> None:
    await inner_agent().run("go")


def test_the_tools_of_an_agent_inside_a_step_or_a_tool_can_emit():
    outer = agent_of(Script([("delegate", {})], "done"), delegate)
    assert emitted_by(asking(outer)) == emitted_by(in_step(delegate)) == ["plain", "soon"]


class State(TypedDict):
    text: str


def test_a_parallel_node_can_emit_while_the_graphs_reader_is_busy():
    async def read():
        is_busy, has_emitted = asyncio.Event(), asyncio.Event()

        async def fast(state):
            current_context().emit("fast")

        async def slow(state):
            await is_busy.wait()
            try:
                current_context().emit("slow")
            finally:
                has_emitted.set()

        graph = StateGraph(State).add_node(fast).add_node(slow).add_edge(START, "fast").add_edge(START, "slow")
        async for _ in graph.compile().astream({"text": ""}):
            is_busy.set()
            await has_emitted.wait()

    assert emitted_by(in_step(read)) == ["fast", "slow"]


def test_an_agent_in_a_task_that_runs_may_share_cannot_emit():
    async def start():
        has_ended = asyncio.Event()
        shared = asyncio.ensure_future(delegate())
        shared.add_done_callback(lambda _: has_ended.set())
        await has_ended.wait()
        assert isinstance(shared.exception(), (FailedPreconditionError, ExceptionGroup))

    assert emitted_by(in_step(start)) == []
