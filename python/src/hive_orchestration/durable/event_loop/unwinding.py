"""Unwinds the waiting code of an async function, at the end of its attempt or for a restart."""

from __future__ import annotations

import asyncio

from ...base.awaiters import awaited_by
from ...base.interpreter import is_thread_job
from ..drivers.places import branch_here
from ..drivers.restarts import Restart
from ..outcomes import Restarted
from .activity import Activity
from .joins import Joins
from .pending import Listeners
from .turns import Turns

_UNWIND_SECONDS = 1.0
_ENDED_WAITS_MAX = 100  # of a listener that swallows its cancels during a restart


class Unwinding:
    """Raises an ending or a restart in a function's tasks. Call its methods in the driver's turn, unless they say
    otherwise."""

    def __init__(self, listeners: Listeners, activity: Activity, turns: Turns) -> None:
        self._listeners = listeners
        self._replayer = listeners.replayer
        self._branches = listeners.branches
        self._turns = turns
        self._timer: asyncio.TimerHandle | None = None
        self._activity = activity
        self._joins: Joins | None = None

    def prepare(self) -> None:
        """Sets up :class:`Joins` for the function's tasks, and exempts the caller. Call anywhere on the loop, before
        the attempt's ending reaches the function as a suspension."""
        if self._joins is None:
            if self._branches.main is None and not self._activity.is_told:
                return  # the tasks may be those of a direct call's caller
            tasks, self._joins = self._branches.unfinished(), self._new_joins()
            jobs = [future for task in tasks for future in awaited_by(task) if is_thread_job(future)]
            for future in (*self._branches.others(), *self._listeners.awaited.values(), *jobs):
                self._joins.follow(future)
        if isinstance(task := branch_here(), asyncio.Task):
            self._joins.exempt_caller()
            if task is not self._branches.main:  # it may be unknown so far
                self._joins.follow(task)

    def for_ending(self) -> None:
        """Raises the attempt's ending wherever the function awaits a journal call."""
        for pending in list(self._listeners.awaited.values()):
            if self._joins is None and self._listeners.is_only_wait():  # no join can see it
                self._joins = self._new_joins()
                pending.reject(self._replayer.unwinding())
                break
            self.prepare()
            if self._joins is not None:
                self._joins.follow_call(pending)
            pending.reject(self._replayer.unwinding())
        self._cancel_main_soon()

    def for_restart(self, restart: Restart, *, ends_listeners: bool) -> bool:
        """Unwinds all code but that in other shields. Returns whether there was any.

        A join may still return the restart, because the steps of the cleanup that follows it must run."""
        awaited = self._listeners.awaited.values()
        if not restart.is_spreading:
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
        if not unwound and ends_listeners:
            return self._end_listeners(restart)
        return bool(unwound)

    def close(self) -> None:
        """Exempts the current task from the joins' checks, and clears the timer. Call when the function has ended."""
        if self._joins is not None:
            self._joins.exempt_caller()
            if not self._branches.others():  # nothing is left to check, and its futures refer back to the driver
                self._joins = None
        if self._timer is not None:
            self._timer.cancel()

    def _new_joins(self) -> Joins:
        joins = Joins(self._branches.unfinished())
        self._activity.report_tasks(joins.follow_new)
        return joins

    def _end_listeners(self, restart: Restart) -> bool:
        """Cancels the unshielded waits for signals. Returns whether there were any.

        While a restarting branch can go on, they only take no signal. Their cancel could otherwise reach the function
        through a ``gather``, ahead of the restart."""
        awaited = self._listeners.awaited
        barred = [pending for wait, pending in awaited.items() if self._replayer.machine.is_barred(wait)]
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
        """Sets a timer to cancel the function's own task. It may wait for something other than a journal call, such as
        a queue that an unwound task would have filled."""
        if self._timer is None and self._branches.main is not None:
            self._timer = self._turns.call_later(_UNWIND_SECONDS, self._branches.cancel_main)
