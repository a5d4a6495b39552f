"""Keeps client calls back until the ends of the steps whose values they may carry are durable."""

import asyncio
import os
import time
from collections.abc import Callable
from contextvars import ContextVar

from ..base.time_limit import current_deadline, seconds_until
from ..errors import UnavailableError
from . import current

_WAIT_SECONDS = 60.0  # a client's default timeout

held_ends: dict[int, Callable[[float | None], bool]] = {}
"""This process's unanswered ends. Each function sends one, waits so many seconds, and says whether it was answered."""

is_shared_task = ContextVar("hive_is_shared_task", default=False)
"""True in a task that sends for many callers. It has its first caller's variables, but must not unwind with it."""

if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=held_ends.clear)  # the answers go to the parent


def wait_for_held_end(*, is_change: bool = False, seconds: float = _WAIT_SECONDS) -> Callable[[], None] | None:
    """The blocking wait that must precede a client's call from here, if there is one. It unwinds a workflow that must
    be replayed.

    A call that could change something waits for all ends that the process holds now, because any thread may have got
    their values. That raises UnavailableError after ``seconds``, or at the caller's time limit."""
    context = current.get(None)
    calls = None if context is None or is_shared_task.get() else context._durable
    own = None if calls is None else calls.wait_for_held_end()
    if not (is_change and held_ends):
        return own
    ends = list(held_ends.values())

    def wait() -> None:
        if own is not None:
            own()
        deadline = current_deadline() or time.monotonic() + seconds
        if not all(await_end(seconds_until(deadline)) for await_end in ends):
            raise UnavailableError("no node has confirmed the end of a workflow's step, which this call must follow")

    return wait


def confirm_held_end() -> None:
    """Waits for the calling workflow's end only, so that other callers go on during an outage."""
    if wait := wait_for_held_end():
        wait()


async def confirm_held_end_async() -> None:
    """The same for ``async def``."""
    if wait := wait_for_held_end():
        await asyncio.to_thread(wait)
