"""Runs the drivers of all journals on one event loop from a single callback.

One batch of answers then wakes the loop once, and the loop's ready queue is read once for all drivers.
"""

from __future__ import annotations

import asyncio
import contextvars
import weakref
from collections import deque
from contextlib import suppress
from typing import Any, Callable, Optional

from ..base.running_loop import running_loop
from ..context import current
from ..messages.entries import STEP, Key
from .journal import in_step

Turn = Callable[[Optional[set[int]]], None]
"""Receives the ``id`` of each context whose function has code ready to run; None if the loop does not show that."""


def owner_of(handle: Any) -> int:
    """The ``id`` of the task context whose function an event loop's callback belongs to. 0 for steps and drivers."""
    variables = handle._context
    return id(variables.get(current)) if variables.get(in_step) is None else 0


class Turns:
    """The drivers that wait for their turn on one event loop. Any thread may add one."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._waiting: deque[Turn] = deque()
        self._is_scheduled = False
        self.variables = contextvars.Context()
        """The context of callbacks that are not function code."""
        self.variables.run(in_step.set, (None, Key(STEP, "", 0)))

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
        self._is_scheduled = False
        count = len(self._waiting)  # those that join later have made code ready since the queue was read
        ready = self._ready_owners()
        try:
            for _ in range(count):
                self._waiting.popleft()(ready)
        finally:
            if self._waiting:
                self._schedule()

    def _ready_owners(self) -> set[int] | None:
        handles = getattr(self._loop, "_ready", None)
        if handles is None:
            return None
        return {owner_of(handle) for handle in handles.copy()}  # other threads add to it


# A value keeps its loop alive, so the loop's id stays unique while the entry exists.
_turns: weakref.WeakValueDictionary[int, Turns] = weakref.WeakValueDictionary()


def turns_of(loop: asyncio.AbstractEventLoop) -> Turns:
    """The turns of ``loop``. Call it on that loop."""
    turns = _turns.get(id(loop))
    if turns is None:
        turns = _turns[id(loop)] = Turns(loop)
    return turns
