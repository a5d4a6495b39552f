"""Runs the drivers of all journals on one event loop from a single callback.

One batch of answers then wakes the loop once, and the loop's ready queue is read once for all drivers.
"""

from __future__ import annotations

import asyncio
import contextvars
import weakref
from collections import deque
from contextlib import suppress
from typing import Any, Callable

from ..base.running_loop import running_loop
from ..context import current
from .places import in_hook, in_step


def owner_of(variables: contextvars.Context) -> int:
    """The ``id`` of the task context whose function runs with these variables. 0 for steps and drivers."""
    context = variables.get(current)
    return id(context) if variables.get(in_step) is None else 0


class Survey:
    """What an event loop holds, by :func:`owner_of`. Each part is read once for all drivers that share a turn."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        handles = getattr(loop, "_ready", None)  # other threads add to it
        self.ready = None if handles is None else {owner_of(handle._context) for handle in handles.copy()}
        """The functions that have code ready to run; None if the loop does not show that."""
        self.size = 0
        """How many timers and tasks were read."""
        self._timers: dict[int, list[Any]] | None = None
        self._tasks: dict[int, list[Any]] | None = None

    @property
    def timers(self) -> dict[int, list[Any]]:
        """The pending TimerHandles. Empty if the loop does not show them."""
        if self._timers is not None:
            return self._timers
        found = self._timers = {}
        for timer in getattr(self._loop, "_scheduled", ()):
            self.size += 1
            if not timer._cancelled and (owner := owner_of(timer._context)):
                found.setdefault(owner, []).append(timer)
        return found

    @property
    def waiting_tasks(self) -> dict[int, list[Any]]:
        """The tasks that wait for a future, without those of hooks."""
        if self._tasks is not None:
            return self._tasks
        found = self._tasks = {}
        for task in asyncio.all_tasks(self._loop):
            self.size += 1
            variables = _variables_of(task)
            if variables is not None and not variables.get(in_hook) and (owner := owner_of(variables)):
                found.setdefault(owner, []).append(task)
        return found


def _variables_of(task: Any) -> contextvars.Context | None:
    """Before Python 3.12, only the callback that wakes a task shows its variables."""
    callbacks = getattr(getattr(task, "_fut_waiter", None), "_callbacks", None) or ()
    return next((variables for wake, variables in callbacks if getattr(wake, "__self__", None) is task), None)


Turn = Callable[[Survey], None]


class Turns:
    """The drivers that wait for their turn on one event loop. Any thread may add one."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._waiting: deque[Turn] = deque()
        self._is_scheduled = False
        self.variables = contextvars.Context()
        """The context of callbacks that are not function code."""
        self.variables.run(in_step.set, self)

    def add(self, turn: Turn) -> None:
        """Calls ``turn`` on the loop soon."""
        self._waiting.append(turn)
        self._schedule()

    def _schedule(self) -> None:
        if self._is_scheduled:
            return
        self._is_scheduled = True
        if running_loop() is self._loop:
            self._loop.call_soon(self._run, context=self.variables)
        else:
            with suppress(RuntimeError):  # the loop is closed
                self._loop.call_soon_threadsafe(self._run, context=self.variables)

    def _run(self) -> None:
        count = len(self._waiting)  # those that join later have made code ready since the queue was read
        try:
            survey = Survey(self._loop)
            for _ in range(count):
                self._waiting.popleft()(survey)
        finally:
            self._is_scheduled = False  # only now, so that the next turn follows all the code that this one has woken
            if self._waiting:
                self._schedule()


# A value keeps its loop alive, so the loop's id stays unique while the entry exists.
_turns: weakref.WeakValueDictionary[int, Turns] = weakref.WeakValueDictionary()


def turns_of(loop: asyncio.AbstractEventLoop) -> Turns:
    """The turns of ``loop``. Call it on that loop, unless that has a driver."""
    turns = _turns.get(id(loop))
    if turns is None:
        turns = _turns[id(loop)] = Turns(loop)
    return turns
