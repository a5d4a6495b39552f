"""The names that the examples of clients/pydantic-ai-rules.md use, and a check of what their comments say."""

from typing import Any
from uuid import UUID, uuid4

from hive_orchestration import Context, Hive, Worker
from hive_orchestration.pydantic_ai import HiveDurability
from pydantic import BaseModel, Field
from pydantic_ai import Agent, RunContext
from pydantic_ai.models.test import TestModel

__all__ = [
    "UUID",
    "Agent",
    "BaseModel",
    "Field",
    "HiveDurability",
    "RunContext",
    "check",
    "model",
    "send_email",
    "uuid4",
]

app = Hive("rules")
model = TestModel()
emails: list[str] = []


def send_email(to: str) -> str:
    emails.append(to)
    return "sent"


def check(page: dict[str, Any]) -> None:
    """Runs the page's agents, and replays them after their last step."""
    desk = Agent(model, name="desk", output_type=page["Ticket"], capabilities=[HiveDurability()])
    tickets = []

    @app.workflow
    async def replayed(ctx: Context) -> dict[str, Any]:
        await page["writer"].run("Write.")
        tickets.append((await desk.run("Open a ticket.")).output)
        priced = await page["clerk"].run("What does it cost?", metadata={"shop": "tea"})
        await ctx.step("end", send_email, "nobody")
        return {"output": priced.output, "metadata": priced.metadata}

    with Worker(tasks=[replayed], replay_always=True):
        result = replayed.submit().result()
    assert emails.count("editor") == 1 < emails.count("reader"), emails
    assert len({ticket.id for ticket in tickets}) == 1 < len({ticket.codes[0] for ticket in tickets}), tickets
    assert result == {"output": '{"find_price":250}', "metadata": {"shop": "tea"}}, result
