"""The capability changes no result of an agent, and loses or repeats no effect of a tool."""

import asyncio
import json
import threading
import time
import uuid
from dataclasses import dataclass

import pytest
from pydantic import BaseModel, Field
from pydantic_ai import Agent, AgentRunError, BinaryContent, CustomEvent, ModelRetry, RunContext, Tool, ToolReturn
from pydantic_ai.capabilities import ModelFallback
from pydantic_ai.exceptions import ContentFilterError, ModelHTTPError
from pydantic_ai.messages import ImageUrl, ModelResponse, TextPart
from pydantic_ai.models.fallback import FallbackModel
from pydantic_ai.models.function import FunctionModel
from pydantic_ai.models.test import TestModel
from pydantic_ai.toolsets import DynamicToolset, FunctionToolset
from run_length import long_case
from scripted_agents import SECONDS, Script, agent_of, asking, result_of, running, stream_of, tool_results
from unprefixed import workflow
from waiting_for import eventually

from hive_orchestration import (
    Context,
    RequestRejectedError,
    TaskCanceledError,
    TaskError,
    TaskFailedError,
    Worker,
    current_context,
    get_client,
    get_task,
)
from hive_orchestration.durable.drivers.places import in_step
from hive_orchestration.pydantic_ai import HiveDurability

pytestmark = pytest.mark.usefixtures("node")


def calling(tool, *, is_dynamic=False, **options):
    """An agent that calls the tool once, and repeats its result."""
    toolset = FunctionToolset([tool], id="tools")
    toolsets = [DynamicToolset(lambda _: toolset, id="dynamic") if is_dynamic else toolset]
    model = Script([(tool.__name__, {})], tool_results).model
    return Agent(model, name="agent", toolsets=toolsets, capabilities=[HiveDurability(**options)])


def cancel_and_undo(agent, started, effects):
    """Returns the outcome of the tool's step."""

    async def guarded(ctx: Context):
        try:
            await agent.run("go")
        finally:
            with ctx.shield():
                await ctx.step("undo", lambda: effects.append("undone"))

    with running(guarded, replay_always=False) as run:
        assert started.wait(SECONDS)
        run.cancel()
        with pytest.raises(TaskCanceledError):
            run.result(timeout=SECONDS)
    return next(entry.outcome for entry in run.journal() if "call_tool" in entry.name)


@pytest.mark.parametrize("is_dynamic", [False, long_case(True)])
@pytest.mark.parametrize(("notices", "outcome"), [(False, "completed"), (True, "canceled")])
def test_a_cancel_waits_for_a_plain_tool(is_dynamic, notices, outcome):
    started, effects = threading.Event(), []

    def book():
        started.set()
        step = in_step.get()  # its private flag can be read without noticing the cancel
        eventually(
            lambda: current_context().is_canceled if notices else step._is_canceled, "the cancel has arrived", SECONDS
        )
        time.sleep(0.3)
        effects.append("returned")
        return "booked"

    assert cancel_and_undo(calling(book, is_dynamic=is_dynamic), started, effects) == outcome
    assert effects == ["returned", "undone"]


@pytest.mark.parametrize("is_dynamic", [long_case(False), True])
def test_a_cancel_interrupts_an_async_tool_once(is_dynamic):
    started, effects = threading.Event(), []

    async def book():
        started.set()
        try:
            await asyncio.sleep(2 * SECONDS)
        finally:
            await asyncio.sleep(0.3)
            effects.append("cleaned up")

    assert cancel_and_undo(calling(book, is_dynamic=is_dynamic), started, effects) == "canceled"
    assert effects == ["cleaned up", "undone"]


@pytest.mark.parametrize("is_dynamic", [long_case(False), True])
@pytest.mark.parametrize("is_async", [False, True])
def test_a_tool_can_emit(is_dynamic, is_async):
    def report():
        current_context().emit("halfway")

    async def report_async():
        report()

    agent = calling(report_async if is_async else report, is_dynamic=is_dynamic, tool_steps={"max_attempts": 1})
    with running(asking(agent), replay_always=False) as run:
        run.result(timeout=SECONDS)
    assert stream_of(run).count("halfway") == 1


def test_a_plain_tool_that_ends_just_after_its_timeout_is_not_repeated():
    calls = []

    def book():
        calls.append(1)
        time.sleep(0.5)
        return "booked"

    assert result_of(asking(calling(book, tool_steps={"step_timeout": 0.2}))) == '["booked"]'
    assert calls == [1]


def test_a_plain_tool_that_exits_fails_only_its_step():
    def leave():
        raise SystemExit(3)

    with pytest.raises(TaskFailedError, match=r"(?s)call_tool:leave.*SystemExit"):
        result_of(asking(calling(leave, tool_steps={"max_attempts": 1})))


