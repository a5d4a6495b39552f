"""Runs the body of a step, and records how each try ended."""

from __future__ import annotations

import asyncio
import contextvars
import inspect
import time
from collections.abc import Awaitable, Mapping
from concurrent.futures import Future
from contextlib import suppress
from typing import Any, Callable

from ..context import TaskError
from ..errors import InvalidArgumentError
from ..files.renewal import FileGoneError
from ..messages.entries import CANCELED, COMPLETED, FAILED, Key
from ..reports.failures import failure_report, sendable, traceback_of
from ..values.codec import Codec, MissingAnnotationError
from .journal import Journal, Work, in_step
from .link import in_background
from .values import encoded


class Step(Work):
    """A step that runs on the thread that starts it. ``body`` holds its retry policy."""

    def __init__(
        self, journal: Journal, key: Key, function: Callable[[], Any], codec: Codec | None, retry: Mapping[str, int]
    ) -> None:
        super().__init__(journal, key, {"retry": retry} if retry else {})
        self._function = function
        self._codec = codec
        self._variables = contextvars.copy_context()
        self._began_at = 0.0
        self._is_interrupted = False
        self._is_refused = False
        self._task: asyncio.Future[Any] | None = None

    def start(self) -> None:
        if not self._begin():
            return
        try:
            value = self._variables.run(self._call)
        except BaseException as failure:
            self._end(self._failed(failure), blocks=True)
        else:
            self._end(self._completed(value), blocks=True)

    def interrupt(self) -> None:
        if self._is_interrupted:
            return
        self._is_interrupted = True
        self.journal.context.cancel()
        if (task := self._task) is not None:
            with suppress(RuntimeError):  # the loop is closed
                task.get_loop().call_soon_threadsafe(task.cancel)

    def after_refusal(self, message: str) -> Mapping[str, Any] | None:
        if self._is_refused:
            return None
        self._is_refused = True
        return self._record(_final(message))

    def _call(self) -> Any:
        in_step.set((self.journal, self.key))
        value = self._function()
        return asyncio.run(self._interruptible(value)) if inspect.isawaitable(value) else value

    async def _interruptible(self, value: Awaitable[Any]) -> Any:
        self._task = asyncio.current_task()
        try:
            if self._is_interrupted:
                getattr(value, "close", bool)()
                raise asyncio.CancelledError
            return await value
        finally:
            self._task = None

    def _begin(self) -> bool:
        """Whether the body is to run. A cancel that the function had not met closes the entry instead."""
        journal = self.journal
        self._began_at = time.monotonic()
        with journal.lock:
            if journal.ending is not None:
                journal.release(None)
                return False
            if not journal.ledger.cancels(self.seen_number):
                journal.running.add(self)
                return True
        journal.send(self, self._record({"outcome": CANCELED}))
        return False

    def _completed(self, value: Any) -> Mapping[str, Any]:
        if value is None and self._is_interrupted and self.journal.context._has_seen_stop():
            return {"outcome": CANCELED}
        try:
            return {"outcome": COMPLETED, **encoded(value, self._codec)}
        except InvalidArgumentError as failure:
            return _final(f"the result does not fit its annotation: {failure}")
        except Exception as failure:  # such as the upload of a file
            return self._failed(failure)

    def _failed(self, failure: BaseException) -> Mapping[str, Any]:
        context = self.journal.context
        if self._is_interrupted or self.journal.ending is not None:
            return {"outcome": CANCELED}
        if isinstance(failure, KeyboardInterrupt) and self.journal.link.is_local:
            self.journal.end("stopped", {}, KeyboardInterrupt)
            return {"outcome": CANCELED}
        text = traceback_of(failure)
        context.log(f"hive: a try of the step {self.key} failed\n{text}", "stderr")
        is_retryable = None if isinstance(failure, TaskError) else context._is_retryable(failure)
        report = failure_report(failure, text, is_retryable)
        report.pop("hold_limits_ms", None)
        return {"outcome": FAILED, **report, **self.body}

    def _end(self, end: Mapping[str, Any], *, blocks: bool) -> None:
        journal = self.journal
        with journal.lock:
            journal.running.discard(self)
            if self._is_interrupted and journal.ending is None and not any(map(_is_interrupted, journal.running)):
                journal.context._forget_cancel()  # so that the steps that undo things can run
            if journal.ending is not None and end["outcome"] != COMPLETED:
                journal.release(None)
                return
        try:
            journal.send(self, self._record(end), blocks=blocks)
        except FileGoneError as failure:  # a retry can store the file anew
            journal.send(self, self._record(self._failed(TaskError(str(failure)))))
        except (TypeError, ValueError, RecursionError) as failure:
            hint = ", or pass result_type= to the step" if isinstance(failure, MissingAnnotationError) else ""
            journal.send(self, self._record(_final(f"the result cannot be serialized as JSON: {failure}{hint}")))
        except Exception as failure:  # such as the upload of a file in the result
            journal.send(self, self._record(self._failed(failure)))

    def _record(self, end: Mapping[str, Any]) -> Mapping[str, Any]:
        entry = self.journal.ledger.open.get(self.key)
        tries = 0 if entry is None else entry.fields.get("tries", 0)
        return {"step": {**end, "try_number": tries + 1, "ran_ms": int((time.monotonic() - self._began_at) * 1000)}}


class ThreadStep(Step):
    """A step that runs beside the code that has asked for it."""

    def start(self) -> None:
        in_background("hive-step", super().start)


class LoopStep(Step):
    """A step of an async function. A plain body runs on a thread, so that it does not hold up the event loop."""

    def start(self) -> None:
        if self._begin():
            task = self._variables.run(self._create_task)
            _tasks.add(task)
            task.add_done_callback(self._forget)

    def _forget(self, task: asyncio.Future[None]) -> None:
        _tasks.discard(task)
        if task.cancelled():  # before it began, because its loop is closing
            self._end(self._failed(asyncio.CancelledError()), blocks=False)

    def _create_task(self) -> asyncio.Future[None]:
        in_step.set((self.journal, self.key))
        return asyncio.get_running_loop().create_task(self._run())

    async def _run(self) -> None:
        try:
            value = self._function() if inspect.iscoroutinefunction(self._function) else await self._on_thread()
            if inspect.isawaitable(value):
                value = await self._interruptible(value)
        except BaseException as failure:
            self._end(self._failed(failure), blocks=False)
        else:
            self._end(self._completed(value), blocks=False)

    async def _on_thread(self) -> Any:
        """The loop's own executor has few threads, and would limit the steps of all slots together."""
        result: Future[tuple[Any, BaseException | None]] = Future()

        def call() -> None:
            try:
                result.set_result((self._function(), None))
            except BaseException as failure:  # a future cannot carry StopIteration
                result.set_result((None, failure))

        variables = contextvars.copy_context()
        in_background("hive-step", lambda: variables.run(call))
        value, failure = await asyncio.wrap_future(result)
        if failure is not None:
            raise failure
        return value


class Change(Work):
    """The step behind ``ctx.changed``. Its value is decided when the replay has caught up."""

    def __init__(self, journal: Journal, key: Key) -> None:
        super().__init__(journal, key, {})
        self.is_new_work = False

    def start(self) -> None:
        self.journal.send(self, {"step": {"outcome": COMPLETED, "value": not self.journal.unasked}})


_tasks: set[asyncio.Future[None]] = set()  # an event loop holds its tasks only weakly


def _is_interrupted(work: Work) -> bool:
    return isinstance(work, Step) and work._is_interrupted


def _final(message: str) -> Mapping[str, Any]:
    return {"outcome": FAILED, "message": sendable(message), "is_retryable": False}
