"""Cancels the branches that a structured function has left unfinished, so that they can clean up.

A branch that awaits a journal call receives the outcome of its withdrawal, and passes it on to the branches that await
it. A branch that awaits anything else, such as a queue or a ``TaskGroup``, gets asyncio's cancel.
"""

from __future__ import annotations

import asyncio
from collections.abc import Container, Iterable, Iterator
from typing import Any

from .groups import Race
from .journal import Journal
from .pending import Pending
from .places import in_step
from .shields import shield_here

_ROUNDS_MAX = 100  # a branch can answer each cancel by starting another branch


class Leftovers:
    """Call the methods when the code is at rest, so that every replay does the same. They need the journal's lock."""

    def __init__(self, journal: Journal, tasks: Iterable[asyncio.Task[Any]]) -> None:
        """``tasks``: the unfinished branches."""
        self._journal = journal
        self._waiters = {task: _waiter_of(task) for task in tasks}
        self._awaited = {part for waiter in self._waiters.values() for part in parts_of(waiter)}
        inner = set(self._waiters.values())
        self._outermost = [task for task in self._waiters if task not in inner and self._is_exposed(task)]
        self._canceled: set[asyncio.Task[Any]] = set()
        self._rounds = 0

    def wants(self, pending: Pending) -> bool:
        """Whether a branch wants this result, rather than a ``gather`` that the function itself has left."""
        return pending in self._awaited or pending.listener in self._waiters

    def cancel(self, tasks: Iterable[asyncio.Task[Any]]) -> bool:
        """Cancels the branches that no outcome will reach, each only once. Returns whether there were any."""
        known = dict.fromkeys(tasks if self._rounds < _ROUNDS_MAX else ())
        exposed = (task for task in known if task not in self._canceled and self._is_exposed(task))
        stuck = [task for task in exposed if not _passes_outcome(_waiter_of(task), known)]
        self._canceled.update(stuck)
        self._rounds += bool(stuck)
        for task in stuck:
            task.cancel()
        return bool(stuck)

    def errors(self) -> list[BaseException | None]:
        """How the branches have ended. A ``gather`` that has already raised would hide their errors."""
        return [task.exception() for task in self._outermost if task.done() and not task.cancelled()]

    def _is_exposed(self, task: asyncio.Task[Any]) -> bool:
        """Whether the task waits outside all shields and steps. Before Python 3.12, only its waiter has its context."""
        for wake, variables in getattr(_waiter_of(task), "_callbacks", None) or ():
            if getattr(wake, "__self__", None) is task:
                return variables.get(in_step) is None and variables.run(shield_here, self._journal) is None
        return False


def _waiter_of(task: asyncio.Task[Any]) -> object:
    return getattr(task, "_fut_waiter", None)


def parts_of(waiter: object) -> Iterator[object]:
    """A future, and the members of the ``gather`` or race that it may be."""
    yield waiter
    for child in getattr(waiter, "_children", ()):
        yield from parts_of(child)


def _passes_outcome(waiter: object, branches: Container[object]) -> bool:
    """False for a race, in which a withdrawn call would count as the winner."""
    if children := getattr(waiter, "_children", ()):
        unfinished = (child for child in children if not asyncio.Future.done(child))
        return not isinstance(waiter, Race) and all(_passes_outcome(child, branches) for child in unfinished)
    return isinstance(waiter, Pending) or waiter in branches
