"""Tells the waits of a function's tasks for one another from their waits for the outside world.

A wait is internal only if that is known: it is for a journal call, another task of the function, or an event, queue or
lock that does not belong to a connection or a pool. Everything else is outside work.
"""

from __future__ import annotations

import asyncio
import enum
import functools
import itertools
import os
from collections import deque
from collections.abc import Collection, Iterator
from types import FrameType
from typing import Any

from ..base.awaiters import chain_of, children_of, parts_of
from ..base.interpreter import (
    attributes_of,
    callbacks_of,
    file_of,
    frames_of,
    held_by,
    is_in_asyncio_io,
    is_in_synchronization,
    is_in_thread_call,
    is_thread_job,
    locals_of,
    module_of,
    waiter_of,
)
from .activity import Timer
from .handles import Handle

_POOL_OBJECTS_MAX = 200
_INSTALL_FOLDERS = frozenset({"site-packages", "dist-packages"})


class OutsideWait(enum.Enum):
    """The kinds of outside work, with their names in messages."""

    THREAD_JOB = "a thread job"
    IO = "an I/O request"
    CONNECTION = "a request on a connection"
    """The waiting code holds a transport or protocol of asyncio, so an answer is likely to come."""
    UNKNOWN = "a wait for a future"


class OutsideWaits:
    """One look at a function that is at rest."""

    def __init__(self, tasks: Collection[Any], calls: Collection[Any], timers: Collection[Timer]) -> None:
        """``calls``: the futures of the journal calls that it awaits."""
        self._tasks = set(tasks)
        self._calls = calls
        self._timed = {id(part) for timer in timers for part in (*timer.args, *held_by(timer.callback))}

    def kinds(self) -> set[OutsideWait]:
        """What its tasks wait for, apart from its timers."""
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
        if frames and is_in_synchronization(frames[-1]):
            is_outside = _is_event_of_connection(frames) or any(map(_is_in_pool, frames))
            return OutsideWait.CONNECTION if is_outside else None
        if all(id(one) in self._timed or id(one) in self._joins for one in futures):
            return None
        return OutsideWait.CONNECTION if _holds_connection(frames) else OutsideWait.UNKNOWN

    def _is_foreign(self, future: Any) -> bool:
        return not (isinstance(future, Handle) or future in self._tasks or children_of(future) or future.done())

    @functools.cached_property
    def _joins(self) -> set[int]:
        """The ids of what the done callbacks of its tasks and calls can reach, such as the future of a task group."""
        links = {link for future in (*self._tasks, *self._calls) for link in chain_of(future)}
        held = {id(one): one for link in links for callback, _ in callbacks_of(link) for one in held_by(callback)}
        groups = (one for one in held.values() if not issubclass(type(one), (asyncio.Future, Collection)))
        return {*held, *(id(part) for group in groups for part in attributes_of(group))}


def _is_in_pool(frame: FrameType) -> bool:
    """Whether it is a method of an installed library's object that holds connections, also through other objects of
    that library. Other functions use these too, so they can end the wait."""
    package = _package_of(module_of(frame))
    if _INSTALL_FOLDERS.isdisjoint(file_of(frame).split(os.sep)) or package == _package_of(__name__):
        return False
    found = [locals_of(frame).get("self")]
    seen = set(map(id, found))
    for one in itertools.islice(found, _POOL_OBJECTS_MAX):  # the list grows meanwhile
        if _is_connection(one) or hasattr(type(one), "fileno"):
            return True
        for part in attributes_of(one):
            is_holder = type(part) in (list, set, deque) or _package_of(type(part).__module__) == package
            if (is_holder or _is_connection(part)) and id(part) not in seen:
                seen.add(id(part))
                found.append(part)
    return False


def _package_of(module: object) -> str:
    return str(module).partition(".")[0]


def _is_event_of_connection(frames: list[FrameType]) -> bool:
    """Some libraries wait for data with an event that their protocol object sets."""
    event = locals_of(frames[-1]).get("self")
    connections = (one for frame in frames[-2:-1] for one in _connections_of(frame))
    return isinstance(event, asyncio.Event) and any(event is part for one in connections for part in attributes_of(one))


def _holds_connection(frames: list[FrameType]) -> bool:
    if any(True for frame in frames for _ in _connections_of(frame)) or any(map(_is_in_pool, frames)):
        return True
    variables = locals_of(frames[-1]).values() if frames else ()
    return any(map(_is_connection, variables))


def _connections_of(frame: FrameType) -> Iterator[object]:
    """The transports and protocols of asyncio that a method's object is, or has."""
    owner = locals_of(frame).get("self")
    return filter(_is_connection, (owner, *attributes_of(owner)))


def _is_connection(value: object) -> bool:
    return hasattr(type(value), "connection_lost") or hasattr(type(value), "get_extra_info")
