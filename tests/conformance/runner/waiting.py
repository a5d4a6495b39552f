"""Waiting with a deadline, which an interrupt ends at once."""

import threading
import time
from collections.abc import Callable

from .errors import StepError

interrupted = threading.Event()
_POLL_SECONDS_MIN, _POLL_SECONDS_MAX = 0.01, 0.1


def pause(seconds: float) -> None:
    if interrupted.wait(seconds):
        raise KeyboardInterrupt


def wait_until(deadline: float, find_problem: Callable[[], str | None]) -> None:
    """Returns once there is no problem. After the monotonic time `deadline`, raises the last one as a StepError."""
    seconds = _POLL_SECONDS_MIN
    while problem := find_problem():
        if time.monotonic() > deadline:
            raise StepError(problem)
        pause(seconds)
        seconds = min(seconds * 1.5, _POLL_SECONDS_MAX)
