"""Failures that turn out to be final only when the node answers an attempt's last report.

The worker cannot foresee these: timeouts, the retry conditions of plan steps, and the last attempt under a node of
release 1.1.0. It also cannot call the hooks of a child process that has died, or those of an attempt whose result the
node rejects.
"""

from __future__ import annotations

import logging
import queue
import threading
from contextlib import suppress

from ..context import TaskError
from .hooks import OnFailure
from .run import SHUT_DOWN, Run

_log = logging.getLogger("hive_orchestration.worker")

_WAITING_MAX = 1000
_CLOSE_SECONDS = 10.0


class FinalFailures:
    """Logs these failures, and calls their hooks on a thread of its own, so that reports are not held up."""

    def __init__(self, on_failure: OnFailure | None) -> None:
        self._on_failure = on_failure
        self._waiting: queue.SimpleQueue[tuple[Run, BaseException] | None] = queue.SimpleQueue()
        self._thread: threading.Thread | None = None
        self._lock = threading.Lock()  # guards the start of _thread
        self._is_closed = False

    def add(self, run: Run) -> None:
        """The node has failed the task of ``run``."""
        is_timeout = run.stop_reason and run.stop_reason != SHUT_DOWN
        why = "the task exceeded its timeout" if is_timeout else "the node failed the task after this attempt"
        message = run.failure_message or why
        failure = TaskError(message) if run.failure is None else run.failure
        if not run.is_failure_final:
            with suppress(Exception):  # an exception class can override anything, and must not end the worker
                _log.error("a task failed and is not retried %s: %s", run.describe(), message, exc_info=failure)
        if self._on_failure is None or run.has_called_hooks:
            return
        if self._waiting.qsize() >= _WAITING_MAX:
            _log.error("the failure hooks are skipped, because %d calls wait already %s", _WAITING_MAX, run.describe())
            return
        run.leave_worker()  # the node takes no more of its log
        self._waiting.put((run, failure))
        with self._lock:
            if self._thread is None:
                thread = threading.Thread(target=self._work, args=[self._on_failure], name="hive-failures", daemon=True)
                thread.start()
                self._thread = thread

    def close(self) -> None:
        """Waits a while for the hooks that have yet to run, and then skips the rest."""
        if self._thread is None:
            return
        self._waiting.put(None)
        self._thread.join(_CLOSE_SECONDS)
        self._is_closed = True  # the event loop and the stop hooks' resources are about to go
        if self._thread.is_alive():
            _log.warning("the worker stops before its failure hooks have ended")

    def _work(self, on_failure: OnFailure) -> None:
        while (waiting := self._waiting.get()) and not self._is_closed:
            with waiting[0] as run:
                on_failure(run, waiting[1])
