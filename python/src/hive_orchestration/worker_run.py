"""One attempt of a task at a worker: the context of its function, and the reports that tell the node of it."""

from __future__ import annotations

import asyncio
import base64
import dataclasses
import inspect
import json
import threading
import traceback
from typing import TYPE_CHECKING, Any, Callable, Dict, List, Mapping, Optional

from .context import Context, TaskError, TaskStoppedError
from .errors import (
    AlreadyExistsError,
    FailedPreconditionError,
    HiveError,
    InvalidArgumentError,
    NotFoundError,
    PermissionDeniedError,
)

if TYPE_CHECKING:
    from .tasks import TaskFunction

_MESSAGE_MAX = 4000
_HOLD_MS_MAX = 3_600_000
_LOG_PIECE_MAX = 48 * 1024

# Failures of calls within a function after which the same input would fail again.
_FINAL_FAILURES = (
    InvalidArgumentError,
    NotFoundError,
    AlreadyExistsError,
    FailedPreconditionError,
    PermissionDeniedError,
)

ReadInputs = Callable[["Run"], List[Mapping[str, Any]]]
"""Fetches what a step needs from the node."""

Tell = Callable[["Run", str, bytes], None]
"""Takes a report on its way: the run, what kind of report, and its JSON."""


def _plain(value: Any) -> Any:
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return dataclasses.asdict(value)
    raise TypeError(f"a {type(value).__name__} is not JSON serializable")


_encode = json.JSONEncoder(separators=(",", ":"), ensure_ascii=False, allow_nan=False, default=_plain).encode


def name_of(attempt: Mapping[str, Any]) -> str:
    """Task and attempt as they stand in reports, and in the list of what a worker holds."""
    return f'"task_id":"{attempt["task_id"]}","attempt":{attempt["attempt"]}'


