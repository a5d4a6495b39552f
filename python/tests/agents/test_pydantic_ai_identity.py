"""An agent run never gets the recorded answer of another, whether a deployment or a replay reorders them."""

import asyncio
import itertools
import json
import time
import uuid
from dataclasses import dataclass
from types import SimpleNamespace

import pytest
from pydantic_ai import Agent, BinaryContent, DeferredToolResults, InstructionPart, RunContext, Tool
from pydantic_ai.capabilities import AbstractCapability, HandleDeferredToolCalls
from pydantic_ai.messages import ImageUrl, ModelRequest, SystemPromptPart
from pydantic_ai.models.function import FunctionModel
from scripted_agents import SECONDS, Script, agent_of, result_of, running, tool_results
from unprefixed import workflow
from waiting_for import eventually

from hive_orchestration import Context, Worker, get_task
from hive_orchestration.pydantic_ai import HiveDurability, resolve_external_event

pytestmark = pytest.mark.usefixtures("node")


@dataclass
class Customer:
    name: str
    is_known: bool = False


def renamed(customer, name):
    customer.name = name
    return customer


# The arguments of a run for a customer, given the name and an object that the runs share.
DIFFERENCES = {
    "deps": lambda name, _: {"deps": Customer(name)},
    "nested deps": lambda name, _: {"deps": {"customers": [Customer(name)]}},
    "plain deps": lambda name, _: {"deps": SimpleNamespace(name=name)},
    "reused deps": lambda name, shared: {"deps": renamed(shared, name)},
    "history": lambda name, _: {"message_history": [ModelRequest.user_text_prompt(name)]},
    "system prompt": lambda name, _: {"message_history": [ModelRequest([SystemPromptPart(name)])]},
    "image": lambda name, _: {"user_prompt": ["go", ImageUrl(f"https://example.com/{name}.png")]},
    "file": lambda name, _: {"user_prompt": ["go", BinaryContent(name.encode(), media_type="image/png")]},
    "instructions": lambda name, _: {"instructions": name},
    "named instructions": lambda name, _: {"instructions": InstructionPart(name, name="customer")},
    "user": lambda name, _: {"user_id": name},
}


def deploy(old, new):
    """Runs a function until it waits for the signal "go", and continues with another. Returns the task."""
    name = f"deployed-{uuid.uuid4()}"
    with Worker(tasks=[definition := workflow(name)(old)]):
        run = definition.submit()
        run.wait_until_asked("go", timeout=SECONDS)
    run.signal("go")
    with Worker(tasks=[workflow(name)(new)]):
        eventually(lambda: (task := get_task(run.task_id)).parking or task.result, "it parks or ends", SECONDS)
    return get_task(run.task_id)


@pytest.mark.parametrize(
    ("difference", "recorded", "is_streamed"),
    [*((one, 1, False) for one in DIFFERENCES), ("deps", 2, False), ("reused deps", 2, False), ("deps", 1, True)],
)
def test_runs_that_a_deployment_reorders_park_before_an_answer_arrives(difference, recorded, is_streamed):
    script, received = Script("Dear customer"), []
    agent = agent_of(script)

    async def answer(arguments):
        if not is_streamed:
            return (await agent.run(**arguments)).output
        async with agent.run_stream(**arguments) as response:
            return await response.get_output()

    def version(*names):
        async def write(ctx: Context):
            shared = Customer("")
            for number, name in enumerate(names, 1):
                await answer({"user_prompt": "go", **DIFFERENCES[difference](name, shared)})
                received.append(name)
                if number == recorded:
                    await ctx.signal("go")
                    break
            return "ended"

        return write

    # With two recorded runs, only the second one changes, so that the first cannot hide a fault.
    new = ("ada", "bob") if recorded == 1 else ("bob", "eve")
    task = deploy(version("bob", "ada"), version(*new))
    assert "agent__model.request" in task.parking["message"]
    assert "deps_key" in task.parking["message"]
    assert (received, len(script.calls)) == (["bob"] if recorded == 1 else ["bob", "ada", "bob"], recorded)


class Manners(AbstractCapability):
    def __init__(self, text):
        self.text = text

    def get_instructions(self):
        return self.text


def test_a_deployment_may_change_the_agents_instructions_and_what_the_key_of_the_deps_leaves_out():
    script = Script("one", "two")

    def version(text):
        agent = agent_of(script, capabilities=[Manners(text)], deps_key=lambda deps: deps["name"])
        agent.system_prompt(lambda: text)

        async def talk(ctx: Context):
            deps = {"name": "ada", "password": text}
            first = await agent.run("go", deps=deps, instructions="Be brief.")
            second = await agent.run("go", deps=deps, message_history=first.all_messages())
            await ctx.signal("go")
            return second.output

        return talk

    assert (deploy(version("old"), version("new")).result, script.calls) == ("two", [0, 1])


def test_a_client_that_a_tool_changes_does_not_park_later_runs():
    def log_in(run: RunContext) -> None:
        run.deps.is_known = True

    agent = agent_of(Script([("log_in", {})], "done"), log_in)

    async def talk(ctx: Context):
        shared = SimpleNamespace(name="ada", is_known=False)
        results = await asyncio.gather(agent.run("go", deps=shared), agent.run("go", deps=shared))
        return [result.output for result in (*results, await agent.run("go", deps=shared))]

    assert result_of(talk) == ["done"] * 3


def test_branches_keep_their_results_when_a_replay_lets_another_reach_the_next_agent_first():
    replays = itertools.count()

    async def stream(messages, info):
        yield info.instructions

    first = agent_of(Script("done"))
    second = Agent(FunctionModel(stream_function=stream), name="second", capabilities=[HiveDurability()])

    async def both(ctx: Context):
        slow = "ab"[next(replays) % 2]

        async def branch(name):
            await first.run(name)
            await asyncio.to_thread(time.sleep, 0.1 if name == slow else 0)  # like an output validator
            output = (await second.run("go", instructions=lambda: name)).output
            outputs.add((name, output))

        await asyncio.gather(branch("a"), branch("b"))

    outputs = set()
    result_of(both)
    assert outputs == {("a", "a"), ("b", "b")}


def test_concurrent_runs_keep_their_resume_tokens_when_a_replay_reorders_them():
    tokens, slow = {}, ["a"]

    def hand_on(run, requests, token):
        tokens[run.deps] = token, requests.approvals[0].tool_call_id

    class Delay(AbstractCapability):
        async def after_model_request(self, ctx, *, response, **_):
            await asyncio.to_thread(time.sleep, 0.2 if ctx.deps in slow else 0)
            return response

    tool = Tool(lambda: "paid", name="pay", requires_approval=True)
    capabilities = [Delay(), HandleDeferredToolCalls(hand_on)]
    agent = agent_of(Script([("pay", {})], tool_results), tool, capabilities=capabilities)

    async def both(ctx: Context):
        return [json.loads(one.output) for one in await asyncio.gather(*(agent.run("go", deps=n) for n in "ab"))]

    with running(both) as run:
        eventually(lambda: len(tokens) == 2, "both have a token", SECONDS)
        slow[:] = ["b"]
        for name, (token, call_id) in tokens.items():
            resolve_external_event(token, DeferredToolResults(approvals={call_id: name == "a"}))
        eventually(lambda: (task := get_task(run.task_id)).parking or task.result, "it parks or ends", SECONDS)
    assert get_task(run.task_id).result == [["paid"], ["The tool call was denied."]]
