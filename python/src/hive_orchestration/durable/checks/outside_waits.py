"""Tells the waits of a function's tasks for one another from their waits for the outside world.

A wait is internal only if that is known: it is for a journal call, another task of the function, or an event, queue or
lock. Everything else is outside work.
"""

from __future__ import annotations

import asyncio
import enum
import functools
from collections.abc import Collection
from typing import Any

from ...base.awaiters import chain_of, children_of, parts_of
from ...base.compatibility import is_in_network_client, is_in_synchronization, is_in_thread_call
from ...base.interpreter import (
    attributes_of,
    callbacks_of,
    frames_of,
    held_by,
    is_in_asyncio_io,
    is_thread_job,
    waiter_of,
)
from ..api.handles import Handle
from ..event_loop.activity import Timer


class OutsideWait(enum.Enum):
    """The kinds of outside work, with their names in messages."""

    THREAD_JOB = "a thread job"
    IO = "an I/O request"
    CONNECTION = "a request on a connection"
    UNKNOWN = "a wait for a future"


class OutsideWaits:
    """Classifies what the tasks of a function wait for, at one moment when it is at rest."""

    def __init__(self, tasks: Collection[Any], calls: Collection[Any], timers: Collection[Timer]) -> None:
        """``calls``: the futures of the journal calls that it awaits."""
        self._tasks = set(tasks)
        self._calls = calls
        self._timed = {id(part) for timer in timers for part in (*timer.args, *held_by(timer.callback))}

    def kinds(self) -> set[OutsideWait]:
        """The kinds of outside work that the tasks wait for, apart from timers."""
        return set(filter(None, map(self._wait_of, self._tasks)))

    def _wait_of(self, task: Any) -> OutsideWait | None:
        waiter = waiter_of(task)
        if waiter is None or not (futures := [one for one in parts_of(waiter) if self._is_foreign(one)]):
            return None
        if any(map(is_thread_job, children_of(waiter) or futures)) or any(map(is_in_thread_call, frames_of(task))):
            return OutsideWait.THREAD_JOB
        if any(map(is_in_asyncio_io, frames_of(task))):
            return OutsideWait.IO
        frames = list(frames_of(task, enters_generators=True))
        if any(map(is_in_network_client, frames)):
            return OutsideWait.CONNECTION
        if frames and is_in_synchronization(frames[-1]):
            return None
        return None if all(id(one) in self._timed or id(one) in self._joins for one in futures) else OutsideWait.UNKNOWN

    def _is_foreign(self, future: Any) -> bool:
        return not (isinstance(future, Handle) or future in self._tasks or children_of(future) or future.done())

    @functools.cached_property
    def _joins(self) -> set[int]:
        """The ids of what the done callbacks of its tasks and calls can reach, such as the future of a task group."""
        links = {link for future in (*self._tasks, *self._calls) for link in chain_of(future)}
        held = {id(one): one for link in links for callback, _ in callbacks_of(link) for one in held_by(callback)}
        groups = (one for one in held.values() if not issubclass(type(one), (asyncio.Future, Collection)))
        return {*held, *(id(part) for group in groups for part in attributes_of(group))}
