"""The options that hold for one attempt: some come from the run, and the others from the code."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from ..authoring.durable_options import DurableOptions
from ..errors import FailedPreconditionError
from ..messages.entries import JOURNAL_LEVEL


class Rules(NamedTuple):
    """The defaults are those of a plain task without a node."""

    has_level: bool = True
    """The node takes shields, withdrawals, sends and parking."""
    has_digests: bool = True
    """False for a journal of release 1.1.0's kind, whose entries are matched by count and have no positions."""
    key_prefix: str = ""
    is_structured: bool = False
    on_change: str = "warn"
    parks: bool = False
    is_workflow: bool = False
    """Mistakes that release 1.1.0 let pass are errors, such as a signal that does not fit its ``result_type``."""
    keeps_limits: bool = False
    """The task has limits, and keeps them while it waits."""
    foreseen: tuple[type[BaseException], ...] | type[BaseException] = ()
    """The function's ``no_retry_on``."""

    @classmethod
    def of(cls, assignment: Mapping[str, Any], options: DurableOptions) -> Rules:
        """The rules of an attempt that a node has assigned."""
        prefix = assignment.get("step_key_prefix", "")
        return cls(
            has_level=assignment.get("journal_level", 0) >= JOURNAL_LEVEL,
            has_digests=bool(prefix),
            key_prefix=prefix,
            is_structured=assignment.get("is_structured", False),
            on_change=options.on_change,
            parks=parks(assignment, options),
            is_workflow=options.is_workflow,
            keeps_limits=options.keep_limits and bool(assignment.get("spec", {}).get("limits")),
        )

    @classmethod
    def local(cls, options: DurableOptions) -> Rules:
        """The rules without a node, where nothing can be parked."""
        return cls(is_structured=options.structured, on_change=options.on_change, is_workflow=options.is_workflow)

    @property
    def is_strict(self) -> bool:
        """Whether every divergence is a bug."""
        return self.on_change == "strict"

    @property
    def is_plain(self) -> bool:
        """Whether the function may have been written for release 1.1.0, so that changed code only causes warnings."""
        return self.on_change == "warn" and not (self.is_workflow or self.is_structured)

    @property
    def opens_steps(self) -> bool:
        """Whether each step has an entry before its body runs, so that changed code cannot overlook a lost one."""
        return self.has_level and (self.is_structured or self.on_change == "strict")

    def require_level(self, feature: str) -> None:
        """Raises FailedPreconditionError unless the cluster knows ``feature``."""
        if not self.has_level:
            raise FailedPreconditionError(
                f"{feature} needs a cluster in which all members run release 1.2.0 or later",
                next_step="upgrade the cluster",
            )


def parks(assignment: Mapping[str, Any], options: DurableOptions) -> bool:
    """Whether a bug parks the task."""
    return options.on_bug == "park" and assignment.get("journal_level", 0) >= JOURNAL_LEVEL
