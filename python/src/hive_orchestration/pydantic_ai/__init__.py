"""Durable Pydantic AI agents. Needs the extra ``pydantic-ai``::

agent = Agent(model, name="support", capabilities=[HiveDurability()])

@app.workflow
async def answer(ctx: Context, question: str) -> str:
    return (await agent.run(question)).output
"""

try:
    from pydantic_ai.durable_exec import BaseDurabilityCapability  # noqa: F401
except ImportError as failure:
    raise ImportError(
        "hive_orchestration.pydantic_ai needs a recent Pydantic AI: pip install 'pydantic-ai-slim>=2.84,<3'"
    ) from failure

from .capability import HiveDurability
from .external_events import fail_external_event, resolve_external_event
from .options import StepOptions

__all__ = ["HiveDurability", "StepOptions", "fail_external_event", "resolve_external_event"]
