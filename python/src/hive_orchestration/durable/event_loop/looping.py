"""The driver for async functions: it asks the machine whenever the function's code on an event loop is at rest."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from typing import Any

from ...base.interpreter import has_cancel_due
from ...context import current
from ..checks.outside import OutsideWork
from ..drivers.function_end import FunctionEnd
from ..drivers.replayer import Replayer
from ..machine.calls import Wait
from ..machine.protocol import (
    AnnounceCancel,
    Decision,
    Deliver,
    End,
    Fate,
    Idle,
    Keep,
    Objection,
    Pause,
    Phase,
    Settled,
    Verdict,
)
from .activity import Activity, watch
from .branches import Branches
from .leftovers import OBSERVED_STEP_SECONDS, Leftovers
from .pausing import can_pause_here, pause_here
from .pending import Listeners, Pending
from .turns import turns_of
from .unwinding import Unwinding

_AT_ONCE_MAX = 16  # results between two turns; a long replay must not hold up the loop's other tasks


class _Kept(BaseException):
    """Wakes the task that awaits the wait of a :class:`Keep`, so that it pauses until the next attempt."""


class LoopDriver:
    """Drives one machine on the running event loop. Only ``wake`` and ``close`` may be called from other threads."""

    def __init__(self, replayer: Replayer, main: asyncio.Task[Any] | None, *, is_direct: bool) -> None:
        """``main``: the task that runs the function, if it is on this loop. Needs the replayer's lock.

        In a direct call, the function's timers and tasks cannot be told from its caller's, so none are watched."""
        loop = asyncio.get_running_loop()
        owner = current.get(None) if main is None else replayer.context
        self._activity = Activity(loop, owner) if is_direct else watch(owner, has_begun=True)
        self.turns = turns_of(loop)
        self.branches = Branches(replayer, self._activity, main, self.wake)
        self.listeners = Listeners(replayer, self.branches)
        self.agenda = self.listeners.agenda
        self.is_idle = False
        """Whether the function is at rest, and has got no result since. Only outside work can then wake its code."""
        self._replayer = replayer
        self._machine = replayer.machine
        self._host = replayer.host._replace(objection=self._objection, can_keep=self._can_keep)
        self._is_direct = is_direct
        self._outside_work: OutsideWork | None = None
        self.unwinding = Unwinding(self.listeners, self._activity, self.turns)
        self._reviews: list[Callable[[], bool]] = []
        self._is_scheduled = self._is_paused = False
        self._rounds = self._at_once_count = 0
        self._timer: asyncio.TimerHandle | None = None
        # These are for the function's end.
        self._end: FunctionEnd | None = None
        self._awaits_cleanup = False
        self._leftovers: Leftovers | None = None
        self._dropped_errors: list[BaseException] = []
        self._finished = loop.create_future()
        replayer.subscribe(self.wake)
        replayer.check_branches_with(self.listeners.is_only_wait)

    @property
    def _outside(self) -> OutsideWork | None:
        """The watcher of outside work; None in a direct call. It is made on demand, because few functions need it."""
        if self._outside_work is None and not self._is_direct:
            self._outside_work = OutsideWork(self.listeners, self._activity)
        return self._outside_work

    def wake(self) -> None:
        """Makes the driver ask the machine again, once the code is at rest."""
        if not self._is_scheduled:
            self._is_scheduled = True
            self.turns.add(self._turn)

    def review_at_rest(self, review: Callable[[], bool]) -> None:
        """Calls ``review`` without the lock whenever the code is at rest, until it returns False."""
        self._reviews.append(review)

    def deliver_at_once(self, wait: Wait) -> bool:
        """Delivers a recorded result without a round of the loop, or returns False, in which case the caller must await
        it. This works for a function without branches, which is at rest as soon as it waits."""
        branches = self.branches
        self._at_once_count += 1
        if self._at_once_count > _AT_ONCE_MAX:
            return False
        if not branches.is_alone() or self._reviews or branches.held_cancels.released:
            return False
        if asyncio.current_task(self.turns.loop) is not branches.main or has_cancel_due(branches.main):
            return False
        with self._replayer.lock:
            return self._machine.deliver_at_once(wait, time.monotonic())

    async def wait_or_pause(self, pending: Pending, pause: Pause, on_pause: Callable[[], None]) -> Any:
        """The result of ``pending``, which may come in a later attempt. Calls ``on_pause`` as each attempt ends."""
        if not can_pause_here():
            return await pending
        with self._replayer.lock:
            self._machine.offer_pause(pause)
        while True:
            try:
                try:
                    return await pending
                except _Kept as kept:
                    kept.__traceback__ = None  # its frames refer to the future, which has the exception
                on_pause()
                await pause_here()
            finally:
                self._is_paused = False
                self.wake()
            self._replayer.raise_if_over()
            if self.deliver_at_once(pending.wait):
                return pending.read()
            pending = Pending(self.listeners, self.wake, pending.wait, pending.read)

    async def finish(self, end: FunctionEnd, *, is_canceled: bool) -> None:
        """After the function's end: waits for its unfinished work, and ends the tasks that it has left.

        ``gather`` passes a cancel on as soon as one branch has ended. So after a cancel, or a branch's restart, the
        other tasks may first complete their cleanup."""
        self.branches.note_end()
        self._end, self._awaits_cleanup = end, is_canceled
        if (restart := self._replayer.restart) and end.failure is None:
            self._awaits_cleanup |= restart.origin is not asyncio.current_task()
        holds_cancel = self.branches.held_cancels.take()  # no call is left for it to reach
        self.wake()
        try:
            await self._finished
        finally:
            with self._replayer as machine:
                machine.conclude(has_failed=True)  # in case the attempt has ended first, or this task is canceled
            self._look_again_after(None)
            self.unwinding.close()
            self.branches.cancel_callers()
        if holds_cancel and self._is_direct:  # it was meant for the caller of a direct call
            raise asyncio.CancelledError

    def close(self) -> None:
        """Stops watching the loop when the function has finished. The driver stays subscribed only for futures that are
        still awaited. Needs the replayer's lock."""
        self._activity.release()
        if not self.listeners.awaited or self._is_direct:
            self._replayer.unsubscribe(self.wake)
        if not self._is_direct:  # neither is needed after the function's end, and both refer back to this driver
            self._host = self._replayer.host
            self.branches.held_cancels.close()

    def _objection(self, decision: Decision) -> Objection | None:
        if self._outside_work is None and self.listeners.is_only_wait():
            return None
        if decision is Decision.SUSPEND and self._leftovers and self._leftovers.observed_steps():
            return Objection(OBSERVED_STEP_SECONDS)  # each replay would give them their time anew
        objection = None if self._outside is None else self._outside.objection(decision)
        if decision is not Decision.SUSPEND or self.branches.main is None:
            return objection
        seconds, findings = objection or Objection()
        return objection if seconds else Objection(0.0, [*findings, *self.branches.report_errors()])

    def _can_keep(self) -> bool:
        if self._is_direct or self.branches.main is None or not self._replayer.host.can_keep():
            return False
        if self.branches.is_alone():
            return True
        return self._outside is not None and self._outside.is_absent() and not self.branches.has_errors()

    # ---- turns

    def _turn(self) -> None:
        self._is_scheduled, self._at_once_count = False, 0
        if self._is_paused:
            return
        replayer, machine = self._replayer, self._machine
        if machine.ending is None and not self.turns.is_at_rest(self._activity, self._rounds):
            self._rounds += 1
            self.wake()
            return
        self._rounds, self.is_idle = 0, False
        if self.listeners.is_spreading_cancel:
            self.listeners.end_spreading()
        if self._reviews:
            self._reviews = [review for review in self._reviews if review()]
        with replayer.lock:
            if self._activity.tasks or self.branches.callers:
                self.branches.review_errors()
            if not self._moves_branches():
                self._follow(replayer.at_rest(self.agenda, self._host))
        if replayer.warnings:
            replayer.log_warnings()
        if machine.ending is not None and not self._is_paused:
            self.unwinding.for_ending()

    def _moves_branches(self) -> bool:
        """Brings held cancels, a restart and the function's end to asyncio's tasks, before the next result. Returns
        True if the machine must not be asked yet; the driver is then woken again."""
        machine, restart, held_cancels = self._machine, self._replayer.restart, self.branches.held_cancels
        has_duties = held_cancels.released or restart or self._end
        if not has_duties or machine.phase > Phase.CLOSING or machine.is_passing_guard(self.agenda):
            return False
        ends_listeners = self._end is None or self._awaits_cleanup  # otherwise the function's end cancels them
        if held_cancels.deliver() or (restart and self.unwinding.for_restart(restart, ends_listeners=ends_listeners)):
            self.wake()
            return True
        return self._end is not None and self._close(self._end)

    def _follow(self, verdict: Verdict) -> None:
        if self._machine.actions:
            self._replayer.perform()
        if type(verdict) is Deliver:
            if self._activity.timers and self._outside is not None and self.listeners.awaited:
                self._outside.note_result()
            self.listeners.deliver(verdict.waits)
            self.wake()
        elif type(verdict) is Idle:
            self.is_idle = not self._is_direct
            if verdict.seconds is not None or self._timer is not None:
                self._look_again_after(verdict.seconds)
        elif type(verdict) is Keep:
            self._is_paused = True
            self.listeners.awaited[verdict.wait].reject(_Kept())
        elif type(verdict) is AnnounceCancel:
            self.listeners.spread_cancel()
            self.wake()
        elif type(verdict) is Settled and self._end is not None:
            self._conclude(self._end)
        elif type(verdict) is End and self._end is not None and not self._finished.done():
            if self._machine.ending is not None:  # the branches must get it before they are canceled
                self.unwinding.for_ending()
            self._finished.set_result(None)

    def _look_again_after(self, seconds: float | None) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if seconds is not None and self._machine.phase <= Phase.CLOSING:
            self._timer = self.turns.call_later(seconds, self.wake)

    # ---- the function's end

    def _close(self, end: FunctionEnd) -> bool:
        """Advances the function's end. Returns True if branches or outside work must run first."""
        is_closing = self._machine.phase is Phase.CLOSING
        needs_calls = not is_closing and self._machine.awaits_more_calls(has_failed=end.failure is not None)
        if needs_calls and self._waits_for_outside_work():
            return True
        if self._awaits_cleanup and self.listeners.awaited:
            return False
        has_woken = (self._leftovers and self._leftovers.cancel_late()) if is_closing else self._begin_closing(end)
        if self._leftovers is None and self._machine.phase is Phase.CLOSING:
            for pending in self.listeners.unshielded():
                self.listeners.remove(pending)
        if has_woken:
            self.wake()
        return bool(has_woken)

    def _begin_closing(self, end: FunctionEnd) -> bool:
        """Tells the machine of the function's end, and cancels leftover branches. Returns whether one may wake."""
        branches, self._awaits_cleanup = self.branches, False
        if has_branches := bool(branches.others()):
            self._dropped_errors = branches.dropped_errors()
            end.add_branch_errors(branches.take_errors(), self._dropped_errors, branches.errors_before_cancel)
        end.begin(self.agenda, has_branches=has_branches)
        is_final = self._machine.phase is Phase.CLOSING and end.fate is not Fate.RETRIED
        if not (is_final and has_branches and branches.unfinished()):
            return False
        self._leftovers = Leftovers(self.listeners, self.turns)
        if end.failure is None:
            self._leftovers.warn_of_surprise()
        return self._leftovers.cancel_all()

    def _conclude(self, end: FunctionEnd) -> None:
        leftovers = self._leftovers
        if leftovers and self.branches.held_cancels.has_shielded_tasks() and self._waits_for_outside_work():
            return
        if errors := [*self.branches.take_errors(), *(leftovers.errors() if leftovers else ())]:
            end.add_branch_errors(errors, self._dropped_errors)
        end.conclude()
        self._follow(self._replayer.at_rest(self.agenda, self._host))

    def _waits_for_outside_work(self) -> bool:
        """Whether the function's end must wait for outside work, or that work has ended the attempt. If it must wait,
        this sets a timer to look again."""
        seconds, findings = (self._outside and self._outside.hold()) or Objection()
        with self._replayer as machine:
            for finding in findings:
                machine.found(finding)
        if seconds:
            self._look_again_after(seconds)
        return bool(seconds or machine.ending)
