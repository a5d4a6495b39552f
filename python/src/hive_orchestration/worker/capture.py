"""Copies what a task function prints and logs to its task's log."""

import logging
import os
import sys
import threading
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any, TextIO

from ..base.forks import lock_of_module
from ..context import Context

_LINE_MAX = 8192  # an unfinished line of more characters is sent without waiting for its end


class _TaskOutput:
    """Collects the writes of one task into lines, because ``print`` writes a line in pieces."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._unfinished: dict[str, str] = {}
        self._lock = threading.RLock()
        self._is_closed = False

    def write(self, text: str, stream: str) -> None:
        with self._lock:
            if self._is_closed:
                return
            lines, newline, rest = (self._unfinished.pop(stream, "") + text).rpartition("\n")
            if newline:
                self._context.log(lines + newline, stream)
            if len(rest) > _LINE_MAX:
                self._context.log(rest, stream)
            elif rest:
                self._unfinished[stream] = rest

    def close(self) -> None:
        with self._lock:
            self._is_closed = True
            for stream, rest in self._unfinished.items():
                self._context.log(rest, stream)


_output: ContextVar[_TaskOutput | None] = ContextVar("hive_output", default=None)
_output_of_process: _TaskOutput | None = None  # for threads, which do not inherit context variables


class _Tee:
    """Stands in for ``sys.stdout`` or ``sys.stderr``."""

    def __init__(self, original: TextIO, stream: str) -> None:
        self.original = original
        self._stream = stream

    def write(self, text: str) -> int:
        output = _output.get() or _output_of_process
        if output is not None:
            output.write(text, self._stream)
        return self.original.write(text)

    def writelines(self, lines: Iterable[str]) -> None:
        for line in lines:
            self.write(line)

    def __getattr__(self, name: str) -> Any:
        return getattr(self.original, name)


class _TaskLogHandler(logging.Handler):
    def handle(self, record: logging.LogRecord) -> bool:
        """Takes no lock: a task that waits for its log to drain must not block the logging of other threads."""
        output = _output.get() or _output_of_process
        if output is not None:
            try:
                output.write(self.format(record) + "\n", "stderr")
            except Exception:
                self.handleError(record)
        return True


_handler = _TaskLogHandler()
_handler.setFormatter(logging.Formatter("%(levelname)s %(name)s: %(message)s"))
_users = 0
_users_lock = lock_of_module()


def start_capture() -> None:
    """Watch the standard streams and the root logger, until the matching :func:`stop_capture`."""
    global _users
    logging.basicConfig()  # with our handler as the only one, logging would stop printing warnings
    with _users_lock:
        _users += 1
        for stream in ("stdout", "stderr"):
            original = getattr(sys, stream)
            if original is not None and not isinstance(original, _Tee):
                setattr(sys, stream, _Tee(original, stream))
    logging.root.addHandler(_handler)


def stop_capture() -> None:
    """Restore the streams and the root logger, unless another worker still captures."""
    global _users
    with _users_lock:
        _users -= 1
        if _users:
            return
        for stream in ("stdout", "stderr"):
            tee = getattr(sys, stream)
            if isinstance(tee, _Tee):
                setattr(sys, stream, tee.original)
    logging.root.removeHandler(_handler)


@contextmanager
def capturing(context: Context) -> Iterator[None]:
    """Copy the output of the code inside the block to the task's log."""
    output = _TaskOutput(context)
    token = _output.set(output)
    try:
        yield
    finally:
        _output.reset(token)
        output.close()


@contextmanager
def capturing_all_threads(context: Context) -> Iterator[None]:
    """The same for a process that runs one task at a time."""
    global _output_of_process
    with capturing(context):
        _output_of_process = _output.get()
        try:
            yield
        finally:
            _output_of_process = None


def _forget_task() -> None:
    """A function's own child cannot reach the node."""
    global _output_of_process
    _output_of_process = None
    _output.set(None)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_forget_task)
