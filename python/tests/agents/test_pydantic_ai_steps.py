"""An agent's model calls and tool calls as steps. Unless a test says otherwise, it replays after every entry."""

import asyncio
import itertools
import json
import threading
import time
import uuid
from typing import Annotated

import pytest
from pydantic import Field
from pydantic_ai import Agent, ModelRetry, RunContext, Tool, UsageLimits, UserError
from pydantic_ai.capabilities import ModelFallback
from pydantic_ai.exceptions import (
    ModelAPIError,
    ModelAuthenticationError,
    ModelHTTPError,
    ModelRateLimitError,
    UsageLimitExceeded,
)
from pydantic_ai.messages import ModelMessagesTypeAdapter, ModelResponse, TextPart
from pydantic_ai.models.function import FunctionModel
from pydantic_ai.models.test import TestModel
from pydantic_ai.toolsets import AbstractToolset, DynamicToolset, FunctionToolset
from scripted_agents import SECONDS, Script, agent_of, asking, result_of, running, stream_of, tool_results
from unprefixed import task, workflow
from waiting_for import eventually

from hive_orchestration import (
    Context,
    InvalidArgumentError,
    StepFailed,
    TaskCanceledError,
    TaskFailedError,
    Worker,
    current_context,
    get_client,
    get_task,
)
from hive_orchestration.pydantic_ai import HiveDurability

pytestmark = pytest.mark.usefixtures("node")


def text(words):
    return {"type": "text", "text": words}


def called_directly(function):
    with Context():
        return asyncio.run(workflow("direct")(function)())


def test_each_call_is_one_step_and_tokens_reach_the_stream():
    script, looked_up = Script([("look_up", {"city": "Oslo"})], "It\nrains"), []

    def look_up(city: str) -> str:
        looked_up.append((city, bool(current_context().step_key)))
        return "rain"

    with running(asking(agent_of(script, look_up))) as run:
        assert run.result(timeout=SECONDS) == "It\nrains"
    assert (script.calls, looked_up) == ([0, 1], [("Oslo", True)])
    assert [entry.name for entry in run.journal()] == [
        "agent__model.request",
        "agent__function_toolset__<agent>.call_tool:look_up.eca3e9bba642",
        "agent__model.request#2",
    ]
    assert stream_of(run) == [{"type": "tool", "tool": "look_up"}, text("It\n"), text("rains")]


def test_the_tokens_of_a_failed_try_are_retracted():
    tries = itertools.count()

    async def stream(messages, info):
        yield "Hello"
        if next(tries) == 0:
            raise ModelAPIError("test", "the connection was lost")
        yield " there"

    agent = Agent(FunctionModel(stream_function=stream), name="agent", capabilities=[HiveDurability()])
    with running(asking(agent)) as run:
        assert run.result(timeout=SECONDS) == "Hello there"
    assert [item.kind for item in run.stream()] == ["value", "discard", "value", "value"]
    assert stream_of(run) == [text("Hello"), text(" there")]


@pytest.mark.parametrize("stream", [True, False])
def test_a_model_without_streaming_emits_its_long_text_in_pieces(stream):
    answer = "\N{GRINNING FACE}" * 20_000
    model = FunctionModel(lambda *_: ModelResponse(parts=[TextPart(answer)]))
    with running(asking(Agent(model, name="agent", capabilities=[HiveDurability(stream=stream)]))) as run:
        assert run.result(timeout=SECONDS) == answer
    assert "".join(item["text"] for item in stream_of(run)) == (answer if stream else "")


def test_parallel_tool_calls_overlap_and_keep_their_own_results():
    script, all_started = Script([("echo", {"word": word}) for word in "abc"], tool_results), threading.Barrier(3)

    def echo(word: str, nonce: Annotated[str, Field(default_factory=lambda: str(uuid.uuid4()))]) -> str:
        all_started.wait(SECONDS)
        return word

    assert json.loads(result_of(asking(agent_of(script, echo)))) == ["a", "b", "c"]