class Run(Context):
    """An assignment and what becomes of it."""

    __slots__ = (
        "_log_bytes",
        "_log_lock",
        "_read_inputs",
        "_tell",
        "arrived_at",
        "began_at",
        "function",
        "has_ended",
        "is_time_over",
        "name",
        "task",
    )

    def __init__(
        self,
        assignment: Mapping[str, Any],
        function: TaskFunction[Any, Any, Any],
        arrived_at: float,
        tell: Tell,
        read_inputs: ReadInputs,
    ) -> None:
        super().__init__(assignment)
        self.function = function
        self.arrived_at = arrived_at
        self.began_at = 0.0
        self.name = name_of(assignment)
        self.has_ended = False
        self.is_time_over = False
        """It is canceled because its run time is over."""
        self.task: Optional[asyncio.Task[None]] = None
        """Of an async function, while it runs."""
        self._tell: Optional[Tell] = tell
        self._read_inputs = read_inputs
        self._log_bytes = 0
        self._log_lock = threading.Lock()

    def call(self) -> bytes:
        """Runs a plain function and returns the report of its end. Does not raise."""
        try:
            self._complete_inputs()
            return self._completed(self._begin())
        except BaseException as failure:  # also SystemExit: it is the task's end, not the worker's
            return self.failed(failure)

    async def call_async(self) -> bytes:
        """The same for an async function."""
        self.task = asyncio.current_task()
        try:
            if self._lacks_inputs():
                await asyncio.to_thread(self._complete_inputs)
            return self._completed(await self._begin())
        except BaseException as failure:
            return self.failed(failure)
        finally:
            self.task = None

    def _begin(self) -> Any:
        self.raise_if_canceled()
        function = self.function
        return function.function(**function.signature.call_arguments(self, self.payload, self.inputs))

    def _lacks_inputs(self) -> bool:
        """Whether the results of earlier steps were too large to come with the assignment."""
        assignment = self._assignment
        return bool(assignment.get("inputs_omitted")) or any(
            one.get("is_truncated") for one in assignment.get("inputs", ())
        )

    def _complete_inputs(self) -> None:
        if self._lacks_inputs():
            self._assignment = {**self._assignment, "inputs": self._read_inputs(self), "inputs_omitted": 0}

    def _completed(self, value: Any) -> bytes:
        if value is None:
            return self.report("completed", {})
        if inspect.iscoroutine(value):
            value.close()
            raise TaskError(
                "the function returned a coroutine: declare it as async def, or await what it calls", is_retryable=False
            )
        value = self.function.signature.encode_result(value)
        if isinstance(value, (bytes, bytearray)):
            encoded = {"base64": base64.b64encode(value).decode()}
            return self.report("completed", {"result": encoded, "content_type": "application/octet-stream"})
        try:
            return self.report("completed", {"result": value})
        except (TypeError, ValueError, RecursionError) as failure:
            raise TaskError(f"the result cannot be serialized as JSON: {failure}", is_retryable=False) from None

    def failed(self, failure: BaseException) -> bytes:
        """The report of an end by ``failure``; its traceback goes into the task's log."""
        is_stop = isinstance(failure, (TaskStoppedError, asyncio.CancelledError))
        if is_stop and self.is_canceled and not self.is_time_over:
            return self.report("canceled", {})
        if self.is_time_over:
            message, is_retryable = "the task exceeded its run timeout", True
        elif isinstance(failure, TaskError):
            message, is_retryable = _text_of(failure), failure.is_retryable
        else:
            message = f"{type(failure).__name__}: {_text_of(failure)}".rstrip(": ")
            chosen = self.function.is_retryable(failure)
            is_retryable = not isinstance(failure, _FINAL_FAILURES) if chosen is None else chosen
            if not isinstance(failure, HiveError):
                self.log("".join(traceback.format_exception(type(failure), failure, failure.__traceback__)), "stderr")
        message = message[:_MESSAGE_MAX] or type(failure).__name__
        body = {"message": _sendable(message), "is_retryable": is_retryable}
        if isinstance(failure, TaskError) and failure.hold_limits > 0:
            body["hold_limits_ms"] = min(int(failure.hold_limits * 1000), _HOLD_MS_MAX)
        return self.report("failed", {**body, "is_time_over": True} if self.is_time_over else body)

    def report(self, kind: str, body: Mapping[str, Any]) -> bytes:
        """A report as JSON. Raises TypeError or ValueError for what JSON cannot hold."""
        return f'{{{self.name},"{kind}":{_encode(body)}}}'.encode()

    def leave_worker(self) -> None:
        """In a forked process nobody tells the node anything: logs go to stderr."""
        self._tell = None

    def progress(self, fraction: float, message: str = "") -> None:
        if self._tell is None:
            return
        ppm = round(min(max(fraction, 0.0), 1.0) * 1_000_000)
        self._tell(self, "progress", self.report("progress", {"ppm": ppm, "message": _sendable(message)}))

    def log(self, text: str, stream: str = "stdout") -> None:
        if self._tell is None:
            super().log(text, stream)
            return
        for piece in _pieces(_sendable(text if text.endswith("\n") else text + "\n")):
            with self._log_lock:  # pieces leave in the order of their offsets, whichever threads log them
                body: Dict[str, Any] = {"stream": stream, "data": piece, "offset": self._log_bytes, "has_offset": True}
                self._log_bytes += len(piece.encode())
                self._tell(self, "log", self.report("log", body))


def _text_of(failure: BaseException) -> str:
    try:
        return str(failure)
    except Exception:  # its own __str__ is at fault, and must not take the slot along
        return ""


def _sendable(text: str) -> str:
    """Without what UTF-8 cannot hold, as names of files may have it."""
    return text if text.isascii() else text.encode(errors="backslashreplace").decode()


def _pieces(text: str) -> List[str]:
    size = _LOG_PIECE_MAX if text.isascii() else _LOG_PIECE_MAX // 4
    return [text[start : start + size] for start in range(0, len(text), size)]
