"""Sends a model's text to the task's stream, from inside the step of a model call."""

from collections.abc import AsyncIterable, Iterable
from typing import Any

from pydantic_ai import RunContext
from pydantic_ai.capabilities import ModelFallback
from pydantic_ai.messages import AgentStreamEvent, PartDeltaEvent, PartStartEvent, TextPart, TextPartDelta
from pydantic_ai.models import Model
from pydantic_ai.models.fallback import FallbackModel
from pydantic_ai.models.function import FunctionModel
from pydantic_ai.models.wrapper import WrapperModel

from ..context import current_context

_CHARACTERS_MAX = 5000  # of one item; JSON can take 12 bytes for a character, and an item has at most 64 KiB


def emit_text(text: str) -> None:
    """Emits the text, in several items if it is long. Half a character is shown as U+FFFD."""
    text = text.encode("utf-16", "surrogatepass").decode("utf-16", "replace")
    for start in range(0, len(text), _CHARACTERS_MAX):
        current_context().emit({"type": "text", "text": text[start : start + _CHARACTERS_MAX]})


async def emit_tokens(_: RunContext[Any], events: AsyncIterable[AgentStreamEvent]) -> None:
    """An event stream handler that emits the text as it arrives."""
    held = ""  # a delta can end with the first half of a surrogate pair
    async for event in events:
        if isinstance(event, PartStartEvent) and isinstance(event.part, TextPart):
            text = held + event.part.content
        elif isinstance(event, PartDeltaEvent) and isinstance(event.delta, TextPartDelta):
            text = held + event.delta.content_delta
        else:
            continue
        held = text[-1] if "\ud800" <= text[-1:] <= "\udbff" else ""
        emit_text(text.removesuffix(held))


def may_stream(run: RunContext[Any], other_models: Iterable[Model]) -> bool:
    """Whether streaming keeps the run's result. A fallback accepts some responses only because they are streamed."""
    capabilities: list[object] = []
    if run.root_capability is not None:
        run.root_capability.apply(capabilities.append)
    has_fallback = any(isinstance(one, ModelFallback) for one in capabilities)
    return not has_fallback and all(map(_can_stream, [run.model, *other_models]))


def _can_stream(model: object) -> bool:
    while isinstance(model, WrapperModel):
        model = model.wrapped
    if isinstance(model, FallbackModel):
        return False
    if isinstance(model, FunctionModel):
        return model.stream_function is not None
    return not isinstance(model, Model) or type(model).request_stream is not Model.request_stream
