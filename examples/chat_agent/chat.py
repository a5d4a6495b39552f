"""A support agent, and the workflow that holds one conversation with it."""

import json
import os
from dataclasses import asdict, dataclass, field
from typing import Any

import scripted_model
from hive_orchestration import Context, Hive, StepFailed, current_context
from hive_orchestration.pydantic_ai import HiveDurability
from pydantic_ai import Agent, AgentRunError, ModelMessagesTypeAdapter, Tool, capture_run_messages
from pydantic_ai.messages import ModelRequest, ModelResponse, TextPart

HISTORY_BYTES_MAX = 500_000  # an entity's state has at most 1 MiB
TURN_BYTES_MAX = 100_000
SHORT_ANSWER_LENGTH = 4000

app = Hive("support")


async def refund(order: int) -> str:
    """Refund an order in full."""
    # A payment service would get the step's key as its idempotency key, so that a retry cannot pay twice.
    print(f"refunding order {order} with the key {current_context().step_key}", flush=True)
    return f"Order {order} is refunded."


agent = Agent(
    os.environ.get("CHAT_MODEL") or scripted_model.model,
    name="support",
    instructions="You help the customers of a tea shop. Be brief.",
    tools=[Tool(refund, requires_approval=True)],
    capabilities=[HiveDurability(approval_timeout="1d")],
)


@dataclass
class Turn:
    question: str
    answer: str
    messages: list[Any] = field(default_factory=list)
    """The same turn as the model sees it, with its tool calls."""


@dataclass
class Conversation:
    turns: list[Turn] = field(default_factory=list)


async def say(ctx: Context, state: Conversation, text: str) -> str:
    """Answers one message. Until it returns, the page shows the published question and the stream."""
    ctx.publish("question", text)
    turn = await answer(text, state.turns)
    state.turns.append(turn if len(json.dumps(asdict(turn))) <= TURN_BYTES_MAX else shortened(turn))
    while len(state.turns) > 1 and len(json.dumps(asdict(state))) > HISTORY_BYTES_MAX:
        del state.turns[0]
    ctx.publish("question", None)
    return turn.answer


async def answer(text: str, turns: list[Turn]) -> Turn:
    history = ModelMessagesTypeAdapter.validate_python([message for turn in turns for message in turn.messages])
    apology = []
    # A failed turn keeps its messages too, or the model would forget a refund that it has made.
    with capture_run_messages() as messages:
        try:
            await agent.run(text, message_history=history)
        except (AgentRunError, StepFailed) as failure:
            apology = [f"Sorry, I could not finish this answer ({type(failure).__name__})."]
    known = {None, *(message.run_id for message in history)}  # earlier messages that were merged have no id
    new = [message for message in messages if message.run_id not in known]
    texts = [message.text for message in new if isinstance(message, ModelResponse) and message.text]
    return Turn(text, "\n".join(texts + apology), ModelMessagesTypeAdapter.dump_python(new, mode="json"))


def shortened(turn: Turn) -> Turn:
    """Drops a large turn's tool calls and the end of a long answer, so that it does not push out the history."""
    text = turn.answer if len(turn.answer) <= SHORT_ANSWER_LENGTH else turn.answer[:SHORT_ANSWER_LENGTH] + " [...]"
    messages = [ModelRequest.user_text_prompt(turn.question), ModelResponse([TextPart(text)])]
    # The messages get the clock's time, but the state must be the same in every replay.
    clock = {"__all__": {"timestamp": True, "parts": {"__all__": {"timestamp"}}}}
    return Turn(turn.question, text, ModelMessagesTypeAdapter.dump_python(messages, mode="json", exclude=clock))


@app.workflow
async def chat(ctx: Context, state: Conversation) -> None:
    # With a restart after each message, a long conversation does not replay its earlier turns.
    await ctx.serve(state, {"say": say}, restart_every=1)
