"""Keeps the program's logging from stalling the worker's own threads.

A task can hang inside a logging handler, or with the lock of ``logging``. Every later message then waits for ever.
"""

import contextvars
import functools
import logging
import select
import threading
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress

from ..base.forks import renew_in_children
from .monitor_process import log

_STALL_SECONDS = 1.0
_FLUSH_SECONDS = 5.0
_POLL_SECONDS = 0.002
_WAITING_MAX = 1000
_COPY_CHARACTERS_MAX = 4000  # what a writable pipe takes without blocking


class _BackgroundLog:
    """Passes messages to the program's handlers on a thread of its own, in order. Thread-safe."""

    def __init__(self) -> None:
        self.renew()
        renew_in_children(self)
        for logger in map(logging.getLogger, ("hive_orchestration", "hive_orchestration.worker")):
            logger.filters.insert(0, functools.partial(self._divert, logger))  # type: ignore[arg-type]
            vars(logger)["isEnabledFor"] = functools.partial(self._is_enabled, logger)  # the original takes the lock

    def renew(self) -> None:
        self._lock = threading.Lock()  # guards _calls, whose first item is under way
        self._calls: deque[Callable[[], object]] = deque()
        self._began_at = 0.0
        self._covered: set[int] = set()

    @property
    def is_stalled(self) -> bool:
        """Whether the program's logging has not come back from a message."""
        return bool(self._calls) and time.monotonic() - self._began_at > _STALL_SECONDS

    def cover(self, work: Callable[..., object], *args: object) -> None:
        """Calls ``work``. Meanwhile, this thread does not wait for the package's messages to be written."""
        is_outermost = (thread := threading.get_ident()) not in self._covered
        self._covered.add(thread)
        try:
            work(*args)
        finally:
            if is_outermost:
                self._covered.discard(thread)

    def put(self, call: Callable[[], object]) -> None:
        """Has ``call`` made behind the earlier messages, unless too many of those wait."""
        with self._lock:
            if is_first := not self._calls:
                self._began_at = time.monotonic()
            if len(self._calls) < _WAITING_MAX:
                self._calls.append(functools.partial(contextvars.copy_context().run, call))
        if not is_first:
            return
        try:
            threading.Thread(target=self._work, name="hive-log", daemon=True).start()
        except RuntimeError:  # no thread can start, so this one writes
            own = self._covered & {threading.get_ident()}
            self._covered -= own
            self._work()
            self._covered |= own

    def flush(self) -> None:
        """Waits briefly for the messages to be written, also by a slow handler, such as one that sends mail."""
        ends_at = time.monotonic() + _FLUSH_SECONDS
        while self._calls and time.monotonic() < min(ends_at, self._began_at + _FLUSH_SECONDS):
            time.sleep(_POLL_SECONDS)

    def _is_enabled(self, logger: logging.Logger, level: int) -> bool:
        return threading.get_ident() in self._covered or type(logger).isEnabledFor(logger, level)

    def _divert(self, logger: logging.Logger, record: logging.LogRecord) -> bool:
        if threading.get_ident() not in self._covered:
            return True
        self.put(lambda: logger.handle(record) if logger.isEnabledFor(record.levelno) else None)
        with suppress(OSError):
            if self.is_stalled and record.levelno >= logging.WARNING and select.select([], [2], [], 0)[1]:
                log(record.levelname, record.getMessage()[:_COPY_CHARACTERS_MAX])
        return False

    def _work(self) -> None:
        while True:
            with suppress(Exception):  # a filter or a handler of the program may raise
                self._calls[0]()
            with self._lock:
                self._calls.popleft()
                if not self._calls:
                    return
                self._began_at = time.monotonic()


background_log = _BackgroundLog()
