"""The four options in which ``@workflow`` differs from ``@task``."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from ..errors import InvalidArgumentError


@dataclass(frozen=True)
class DurableOptions:
    """How a durable function treats changed code, bugs, cancels and limits. The defaults are those of ``@task``.

    ``structured`` and ``keep_limits`` only go into the worker's registration. A run keeps the values with which it
    began, so an attempt reads them from its assignment. Raises InvalidArgumentError for a wrong value.
    """

    on_change: str = "warn"
    on_bug: str = "fail"
    structured: bool = False
    keep_limits: bool = False
    edition: int = 0
    """The edition of the function's app or Django backend, or 0 without one. It is no option."""

    def __post_init__(self) -> None:
        if self.on_change not in ("warn", "fail", "strict"):
            raise InvalidArgumentError(f'must be "warn", "fail" or "strict", got {self.on_change!r}', field="on_change")
        if self.on_bug not in ("fail", "park"):
            raise InvalidArgumentError(f'must be "fail" or "park", got {self.on_bug!r}', field="on_bug")
        for name in ("structured", "keep_limits"):
            if not isinstance(getattr(self, name), bool):
                raise InvalidArgumentError(f"must be True or False, got {getattr(self, name)!r}", field=name)

    @classmethod
    def among(cls, options: Mapping[str, Any], *, edition: int = 0) -> DurableOptions:
        """Picks these options from all that a decorator got."""
        return cls(**{name: options[name] for name in DURABLE_OPTIONS & options.keys()}, edition=edition)

    @cached_property
    def has_edition(self) -> bool:
        """Whether the rules that all editions share apply. For a later rule, compare :attr:`edition`."""
        return self.edition != 0

    @cached_property
    def is_workflow(self) -> bool:
        """Whether the function needs a cluster that supports workflows."""
        return self.on_change == "strict" or self.on_bug == "park" or self.structured or self.keep_limits


WORKFLOW_DEFAULTS: Mapping[str, Any] = {
    "on_change": "strict",
    "on_bug": "park",
    "structured": True,
    "keep_limits": True,
}
DURABLE_OPTIONS = frozenset(WORKFLOW_DEFAULTS)
