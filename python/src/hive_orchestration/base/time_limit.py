"""One deadline for all requests and uploads of a block of code. It replaces the client's timeout.

The deadline is a context variable, because uploads start deep inside the encoding of arguments. An asyncio task
inherits it, so do not start long-lived tasks inside such a block.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

_deadline: ContextVar[float | None] = ContextVar("hive_deadline", default=None)

current_deadline = _deadline.get
"""The end of the current limit by ``time.monotonic()``, or None."""


def seconds_until(deadline: float) -> float:
    """The time that is left. It is never 0, which sockets take to mean something else."""
    return max(deadline - time.monotonic(), 0.001)


@contextmanager
def time_limit(seconds: float | None) -> Iterator[None]:
    """Limits the block to ``seconds``. With None, or if an enclosing limit ends sooner, nothing changes."""
    deadline = current_deadline()
    if seconds is not None and (deadline is None or time.monotonic() + seconds < deadline):
        deadline = time.monotonic() + seconds
    token = _deadline.set(deadline)
    try:
        yield
    finally:
        _deadline.reset(token)
