"""Keeps a process that a function has forked away from the function's journal."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ..errors import FailedPreconditionError

if TYPE_CHECKING:
    from .journal import Journal


def refuse_in_fork(journal: Journal) -> None:
    """Call before taking the journal's lock. A forked process lacks the threads that would release it, and those that
    talk to the node. A journal without a node goes on as the child's own copy."""
    if journal.context._is_forked() and not journal.link.is_local:
        raise FailedPreconditionError(
            "a durable call, such as ctx.step or ctx.sleep, was made in a forked process, which cannot reach the node",
            next_step="make the call in the parent process; to wait in the child, use time.sleep",
        )
