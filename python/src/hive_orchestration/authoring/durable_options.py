"""The options that only a workflow has."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from ..errors import InvalidArgumentError
from ..messages.removed import refuse_removed

WORKFLOW_DEFAULTS: Mapping[str, Any] = {"on_change": "strict", "keep_limits": True}
DURABLE_OPTIONS = frozenset(WORKFLOW_DEFAULTS)


@dataclass(frozen=True)
class DurableOptions:
    """Whether a function is a workflow, and how it then treats changed code and limits. Raises InvalidArgumentError
    for a wrong value."""

    is_workflow: bool = False
    on_change: str = "strict"
    keep_limits: bool = False

    def __post_init__(self) -> None:
        if self.on_change not in ("strict", "fail"):
            refuse_removed([f'on_change="{self.on_change}"'])
            raise InvalidArgumentError(f'must be "strict" or "fail", got {self.on_change!r}', field="on_change")
        if not isinstance(self.keep_limits, bool):
            raise InvalidArgumentError(f"must be True or False, got {self.keep_limits!r}", field="keep_limits")

    @classmethod
    def among(cls, options: Mapping[str, Any]) -> DurableOptions:
        """Picks these options from all that a decorator got. A workflow has all of them, and a task has none."""
        chosen = {name: options[name] for name in DURABLE_OPTIONS & options.keys()}
        return cls(is_workflow=bool(chosen), **chosen)
