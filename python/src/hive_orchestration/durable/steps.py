"""Runs the body of a step, and records how each try ended."""

from __future__ import annotations

import asyncio
import contextvars
import inspect
import threading
import time
from collections.abc import Awaitable, Mapping, Sequence
from concurrent.futures import Future
from contextlib import suppress
from types import FunctionType
from typing import Any, Callable, NamedTuple

from ..base import framework
from ..base.framework import await_in_scope, call_in_scope
from ..base.running_loop import running_loop
from ..context import Context, TaskError, TaskStoppedError, looked_up_in
from ..errors import FailedPreconditionError, InvalidArgumentError
from ..files.renewal import FileGoneError
from ..messages.entries import CANCELED, COMPLETED, FAILED
from ..reports.failures import failure_report, sendable, traceback_of, type_name
from ..values.codec import Codec, MissingAnnotationError
from .awaiters import is_owned_by
from .changed_arguments import Argument, states_of
from .digests import fingerprint
from .findings import USAGE, Finding
from .journal import Journal
from .link import in_background
from .outside import GEVENT_TIMEOUT_TEXT, is_outer_gevent_timeout
from .places import in_step
from .renames import remark_on
from .streaming import TryOutput
from .turns import turns_of
from .typed_errors import Classes, error_fields
from .values import encoded
from .work import WITHDRAW, Call, Work

_ABANDON_SECONDS = 5.0  # how long a body may ignore its timeout or its handle's cancel
_STOPPED: Mapping[str, Any] = {"outcome": CANCELED}


class Body(NamedTuple):
    """What all tries of a step share."""

    function: Callable[[], Any]
    codec: Codec | None
    retry: Mapping[str, int]
    timeout_seconds: float
    variables: contextvars.Context
    activate_locale: Callable[[], None] | None = None
    raises: Classes = ()
    mutable: Sequence[Argument] = ()

    def call_on_own_thread(self) -> Any:
        """Calls the function with its caller's locale, and with connections of its own."""
        if self.activate_locale is not None:
            self.activate_locale()
        return call_in_scope(self.function)


