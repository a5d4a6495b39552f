"""Who awaits whom among asyncio's tasks and futures. An unknown way of awaiting counts as none."""

import asyncio
from collections.abc import Iterator, Sequence
from typing import Any

from .compatibility import host_of, is_join_callback
from .interpreter import bound_to, callbacks_of, gathered_by, held_by, is_observer, waited_by, waiter_of


class Join:
    """A future of this package that waits for other futures, as that of ``asyncio.gather`` does."""

    __slots__ = ()  # a __dict__ of this class would clash with that of asyncio.Future

    children: Sequence[asyncio.Future[Any]] = ()


def children_of(future: object) -> Sequence[Any]:
    """The members of a ``gather`` or a :class:`Join`; none for any other future."""
    return future.children if isinstance(future, Join) else gathered_by(future)


def parts_of(future: object) -> Iterator[Any]:
    """A future, its children, and theirs."""
    yield future
    for child in children_of(future):
        yield from parts_of(child)


def awaited_by(task: object) -> Iterator[Any]:
    """The futures that a task waits for, also through ``gather`` and ``asyncio.wait``."""
    for future in (waiter_of(task), *waited_by(task)):
        yield from parts_of(future)


def is_awaited(future: object) -> bool:
    """Whether a task waits for it in a known way. A done callback of the program's own only looks on."""
    callbacks = (callback for callback, _ in callbacks_of(future))
    return any(is_join_callback(one) or isinstance(bound_to(one), asyncio.Future) for one in callbacks)


def awaiters_of(future: Any, *, only_owners: bool = False) -> Iterator[asyncio.Future[Any]]:
    """The tasks and futures that await it directly. ``only_owners``: those whose cancel would reach it."""
    for callback, _ in callbacks_of(future):
        if not (only_owners and is_observer(callback)):
            yield from (awaiter for awaiter in woken_by(callback) if awaiter is not future)


def woken_by(callback: Any) -> Iterator[asyncio.Future[Any]]:
    """The tasks and futures that wait through this done callback."""
    for part in held_by(callback) if is_join_callback(callback) else [bound_to(callback)]:
        if isinstance(awaiter := host_of(part) or part, asyncio.Future):
            yield awaiter


def chain_of(future: Any, *, only_owners: bool = False, end: object = None) -> list[Any]:
    """The future, and all that await it directly or indirectly. It leaves out ``end``, and does not look beyond."""
    chain = [] if future is end else [future]
    for link in chain:
        chain += {one for one in awaiters_of(link, only_owners=only_owners) if one is not end and one not in chain}
    return chain
