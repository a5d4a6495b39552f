"""Tracks a restart from the call of ``ctx.restart`` until the function's end."""

import asyncio
import contextvars
import sys
from collections import Counter
from collections.abc import Iterable
from typing import Any

from ...context import TaskStoppedError
from ..event_loop.tasks import Root
from ..outcomes import Restarted
from ..results.values import members_of
from .places import branch_here
from .shields import Shield

NEEDS_SHIELD = (
    "the cleanup after ctx.restart waits for a signal, but signals now go to the next generation;"
    " to take one, make that call inside ctx.shield()"
)

_in_cleanup: contextvars.ContextVar[object] = contextvars.ContextVar("hive_restart", default=None)


class Restart:
    """Decides which branches a restart unwinds, and when. Its methods need the replayer's lock.

    A restart lets cleanup run, as a ``return`` does. Nobody may be awaiting the branch that restarts. So when that
    branch has ended, each other one gets :class:`Restarted` once, and can clean up too."""

    def __init__(self, payload: Any, main_thread: int, tasks: Iterable[object], *, is_of_entity: bool) -> None:
        self.payload = payload
        self.is_of_entity = is_of_entity
        """Whether ``ctx.serve`` has asked for the restart."""
        self.origin = branch_here()
        # The tasks and threads that are still to be unwound.
        self._unreached = {*tasks} if self.origin == main_thread else {*tasks, main_thread}
        self._has_canceled_main = False
        self.ended_waits: Counter[object] = Counter()
        """How many waits for signals the restart has ended in each branch."""
        self._main_thread = main_thread
        _in_cleanup.set(self)

    def is_cleanup_here(self, main: object = None) -> bool:
        """Whether the calling code is cleanup after the restart: the branch that has restarted, a task that it has
        started since, or the function once it is unwound. ``main``: the task of an async function."""
        here = branch_here()
        is_unwound = here == (main or self._main_thread) and self.is_spreading and here not in self._unreached
        return is_unwound or _in_cleanup.get() is self

    def has_cut_cleanup(self, failure: BaseException | None) -> bool:
        """Whether the function has failed because its cleanup has awaited a listener that the restart has ended."""
        return bool(self.ended_waits) and isinstance(failure, (asyncio.CancelledError, TaskStoppedError))

    @property
    def is_spreading(self) -> bool:
        """Whether the other branches are to be unwound now, because the restarting branch has ended. If a thread
        has restarted, that is so at once, because a thread of a pool has no end to wait for."""
        return not isinstance(self.origin, asyncio.Task) or (self.origin.done() and not isinstance(self.origin, Root))

    def expect(self, branches: set[object]) -> None:
        """Replaces the set of branches that are still to be unwound."""
        self._unreached = branches

    def reach(self, branches: set[Any]) -> set[Any]:
        """Marks the branches as unwound, and returns those that were not yet. The caller must unwind them."""
        reached = branches & self._unreached
        self._unreached -= reached
        return reached

    def reach_idle_main(self, main: object) -> bool:
        """Like :meth:`reach`, for the function's own task while it awaits no journal call. If this returns True, the
        caller must cancel that task."""
        is_reached = main is not None and bool(self.reach({main}))
        self._has_canceled_main |= is_reached
        return is_reached

    def note_ended_waits(self, branches: Iterable[object]) -> None:
        """Adds one to :attr:`ended_waits` for each of the branches."""
        self.ended_waits.update(branches)

    def forget_branches(self) -> None:
        """Call when the attempt is over. A task's context variables refer back to this object."""
        self.origin, self._unreached = 0, set()
        self.ended_waits.clear()

    def note_caller(self) -> None:
        """Marks the calling branch as unwound if it is handling an exception, which came from the restarting one."""
        if self.is_spreading and sys.exc_info()[1] is not None:
            self._unreached.discard(branch_here())

    def stops_caller(self, shield: Shield | None) -> bool:
        """Whether a call in ``shield`` must raise :class:`Restarted` instead of running."""
        self.note_caller()
        if shield is not None or not self.is_spreading or branch_here() not in self._unreached:
            return False
        self._unreached.remove(branch_here())
        return True

    def explains(self, failure: BaseException) -> bool:
        """Whether the function still restarts after it has raised ``failure``."""
        if members := members_of(failure):
            return all(map(self.explains, members))
        return (
            self._has_canceled_main if isinstance(failure, asyncio.CancelledError) else isinstance(failure, Restarted)
        )
