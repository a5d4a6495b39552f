"""Cancels the branches that a function has left unfinished, so that they can clean up.

A branch that awaits a journal call receives the outcome of its withdrawal, and passes it on to the branches that await
it. A branch that awaits anything else, such as a queue or a ``TaskGroup``, gets asyncio's cancel.

A step whose task only has a done callback is *observed*. It may be background work, but also a heartbeat or the loser
of a race. So it gets a few seconds before it is canceled, and its failure only gives a warning.
"""

import asyncio
from collections.abc import Container, Iterable
from typing import Any

from ...base.awaiters import children_of, parts_of
from ...base.interpreter import waiter_of
from ...messages.entries import STEP
from ..api.groups import Race
from ..drivers.places import in_step
from ..drivers.shields import shield_here
from ..machine.calls import Call
from ..machine.findings import described
from ..outcomes import Suspended
from .pending import Listeners, Pending
from .turns import Turns

OBSERVED_STEP_SECONDS = 5.0
_ROUNDS_MAX = 100  # a branch can answer each cancel by starting another branch


class Leftovers:
    """The branches that are unfinished at the function's end, and their cancel. The methods need the replayer's lock.
    Call them when the code is at rest, so that every replay does the same."""

    def __init__(self, listeners: Listeners, turns: Turns) -> None:
        self._turns = turns
        self._listeners = listeners
        self._replayer = listeners.replayer
        self._waiters = {task: waiter_of(task) for task in listeners.branches.unfinished()}
        inner = set(self._waiters.values())
        self._outermost = [task for task in self._waiters if task not in inner and self._is_exposed(task)]
        self._canceled: set[asyncio.Task[Any]] = set()
        self._rounds = 0
        self._observed: list[Call] = []

    def warn_of_surprise(self) -> None:
        """Warns if a branch that nobody has awaited is canceled at a step. The loser of a race is expected to be."""
        for task, was_awaited in self._listeners.branches.callers.items():
            waiter = None if was_awaited else waiter_of(task)
            call = waiter.wait if isinstance(waiter, Pending) else None
            if not isinstance(call, Call) or call.key.kind != STEP or call.shield:
                continue
            if not self._replayer.machine.is_unawaited(call):
                self._replayer.warn(f"the function has ended, so its branch is canceled at {described(call.key)}")
                return

    def cancel_all(self) -> bool:
        """Cancels the unshielded branches, and sets the timer for observed steps. Returns whether a branch may wake."""
        awaited = {part for waiter in self._waiters.values() for part in parts_of(waiter)}
        for pending in self._listeners.unshielded():
            if pending not in awaited and pending.listener not in self._waiters:  # the function has left its gather
                self._listeners.remove(pending)
        futures = self._listeners.unshielded()
        has_woken = self._cancel(futures, self._waiters)
        observed = (call for pending in futures if pending.is_observed for call in pending.wait.calls())
        self._observed = list(filter(self._replayer.machine.excuse, observed))
        if self._observed:
            self._turns.call_later(OBSERVED_STEP_SECONDS, self._cancel_observed)
        return has_woken

    def observed_steps(self) -> list[Call]:
        """The observed steps that have neither ended nor been canceled yet."""
        machine = self._replayer.machine
        return [call for call in self._observed if not (call.is_withdrawn or machine.has_closed(call.key))]

    def cancel_late(self) -> bool:
        """Cancels what the branches have begun to await since the last cancel. Returns whether a branch may wake."""
        late = self._listeners.take_late()
        if self._listeners.awaited:  # looking at all branches before each result would take quadratic time
            return self._cancel(late, [pending.listener for pending in late if pending.listener])
        return self._cancel(late, self._listeners.branches.unfinished())

    def errors(self) -> list[BaseException]:
        """The exceptions of the outermost branches. A ``gather`` that has already raised would hide them."""
        errors = (task.exception() for task in self._outermost if task.done() and not task.cancelled())
        return [error for error in errors if error is not None and not isinstance(error, Suspended)]

    def _cancel_observed(self) -> None:
        with self._replayer as machine:
            for call in self.observed_steps() if machine.ending is None else ():
                self._replayer.warn(f"the function has ended, so {described(call.key)} is canceled; await its task")
                machine.cancel(call)

    def _cancel(self, futures: list[Pending], tasks: Iterable[asyncio.Task[Any]]) -> bool:
        """Cuts the futures short, and cancels the tasks that no outcome will reach, each only once."""
        for pending in futures:
            pending.cut_short()
        known = dict.fromkeys(tasks if self._rounds < _ROUNDS_MAX else ())
        exposed = (task for task in known if task not in self._canceled and self._is_exposed(task))
        stuck = [task for task in exposed if not _passes_outcome(waiter_of(task), known)]
        self._canceled.update(stuck)
        self._rounds += bool(stuck)
        for task in stuck:
            task.cancel()
        self._listeners.take_late()  # a future that was cut short has begun to wait anew
        return bool(futures or stuck)

    def _is_exposed(self, task: asyncio.Task[Any]) -> bool:
        """Whether the task waits outside all shields and steps."""
        variables = task.get_context()
        if waiter_of(task) is None or variables.get(in_step) is not None:
            return False
        return variables.copy().run(shield_here, self._replayer.machine) is None


def _passes_outcome(waiter: object, branches: Container[object]) -> bool:
    """Whether a task that awaits ``waiter`` will get the outcome of a withdrawn call, and so needs no cancel. False for
    a race, in which a withdrawn call would count as the winner."""
    if children := children_of(waiter):
        unfinished = (child for child in children if not asyncio.Future.done(child))
        return not isinstance(waiter, Race) and all(_passes_outcome(child, branches) for child in unfinished)
    return isinstance(waiter, Pending) or waiter in branches
