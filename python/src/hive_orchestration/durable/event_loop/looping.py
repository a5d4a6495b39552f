"""The driver for async functions: it asks the machine whenever the function's code on an event loop is at rest."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from typing import Any

from ...base.interpreter import has_cancel_due
from ..checks.outside import TIMER_BESIDE_CALL, OutsideWork
from ..drivers.function_end import FunctionEnd
from ..drivers.replayer import Replayer
from ..machine.calls import Wait
from ..machine.findings import OUTSIDE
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
from .branches import Branches
from .leftovers import OBSERVED_STEP_SECONDS, Leftovers
from .pending import Listeners, Pending
from .run_loop import RunLoop
from .tasks import Root
from .unwinding import Unwinding

_AT_ONCE_MAX = 16  # results between two turns; a long replay must not hold up the loop's other tasks


class LoopDriver:
    """Drives one machine for the code on one event loop. Other threads may call only ``wake`` and ``close``."""

    def __init__(self, replayer: Replayer, *, is_guest: bool) -> None:
        """``is_guest``: the code runs on the calling loop, and not through :meth:`start`. Its timers and tasks cannot
        be told from those of other code, so none are watched. Needs the replayer's lock."""
        self.loop = RunLoop(replayer, is_guest=is_guest)  # type: ignore[abstract]  # nobody runs or closes it
        self.turns = self.loop.turns
        self.branches = Branches(replayer, self.loop, self.wake)
        self.listeners = Listeners(replayer, self.branches)
        self.agenda = self.listeners.agenda
        self.is_idle = False
        """Whether the function is at rest, and only work that a replay cannot order can wake its code."""
        self._replayer = replayer
        self._machine = replayer.machine
        self._host = replayer.host._replace(objection=self._objection, can_keep=self._can_keep)
        self._outside = OutsideWork(self.loop)
        self._unwinding = Unwinding(self.listeners, self.turns)
        self._reviews: list[Callable[[], bool]] = []
        self._is_paused = False  # the function has ended or is kept, and its caller has yet to say what follows
        self._at_once_count = 0
        self._timer: asyncio.TimerHandle | None = None
        self._on_pause: Callable[[], None] | None = None
        self.kept: Pending | None = None
        """The future that a kept entity awaits."""
        # These are for the function's end.
        self._end: FunctionEnd | None = None
        self._awaits_cleanup = False
        self._leftovers: Leftovers | None = None
        self._dropped_errors: list[BaseException] = []
        self._finished: asyncio.Future[None] | None = None
        replayer.subscribe(self.wake)

    def start(self, function: Callable[[], Awaitable[Any]]) -> Root:
        """Calls the function on :attr:`loop`. When it has ended, :meth:`finish` or :meth:`go_on` must follow."""
        root = Root(function, self.loop)
        root.add_done_callback(self._hand_back)
        if self.branches.main is None:
            self.branches.main = root
            self._replayer.check_branches_with(self.listeners.is_only_wait)
        return root

    def go_on(self) -> None:
        """Goes on after a function has ended or was kept. A kept one gets Suspended unless the machine has resumed."""
        pending, self.kept, self._is_paused = self.kept, None, False
        if pending is not None:
            with self._replayer.lock:
                if self._machine.deliver_at_once(pending.wait, time.monotonic()):
                    pending.resolve()
                else:
                    self.listeners.restore(pending)
        self.wake()

    def wake(self) -> None:
        """Makes the driver ask the machine again, once the code is at rest."""
        self.loop.call_at_rest(self._at_rest)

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
        if asyncio.current_task() is not branches.main or has_cancel_due(branches.main):
            return False
        with self._replayer.lock:
            return self._machine.deliver_at_once(wait, time.monotonic())

    def offer_pause(self, pause: Pause, on_pause: Callable[[], None]) -> None:
        """Lets the function stay in memory if it is suspended at this wait. Calls ``on_pause`` as each attempt ends."""
        if asyncio.current_task() is self.branches.main:
            self._on_pause = on_pause
            with self._replayer.lock:
                self._machine.offer_pause(pause)

    async def finish(self, end: FunctionEnd, *, is_canceled: bool) -> None:
        """After the function's end: waits for its unfinished work, and ends the tasks that it has left.

        ``gather`` passes a cancel on as soon as one branch has ended. So after a cancel, or a branch's restart, the
        other tasks may first complete their cleanup."""
        self.branches.note_end()
        self._end, self._awaits_cleanup = end, is_canceled
        if (restart := self._replayer.restart) and end.failure is None:
            self._awaits_cleanup |= not isinstance(restart.origin, Root)
        self._finished = asyncio.get_running_loop().create_future()
        self.go_on()
        try:
            await self._finished
        finally:
            with self._replayer as machine:
                machine.conclude(has_failed=True)  # in case the attempt has ended first, or this task is canceled
            self._look_again_after(None)
            self._unwinding.close()
            self.branches.cancel_all()

    def close(self) -> None:
        """Call when the function has finished. The driver stays subscribed only for futures that are still awaited.
        Needs the replayer's lock."""
        self._is_paused = False
        if not self.listeners.awaited or self.loop.is_guest:
            self._replayer.unsubscribe(self.wake)
        if not self.loop.is_guest:  # none is needed after the function's end, and all refer back to this driver
            self._host, self._on_pause = self._replayer.host, None
            self.branches.held_cancels.close()

    def _hand_back(self, root: Root) -> None:
        self._is_paused = True
        root.release()

    def _objection(self, decision: Decision) -> Objection | None:
        if decision is Decision.PROCEED or self.branches.is_alone():
            return None
        if decision is Decision.SUSPEND and self._leftovers and self._leftovers.observed_steps():
            return Objection(OBSERVED_STEP_SECONDS)  # each replay would give them their time anew
        objection = self._outside.objection()
        if objection is None and decision is Decision.SUSPEND and self.branches.main is not None:
            return Objection(0.0, self.branches.report_errors())
        return objection

    def _can_keep(self) -> bool:
        branches = self.branches
        if branches.main is None or not self._replayer.host.can_keep():
            return False
        if branches.is_alone():
            return True
        return len(branches.unfinished()) == 1 and not (self._outside.is_pending() or branches.has_errors())

    # ---- at rest

    def _at_rest(self) -> None:
        if self._is_paused:
            return
        replayer, machine = self._replayer, self._machine
        self._at_once_count, self.is_idle = 0, False
        if self.listeners.is_spreading_cancel:
            self.listeners.end_spreading()
        if self._reviews:
            self._reviews = [review for review in self._reviews if review()]
        has_outside_work = self._outside.is_pending()
        if has_outside_work and machine.ending is None:  # it may end without a journal call
            self.loop.call_at_rest(self._at_rest, wakes=False)
        with replayer.lock:
            if self.loop.tasks or self.branches.callers:
                self.branches.review_errors()
            if not (self._moves_branches() or (has_outside_work and self._holds_result())):
                self._follow(replayer.at_rest(self.agenda, self._host))
        if replayer.warnings:
            replayer.log_warnings()
        if self.kept is not None and self._on_pause is not None:
            self._on_pause()
        elif machine.ending is not None:
            self._unwind(has_outside_work=has_outside_work)

    def _unwind(self, *, has_outside_work: bool = False) -> None:
        if self._unwinding.for_ending(has_outside_work=has_outside_work):
            self.wake()

    def _holds_result(self) -> bool:
        """Whether the next result must wait for the function's jobs, so that every replay sees the two in one order.
        No such order exists for a timer, or for jobs that make journal calls themselves."""
        machine = self._machine
        if machine.ending is not None or not self.listeners.awaited:
            return False
        if self.loop.has_timer():
            self._replayer.note(OUTSIDE, TIMER_BESIDE_CALL)
            return False
        may_matter = machine.phase < Phase.CLOSING or self.branches.held_cancels.has_shielded_tasks()
        has_order = may_matter and not machine.is_threaded
        return has_order and machine.has_result(self.agenda) and self._waits_for_outside_work()

    def _moves_branches(self) -> bool:
        """Brings held cancels, a restart and the function's end to asyncio's tasks, before the next result. Returns
        True if the machine must not be asked yet; the driver is then woken again."""
        machine, restart, held_cancels = self._machine, self._replayer.restart, self.branches.held_cancels
        has_duties = held_cancels.released or restart or self._end
        if not has_duties or machine.phase > Phase.CLOSING or machine.is_passing_guard(self.agenda):
            return False
        ends_listeners = self._end is None or self._awaits_cleanup  # otherwise the function's end cancels them
        if held_cancels.deliver() or (restart and self._unwinding.for_restart(restart, ends_listeners=ends_listeners)):
            self.wake()
            return True
        return self._end is not None and self._close(self._end)

    def _follow(self, verdict: Verdict) -> None:
        if self._machine.actions:
            self._replayer.perform()
        if type(verdict) is Deliver:
            self.listeners.deliver(verdict.waits)
            self.wake()
        elif type(verdict) is Idle:
            has_order = self.loop.has_only_ordered_jobs() and not self._machine.is_threaded
            self.is_idle = not (self.loop.is_guest or has_order)
            if verdict.seconds is not None or self._timer is not None:
                self._look_again_after(verdict.seconds)
        elif type(verdict) is Keep:
            self._keep(self.listeners.awaited[verdict.wait])
        elif type(verdict) is AnnounceCancel:
            self.listeners.spread_cancel()
            self.wake()
        elif type(verdict) is Settled and self._end is not None:
            self._conclude(self._end)
        elif type(verdict) is End and self._finished is not None and not self._finished.done():
            if self._machine.ending is not None:  # the branches must get it before they are canceled
                self._unwind()
            self._finished.set_result(None)

    def _keep(self, pending: Pending) -> None:
        assert self.branches.main is not None
        self.listeners.remove(pending)
        self.kept = pending
        self._hand_back(self.branches.main)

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
        """Whether there is outside work to wait for, or that work has ended the attempt. If the wait goes on, this sets
        a timer to look again."""
        seconds, findings = self._outside.objection() or Objection()
        with self._replayer as machine:
            for finding in findings:
                machine.found(finding)
        if seconds:
            self._look_again_after(seconds)
        return bool(seconds or machine.ending)
