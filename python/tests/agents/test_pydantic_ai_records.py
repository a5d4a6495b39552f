"""What an agent has decided or produced stays the same in replays and reruns."""

import asyncio
import json
import uuid
from dataclasses import dataclass, field
from datetime import datetime
from zoneinfo import ZoneInfo

import pytest
from pydantic import BaseModel, Field
from pydantic_ai import Agent, ApprovalRequired, BinaryContent, RunContext, Tool, ToolReturn
from pydantic_ai.models.function import FunctionModel
from pydantic_ai.toolsets import DynamicToolset, FunctionToolset
from scripted_agents import SECONDS, Script, agent_of, asking, result_of, running, stream_of, tool_results

from hive_orchestration import Context
from hive_orchestration.pydantic_ai import HiveDurability

pytestmark = pytest.mark.usefixtures("node")

LAST_MODEL_CALL = "agent__model.request#2"


def refunding(refunds, *orders, style="declared"):
    def refund(run: RunContext, order: str) -> str:
        if not run.tool_call_approved:
            raise ApprovalRequired
        refunds.append(order)
        return f"refunded {order}"

    tool = Tool(refund, requires_approval=style != "raised", args_validator=lambda *_, **__: None)
    toolset = FunctionToolset([tool], id="tools")
    toolsets = [DynamicToolset(lambda _: toolset, id="dynamic") if style == "dynamic" else toolset]
    model = Script([("refund", {"order": order}) for order in orders], tool_results).model
    return asking(Agent(model, name="agent", toolsets=toolsets, capabilities=[HiveDurability()]))


def answer(run, approved):
    """Approves the refunds of these orders as the stream announces them, and rejects others. Returns the results."""
    for item in run.stream(timeout=SECONDS):
        if item.kind == "value" and item.value["type"] == "approval":
            is_approved = any(f'"{order}"' in item.value["prompt"] for order in approved)
            run.approve(item.value["name"], reject=not is_approved, message="No.")
    return json.loads(run.result(timeout=SECONDS))


def last_tool_step(run):
    return max((entry for entry in run.journal() if "call_tool" in entry.name), key=lambda entry: entry.number).name


@pytest.mark.parametrize(
    ("style", "keep_approvals"), [("declared", False), ("declared", True), ("raised", False), ("dynamic", False)]
)
@pytest.mark.sampled
def test_a_rerun_keeps_the_answers_about_the_calls_that_it_keeps(style, keep_approvals):
    refunds = []
    with running(refunding(refunds, "a", "b", style=style)) as run:
        assert answer(run, "a") == ["refunded a", "No."]
        rerun = run.rerun(LAST_MODEL_CALL, keep_approvals=keep_approvals)
        assert answer(rerun, "b") == ["refunded a", "No."]
    assert refunds == ["a"]


@pytest.mark.parametrize("style", ["declared", "raised", "dynamic"])
@pytest.mark.sampled
def test_a_rerun_asks_again_before_it_repeats_a_call(style):
    refunds = []
    with running(refunding(refunds, "a", style=style)) as run:
        assert answer(run, "a") == ["refunded a"]
        rejected = run.rerun(last_tool_step(run))
        assert answer(rejected, "") == ["No."]
        assert answer(rejected.rerun(LAST_MODEL_CALL), "a") == ["No."]
        assert refunds == ["a"]
        assert answer(run.rerun(last_tool_step(run)), "a") == ["refunded a"]
        assert answer(run.rerun(last_tool_step(run), keep_approvals=True), "") == ["refunded a"]
    assert refunds == ["a", "a", "a"]


def test_a_rerun_asks_only_about_the_parallel_call_that_it_repeats():
    refunds = []
    with running(refunding(refunds, "a", "b")) as run:
        answer(run, "ab")
        rerun = run.rerun(last_tool_step(run))
        results = answer(rerun, "")
    assert (results.count("No."), sorted(refunds)) == (1, ["a", "b"])
    assert sum(entry.kind == "approval" for entry in rerun.journal()) == 1


def test_a_rerun_from_the_announcement_can_reverse_a_rejection():
    with running(refunding([], "a")) as run:
        assert answer(run, "") == ["No."]
        assert answer(run.rerun("agent__approvals"), "a") == ["refunded a"]


@dataclass(frozen=True)
class Line:
    text: str
    key: str = field(default_factory=lambda: uuid.uuid4().hex)


class Ticket(BaseModel, frozen=True):
    lines: list[Line]
    id: uuid.UUID = Field(default_factory=uuid.uuid4)
    opened: datetime = Field(default_factory=lambda: datetime.now(ZoneInfo("UTC")))


def test_generated_defaults_of_an_output_are_the_same_in_every_replay():
    script = Script([("final_result", {"lines": [{"text": "a"}, {"text": "b", "key": "given"}]})])
    agent = Agent(script.model, name="agent", output_type=Ticket, capabilities=[HiveDurability()])
    seen = []

    async def open_ticket(ctx: Context):
        seen.append((await agent.run("go")).output)
        await ctx.step("save", lambda: None)

    result_of(open_ticket)
    assert len(seen) > 1
    assert {repr(ticket) for ticket in seen} == {repr(seen[0])}
    assert seen[0].lines[1].key == "given"


def test_an_emoji_may_be_split_between_two_deltas():
    async def stream(*_):
        for delta in ("a\ud83c", "\udf1e", "b"):
            yield delta

    agent = Agent(FunctionModel(stream_function=stream), name="agent", capabilities=[HiveDurability()])
    with running(asking(agent)) as run:
        assert run.result(timeout=SECONDS) == "a\N{SUN WITH FACE}b"
    assert [value["text"] for value in stream_of(run)] == ["a", "\N{SUN WITH FACE}", "b"]


@pytest.mark.parametrize(
    "wrap", [lambda data: data, lambda data: ToolReturn([data, BinaryContent(b"a", media_type="a/b")])]
)
def test_a_dict_that_resembles_a_file_stays_a_dict(wrap):
    def shown(messages):
        part = messages[-1].parts[0]
        return json.dumps([part.model_response_str(), len(part.files)])

    data = {"kind": "binary", "data": "abcd", "media_type": "text/plain", "size": 3}
    agent = agent_of(Script([("read", {})], shown), Tool(lambda: wrap(data), name="read"))
    assert result_of(asking(agent)) == asyncio.run(agent.run("go")).output
