"""One deadline for all requests and uploads of a block of code. It replaces the client's timeout.

The deadline is a context variable, because uploads start deep inside the encoding of arguments. An asyncio task
inherits it, so do not start long-lived tasks inside such a block.
"""

import time
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar, Token

_deadline: ContextVar[float | None] = ContextVar("hive_deadline", default=None)

current_deadline = _deadline.get
"""The end of the current limit by ``time.monotonic()``, or None."""


def seconds_until(deadline: float) -> float:
    """The time that is left. It is never 0, which sockets take to mean something else."""
    return max(deadline - time.monotonic(), 0.001)


def begin_limit(deadline: float | None) -> Token[float | None]:
    """Begins a limit that lasts until ``end_limit`` gets the result. An enclosing limit that ends sooner stays."""
    outer = current_deadline()
    return _deadline.set(outer if deadline is None or (outer is not None and outer < deadline) else deadline)


end_limit = _deadline.reset


@contextmanager
def time_limit(seconds: float | None) -> Iterator[None]:
    """Limits the block to ``seconds``. With None, or if an enclosing limit ends sooner, nothing changes."""
    token = begin_limit(None if seconds is None else time.monotonic() + seconds)
    try:
        yield
    finally:
        end_limit(token)
