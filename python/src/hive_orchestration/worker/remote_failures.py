"""Carries a task's exception from a child process to the failure hooks in the worker's main process."""

import pickle
from contextlib import suppress
from typing import Any

from ..context import TaskError

_BYTES_MAX = 1024 * 1024


class RemoteTracebackError(Exception):
    """The cause of an exception from a child process. Its text is the traceback in that process."""


def pack_failure(failure: BaseException) -> bytes:
    """Empty if the exception does not survive pickling with its class and text. Does not raise."""
    for candidate in (failure, _WithoutInit(failure)):
        with suppress(BaseException):  # an exception class can override anything
            packed = pickle.dumps(candidate)
            if len(packed) > _BYTES_MAX:
                break
            copy = pickle.loads(packed)
            if type(copy) is type(failure) and str(copy) == str(failure):
                return packed
    return b""


def unpack_failure(packed: bytes, message: str, traceback: str) -> BaseException:
    """The exception, or a TaskError with ``message`` if it cannot be rebuilt. May import modules. Does not raise."""
    failure: BaseException = TaskError(message)
    with suppress(BaseException):
        failure = pickle.loads(packed)
    if traceback:
        BaseException.__setattr__(failure, "__cause__", RemoteTracebackError(f"\n{traceback}"))  # it may be frozen
    return failure


class _WithoutInit:
    """Pickle calls an exception's class with its ``args``, which is wrong for many classes with an ``__init__``."""

    def __init__(self, failure: BaseException) -> None:
        self._failure = failure

    def __reduce__(self) -> tuple[Any, ...]:
        return _rebuild, (type(self._failure), self._failure.args, vars(self._failure))


def _rebuild(kind: type[BaseException], args: tuple[Any, ...], attributes: dict[str, Any]) -> BaseException:
    failure = kind.__new__(kind)
    BaseException.__setattr__(failure, "args", args)
    vars(failure).update(attributes)
    return failure
