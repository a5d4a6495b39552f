"""Outside work: the timers, thread jobs and I/O that an async function starts outside its steps.

Such work can still lead to journal calls, so the machine's decisions wait for it, up to a time limit.
"""

from __future__ import annotations

import asyncio
import math
import time
import weakref
from typing import Any

from ...base.awaiters import awaiters_of
from ...base.interpreter import gathered_by, is_timeout
from ..event_loop.activity import Activity, Timer
from ..event_loop.pending import Listeners
from ..machine.findings import OUTSIDE, OVERLOOKED, RACE, USAGE, Finding
from ..machine.policy import Mode, Policy
from ..machine.protocol import Decision, Objection
from . import stalls
from .bugs import TIMEOUT_ADVICE
from .outside_waits import OutsideWait, OutsideWaits

UNKNOWN_WAIT_SECONDS = 5.0
_ORDER_WAIT_SECONDS = 5.0
_POLL_SECONDS = 0.01
_READ_PER_RESULT = 100  # so that the replay of a function with very many tasks or timers stays linear


class _Patience:
    """The time limit for one kind of outside work. Once a wait has used it up, that kind is no longer waited for."""

    def __init__(self, policy: Policy, alternative: str) -> None:
        self._policy = policy
        self._alternative = alternative
        self._began_at = 0.0
        self._has_given_up = self._has_warned = False

    def reset(self) -> None:
        """Restarts the time limit for the next wait."""
        self._began_at = 0.0

    def objection(self, what: str, limit: float, *, ends_in: float = 0.0, kind: str = OVERLOOKED) -> Objection | None:
        """Objects until this work has taken ``limit`` seconds, and then reports it once as a finding of this ``kind``.
        ``what`` names the work, which lasts at least ``ends_in`` more seconds."""
        if self._has_given_up:
            return None
        now, has_waited = time.monotonic(), self._began_at > 0
        self._began_at = self._began_at or now
        if now + ends_in < self._began_at + limit:
            return Objection(_POLL_SECONDS * (1 + min(now - self._began_at, 1) * 9))
        self._began_at, self._has_given_up = 0.0, has_waited
        if self._has_warned:
            return None
        self._has_warned = True
        message = (
            f"the function has {what} outside steps that does not end within {limit:g} s, and a replay or a suspension"
            f" does not wait for it: move it into a step, or use {self._alternative}"
        )
        return Objection(0.0, [self._policy.finding(kind, message)])