def test_concurrent_runs_with_one_prompt_keep_their_own_results_when_a_replay_reorders_them():
    replays = itertools.count()

    async def stream(messages, info):
        yield info.instructions

    agent = Agent(FunctionModel(stream_function=stream), name="agent", capabilities=[HiveDurability()])

    @agent.instructions
    def instructions(run: RunContext) -> str:
        name, seconds = run.deps
        time.sleep(seconds)  # on a thread
        return name

    async def both(ctx: Context):
        slow = "ab"[next(replays) % 2]

        async def twice(name):
            seconds = 0.05 if name == slow else 0
            return [(await agent.run("go", deps=(f"{name}{turn}", seconds))).output for turn in (1, 2)]

        return await asyncio.gather(twice("a"), twice("b"))

    assert result_of(both) == [["a1", "a2"], ["b1", "b2"]]


def test_model_retry_goes_to_the_model_and_is_not_a_failed_try():
    script, calls = Script([("pick", {"number": 1})], [("pick", {"number": 2})], tool_results), []

    def pick(number: int) -> int:
        calls.append(number)
        if number == 1:
            raise ModelRetry("pick another")
        return number

    assert result_of(asking(agent_of(script, pick))) == "[2]"
    assert calls == [1, 2]


def test_a_tool_is_retried_by_its_own_options_with_one_key_and_keeps_a_listed_error():
    keys = []

    class SoldOutError(Exception):
        pass

    async def buy() -> None:
        keys.append(current_context().step_key)
        raise SoldOutError("tea")

    tool = Tool(buy, metadata={"hive": {"max_attempts": 4}})
    agent = agent_of(Script([("buy", {})]), tool, tool_steps={"max_attempts": 2}, raises=[SoldOutError])

    async def shop(ctx: Context):
        try:
            await agent.run("go")
        except SoldOutError as failure:
            return failure.args

    assert result_of(shop) == ["tea"]
    assert (len(keys), len(set(keys))) == (4, 1)


def failing_model(error, times):
    def fail(_):
        times.append(time.monotonic())
        raise error

    return Script(fail, fail, fail)


def catching(agent):
    async def ask(ctx: Context):
        try:
            await agent.run("go")
        except ModelHTTPError as failure:
            return [failure.status_code, failure.body, isinstance(failure, ModelRateLimitError)]

    return ask


def test_a_rate_limit_waits_as_long_as_it_asks_and_keeps_its_class():
    error = ModelHTTPError.for_category(ModelRateLimitError, status_code=429, model_name="m", body={"a": 1})
    error.retry_after, times = 0.5, []
    agent = agent_of(failing_model(error, times), model_steps={"max_attempts": 2})
    assert result_of(catching(agent)) == [429, {"a": 1}, True]
    assert len(times) == 2
    assert times[1] - times[0] >= 0.45


def test_a_rejected_request_is_not_retried_and_a_retry_of_the_run_continues_there():
    is_fixed, effects = [], []

    def answer(_):
        if not is_fixed:
            raise ModelHTTPError.for_category(ModelAuthenticationError, status_code=401, model_name="m")
        return "done"

    def act() -> None:
        effects.append(1)

    script = Script([("act", {})], answer)
    with running(asking(agent_of(script, act))) as run:
        with pytest.raises(TaskFailedError, match="401"):
            run.result(timeout=SECONDS)
        assert script.calls == [0, 1]
        is_fixed.append(True)
        get_client().retry_task(run.task_id)
        assert get_task(run.task_id, wait=SECONDS).result == "done"
    assert (script.calls, effects) == ([0, 1, 1], [1])


def test_the_usage_of_agents_inside_parallel_tools_counts_once_in_every_replay():
    helper = Agent(TestModel(), name="helper", capabilities=[HiveDurability()])

    async def delegate(run: RunContext) -> str:
        return (await helper.run("help", usage=run.usage)).output

    def agent():
        return agent_of(Script([("delegate", {}), ("delegate", {})], "done"), delegate)

    durable = agent()

    async def count(ctx: Context):
        usage = (await durable.run("go")).usage
        return [usage.requests, usage.tool_calls]

    with running(count) as run:
        assert run.result(timeout=SECONDS) == [4, 2]
    assert [item for item in stream_of(run) if item["type"] == "text"] == [text("done")]
    with pytest.raises(TaskFailedError, match="request_limit of 3"):
        result_of(asking(agent(), usage_limits=UsageLimits(request_limit=3)), no_retry_on=[UsageLimitExceeded])