class Step(Work):
    """One try of a step, which runs on the thread that starts it. Its flags need the journal's lock."""

    def __init__(self, journal: Journal, call: Call, step: Body) -> None:
        super().__init__(journal, call, {"retry": step.retry} if step.retry else {})
        # The node must also know of a shield before a cancel comes, and of a taken request before its effects.
        must_open = journal.rules.opens_steps or call.shield is not None or journal.has_requests
        self._must_open = must_open and not journal.link.is_local
        self._step = step
        self._began_at = 0.0
        self._is_canceled = self._is_timed_out = self._is_asked_to_stop = False
        self._is_refused = self._has_ended = self._is_opening = self._is_opened = False
        self._is_async = self._is_abandoned = False
        self._task: asyncio.Future[Any] | None = None
        self._stop: Context | None = None
        self._alarm: Any = None
        self._output: TryOutput | None = None
        self._has_cut_output = False

    def again(self) -> Work:
        following = type(self)(self.journal, self.call, self._step)
        following.agenda = self.agenda
        return following

    def start(self) -> None:
        if not self._begin(blocks=True):
            return
        try:
            value = self._step.variables.copy().run(self._call)
        except BaseException as failure:
            self._end(self._failed(failure), blocks=True)
        else:
            self._end(self._completed(value), blocks=True)

    def records_at_start(self) -> bool:
        return self._must_open and self.key not in self.journal.ledger.open

    def emit(self, value: bytes) -> None:
        """Appends a value's JSON to the stream. A try that is over gets an exception instead. Takes the lock."""
        journal = self.journal
        if self._output is not None:
            self._output.wait_for_room()
        with journal.lock:
            if self._is_timed_out or self._is_abandoned or journal.is_stopped:
                self._has_cut_output = True
                self.stop_flag().raise_if_canceled()
                raise TaskStoppedError
            if self._has_ended:
                raise FailedPreconditionError(
                    f"ctx.emit was called after the step {self.key} had ended",
                    next_step="wait for the step's threads and tasks before it returns",
                )
            if (asker := looked_up_in.get()) is not None and not is_owned_by(asker(), self._task):
                raise FailedPreconditionError(
                    f"current_context().emit was called in a task or callback that the step {self.key} does not await,"
                    " or shares with other code, so the value may belong to another run",
                    next_step="call current_context() in the step's own code, and pass that context to the task",
                )
            output = self._output = self._output or TryOutput(journal, self.key, self._try_number())
            must_send = output.add(value)
        if must_send:
            output.send()

    def go_on(self) -> bool:
        journal, is_opening, self._is_opening = self.journal, self._is_opening, False
        self._is_opened = is_opening and not (journal.is_halted or journal.ledger.has_closed(self.key))
        return self._is_opened

    def interrupt(self) -> None:
        if not self._is_canceled:
            self._is_canceled = True
            self.journal.context._set_canceled()  # threads that the body has started see only this
            self._ask_to_stop()

    def withdraw(self) -> None:
        self._ask_to_stop()
        self._set_alarm(_ABANDON_SECONDS, self._abandon)

    def stop_flag(self) -> Context:
        """What ``ctx.is_canceled`` and ``ctx.canceled`` show inside the body. Takes the lock."""
        journal = self.journal
        with journal.lock:
            if self._stop is None:
                self._stop = Context()
                is_canceled_by_hand = journal.context._is_canceled and not any(map(_is_canceled, journal.running))
                if self._is_asked_to_stop or (is_canceled_by_hand and self.call.shield is None):
                    self._stop.cancel()
            return self._stop

    def has_missed_stop(self) -> bool:
        """Whether a plain body runs on unaware after it was abandoned, or its attempt was stopped. Takes the lock.

        Until then, its result is recorded even after a cancel or its own timeout. An async body gets CancelledError."""
        with self.journal.lock:
            is_over = self._is_abandoned or (self._is_canceled and self.journal.is_stopped)
            return is_over and not self._is_async and not self.stop_flag()._has_seen_stop()

    def show_cancel(self) -> None:
        """Passes on a call of :meth:`Context.cancel`."""
        if self._stop is not None and self.call.shield is None:
            self._stop.cancel()

    def after_refusal(self, message: str) -> Mapping[str, Any] | None:
        if self._is_refused:
            return None
        self._is_refused, self._is_opening = True, False
        return self._record(_final(message))

    def _ask_to_stop(self) -> None:
        if self._is_asked_to_stop:
            return
        self._is_asked_to_stop = True
        if self._stop is not None:
            self._stop.cancel()
        if (task := self._task) is not None:
            with suppress(RuntimeError):  # the loop is closed
                task.get_loop().call_soon_threadsafe(task.cancel)

    def _set_alarm(self, seconds: float, action: Callable[[], None]) -> None:
        self._clear_alarm()
        self._alarm = threading.Timer(seconds, action)
        self._alarm.name, self._alarm.daemon = "hive-step-timer", True
        self._alarm.start()

    def _clear_alarm(self) -> None:
        if self._alarm is not None:
            self._alarm.cancel()
            self._alarm = None

    def _time_out(self) -> None:
        with self.journal.lock:
            if not self._has_ended:
                self._is_timed_out = True
                self.withdraw()

    def _abandon(self) -> None:
        self._is_abandoned = True
        cause = "cancel" if self.call.is_withdrawn else "timeout"
        message = f"the step {self.key} has ignored its {cause} for {_ABANDON_SECONDS:g} s, and its result is dropped"
        self._end(_STOPPED, blocks=False, warning=message)

    def _enter(self) -> None:
        in_step.set(self)
        if looked_up_in.get() is not None:
            looked_up_in.set(None)

    def _call(self) -> Any:
        self._enter()
        value = self._call_function()
        return asyncio.run(await_in_scope(self._interruptible(value))) if inspect.isawaitable(value) else value

    def _call_function(self) -> Any:
        if framework.installed is None:
            return self._step.function()
        with framework.installed.inner_scope():
            return self._step.function()

    async def _interruptible(self, value: Awaitable[Any]) -> Any:
        self._task, self._is_async = asyncio.current_task(), True
        try:
            if self._is_asked_to_stop:
                getattr(value, "close", bool)()
                raise asyncio.CancelledError
            return await value
        finally:
            self._task = None

    def _begin(self, *, blocks: bool) -> bool:
        """Whether the body is to run. Otherwise the entry is closed by a cancel, or is still being opened."""
        journal = self.journal
        self._began_at = time.monotonic()
        with journal.lock:
            is_stopped = self.call.is_withdrawn or journal.cancels(self.call)
            may_run = not is_stopped and (not self._must_open or self.key in journal.ledger.open)
            if may_run and self.call.given is not None:
                self._check_arguments()
            if may_run and blocks:
                self._check_no_transaction()
            if journal.ending is not None:
                journal.release(None)
                return False
            if may_run:
                journal.running.add(self)
                if self._step.mutable:
                    journal.matcher.changed_arguments.note_start(self._step.mutable)
                if journal.has_waits:  # code that waits beside this step must now watch the node
                    journal.wake()
                if self._step.timeout_seconds:
                    self._set_alarm(self._step.timeout_seconds, self._time_out)
                return True
        if is_stopped:
            journal.recorder.send(self, WITHDRAW if self.call.is_withdrawn else self._record(_STOPPED))
            return False
        self._is_opening = True
        journal.recorder.send(self, {"open": {}}, is_quiet=True, blocks=blocks)
        return blocks and self._is_opened and self._begin(blocks=True)

    def _check_arguments(self) -> None:
        """Copying them at the call would break the programs that pass a list for the step to fill."""
        given, self.call.given = self.call.given, None
        if given is not None and fingerprint(*given) != self.call.arguments:
            message = f"the arguments of the step {self.key} were modified between its call and its start; pass a copy"
            self.journal.note(Finding(message, self.journal.rules.is_strict, USAGE))

    def _check_no_transaction(self) -> None:
        """A local run is exempt, because it can share the transaction of a test."""
        if framework.installed is None or self.journal.link.is_local:
            return
        if databases := framework.installed.open_transactions():
            self.journal.misuse(
                f"the step {self.key} is called inside a transaction on the database {min(databases)!r}, whose rollback"
                " would undo a recorded step; open the transaction inside the step's function"
            )

    def _completed(self, value: Any) -> Mapping[str, Any]:
        is_over = self._has_ended or self._has_cut_output  # a completed step has all its values in the stream
        if is_over or (value is None and self._is_asked_to_stop and self._has_seen_stop()):
            return _STOPPED
        try:
            end = {"outcome": COMPLETED, **encoded(value, self._step.codec)}
        except InvalidArgumentError as failure:
            return _final(f"the result does not fit its annotation: {failure}")
        except Exception as failure:  # such as the upload of a file
            return self._failed(failure)
        if self._step.codec is not None and self.journal.rules.is_structured:
            end.update(remark_on(end.get("value"), self._step.codec))
        return end

    def _has_seen_stop(self) -> bool:
        if self._stop is not None and self._stop._has_seen_stop():
            return True
        return self._is_canceled and self.journal.context._has_seen_stop()

    def _failed(self, failure: BaseException) -> Mapping[str, Any]:
        """The end of a try that has raised. Does not raise, because the step would stay open."""
        try:
            return self._end_by(failure)
        except Exception:  # an exception class can override anything
            name = type_name(type(failure))
            return {"outcome": FAILED, "message": name, "error": {"type": name}, "is_retryable": True, **self.body}

    def _end_by(self, failure: BaseException) -> Mapping[str, Any]:
        journal, context = self.journal, self.journal.context
        if journal.rules.is_strict and not self._is_asked_to_stop and is_outer_gevent_timeout(failure):
            journal.misuse(GEVENT_TIMEOUT_TEXT)
        if self._is_asked_to_stop or journal.ending is not None:
            return _STOPPED
        if isinstance(failure, KeyboardInterrupt) and journal.link.is_local:
            journal.end("stopped", {}, KeyboardInterrupt)
            return _STOPPED
        text = traceback_of(failure)
        context.log(f"hive: a try of the step {self.key} failed\n{text}", "stderr")
        is_retryable = None if isinstance(failure, TaskError) else context._is_retryable(failure)
        report = failure_report(failure, text, is_retryable)
        report.pop("hold_limits_ms", None)
        if self._step.raises:
            fields, remark = error_fields(failure, self._step.raises)
            report.update(fields)
            if remark:
                context.log(f"hive: {remark}", "stderr")
        return {"outcome": FAILED, **report, **self.body}

    def _end(self, end: Mapping[str, Any], *, blocks: bool, warning: str = "") -> None:
        journal = self.journal
        states = states_of(self._step.mutable) if self._step.mutable else None
        with journal.lock:
            if states:
                journal.matcher.changed_arguments.note_end(self._step.mutable, states)
            if self._has_ended:  # it was abandoned, or has ended just before that
                return
            self._has_ended = True
            self._clear_alarm()
            journal.running.discard(self)
            if self._is_canceled and journal.ending is None and not any(map(_is_canceled, journal.running)):
                journal.context._forget_cancel()  # so that the steps that undo things can run
            if journal.ending is not None and end["outcome"] != COMPLETED:
                if self._output is not None:
                    self._output.drop_unsent()
                journal.release(None)
                return
        if warning:
            journal.warn(warning)
            journal.log_warnings()
        if self._output is not None and self._output.is_sending and not blocks:
            variables = contextvars.copy_context()
            in_background("hive-step", lambda: variables.run(self._send_end, end, blocks=False))
        else:
            self._send_end(end, blocks=blocks)

    def _send_end(self, end: Mapping[str, Any], *, blocks: bool) -> None:
        if (output := self._output) is not None:
            output.wait_until_sent()
            if output.refusal is not None and end["outcome"] == COMPLETED:
                end = {"outcome": FAILED, **output.refusal, **self.body}
        send = self.journal.recorder.send
        try:
            send(self, self._record(end), blocks=blocks)
        except FileGoneError as failure:  # a retry can store the file anew
            send(self, self._record(self._failed(TaskError(str(failure)))))
        except (TypeError, ValueError, RecursionError) as failure:
            hint = ", or pass result_type= to the step" if isinstance(failure, MissingAnnotationError) else ""
            send(self, self._record(_final(f"the result cannot be serialized as JSON: {failure}{hint}")))
        except Exception as failure:  # such as the upload of a file in the result
            send(self, self._record(self._failed(failure)))

    def _record(self, end: Mapping[str, Any]) -> Mapping[str, Any]:
        if end is _STOPPED and self.call.is_withdrawn:
            return WITHDRAW
        if end is _STOPPED and self._is_timed_out and not self._is_canceled:
            message = f"StepTimeout: the try did not end within {self._step.timeout_seconds:g} s"
            self.journal.context.log(f"hive: a try of the step {self.key} failed\n{message}", "stderr")
            error = {"type": "StepTimeout"}
            end = {"outcome": FAILED, "message": message, "error": error, "is_retryable": True, **self.body}
        ran_ms = int((time.monotonic() - self._began_at) * 1000)
        return {"step": {**end, "try_number": self._try_number(), "ran_ms": ran_ms}}

    def _try_number(self) -> int:
        entry = self.journal.ledger.open.get(self.key)
        return 1 if entry is None else int(entry.fields.get("tries", 0)) + 1