class OutsideWork:
    """Decides whether to wait for a function's outside work on one event loop. The caller holds the replayer's lock."""

    def __init__(self, listeners: Listeners, activity: Activity) -> None:
        self._listeners = listeners
        self._machine = listeners.replayer.machine
        self._activity = activity
        policy = self._machine.policy
        self._known = _Patience(policy, "ctx.sleep")
        self._unknown = _Patience(policy, "an asyncio.Event between branches")
        self._order = _Patience(policy, "distinct names for the calls of each branch")
        self._has_told_of_timer = self._has_warned_of_race = False
        self._call_count = 0
        self._held_after = 0  # the last result before the one that is held back
        self._looks_to_skip = {Decision.MATCH: 0, Decision.DELIVER: 0}  # these can precede every result of a replay

    def objection(self, decision: Decision) -> Objection | None:
        """See :class:`Host`."""
        if decision is Decision.PROCEED:
            return self._check_timers() if self._activity.timers and self._listeners.awaited else None
        if decision not in self._looks_to_skip:
            return self.hold(delays_calls=decision is not Decision.SUSPEND)
        if self._looks_to_skip[decision]:
            self._looks_to_skip[decision] -= 1
            return None
        objection = self.hold() if decision is Decision.MATCH else self._hold_result()
        if objection is None:
            self._looks_to_skip[decision] = (len(self._activity.tasks) + len(self._activity.timers)) // _READ_PER_RESULT
        return objection

    def hold(self, *, delays_calls: bool = True) -> Objection | None:
        """Objects while outside work may still lead to journal calls.

        ``delays_calls``: the function's calls cannot proceed meanwhile, so they would miss a deadline of its own."""
        timers = self._timers()
        kinds = self._kinds(timers)
        if not delays_calls and (self._machine.is_cancel_pending or self._machine.is_withholding):
            kinds.discard(OutsideWait.UNKNOWN)  # the next attempt follows at once, and can wait for it
        known = self._hold_for_known(kinds - {OutsideWait.UNKNOWN}, timers)
        if OutsideWait.UNKNOWN not in kinds or self._call_count != self._machine.call_count:
            self._unknown.reset()
            self._call_count = self._machine.call_count
        if OutsideWait.UNKNOWN not in kinds or (known and known.seconds):
            return known
        unknown = self._unknown.objection(OutsideWait.UNKNOWN.value, UNKNOWN_WAIT_SECONDS)
        return (
            Objection(unknown.seconds, [*known.findings, *unknown.findings]) if known and unknown else known or unknown
        )

    def is_absent(self) -> bool:
        """Whether the function has no timer, and no task but its own."""
        tasks = self._listeners.branches.unfinished()
        return len(tasks) == 1 and len(self._activity.own_tasks(tasks)) <= 1 and not self._timers()

    def _kinds(self, timers: list[Timer]) -> set[OutsideWait]:
        self._activity.find_missed_tasks()
        tasks = self._activity.own_tasks(self._listeners.branches.unfinished())
        return OutsideWaits(tasks, self._listeners.awaited.values(), timers).kinds()

    def _hold_result(self) -> Objection | None:
        """Objects to delivering a result while outside work may still make an earlier call. The work may not lead to
        that call, so the wait is short, and must not let a deadline pass."""
        timers, until = self._timers(), asyncio.get_running_loop().time() + _ORDER_WAIT_SECONDS
        due_soon = [timer for timer in timers if timer.when < until]
        if not all(map(_is_pause, due_soon)) or not (due_soon or self._kinds(timers)):
            return None
        if self._held_after != self._machine.seen_number:
            self._held_after = self._machine.seen_number
            self._order.reset()
        return self._order.objection("work", _ORDER_WAIT_SECONDS)

    def _hold_for_known(self, kinds: set[OutsideWait], timers: list[Timer]) -> Objection | None:
        if not timers and not kinds:
            self._known.reset()
        limit = stalls.STRICT_WAIT_SECONDS
        if kind := next((kind for kind in OutsideWait if kind in kinds), None):
            return self._known.objection(
                kind.value, limit, kind=OVERLOOKED if kind is OutsideWait.CONNECTION else OUTSIDE
            )
        if not timers:
            return None
        ends_in = max(min(timer.when for timer in timers) - asyncio.get_running_loop().time(), 0.0)
        return self._known.objection("a timer", limit, ends_in=ends_in, kind=OUTSIDE)

    def note_result(self) -> None:
        """Reports a race if a forbidden timer is still pending, because it may have won in another attempt. Call before
        the function gets a result. Only this sees a timer that was already due in the first attempt, or whose bug a
        replay has passed."""
        if not self._has_warned_of_race and (finding := self._forbidden_timer(due_after=-math.inf)):
            self._has_warned_of_race = True
            self._listeners.replayer.note(RACE, finding.message)

    def _check_timers(self) -> Objection | None:
        """Reports a forbidden timer before the function goes on live. It ignores one that is about to fire."""
        if (finding := self._forbidden_timer(due_after=asyncio.get_running_loop().time())) is None:
            return None
        self._has_told_of_timer = True
        return Objection(0.0, [finding])

    def _forbidden_timer(self, due_after: float) -> Finding | None:
        """Finds a timer that a function must not have while it awaits a journal call."""
        policy = self._machine.policy
        if self._has_told_of_timer or (policy.mode is Mode.LOCAL and not policy.is_strict):
            return None
        timeouts = self._activity.pending_timers() if self._activity.has_set_timeout else ()
        if any(timer.when > due_after and is_timeout(timer.callback) for timer in timeouts):
            return policy.finding(USAGE, f"the function uses an asyncio timeout outside a step, {TIMEOUT_ADVICE}")
        if policy.is_strict and any(timer.when > due_after for timer in self._timers()):
            problem = "a timer, such as asyncio.sleep, is pending outside steps during a journal call"
            return policy.finding(OUTSIDE, f"{problem}, {TIMEOUT_ADVICE}")
        return None

    def _timers(self) -> list[Timer]:
        return [timer for timer in self._activity.pending_timers() if not timer.is_hooks and not _is_weak(timer)]


def _is_weak(timer: Timer) -> bool:
    """Whether the timer holds its subject only weakly, and so keeps nothing going. A connection pool leaves such a
    timer after a request."""
    subject = timer.args[0] if timer.args else None
    return type(subject[0] if type(subject) is tuple and subject else subject) is weakref.ref


def _sleeper_of(timer: Timer) -> Any:
    """The task whose ``asyncio.sleep`` has set this timer, if any."""
    future = timer.args[0] if timer.args else None
    awaiters = awaiters_of(future) if isinstance(future, asyncio.Future) else ()
    return next((task for task in awaiters if isinstance(task, asyncio.Task)), None)


def _is_pause(timer: Timer) -> bool:
    """Whether the timer is the sleep of a task that ``gather`` awaits. Any other timer may be a deadline."""
    return any(map(gathered_by, awaiters_of(_sleeper_of(timer))))
