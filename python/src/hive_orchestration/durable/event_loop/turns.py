"""Runs the loops of all attempts on one host from a single callback, so a batch of answers wakes it once."""

import asyncio
import weakref
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from ...base.running_loop import host_loop
from ..drivers.places import unowned_variables


class Turns:
    """The attempts that wait for their turn on one event loop. Any thread may add one."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self.running_for: asyncio.Task[Any] | None = None
        """The task of this loop whose workflow is having its turn."""
        self._waiting: deque[Callable[[], None]] = deque()
        self._starts: deque[Callable[[], None]] = deque()
        self._is_scheduled = False
        self._variables = unowned_variables()

    def add(self, turn: Callable[[], None]) -> None:
        """Calls ``turn`` on the loop, after the code that is ready now."""
        self._waiting.append(turn)
        if not self._is_scheduled:
            self._schedule()

    def add_start(self, start: Callable[[], None]) -> None:
        """Calls ``start`` on the loop as soon as no attempt is having its turn."""
        self._starts.append(start)
        if not self._is_scheduled:
            self._schedule()

    def call_later(self, seconds: float, callback: Callable[[], object]) -> asyncio.TimerHandle:
        """Sets a timer that belongs to no function. Call it on the loop."""
        return self.loop.call_later(seconds, callback, context=self._variables)

    def _schedule(self) -> None:
        self._is_scheduled = True
        if host_loop() is self.loop:
            self.loop.call_soon(self._run, context=self._variables)
        else:
            with suppress(RuntimeError):  # the loop is closed
                self.loop.call_soon_threadsafe(self._run, context=self._variables)

    def _run(self) -> None:
        try:
            for _ in range(len(self._waiting)):
                self._waiting.popleft()()
            while self._starts:
                self._starts.popleft()()
        finally:
            self._is_scheduled = False
            if self._waiting or self._starts:
                self._schedule()


# A value keeps its loop alive, so the loop's id stays unique while the entry exists.
_turns: weakref.WeakValueDictionary[int, Turns] = weakref.WeakValueDictionary()


def call_after_turns(loop: asyncio.AbstractEventLoop, callback: Callable[[], None]) -> None:
    """``loop.call_soon``, but it saves a round of the loop if attempts are having their turns. Call it on that loop."""
    turns = _turns.get(id(loop))
    if turns is not None and turns._is_scheduled:
        turns.add_start(callback)
    else:
        loop.call_soon(callback)


def running_task(loop: asyncio.AbstractEventLoop) -> asyncio.Task[Any] | None:
    """The task of ``loop`` whose code or workflow is running now. For any thread."""
    turns = _turns.get(id(loop))
    return asyncio.current_task(loop) or (turns.running_for if turns is not None else None)


def turns_of(loop: asyncio.AbstractEventLoop) -> Turns:
    """The turns of ``loop``. Call it on that loop."""
    turns = _turns.get(id(loop))
    if turns is None:
        turns = _turns[id(loop)] = Turns(loop)
    return turns
