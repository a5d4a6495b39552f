"""The signals that end a worker, and those of the processes that its functions fork."""

from __future__ import annotations

import math
import os
import signal
import threading
import time
from contextlib import contextmanager
from types import FrameType
from typing import Any, Callable, Dict, Iterator, Optional

_NUMBERS = [getattr(signal, name) for name in ("SIGTERM", "SIGINT", "SIGHUP") if hasattr(signal, name)]
_WAKE_SECONDS = 0.5

_replaced: Dict[int, Any] = {}  # the handlers that ending_by_signals has replaced, while it does
_forking = threading.local()  # mask: the signals that were blocked in this thread before it forked


@contextmanager
def ending_by_signals(drain: Callable[[], None], stop: Callable[[], None]) -> Iterator[None]:
    """SIGTERM, SIGINT and SIGHUP call ``drain``, the next one ``stop``. Only the main thread can heed them."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    ends = iter((drain,))

    def heed(_number: int, _frame: Optional[FrameType]) -> None:
        next(ends, stop)()

    for number in _NUMBERS:
        handler = signal.getsignal(number)
        if number.name == "SIGHUP" and handler == signal.SIG_IGN:
            continue  # started with nohup
        _replaced[number] = handler
        signal.signal(number, heed)
    try:
        yield
    finally:
        _restore_handlers()


def wait_handling_signals(event: threading.Event, timeout: Optional[float]) -> bool:
    """Like ``event.wait``, but wakes regularly. Python runs signal handlers only on the main thread, and does not wake
    that thread when the kernel has given the signal to another."""
    ends_at = math.inf if timeout is None else time.monotonic() + timeout
    while (left := ends_at - time.monotonic()) > _WAKE_SECONDS:
        if event.wait(_WAKE_SECONDS):
            return True
    return event.wait(left)


def _restore_handlers() -> None:
    for number, handler in _replaced.items():
        signal.signal(number, handler)
    _replaced.clear()


def _block_signals() -> None:
    _forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, _NUMBERS)


def _unblock_signals() -> None:
    signal.pthread_sigmask(signal.SIG_SETMASK, _forking.mask)


def _restore_signals() -> None:
    _restore_handlers()
    _unblock_signals()


if hasattr(os, "register_at_fork"):
    # A forked process has the handlers too, but no worker to end: Process.terminate() would not end it. Signals wait
    # until it has the old ones, for one that comes before would be lost.
    os.register_at_fork(before=_block_signals, after_in_parent=_unblock_signals, after_in_child=_restore_signals)
