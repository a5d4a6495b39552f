"""The awaitable that a call returns while an event loop runs."""

import logging
import os
import sys
import warnings
from collections.abc import Callable, Coroutine, Generator
from types import FrameType
from typing import Any, TypeVar

T = TypeVar("T")

_log = logging.getLogger("hive_orchestration")

_PACKAGE = os.path.dirname(os.path.dirname(__file__)) + os.sep


class LazyCall(Coroutine[Any, Any, T]):
    """A coroutine that notices when it is dropped without being awaited, closed or canceled.

    That happens when ``async def`` code calls a plain function that was written for blocking calls. The function
    expects its change to be made, so ``if_dropped`` is called then. It returns the blocking form of a change, or None
    for a read.
    """

    __slots__ = ("__weakref__", "_coroutine", "_file", "_if_dropped", "_line", "_process")

    def __init__(
        self, coroutine: Coroutine[Any, Any, T], if_dropped: Callable[[], Callable[[], object] | None]
    ) -> None:
        self._coroutine = coroutine
        self._if_dropped: Callable[[], Callable[[], object] | None] | None = if_dropped
        self._process = os.getpid()
        frame: FrameType = sys._getframe(1)
        while frame.f_back is not None and frame.f_code.co_filename.startswith(_PACKAGE):
            frame = frame.f_back
        self._file, self._line = frame.f_code.co_filename, frame.f_lineno

    def __await__(self) -> Generator[Any, None, T]:
        self._if_dropped = None
        return self._coroutine.__await__()

    def send(self, value: Any) -> Any:
        self._if_dropped = None
        return self._coroutine.send(value)

    def throw(self, *failure: Any) -> Any:  # type: ignore[override]
        self._if_dropped = None
        return self._coroutine.throw(*failure)

    def close(self) -> None:
        self._if_dropped = None
        self._coroutine.close()

    def __getattr__(self, name: str) -> Any:
        if name.startswith("cr_") or name in ("__name__", "__qualname__"):  # asyncio, anyio and debuggers read these
            return getattr(self._coroutine, name)
        raise AttributeError(f"a call inside async def has no attribute {name!r} until it is awaited")

    def __repr__(self) -> str:
        return f"<hive call at {self._file}:{self._line}, to be awaited>"

    def __del__(self) -> None:
        if_dropped = self._if_dropped
        if if_dropped is None:
            return
        self.close()
        if self._process != os.getpid():  # The parent of this forked process still has the call.
            return
        place = f"{self._file}:{self._line}"
        try:
            change = if_dropped()
            if change is not None:
                _log.warning(
                    "the call at %s was not awaited, so it runs now and blocks the event loop; await it, or use"
                    " Client(is_blocking=True)",
                    place,
                )
                change()
                return
        except Exception as failure:  # Nobody can catch what a finalizer raises.
            _log.error("the call at %s was not awaited, and failed: %s", place, failure)
            return
        warnings.warn_explicit("a hive call was never awaited", RuntimeWarning, self._file, self._line)
