"""What a worker does when the node answers an attempt's last report by failing the task.

The failure hooks run only then. The task's outcome is stored by that time, so no hook can change it, and no hook runs
for a task that is retried after all.
"""

import functools
import logging
import threading
import time
from collections import deque
from collections.abc import Callable
from contextlib import nullcontext, suppress

from ..base.running_loop import separate_loop
from ..context import TaskError
from . import sentry
from .hooks import OnFailure
from .remote_failures import unpack_failure
from .run import SHUT_DOWN, Run

_log = logging.getLogger("hive_orchestration.worker")

_WAITING_MAX = 1000
_THREADS_MIN = 8
_CLOSE_SECONDS = 10.0
_POLL_SECONDS = 0.01


class FinalFailures:
    """Logs these failures, and calls their hooks on threads of its own, so that no report or slot is held up."""

    def __init__(self, on_failure: OnFailure | None, slots: int, *, uses_sentry: bool) -> None:
        self._uses_sentry = uses_sentry
        self._on_failure = on_failure
        self._threads_max = max(slots, _THREADS_MIN)
        self._lock = threading.Lock()  # guards the next two
        self._waiting: deque[tuple[Run, Callable[[], BaseException]]] = deque()
        self._thread_count = 0

    def add(self, run: Run, *, was_bug: bool = False) -> None:
        """The node has failed the task of ``run``. ``was_bug``: Sentry has the failure already, as a workflow's bug."""
        is_timeout = run.stop_reason and run.stop_reason != SHUT_DOWN
        why = "the task exceeded its timeout" if is_timeout else "the node failed the task after this attempt"
        message = run.failure_message or why
        failure = TaskError(message) if run.failure is None else run.failure
        if not run.is_failure_final:
            if run.needs_sentry_event and not was_bug:
                sentry.capture(run, failure)
            # An exception class can override anything, and must not end the worker.
            with suppress(Exception), sentry.without_events():
                _log.error("a task failed and is not retried %s: %s", run.describe(), message, exc_info=failure)
        if self._on_failure is None:
            return
        run.leave_worker()  # the node takes no more of its log
        if run.remote_failure is None:
            self._put(self._on_failure, run, lambda: failure)
        else:
            packed, traceback = run.remote_failure
            self._put(self._on_failure, run, functools.partial(unpack_failure, packed, message, traceback))

    def close(self, is_draining: Callable[[], bool]) -> None:
        """Waits for the hooks while the drain lasts, but at least 10 seconds, and then skips the rest."""
        ends_at = time.monotonic() + _CLOSE_SECONDS
        while self._thread_count and (time.monotonic() < ends_at or is_draining()):
            time.sleep(_POLL_SECONDS)
        with self._lock:
            running, skipped = self._thread_count, len(self._waiting)
            self._waiting.clear()  # the event loop and the stop hooks' resources are about to go
        if running:
            _log.warning("the worker stops before its failure hooks have ended running=%d skipped=%d", running, skipped)

    def _put(self, on_failure: OnFailure, run: Run, get_failure: Callable[[], BaseException]) -> None:
        with self._lock:
            is_full = len(self._waiting) >= _WAITING_MAX
            if not is_full:
                self._waiting.append((run, get_failure))
            if self._thread_count < self._threads_max:
                with suppress(RuntimeError):  # no more threads can start; a running or later one takes the call
                    threading.Thread(target=self._work, args=[on_failure], name="hive-failures", daemon=True).start()
                    self._thread_count += 1
        if is_full:
            _log.error("the failure hooks are skipped, because %d calls wait already %s", _WAITING_MAX, run.describe())

    def _work(self, on_failure: OnFailure) -> None:
        separate_loop()
        while True:
            with self._lock:
                if not self._waiting:
                    self._thread_count -= 1
                    return
                run, get_failure = self._waiting.popleft()
            with run:
                self._call(on_failure, run, get_failure())

    def _call(self, on_failure: OnFailure, run: Run, failure: BaseException) -> None:
        """Sentry has the failure already, but does not recognize a child's copy of it."""
        with sentry.without_events(of=failure) if self._uses_sentry else nullcontext():
            on_failure(run, failure)
