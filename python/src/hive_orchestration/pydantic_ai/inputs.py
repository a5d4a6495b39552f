"""Fingerprints of what a workflow passes to an agent run. They are arguments of its steps, so that a replay never gives
one run the answers of another."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from enum import Enum
from typing import Any
from uuid import UUID

from pydantic_ai import InstructionPart, RunContext
from pydantic_ai.durable_exec import ModelRequestParams
from pydantic_ai.messages import (
    FilePart,
    RunInstructionSource,
    SystemPromptPart,
    TextPart,
    ToolCallPart,
    ToolReturnPart,
    UserPromptPart,
)

from ..durable.extension import fingerprint

DepsKey = Callable[[Any], object]

OPAQUE = fingerprint([object()], {})
_SCALARS = (str, int, float, UUID, Enum)


@dataclass
class _Use:
    deps: Any  # keeps the object, so that its id is not reused
    given: bytes
    left: bytes = b""
    runs: int = 0


class SharedDeps:
    """Tools can change a client in the ``deps``, but not in a replay. So only changes between two runs count."""

    def __init__(self) -> None:
        self._uses: dict[int, _Use] = {}

    @contextmanager
    def use(self, deps: Any, key: DepsKey | None) -> Iterator[bytes]:
        """Surrounds a run, and gives the fingerprint of its ``deps``."""
        if key is not None:
            yield _deps_fingerprint(key(deps))
            return
        now = _deps_fingerprint(deps)
        use = self._uses.setdefault(id(deps), _Use(deps, now))
        if not use.runs and now != use.left:
            use.given = now
        use.runs += 1
        try:
            yield use.given
        finally:
            use.runs -= 1
            use.left = _deps_fingerprint(deps)


def _deps_fingerprint(deps: Any) -> bytes:
    """Unlike a step's argument, an object of an ordinary class counts by its public strings and numbers."""
    if (found := fingerprint([deps], {})) != OPAQUE:
        return found
    members = getattr(deps, "__dict__", {}).items()
    return fingerprint([{name: one for name, one in members if name[:1] != "_" and isinstance(one, _SCALARS)}], {})


def history_contents(run: RunContext[Any], own_prefix: str) -> Iterator[Any]:
    """The history without ids and times. It also leaves out the system prompts that agents generate in each replay.

    ``own_prefix``: how the ids of this attempt's runs begin."""
    for message in run.messages:
        is_given = not (message.run_id or "").startswith(own_prefix)
        for part in message.parts:
            if isinstance(part, ToolCallPart):
                yield part.tool_name, part.args
            elif isinstance(part, (UserPromptPart, TextPart, FilePart, ToolReturnPart)) or (
                isinstance(part, SystemPromptPart) and is_given and not part.dynamic_ref
            ):
                yield part.content


def run_instructions(params: ModelRequestParams) -> list[str]:
    """The literal instructions that were passed to the run. A deployment may change those of the agent.

    Unnamed ones have no source, like those of a capability without an id."""
    capability = params.run_context.root_capability
    given = None if capability is None else capability.get_instructions()
    texts = (one.content if isinstance(one, InstructionPart) else one for one in _listed(given))
    of_capabilities = {text.strip() for text in texts if isinstance(text, str)}
    parts = [part for part in params.model_request_parameters.instruction_parts or () if not part.dynamic]
    return [
        part.content
        for part in parts
        if (isinstance(part.id.source, RunInstructionSource) if part.id else part.content not in of_capabilities)
    ]


def _listed(value: Any) -> Any:
    return value if isinstance(value, (list, tuple)) else [value]