def test_a_plain_tool_keeps_its_result_when_a_parallel_one_fails():
    started, is_fixed, charges = threading.Event(), [], []

    def look_up():
        assert started.wait(SECONDS)
        if not is_fixed:
            raise OSError("down")

    def charge():
        started.set()
        time.sleep(0.6)
        charges.append(1)

    script = Script([("look_up", {}), ("charge", {})], "done")
    agent = agent_of(script, look_up, charge, tool_steps={"max_attempts": 1})
    with running(asking(agent), replay_always=False) as run:
        with pytest.raises(TaskFailedError, match="down"):
            run.result(timeout=SECONDS)
        assert charges == [1]
        is_fixed.append(True)
        get_client().retry_task(run.task_id)
        assert get_task(run.task_id, wait=SECONDS).result == "done"
    assert charges == [1]


@pytest.mark.parametrize("place", ["agent", "run", "capability"])
def test_a_fallback_rejects_what_it_rejects_outside_workflows(place):
    async def stream(messages, info):
        yield "bad"

    def is_bad(response: ModelResponse) -> bool:
        return response.text == "bad"

    bad = FunctionModel(
        lambda *_: ModelResponse([TextPart("bad")], finish_reason="content_filter"), stream_function=stream
    )
    good = TestModel(custom_output_text="good")
    both = FallbackModel(bad, good, fallback_on=[is_bad, ModelHTTPError])
    models, arguments = {
        "agent": ({}, {}),
        "run": ({"both": both}, {"model": "both"}),
        "capability": ({"good": good}, {"capabilities": [ModelFallback("good", fallback_on=[ContentFilterError])]}),
    }[place]
    agent = Agent(both if place == "agent" else bad, name="agent", capabilities=[HiveDurability(models=models)])
    with running(asking(agent, **arguments)) as run:
        assert run.result(timeout=SECONDS) == "good"
    assert stream_of(run)[-1] == {"type": "text", "text": "good"}


def test_a_turn_that_exceeds_a_limit_is_rejected_and_the_conversation_stays():
    def again():
        raise ModelRetry("again")

    agents = {"hello": agent_of(Script("hi")), "loop": agent_of(Script(*[[("again", {})]] * 3), again)}

    async def say(ctx: Context, state: list, text: str) -> int:
        try:
            state.append((await agents[text].run(text)).output)
        except AgentRunError as error:
            raise TaskError(f"no answer: {error}") from error
        return len(state)

    @workflow(f"conversation-{uuid.uuid4()}")
    async def conversation(ctx: Context, state: list) -> None:
        await ctx.serve(state, {"say": say}, restart_every=1)

    ada = conversation.keyed(str(uuid.uuid4()), state=[])
    with Worker(tasks=[conversation]):
        assert ada.request("say", "hello", timeout=SECONDS) == 1
        with pytest.raises(RequestRejectedError, match="no answer"):
            ada.request("say", "loop", timeout=SECONDS)
        assert ada.request("say", "hello", timeout=SECONDS) == 2


def test_the_key_of_a_tool_call_depends_on_its_arguments():
    def refund(order: int) -> str:
        return current_context().step_key.rpartition("/")[2]

    def key_of(order):
        return result_of(asking(agent_of(Script([("refund", {"order": order})], tool_results), refund)))

    assert key_of(7) == key_of(7) != key_of(8)


class User(BaseModel):
    user_id: int = Field(alias="userId")


@pytest.mark.parametrize("wrap", [lambda value: value, ToolReturn], ids=["plain", "ToolReturn"])
def test_the_model_gets_a_tool_result_with_its_aliases_and_files(wrap):
    def shown(messages):
        part = messages[-1].parts[0]
        return json.dumps([part.model_response_str(), [(one.identifier, one.media_type) for one in part.files]])

    files = [BinaryContent(b"\xff", media_type="image/png", identifier="one"), ImageUrl("https://example.com/a.png")]
    tool = Tool(lambda: wrap([User(userId=1), *files]), name="user")
    agent = agent_of(Script([("user", {})], shown), tool)
    outside = asyncio.run(agent.run("go")).output
    assert "userId" in outside
    assert result_of(asking(agent)) == outside


def test_bytes_in_a_tools_result_reach_the_model_as_without_hive():
    def read() -> dict:
        return {"text": b"abc", "hash": [b"\xff\x00"]}

    agent = agent_of(Script([("read", {})], lambda messages: messages[-1].parts[0].model_response_str()), read)
    assert result_of(asking(agent)) == asyncio.run(agent.run("go")).output == '{"text":"YWJj","hash":["_wA="]}'


@pytest.mark.parametrize("name", ["early", "late"])
def test_a_replay_gets_a_tools_event_whose_class_is_newer_than_the_adapter(name):
    @dataclass(kw_only=True)
    class Note(CustomEvent, name=f"{name}_note"):
        text: str

    async def work(run: RunContext) -> None:
        await run.emit(Note(text=name))

    agent = agent_of(Script([("work", {})], "done"), work)

    async def listen(ctx: Context):
        async with agent.run_stream_events("go") as events:
            return [event.text async for event in events if isinstance(event, Note)]

    assert result_of(listen) == [name]
