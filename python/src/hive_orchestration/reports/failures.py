"""Turns the exception of a task function into a failure report."""

import math
import traceback
from contextlib import suppress
from types import FrameType
from typing import Any

from ..context import TaskError
from ..errors import (
    AlreadyExistsError,
    FailedPreconditionError,
    InvalidArgumentError,
    NotFoundError,
    PermissionDeniedError,
)
from ..messages.durations import seconds_of

_MESSAGE_MAX = 4000
_CAUSES_MAX = 8  # a chain can be circular
_TRACEBACK_BYTES_MAX = 8000
_WAITS_MS_MAX = {"hold_limits": 3_600_000, "retry_after": 30 * 86_400_000}

# Failures of calls within a function after which the same input would fail again.
# Journals and failure groups have stored the exceptions of these modules under their first paths.
_STORED_MODULES = {
    "__mp_main__": "__main__",  # a spawned child imports the main script under this name
    "hive_orchestration.authoring.task_options": "hive_orchestration.task_options",
    "hive_orchestration.durable.links.local": "hive_orchestration.durable.local",
    "hive_orchestration.transport.retries": "hive_orchestration.retries",
    "hive_orchestration.values.codec": "hive_orchestration.codec",
}
_FINAL_FAILURES = (
    InvalidArgumentError,
    NotFoundError,
    AlreadyExistsError,
    FailedPreconditionError,
    PermissionDeniedError,
)


def failure_report(failure: BaseException, traceback_text: str, is_retryable: bool | None) -> dict[str, Any]:
    """The body of a ``failed`` report. ``is_retryable``: what the task function's options say, if anything."""
    kind = type(failure)
    body: dict[str, Any] = {"error": {"type": type_name(kind), "traceback": _shortened(traceback_text)}}
    if isinstance(failure, TaskError):
        message, is_retryable = text_of(failure), bool(failure.is_retryable)
        for field, longest in _WAITS_MS_MAX.items():
            seconds = _seconds(getattr(failure, field))
            if math.isnan(seconds):
                message += f" ({field} was ignored: {getattr(failure, field)!r} is not a number of seconds)"
            elif seconds > 0:
                body[f"{field}_ms"] = math.ceil(min(seconds * 1000, longest))
    else:
        message = f"{kind.__name__}: {text_of(failure)}".rstrip(": ")
        if is_retryable is None:
            is_retryable = not isinstance(failure, _FINAL_FAILURES)
    return {**body, "message": sendable(message[:_MESSAGE_MAX] or kind.__name__), "is_retryable": is_retryable}


def type_name(kind: type) -> str:
    """An exception's class as reports name it, such as ``ValueError`` or ``app.BillingError``."""
    module = _STORED_MODULES.get(kind.__module__, kind.__module__)
    return sendable(kind.__qualname__ if module == "builtins" else f"{module}.{kind.__qualname__}")


def traceback_of(failure: BaseException) -> str:
    """The traceback with its chained exceptions, without the worker's own frames at the top."""
    failure = printable(failure)
    frames = failure.__traceback__
    while frames is not None and frames.tb_next and _is_own(frames.tb_frame):
        frames = frames.tb_next
    return sendable("".join(traceback.format_exception(type(failure), failure, frames)))


def printable(failure: BaseException) -> BaseException:
    """The exception, or a stand-in with its name, text, frames and causes if formatting a traceback would raise."""
    try:
        bool(failure)  # logging does this
        # The frames are left out, because reading their source takes most of the time.
        traceback.format_exception(type(failure), failure, None, limit=0)
    except BaseException:  # an exception class can override anything
        return _stand_in(failure, _CAUSES_MAX)
    return failure


def text_of(value: object) -> str:
    """Like ``str``, but empty if that raises."""
    try:
        return str(value)
    except BaseException:  # a broken __str__ must not hide the failure
        return ""


def sendable(text: str) -> str:
    """Escape what UTF-8 cannot hold, such as the surrogates in some file names."""
    return text if text.isascii() else text.encode(errors="backslashreplace").decode()


def as_message(value: object) -> str:
    """Convert any value to sendable text. None is no message."""
    return "" if value is None else sendable(value if isinstance(value, str) else str(value))


def _is_own(frame: FrameType) -> bool:
    return str(frame.f_globals.get("__package__")).partition(".")[0] == "hive_orchestration"


def _seconds(value: Any) -> float:
    """NaN for a value that is no duration."""
    with suppress(InvalidArgumentError):  # digits without a unit, as in the header Retry-After
        value = seconds_of(value)
    try:
        return 0.0 if value is None else float(value)
    except TypeError, ValueError, OverflowError:
        return math.nan


def _stand_in(failure: BaseException, causes_left: int) -> BaseException:
    kind, fields = type(failure), vars(BaseException)
    names = {"__module__": kind.__module__, "__qualname__": kind.__qualname__}
    copy: BaseException = type(kind.__name__, (Exception,), names)(text_of(failure))
    for name in ("__traceback__", "__cause__", "__context__", "__suppress_context__"):
        value = fields[name].__get__(failure)
        if issubclass(type(value), BaseException):
            value = _stand_in(value, causes_left - 1) if causes_left else None
        setattr(copy, name, value)
    return copy


def _shortened(text: str) -> str:
    """Cut the middle, because both ends of a traceback matter."""
    data = text.encode()
    if len(data) <= _TRACEBACK_BYTES_MAX:
        return text
    half = _TRACEBACK_BYTES_MAX // 2
    return (data[:half] + b"\n[...]\n" + data[-half:]).decode(errors="ignore")
