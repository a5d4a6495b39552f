"""A restart between ``ctx.restart`` and the function's end."""

from __future__ import annotations

import asyncio
import sys
import threading
from collections.abc import Mapping
from typing import Any

from ..base.running_loop import running_loop
from .outcomes import Restarted
from .shields import Shield
from .values import members_of


class Restart:
    """Skips all further calls, except in shields that other branches have entered. Needs the journal's lock."""

    def __init__(self, report: Mapping[str, Any], payload: Any) -> None:
        self.report = report
        self.payload = payload

    def stops_caller(self, shield: Shield | None) -> bool:
        """Whether a call in ``shield`` must raise :class:`Restarted` instead of running."""
        return shield is None or shield.is_cut

    def explains(self, failure: BaseException) -> bool:  # noqa: ARG002 - a structured restart uses it
        """Whether the function still restarts after it has raised ``failure``."""
        return True


class StructuredRestart(Restart):
    """Lets cleanup run, as a ``return`` does.

    Nobody may be awaiting the branch that restarts. So when that branch has ended, each other one gets
    :class:`Restarted` once, and can clean up too."""

    def __init__(self, report: Mapping[str, Any], payload: Any, main_thread: int) -> None:
        super().__init__(report, payload)
        self.origin = branch_here()
        self.unreached: set[object] = set() if self.origin == main_thread else {main_thread}
        """The tasks and threads that are still to be unwound."""
        self.has_canceled_main = False

    @property
    def is_spreading(self) -> bool:
        """Whether it is the turn of the other branches. A thread of a pool has no end to wait for."""
        return not isinstance(self.origin, asyncio.Task) or self.origin.done()

    def note_caller(self) -> None:
        """A branch that handles an exception now has got it from the one that restarts."""
        if self.is_spreading and sys.exc_info()[1] is not None:
            self.unreached.discard(branch_here())

    def stops_caller(self, shield: Shield | None) -> bool:
        self.note_caller()
        if shield is not None or not self.is_spreading or branch_here() not in self.unreached:
            return False
        self.unreached.remove(branch_here())
        return True

    def explains(self, failure: BaseException) -> bool:
        if members := members_of(failure):
            return all(map(self.explains, members))
        return self.has_canceled_main if isinstance(failure, asyncio.CancelledError) else isinstance(failure, Restarted)


def branch_here() -> object:
    """The calling asyncio task, or else the id of the calling thread."""
    return threading.get_ident() if running_loop() is None else asyncio.current_task()
