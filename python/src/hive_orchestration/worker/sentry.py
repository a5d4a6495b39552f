"""Sends Sentry one event for a task that has failed for good, if the program has set up its SDK.

Logging the failure is not enough: version 2 of the SDK turns logged errors into events by default, and version 3 does
not. This module never imports the SDK, and no fault in reporting may change the outcome of a task.

The worker sends no event if the program has reported the failure during the last attempt. These count as reports: an
event with the exception or with one that is chained to it, a message that is sent while handling one of those, and an
error message that is followed by a ``TaskError`` with no chained exception. The last 16 reports of an attempt are
remembered, even if ``before_send`` or sampling drops them later.

The event is sent as soon as no retry is left, so a worker that is lost just then can cause a second one. If only the
node knows that the attempt was the last, as with a step's retry condition, the event lacks the function's scope. In
process mode, it is then a ``TaskError`` with the exception's message.
"""

import functools
import inspect
import sys
import threading
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from typing import Any, cast

from ..context import Context, TaskError
from ..durable.results.values import members_of

_FLUSH_SECONDS = 2.0
_REMEMBERED_MAX = 16  # each exception keeps the variables of its traceback alive


class _OwnReports:
    """The events that the program sends during one attempt."""

    def __init__(self) -> None:
        self.exceptions: deque[BaseException] = deque(maxlen=_REMEMBERED_MAX)
        self.has_error_message = False

    def note(self, event: dict[str, Any], hint: dict[str, Any]) -> dict[str, Any]:
        """An event processor. A message that is sent while an exception is handled counts as a report of it."""
        if event.get("type") not in ("transaction", "check_in"):
            if (exception := (hint.get("exc_info") or sys.exc_info())[1]) is not None:
                self.exceptions.append(exception)
            elif event.get("level") in ("error", "critical", "fatal"):
                self.has_error_message = True
        return event

    def cover(self, failure: BaseException) -> bool:
        """Whether an event was about this failure, or about one that is chained to it."""
        if self.has_error_message and isinstance(failure, TaskError) and len(_chain_of(failure)) == 1:
            return True  # the function logged why it gives up
        reported = {key for exception in list(self.exceptions) for key in _chain_of(exception)}

        def is_covered(exception: BaseException) -> bool:
            return any(
                key in reported or ((members := members_of(link)) and all(map(is_covered, members)))
                for key, link in _chain_of(exception).items()
            )

        return bool(reported) and is_covered(failure)


_own_reports: ContextVar[_OwnReports] = ContextVar("hive_sentry_reports")


def in_own_scope[Method: Callable[..., Any]](execute: Method) -> Method:
    """Decorates a method that runs an attempt, so that its tags, user and breadcrumbs reach no other task's events."""

    def scoped(sdk: Any, attempt: Context) -> Any:
        with _scope_of(sdk, attempt):
            return execute(attempt)

    async def scoped_async(sdk: Any, attempt: Context) -> Any:
        with _scope_of(sdk, attempt):
            return await execute(attempt)

    with_scope = scoped_async if inspect.iscoroutinefunction(execute) else scoped

    @functools.wraps(execute)
    def call(attempt: Context) -> Any:
        sdk = _active_sdk()
        return execute(attempt) if sdk is None else with_scope(sdk, attempt)

    return cast(Method, call)


def has_reported(failure: BaseException) -> bool:
    """Whether the program has sent an event for ``failure`` during the attempt that is running."""
    with suppress(Exception):  # also the LookupError outside an attempt, or without the SDK
        return _own_reports.get().cover(failure)
    return False


def capture(attempt: Context, failure: BaseException) -> None:
    """Queues the event. The SDK drops it if the program has captured the same exception already."""
    sdk = _active_sdk()
    if sdk is None:
        return

    def describe(event: dict[str, Any], _hint: object) -> dict[str, Any]:
        event.update(logger="hive_orchestration.worker", transaction=attempt.task_type)
        if failure.__traceback__ is None:  # or the timeouts of all task types would be one issue
            event["fingerprint"] = ["{{ default }}", attempt.task_type]
        return event

    with suppress(Exception), sdk.new_scope() as scope:
        scope.add_event_processor(describe)
        sdk.capture_exception(failure, tags=_tags_of(attempt))


@contextmanager
def without_events(of: BaseException | None = None) -> Iterator[None]:
    """Drops all events, or those with the exception ``of``, so that a captured failure gets no second one.

    Capture first: the SDK would take the event for a duplicate of the dropped one.
    """
    sdk = _active_sdk()
    if sdk is None:
        yield
        return

    def drop(event: dict[str, Any], hint: dict[str, Any]) -> dict[str, Any] | None:
        return None if of is None or (hint.get("exc_info") or (None, None))[1] is of else event

    with sdk.new_scope() as scope:
        scope.add_event_processor(drop)
        yield


def flush(seconds_left: float | None = None) -> None:
    """Waits until the queued events are sent, for at most 2 seconds or a quarter of ``seconds_left``."""
    if (sdk := _active_sdk()) is not None:
        with suppress(Exception):
            sdk.flush(_FLUSH_SECONDS if seconds_left is None else min(_FLUSH_SECONDS, seconds_left / 4))


def flush_before_fork() -> None:
    """Each child would send its copy of the queued events. Flushing an unused SDK would start its thread."""
    if any(thread.name == "sentry-sdk.BackgroundWorker" for thread in threading.enumerate()):
        flush()


def _active_sdk() -> Any:
    """None also while the SDK is being imported, and for its version 1, which reports the logged error instead."""
    sdk = sys.modules.get("sentry_sdk")
    if sdk is None or not all(hasattr(sdk, name) for name in ("is_initialized", "isolation_scope", "new_scope")):
        return None
    return sdk if sdk.is_initialized() else None


@contextmanager
def _scope_of(sdk: Any, attempt: Context) -> Iterator[None]:
    with sdk.isolation_scope() as scope:
        scope.clear_breadcrumbs()
        for key, value in _tags_of(attempt).items():
            scope.set_tag(key, value)
        reports = _OwnReports()
        scope.add_event_processor(reports.note)
        token = _own_reports.set(reports)
        try:
            yield
        finally:
            _own_reports.reset(token)
            reports.exceptions = deque(maxlen=0)  # a thread that the function started can keep the scope


def _chain_of(exception: BaseException) -> dict[int, BaseException]:
    """The exception with its causes and contexts, by identity."""
    chain: dict[int, BaseException] = {}
    waiting: list[BaseException | None] = [exception]
    while waiting:
        if (link := waiting.pop()) is not None and id(link) not in chain:
            chain[id(link)] = link
            waiting += [link.__cause__, link.__context__]
    return chain


def _tags_of(attempt: Context) -> dict[str, str]:
    return {
        "hive.task_id": str(attempt.task_id),
        "hive.task_type": attempt.task_type,
        "hive.attempt": str(attempt.attempt),
    }
