"""Runs the drivers of all attempts on one event loop from a single callback, so a batch of answers wakes it once."""

from __future__ import annotations

import asyncio
import weakref
from collections import deque
from collections.abc import Callable
from contextlib import suppress

from ...base.interpreter import handles_of
from ...base.running_loop import running_loop
from .activity import Activity, next_ticket, unowned_variables

_ROUNDS_MAX = 1000  # code that spins on sleep(0) never comes to rest
_BLIND_ROUNDS = 50
_DUE_ROUNDS_MAX = 10  # on a busy loop, a fast ticker is always due


class Turns:
    """The drivers that wait for their turn on one event loop. Any thread may add one."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self._waiting: deque[Callable[[], None]] = deque()
        self._starts: deque[Callable[[], None]] = deque()
        self._is_scheduled = False
        self._ticket = 0
        self._variables = unowned_variables()

    def add(self, turn: Callable[[], None]) -> None:
        """Calls ``turn`` on the loop, after the code that is ready now."""
        self._waiting.append(turn)
        if not self._is_scheduled:
            self._schedule()

    def add_start(self, start: Callable[[], None]) -> None:
        """Calls ``start`` on the loop as soon as no driver is having its turn."""
        self._starts.append(start)
        if not self._is_scheduled:
            self._schedule()

    def call_later(self, seconds: float, callback: Callable[[], object]) -> asyncio.TimerHandle:
        """Sets a timer that belongs to no function. Call it on the loop."""
        return self.loop.call_later(seconds, callback, context=self._variables)

    def is_at_rest(self, activity: Activity, rounds: int) -> bool:
        """Whether no code of a function is ready to run. Call it in a turn. ``rounds``: how many turns in a row have
        found some ready.

        A loop runs callbacks in order, so only those that were scheduled after this turn are still to come."""
        if rounds >= _ROUNDS_MAX:
            return True
        if not activity.is_told:  # a direct call leaves its caller's loop as it is
            ready = handles_of(self.loop, are_timers=False)
            return rounds >= _BLIND_ROUNDS if ready is None else not any(activity.owns(one[-1]) for one in ready)
        if activity.timers and rounds < _DUE_ROUNDS_MAX and activity.has_due_timer():
            return False
        return activity.woken_ticket < self._ticket

    def _schedule(self) -> None:
        self._is_scheduled = True
        ticket = next_ticket()
        if running_loop() is self.loop:
            self.loop.call_soon(self._run, ticket, context=self._variables)
        else:
            with suppress(RuntimeError):  # the loop is closed
                self.loop.call_soon_threadsafe(self._run, ticket, context=self._variables)

    def _run(self, ticket: int) -> None:
        self._ticket = ticket
        try:
            for _ in range(len(self._waiting)):
                self._waiting.popleft()()
            while self._starts:
                self._starts.popleft()()
        finally:
            self._is_scheduled = False  # only now, so that the next turn follows all the code that this one has woken
            if self._waiting or self._starts:
                self._schedule()


# A value keeps its loop alive, so the loop's id stays unique while the entry exists.
_turns: weakref.WeakValueDictionary[int, Turns] = weakref.WeakValueDictionary()


def call_after_turns(loop: asyncio.AbstractEventLoop, callback: Callable[[], None]) -> None:
    """``loop.call_soon``, but it saves a round of the loop if drivers are having their turns. Call it on that loop."""
    turns = _turns.get(id(loop))
    if turns is not None and turns._is_scheduled:
        turns.add_start(callback)
    else:
        loop.call_soon(callback)


def turns_of(loop: asyncio.AbstractEventLoop) -> Turns:
    """The turns of ``loop``. Call it on that loop."""
    turns = _turns.get(id(loop))
    if turns is None:
        turns = _turns[id(loop)] = Turns(loop)
    return turns
