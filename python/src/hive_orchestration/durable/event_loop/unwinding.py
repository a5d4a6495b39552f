"""Unwinds the waiting code of an async function, at the end of its attempt or for a restart."""

import asyncio

from ..drivers.restarts import Restart
from ..outcomes import Restarted
from .pending import Listeners
from .turns import Turns

_UNWIND_SECONDS = 1.0
_ENDED_WAITS_MAX = 100  # of a listener that swallows its cancels during a restart


class Unwinding:
    """Raises an ending or a restart in a function's tasks. Call its methods in the driver's turn, unless they say
    otherwise."""

    def __init__(self, listeners: Listeners, turns: Turns) -> None:
        self._listeners = listeners
        self._replayer = listeners.replayer
        self._branches = listeners.branches
        self._turns = turns
        self._timer: asyncio.TimerHandle | None = None

    def for_ending(self, *, has_outside_work: bool) -> bool:
        """Raises the attempt's ending wherever the function awaits a journal call. Returns whether there were any.

        Afterwards, the function's own task may still wait, as for a queue that an unwound task would have filled. It is
        canceled at once, or after a moment if it has cleanup or outside work to finish."""
        awaited, main = list(self._listeners.awaited.values()), self._branches.main
        for pending in awaited:
            pending.reject(self._replayer.unwinding())
        if not awaited and main is not None and self._timer is None:
            if main.is_unwound or has_outside_work:
                self._timer = self._turns.call_later(_UNWIND_SECONDS, self._branches.cancel_main)
            else:
                main.cancel()
        return bool(awaited)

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
        """Clears the timer. Call when the function has ended."""
        if self._timer is not None:
            self._timer.cancel()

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
