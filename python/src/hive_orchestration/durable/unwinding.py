"""Unwinds the waiting code of an async function, at the end of its attempt or for a restart."""

from __future__ import annotations

import asyncio
from typing import Any

from ..base.awaiters import awaited_by, children_of
from ..base.interpreter import override, waited_by, waiter_of
from .outcomes import Restarted, Suspended
from .pending import Listeners, Pending
from .restarts import Restart, StructuredRestart
from .turns import Turns

_UNWIND_SECONDS = 1.0
_ENDED_WAITS_MAX = 100  # of a listener that swallows its cancels during a restart


class Unwinding:
    """Call the methods in the driver's turn."""

    def __init__(self, listeners: Listeners, turns: Turns) -> None:
        self._listeners = listeners
        self._journal = listeners.journal
        self._branches = listeners.branches
        self._turns = turns
        self._timer: asyncio.TimerHandle | None = None
        self._reached: set[object] = set()

    def for_ending(self) -> None:
        """Raises the attempt's ending wherever the function awaits a journal call, or a group of its branches."""
        for task in self._branches.unfinished():
            # A task that is being unwound may gather others in its cleanup, which must not be cut short.
            if task not in self._reached and task not in self._journal.unwound:
                self._reach(task)
        for pending in list(self._listeners.awaited.values()):
            pending.reject(self._journal.unwinding())
        self._cancel_main_soon()

    def for_restart(self, restart: Restart, *, ends_listeners: bool) -> bool:
        """Unwinds all code but that in other shields. Returns whether there was any."""
        awaited = self._listeners.awaited.values()
        if not isinstance(restart, StructuredRestart):
            unwound = [pending for pending in awaited if restart.stops_caller(pending.shield)]
            self._cancel_main_soon()
        elif not restart.is_spreading:
            restart.expect({self._branches.main, *self._branches.callers})
            unwound = []
        elif not awaited and restart.reach_idle_main(self._branches.main):
            self._branches.cancel_main()
            return True
        else:
            reached = restart.reach({pending.listener for pending in self._listeners.unshielded()})
            unwound = [pending for pending in self._listeners.unshielded() if pending.listener in reached]
        for pending in unwound:
            pending.reject(Restarted(restart.payload))
        if not unwound and ends_listeners and isinstance(restart, StructuredRestart):
            return self._end_listeners(restart)
        return bool(unwound)

    def close(self) -> None:
        """The function has ended."""
        if self._timer is not None:
            self._timer.cancel()

    def _reach(self, task: asyncio.Task[Any]) -> None:
        waiter = waiter_of(task)
        if waiter is not None and (children_of(waiter) or waited_by(task)):
            _raise_suspension_from(waiter, [one for one in awaited_by(task) if one is not waiter])
            self._reached.add(task)
        elif isinstance(waiter, (Pending, asyncio.Task)):
            self._reached.add(task)

    def _end_listeners(self, restart: StructuredRestart) -> bool:
        """Cancels the unshielded waits for signals. Returns whether there were any.

        While a restarting branch can go on, they only take no signal. Their cancel could otherwise reach the function
        through a ``gather``, ahead of the restart."""
        awaited = self._listeners.awaited
        barred = [pending for wait, pending in awaited.items() if self._journal.machine.waits.is_barred(wait)]
        is_stuck = len(barred) == len(awaited)
        if not (is_stuck or restart.is_spreading or self._branches.main in (None, restart.origin)):
            return False
        restart.note_ended_waits({pending.listener for pending in barred})
        for pending in barred:
            self._listeners.remove(pending)
            if restart.ended_waits[pending.listener] <= _ENDED_WAITS_MAX:
                pending.reject(asyncio.CancelledError())
        return bool(barred)

    def _cancel_main_soon(self) -> None:
        """The function may wait for something else, such as a queue that an unwound task would have filled."""
        if self._timer is None and self._branches.main is not None:
            self._timer = self._turns.call_later(_UNWIND_SECONDS, self._branches.cancel_main)


def _raise_suspension_from(join: asyncio.Future[Any], members: list[asyncio.Future[Any]]) -> None:
    """``asyncio.wait``, and ``gather`` with ``return_exceptions``, would hand a member's suspension to the function as
    a value. They raise it instead, but still only when they would have returned, so the members can clean up."""

    def set_result(result: Any) -> None:
        ended = (one for one in members if asyncio.Future.done(one) and not one.cancelled())
        suspension = next((error for one in ended if isinstance(error := one.exception(), Suspended)), None)
        if suspension is None:
            type(join).set_result(join, result)
        else:
            join.set_exception(suspension)

    override(join, set_result=set_result)
