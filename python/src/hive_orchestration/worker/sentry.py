"""Sends Sentry one event for a task that has failed for good, if the program has set up its SDK.

Logging the failure is not enough: version 2 of the SDK turns logged errors into events by default, and version 3 does
not. This module never imports the SDK, and no fault in reporting may change the outcome of a task.
"""

from __future__ import annotations

import functools
import inspect
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any, TypeVar, cast

from ..context import Context

Method = TypeVar("Method", bound=Callable[..., Any])

_FLUSH_SECONDS = 2.0


def in_own_scope(execute: Method) -> Method:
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
def without_events() -> Iterator[None]:
    """Keeps the log line of a captured failure from becoming a second event.

    Capture first: the SDK would take the event for a duplicate of the dropped one.
    """
    sdk = _active_sdk()
    if sdk is None:
        yield
        return
    with sdk.new_scope() as scope:
        scope.add_event_processor(lambda _event, _hint: None)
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
        yield


def _tags_of(attempt: Context) -> dict[str, str]:
    return {
        "hive.task_id": str(attempt.task_id),
        "hive.task_type": attempt.task_type,
        "hive.attempt": str(attempt.attempt),
    }
