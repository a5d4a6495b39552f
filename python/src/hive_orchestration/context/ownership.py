"""Whether a task that has called ``current_context()`` works for one step alone, or may serve several runs."""

import asyncio
from typing import Any
from weakref import WeakSet

from ..base.awaiters import chain_of
from ..base.compatibility import serves_one_call
from ..base.interpreter import frames_of, is_loop_main

_shared: WeakSet[Any] = WeakSet()  # tasks that a step and somebody else have watched together


def is_owned_by(task: object, owner: asyncio.Future[Any] | None) -> bool:
    """Whether the task works for ``owner`` alone: it ends with the owner, or nobody else watches it."""
    if any(_stands_for(link, owner) for link in chain_of(task, only_owners=True)):
        return True
    chain = [link for link in chain_of(task, end=owner) if isinstance(link, asyncio.Task)]
    strangers = {link for link in chain if _is_stranger(link, owner)}
    for link in chain if strangers else ():
        above = chain_of(link)
        if not strangers.isdisjoint(above) and any(_stands_for(one, owner) for one in above):
            _shared.add(link)
    return bool(chain) and not strangers and not any(link in _shared for link in chain)


def _stands_for(link: Any, owner: asyncio.Future[Any] | None) -> bool:
    """Whether it is the owner, or the main task of a call such as ``asyncio.run`` on another thread."""
    if link is owner:
        return owner is not None
    return is_loop_main(link) and (owner is None or link.get_loop() is not owner.get_loop())


def _is_stranger(task: asyncio.Task[Any], owner: asyncio.Future[Any] | None) -> bool:
    """Whether no task waits for this one, so that it may serve anybody."""
    if _stands_for(task, owner) or any(isinstance(one, asyncio.Task) for one in chain_of(task)[1:]):
        return False
    frame = next(frames_of(task), None)
    return frame is None or not serves_one_call(frame)