class ThreadStep(Step):
    """A step that runs beside the code that has asked for it."""

    def start(self) -> None:
        in_background("hive-step", super().start)

    def records_at_start(self) -> bool:
        return False

    def _call_function(self) -> Any:
        return self._step.call_on_own_thread()


class LoopStep(Step):
    """A step of an async function. A plain body runs on a thread, so that it does not hold up the event loop."""

    def start(self) -> None:
        self._loop = asyncio.get_running_loop()
        if self._begin(blocks=False):
            task = self._step.variables.copy().run(self._create_task)
            _tasks.add(task)
            task.add_done_callback(self._forget)

    def go_on(self) -> bool:
        if is_opened := super().go_on():
            turns_of(self._loop).add(lambda _: self.start())
        return is_opened

    def _set_alarm(self, seconds: float, action: Callable[[], None]) -> None:
        if running_loop() is not self._loop:  # another thread has canceled the handle
            super()._set_alarm(seconds, action)
            return
        self._clear_alarm()
        variables = self._step.variables.copy()
        variables.run(in_step.set, self)  # so that it does not count as a timer of the function
        self._alarm = self._loop.call_later(seconds, action, context=variables)

    def _forget(self, task: asyncio.Future[None]) -> None:
        _tasks.discard(task)
        if task.cancelled():  # before it began, because its loop is closing
            self._end(self._failed(asyncio.CancelledError()), blocks=False)

    def _create_task(self) -> asyncio.Future[None]:
        self._enter()
        return self._loop.create_task(self._run())

    async def _run(self) -> None:
        function = self._step.function
        try:
            value = function() if _is_async(function) else await self._on_thread()
            if inspect.isawaitable(value):
                value = await await_in_scope(self._interruptible(value))
        except BaseException as failure:
            self._end(self._failed(failure), blocks=False)
        else:
            self._end(self._completed(value), blocks=False)
            if (task := asyncio.current_task(self._loop)) is not None:  # saves the loop a callback, or a whole round
                task.remove_done_callback(self._forget)
                _tasks.discard(task)

    async def _on_thread(self) -> Any:
        """The loop's own executor has few threads, and would limit the steps of all slots together."""
        result: Future[tuple[Any, BaseException | None]] = Future()

        def call() -> None:
            try:
                result.set_result((self._step.call_on_own_thread(), None))
            except BaseException as failure:  # a future cannot carry StopIteration
                result.set_result((None, failure))

        variables = contextvars.copy_context()
        in_background("hive-step", lambda: variables.run(call))
        value, failure = await asyncio.wrap_future(result)
        if failure is not None:
            raise failure
        return value


_tasks: set[asyncio.Future[None]] = set()  # an event loop holds its tasks only weakly


def _is_async(function: Callable[[], Any]) -> bool:
    """``inspect.iscoroutinefunction``, with a shortcut for an ordinary ``async def``."""
    is_ordinary = type(function) is FunctionType and function.__code__.co_flags & inspect.CO_COROUTINE
    return bool(is_ordinary) or inspect.iscoroutinefunction(function)


def _is_canceled(work: Work) -> bool:
    return isinstance(work, Step) and work._is_canceled


def _final(message: str) -> Mapping[str, Any]:
    return {"outcome": FAILED, "message": sendable(message), "is_retryable": False}
