"""Agents whose model follows a script, and ways to run them in a workflow."""

import json
import uuid
from contextlib import contextmanager

from pydantic_ai import Agent
from pydantic_ai.messages import ModelResponse, TextPart, ToolCallPart
from pydantic_ai.models.function import DeltaToolCall, FunctionModel
from unprefixed import workflow

from hive_orchestration import Context, StreamView, Worker
from hive_orchestration.pydantic_ai import HiveDurability

SECONDS = 60


class Script:
    """Gives one of its replies for each response that the history already has, and remembers its calls.

    A reply is a text, a list of ``(tool, arguments)``, or a function of the messages that returns one of those."""

    def __init__(self, *replies):
        self.replies = replies
        self.calls = []
        self.model = FunctionModel(self._respond, stream_function=self._stream)

    def _reply(self, messages):
        number = sum(isinstance(message, ModelResponse) for message in messages)
        self.calls.append(number)
        reply = self.replies[number]
        return reply(messages) if callable(reply) else reply

    async def _respond(self, messages, _):
        reply = self._reply(messages)
        return ModelResponse([TextPart(reply)] if isinstance(reply, str) else [ToolCallPart(*call) for call in reply])

    async def _stream(self, messages, _):
        reply = self._reply(messages)
        if isinstance(reply, str):
            for word in reply.splitlines(keepends=True):
                yield word
        else:
            for index, (tool, arguments) in enumerate(reply):
                yield {index: DeltaToolCall(tool, json.dumps(arguments))}


def tool_results(messages):
    """A reply that repeats what the tools have said."""
    return json.dumps([part.content for part in messages[-1].parts])


def agent_of(script, *tools, capabilities=(), **options):
    return Agent(script.model, name="agent", tools=tools, capabilities=[*capabilities, HiveDurability(**options)])


@contextmanager
def running(function, *, replay_always=True, **options):
    """Submits a function as a workflow, with a worker that replays it after every entry."""
    definition = workflow(f"agent-{uuid.uuid4()}", backoff=0.01, **options)(function)
    with Worker(tasks=[definition], replay_always=replay_always):
        yield definition.submit()


def asking(agent, **arguments):
    """A function that runs the agent once."""

    async def ask(ctx: Context):
        return (await agent.run("go", **arguments)).output

    return ask


def result_of(function, **options):
    with running(function, **options) as run:
        return run.result(timeout=SECONDS)


def stream_of(run):
    """What is left of a finished run's stream after its discards."""
    view = StreamView()
    for item in run.stream(timeout=SECONDS):
        view.add(item)
    return view.values