def test_a_history_is_the_same_in_every_replay_and_can_be_a_steps_argument():
    unavailable = failing_model(ModelAPIError("m", "down"), [])
    backup, histories = Script([("now", {})], "one", "two"), []
    options = {"models": {"backup": backup.model}, "model_steps": {"max_attempts": 1}}

    def now() -> float:
        return time.time()

    agent = agent_of(unavailable, now, capabilities=[ModelFallback("backup")], **options)
    agent.system_prompt(lambda: "Be brief.")

    async def talk(ctx: Context):
        first = await agent.run("go")
        second = await agent.run("again", message_history=first.all_messages())
        histories.append(second.all_messages_json().decode())
        return await ctx.step("save", len, histories[-1]), len(second.new_messages())

    assert result_of(talk) == [len(histories[0]), 2]
    assert len(histories) > 1
    assert len(set(histories)) == 1
    times = [message["timestamp"] for message in json.loads(histories[0])]
    assert times == sorted(times)


def test_instructions_that_change_between_replays_do_not_park_the_run():
    agent = agent_of(Script([("nothing", {})], "done"), Tool(lambda: None, name="nothing"))
    agent.instructions(lambda: f"It is {time.time()}.")
    assert result_of(asking(agent)) == "done"


def test_a_changed_prompt_parks_the_run_before_any_new_call():
    script, prompts = Script("done"), itertools.count()
    agent = agent_of(script)

    async def ask(ctx: Context):
        await agent.run(f"prompt {next(prompts)}")
        await ctx.sleep("pause", 0)

    with running(ask) as run:
        assert "agent__model.request" in eventually(lambda: get_task(run.task_id).parking, "it is parked")["message"]
    assert len(script.calls) <= 1


def test_a_conversation_continues_across_restarts_with_new_run_ids():
    agent = agent_of(Script("one", "two", "three"))

    async def talk(ctx: Context, history: str = "[]"):
        result = await agent.run("go", message_history=ModelMessagesTypeAdapter.validate_json(history))
        if result.output != "three":
            ctx.restart(history=result.all_messages_json().decode())
        return [len({getattr(one, name) for one in result.all_messages()}) for name in ("run_id", "conversation_id")]

    assert result_of(talk) == [3, 1]


def test_a_history_may_exceed_the_size_of_a_result():
    script = Script(*[[("read", {})]] * 4, lambda messages: str(len(str(messages)) > 2_000_000))
    agent = agent_of(script, Tool(lambda: "x" * 600_000, name="read"))
    assert result_of(asking(agent), replay_always=False) == "True"


@pytest.mark.parametrize(
    ("result", "problem"), [("x" * 1_100_000, "1048576|1 MiB"), (object(), "as JSON")], ids=["large", "object"]
)
def test_a_result_that_cannot_be_recorded_fails_its_step_at_once(result, problem):
    calls = []

    def read():
        calls.append(1)
        return result

    with pytest.raises(TaskFailedError, match=f"(?s)call_tool:read.*({problem})"):
        result_of(asking(agent_of(Script([("read", {})]), read)))
    assert calls == [1]


def test_a_step_timeout_and_a_cancel_interrupt_a_model_call():
    started, interrupted = threading.Semaphore(0), []

    async def stream(messages, info):
        yield "Hm"
        started.release()
        try:
            await asyncio.sleep(SECONDS)
        finally:
            interrupted.append(1)

    def agent(**options):
        return Agent(FunctionModel(stream_function=stream), name="agent", capabilities=[HiveDurability(**options)])

    with running(asking(agent()), replay_always=False) as run:
        assert started.acquire(timeout=SECONDS)
        run.cancel()
        with pytest.raises(TaskCanceledError):
            run.result(timeout=SECONDS)
    assert (interrupted, stream_of(run)) == ([1], [])
    with pytest.raises(TaskFailedError, match="StepTimeout"):
        result_of(asking(agent(model_steps={"step_timeout": 0.05, "max_attempts": 1})))


def test_a_tool_outside_steps_can_wait_and_call_children():
    @task
    def square(number: int) -> int:
        return number * number

    async def compute(number: int) -> int:
        await current_context().sleep("pause", 0.01)
        return await current_context().call(square, number)

    script = Script([("compute", {"number": 2}), ("compute", {"number": 3})], tool_results)
    with Worker(tasks=[square]):
        assert result_of(asking(agent_of(script, Tool(compute, durable=False)))) == "[4, 9]"


def test_run_stream_and_long_names_work():
    script = Script([("nothing", {})], "done")
    agent = agent_of(script, Tool(lambda: None, name="nothing"), name="#" + "\N{SNOWMAN}" * 100)

    async def ask(ctx: Context):
        async with agent.run_stream("go") as response:
            return await response.get_output()

    assert (result_of(ask), script.calls) == ("done", [0, 1])


def test_a_plain_workflow_that_runs_an_agent_is_told_to_become_async():
    script = Script([("nothing", {})], "done")
    agent = agent_of(script, Tool(lambda: None, name="nothing"))

    def plain(ctx: Context):
        ctx.step("first", int)
        with asyncio.Runner():  # run_sync would leave an event loop of its own open
            return agent.run_sync("go").output

    with running(plain) as run:
        parking = eventually(lambda: get_task(run.task_id).parking, "it is parked")
    assert ("declare the workflow as async def" in parking["message"], script.calls) == (True, [])


def test_a_toolset_that_a_step_has_entered_is_left_on_the_same_loop_and_keeps_its_id():
    loops, ids = [], []

    class Session(FunctionToolset):
        async def __aenter__(self):
            loops.append(asyncio.get_running_loop())
            return self

        async def __aexit__(self, *_):
            loops.append(asyncio.get_running_loop())

    def model(_messages, info):
        ids.extend(tool.toolset_id for tool in info.function_tools)
        return ModelResponse([TextPart("done")])

    session = DynamicToolset(lambda _: Session([Tool(lambda: None, name="nothing")]), per_run_step=False, id="session")
    agent = Agent(FunctionModel(model), name="agent", toolsets=[session], capabilities=[HiveDurability(stream=False)])
    assert result_of(asking(agent), replay_always=False) == "done"
    assert (len(loops), len(set(loops)), ids) == (2, 1, ["session"])


def test_an_agent_is_ordinary_outside_workflows_and_inside_a_step():
    agent = Agent(TestModel(custom_output_text="done"), name="agent", capabilities=[HiveDurability()])

    async def ask():
        return (await agent.run("go", timeout=SECONDS)).output

    async def in_step(ctx: Context):
        return await ctx.step("whole", ask)

    assert asyncio.run(ask()) == called_directly(asking(agent)) == "done"
    with running(in_step) as run:
        assert run.result(timeout=SECONDS) == "done"
    assert ([entry.name for entry in run.journal()], stream_of(run)) == (["whole"], [])


class OwnToolset(AbstractToolset):
    id = "own"
    inner = FunctionToolset([Tool(lambda: current_context().step_key != "", name="is_step")])

    async def get_tools(self, ctx):
        return await self.inner.get_tools(ctx)

    async def call_tool(self, name, tool_args, ctx, tool):
        return await self.inner.call_tool(name, tool_args, ctx, tool)


@pytest.mark.long
def test_what_would_run_outside_steps_is_refused():
    def agent(*toolsets):
        model = Script([("is_step", {})], tool_results).model
        return Agent(model, name="agent", toolsets=toolsets, capabilities=[HiveDurability()])

    for function, problem in [
        (asking(agent(), timeout=5), "step_timeout"),
        (asking(agent(), toolsets=[OwnToolset.inner]), "FunctionToolset"),
        (asking(agent(OwnToolset())), "Wrap the toolset"),
    ]:
        with pytest.raises(UserError, match=problem):
            called_directly(function)
    assert result_of(asking(agent(DynamicToolset(lambda _: OwnToolset(), id="wrapped")))) == "[true]"


def test_an_unlisted_error_of_a_tool_is_a_failed_step():
    agent = agent_of(Script([("divide", {})]), Tool(lambda: 1 / 0, name="divide"), tool_steps={"max_attempts": 1})
    with pytest.raises(StepFailed, match="ZeroDivisionError"):
        called_directly(asking(agent))


@pytest.mark.parametrize(
    "options",
    [
        {"model_steps": {"retries": 3}},
        {"tool_steps": 3},
        {"raises": ["OSError"]},
        {"approval_timeout": "1 day"},
        {"deps_key": "name"},
    ],
)
def test_a_wrong_option_is_named(options):
    with pytest.raises(InvalidArgumentError) as refusal:
        HiveDurability(**options)
    assert [refusal.value.field] == list(options)
