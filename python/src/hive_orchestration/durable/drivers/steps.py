"""Runs the body of a step, and tells the machine how each try ended."""

import asyncio
import contextvars
import dataclasses
import enum
import functools
import inspect
import math
import threading
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from concurrent.futures import Future
from contextlib import AbstractContextManager, suppress
from types import FunctionType
from typing import Any

from ...base import framework
from ...base.compatibility import is_outer_timeout
from ...base.framework import await_in_scope, call_in_scope
from ...base.running_loop import host_loop
from ...context import Context, TaskError, TaskStoppedError, current, looked_up_in
from ...context.ownership import is_owned_by
from ...errors import FailedPreconditionError, InvalidArgumentError
from ...files.renewal import FileGoneError, renew_for_journal
from ...messages.entries import CANCELED, COMPLETED, FAILED
from ...reports.encoding import to_json
from ...reports.failures import failure_report, sendable, traceback_of, type_name
from ...values.codec import Codec, MissingAnnotationError
from ...values.dict_keys import check_keys
from ...values.time_zones import check_zones
from ..api.step_options import Options, misfit_of
from ..event_loop.turns import Turns
from ..links.link import in_background
from ..machine.calls import Call
from ..machine.findings import MODIFIED, MUTATED, STRAY, USAGE
from ..results.renames import remark_on
from ..results.typed_errors import error_fields
from ..results.values import encoded
from .places import in_step, step_jobs
from .replayer import Chore, Replayer
from .streaming import TryOutput

_ABANDON_SECONDS = 5.0  # how long a body may ignore its timeout or a cancel
_LATE_SECONDS = 60.0  # how long after its timeout a try can still succeed
_JOB_POLL_SECONDS = 0.02
_IMMUTABLE = frozenset(map(id, (str, int, float, bool, bytes, type(None))))
_STOPPED: Mapping[str, Any] = {"outcome": CANCELED}


@dataclasses.dataclass
class Body:
    """What all tries of a step share. Make it where the step is called."""

    replayer: Replayer
    call: Call
    function: Callable[..., Any]
    args: Sequence[Any]
    kwargs: Mapping[str, Any]
    codec: Codec | None
    options: Options
    is_exposed: bool
    """Whether the caller goes on after the call, and so can change the arguments before the first try."""
    turns: Turns | None
    """The turns of the event loop that hosts an async function; None for a plain function."""

    def __post_init__(self) -> None:
        self.has_objects = bool(self.args or self.kwargs) and _can_change(self.args, self.kwargs)
        if self.has_objects:
            self.args, self.kwargs = self._arguments()
        self.activate_locale = framework.installed.capture_locale() if framework.installed else None
        self.variables = contextvars.copy_context()
        if current not in self.variables:  # a direct call has not made its context the current one
            self.variables.run(current.set, self.replayer.context)

    def new_try(self, number: int) -> Step:
        """The try with this number, which has not begun."""
        return Step(self, number) if self.turns is None else LoopStep(self, number)

    def _arguments(self) -> Any:
        arguments = self.args, self.kwargs
        return _copied(arguments, {}) if self.has_objects else arguments

    def bound(self) -> Callable[[], Any]:
        """The function with the arguments of one try. The link of a drill adds its faults."""
        if (around := getattr(self.replayer.link, "around_try", None)) is not None:
            return functools.partial(around, self.call, self._call_anew)
        args, kwargs = self._arguments()
        return functools.partial(self.function, *args, **kwargs)

    def _call_anew(self) -> Any:
        args, kwargs = self._arguments()
        return self.function(*args, **kwargs)

    def has_other_arguments(self) -> bool:
        """Whether the arguments have changed since the call, as far as a digest shows. A try's copies do not count."""
        return self.has_objects and self.call.fingerprint not in (
            b"",
            self.replayer.fingerprint(self.args, self.kwargs),
        )

    def call_on_own_thread(self) -> Any:
        """Calls the function with its caller's locale, and with connections of its own."""
        if self.activate_locale is not None:
            self.activate_locale()
        return call_in_scope(self.bound())


def step_here(replayer: Replayer) -> Step | None:
    """The try whose body is calling, if it belongs to the attempt of ``replayer``."""
    step = in_step.get()
    return step if isinstance(step, Step) and step.replayer is replayer else None


class _Stage(enum.Enum):
    RUNNING = enum.auto()
    CUT_OFF = enum.auto()
    """An emit was refused, so the try cannot complete: a completed step has all its values in the stream."""
    ENDED = enum.auto()


class _Stop(enum.Enum):
    """Why a try is to stop. Several reasons can add up."""

    WITHDRAWN = enum.auto()
    CANCELED = enum.auto()
    """The task is canceled, or the attempt is over."""
    TIMED_OUT = enum.auto()
    ABANDONED = enum.auto()
    """The try has ignored a cancel or its timeout."""


class Step:
    """One try of a plain function's step. Its state needs the replayer's lock."""

    _stage = _Stage.RUNNING
    _reasons: frozenset[_Stop] = frozenset()  # empty unless it was asked to stop
    _is_async = _has_own_thread = _is_beside_function = _was_interrupted = _is_stray = False
    _due_at = 0.0
    _task: asyncio.Future[Any] | None = None
    _stop: Context | None = None
    _alarm: Any = None
    _output: TryOutput | None = None
    hung_at = math.inf
    """When its body, or a thread job of that, counts as hung. Reading it needs no lock."""
    is_late = False
    """Whether it has timed out, and its run still waits for it to succeed. Reading it needs no lock."""

    def __init__(self, step: Body, number: int) -> None:
        self.replayer = step.replayer
        self.call = step.call
        self.key = step.call.key
        self.function = step.function
        self._step = step
        self._number = number

    def launch(self) -> None:
        """See :class:`Try`."""
        self._has_own_thread = self._is_beside_function = True
        in_background("hive-step", lambda: self.replayer.carry_out(self, self.call))

    def run(self) -> Chore:
        """See :class:`Try`."""
        if not self._begin(blocks=True):
            return self._end(_STOPPED, blocks=True)
        try:
            with self._as_handler():
                value = self._step.variables.copy().run(self._call)
        except BaseException as failure:
            return self._end(self._failed(failure), blocks=True)
        return self._end(self._completed(value), blocks=True)

    def stop(self, *, is_withdrawal: bool) -> None:
        """See :class:`Try`."""
        if is_withdrawal or self.is_late:
            self._abandon_after(_ABANDON_SECONDS)
        if is_withdrawal or not self.replayer.is_stopped:  # otherwise the whole function counts as hung
            self._expect_end(0.0)
        self._ask_to_stop(_Stop.WITHDRAWN if is_withdrawal else _Stop.CANCELED)

    def emit(self, value: bytes) -> None:
        """Appends a value's JSON to the stream. A try that is over gets an exception instead. Takes the lock."""
        replayer = self.replayer
        if self._output is not None:
            self._output.wait_for_room()
        with replayer.lock:
            if _Stop.TIMED_OUT in self._reasons or _Stop.ABANDONED in self._reasons or replayer.is_stopped:
                if self._stage is _Stage.RUNNING:
                    self._stage = _Stage.CUT_OFF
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
            output = self._output = self._output or TryOutput(replayer, self.key, self._number)
            must_send = output.add(value)
        if must_send:
            output.send()

    def stop_flag(self) -> Context:
        """The context behind ``ctx.is_canceled`` and ``ctx.canceled`` inside the body. Takes the lock."""
        replayer = self.replayer
        with replayer.lock:
            if self._stop is None:
                self._stop = Context()
                is_canceled_by_hand = replayer.context._is_canceled and not any(
                    map(_is_canceled, replayer.running.values())
                )
                if self._reasons or (is_canceled_by_hand and not self.call.shield):
                    self._stop.cancel()
            return self._stop

    def has_missed_stop(self) -> bool:
        """Whether a plain body runs on unaware after it was abandoned, or its attempt was stopped. Takes the lock.

        Until then, its result is recorded even after a cancel or its own timeout. An async body gets CancelledError."""
        with self.replayer.lock:
            is_over = _Stop.ABANDONED in self._reasons or (self._is_canceled and self.replayer.is_stopped)
            return is_over and not self._is_async and not self.stop_flag()._has_seen_stop()

    def show_cancel(self) -> None:
        """Sets the try's stop flag after a call of :meth:`Context.cancel`, unless the step is shielded."""
        if self._stop is not None and not self.call.shield:
            self._stop.cancel()

    @property
    def is_awaited(self) -> bool:
        """Whether its run waits for it even if it hangs, and so keeps its slot."""
        machine = self.replayer.machine
        if self._is_stray and machine.awaits_stray(self.call):
            return machine.has_closed(self.key) or self.replayer.link.is_draining()  # no further try can start
        return (self._step.options.is_undoable or self._is_canceled) and not self._has_ended

    @property
    def strands_function(self) -> bool:
        """Whether it was abandoned on its function's own thread, and the attempt has no other step left."""
        is_held = self._is_beside_function or self.replayer.running or self.replayer.machine.awaits_stray()
        return _Stop.ABANDONED in self._reasons and not is_held

    def _expect_end(self, seconds: float) -> None:
        """The try is asked to stop in so many seconds."""
        if (hung_at := time.monotonic() + seconds + _ABANDON_SECONDS) < self.hung_at:
            self.hung_at = hung_at
            self.replayer.context._hive_note_step(str(self.key), seconds + _ABANDON_SECONDS)

    def _as_handler(self, *, is_async: bool = False) -> AbstractContextManager[None]:
        return self.replayer.context._hive_handler(self, is_async=is_async)

    @property
    def _is_canceled(self) -> bool:
        return _Stop.CANCELED in self._reasons

    @property
    def _has_ended(self) -> bool:
        return self._stage is _Stage.ENDED

    def _ask_to_stop(self, reason: _Stop) -> None:
        was_asked = bool(self._reasons)
        self._reasons |= {reason}
        if reason is _Stop.CANCELED:
            self.replayer.context._set_canceled()  # threads that the body has started see only this
        if was_asked:
            return
        if self._stop is not None:
            self._stop.cancel()
        if (task := self._task) is not None:
            with suppress(RuntimeError):  # the loop is closed
                task.get_loop().call_soon_threadsafe(self._interrupt, task)

    def _interrupt(self, task: asyncio.Future[Any]) -> None:
        self._was_interrupted = True
        task.cancel()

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
        with self.replayer.lock:
            if self._has_ended:
                return
            self.is_late = not self._reasons
            self._abandon_after(_LATE_SECONDS if self.is_late else _ABANDON_SECONDS)
            if self.is_late:
                self.replayer.context._hive_note_step(str(self.key), _LATE_SECONDS)
            self._ask_to_stop(_Stop.TIMED_OUT)

    def _abandon_after(self, seconds: float) -> None:
        self._set_alarm(seconds, functools.partial(self.abandon, seconds))

    def abandon(self, seconds: float = _ABANDON_SECONDS, *, is_attempt_over: bool = False) -> None:
        """Ends a try that has hung for ``seconds``, without its body. While its attempt goes on, an undoable try only
        warns, unless it has timed out. Then only the undo waits for it. Takes the lock."""
        self.is_late = False
        if self._has_ended:
            return
        is_awaited = self._step.options.is_undoable and not is_attempt_over
        if is_awaited and _Stop.TIMED_OUT not in self._reasons:
            problem = f"the step {self.key} has not stopped, and the run waits for it, so that no undo overtakes it"
            self.replayer.warn_once(f"{problem}; give its blocking calls timeouts of their own")
            return
        with self.replayer as machine:
            if is_awaited and not (self._has_ended or self._is_stray):
                self._is_stray = True
                machine.note_stray(self.call, is_running=True)
            if 0 < self._due_at < time.monotonic():  # a blocked event loop runs no alarm
                self._ask_to_stop(_Stop.TIMED_OUT)
            self._ask_to_stop(_Stop.ABANDONED)
        cause = "cancel" if self.call.is_withdrawn or self._is_canceled else "timeout"
        message = f"the step {self.key} has ignored its {cause} for {seconds:g} s, and its result is dropped"
        self._end(_STOPPED, blocks=False, warning=message, runs_on=True)

    def _enter(self) -> None:
        in_step.set(self)
        if looked_up_in.get() is not None:
            looked_up_in.set(None)

    def _call(self) -> Any:
        self._enter()
        value = self._call_function()
        return asyncio.run(await_in_scope(self._interruptible(value))) if inspect.isawaitable(value) else value

    def _call_function(self) -> Any:
        if self._has_own_thread:
            return self._step.call_on_own_thread()
        if framework.installed is None:
            return self._step.bound()()
        with framework.installed.inner_scope():
            return self._step.bound()()

    async def _interruptible(self, value: Awaitable[Any]) -> Any:
        self._task, self._is_async = asyncio.current_task(), True
        try:
            if self._reasons:
                getattr(value, "close", bool)()
                raise asyncio.CancelledError
            return await value
        finally:
            self._task = None

    def _begin(self, *, blocks: bool) -> bool:
        """Checks the try, and sets its timeout. Returns whether the body is still to run. A restart does not prevent
        that for the steps that were called before it."""
        replayer, step = self.replayer, self._step
        with replayer.lock:
            if self._reasons:
                return False
            if step.is_exposed and step.has_objects:
                self._check_arguments()
            if blocks and framework.installed is not None:
                self._check_no_transaction(framework.installed)
            if replayer.machine.ending is not None and replayer.machine.will_be_repeated:
                return False
            if step.options.timeout_seconds:
                self._due_at = time.monotonic() + step.options.timeout_seconds
                self._set_alarm(step.options.timeout_seconds, self._time_out)
                self._expect_end(step.options.timeout_seconds)
        return True

    def _check_arguments(self) -> None:
        """Reports arguments that were modified between the step's call and its start. Copying them all at the call
        instead would break the programs that pass a list for the step to fill."""
        self._step.is_exposed = False
        if self._step.has_other_arguments():
            message = f"the arguments of the step {self.key} were modified between its call and its start; pass a copy"
            self.replayer.note(MODIFIED, message)

    def _check_no_transaction(self, installed: framework.Framework) -> None:
        """Reports a step inside a database transaction as a bug. A local run is exempt, because it can share the
        transaction of a test."""
        if self.replayer.policy.has_node and (databases := installed.open_transactions()):
            self.replayer.note(
                USAGE,
                f"the step {self.key} is called inside a transaction on the database {min(databases)!r}, whose rollback"
                " would undo a recorded step; open the transaction inside the step's function",
            )

    def _completed(self, value: Any) -> Mapping[str, Any]:
        if self._stage is not _Stage.RUNNING or (value is None and self.has_seen_stop()):
            return _STOPPED
        if (self._reasons or self._due_at) and not self._keeps_value():
            return _STOPPED
        if self.call.undo_after is not None:  # nobody gets the value, so it need not be JSON
            return {"outcome": COMPLETED}
        codec = self._step.codec
        if self._step.has_other_arguments():
            problem = f"an argument has changed during the step {self.key.name!r}, but a replay skips that step"
            self.replayer.note(MUTATED, f"{problem}; return the new value instead")
        try:
            rebuild = None if codec is None else codec.received
            if codec is not None:
                check_zones(value, "result", rebuild)
            if isinstance(value, (dict, list, tuple)):
                check_keys(value, "result", rebuild=rebuild)
            end = {"outcome": COMPLETED, **encoded(value, codec)}
        except InvalidArgumentError as failure:
            return _final(f"the result does not fit its annotation: {failure}")
        except Exception as failure:  # such as the upload of a file
            return self._failed(failure)
        if codec is not None:
            end.update(remark_on(end.get("value"), codec))
        return end

    def _keeps_value(self) -> bool:
        """Whether the returned value counts, although the try was asked to stop or has a timeout. A body that has
        noticed neither has done all its work. Any other may not have, so its value is dropped."""
        if self._was_interrupted or self.has_seen_stop():
            return False
        if 0 < self._due_at < time.monotonic():
            problem = "has overrun its step_timeout without noticing, and its result counts"
            advice = "give its blocking calls timeouts of their own"
            self.replayer.note(STRAY, f"the step {self.key.name!r} {problem}; {advice}")
        return True

    def forget_interrupt(self) -> None:
        """Call if the interrupt has not reached the code that does the try's work, so that its value still counts."""
        self._was_interrupted = False

    def has_seen_stop(self) -> bool:
        """Whether the try was asked to stop, and its code has noticed."""
        if not self._reasons:
            return False
        if self._stop is not None and self._stop._has_seen_stop():
            return True
        return self._is_canceled and self.replayer.context._has_seen_stop()

    def _failed(self, failure: BaseException) -> Mapping[str, Any]:
        """The record's fields for a try that has raised ``failure``. Never raises, because the step would stay open."""
        try:
            return self._end_by(failure)
        except Exception:  # an exception class can override anything
            name = type_name(type(failure))
            return {
                "outcome": FAILED,
                "message": name,
                "error": {"type": name},
                "is_retryable": True,
                **self._retry_fields(),
            }

    def _end_by(self, failure: BaseException) -> Mapping[str, Any]:
        replayer, context = self.replayer, self.replayer.context
        if not self._reasons and is_outer_timeout(failure):
            replayer.refuse_timeout()
        if type(failure) is TypeError:
            self._check_signature()
        if self._reasons or replayer.machine.ending is not None:
            return _STOPPED
        if isinstance(failure, KeyboardInterrupt) and not replayer.policy.has_node:
            replayer.end_by(failure)
            return _STOPPED
        text = traceback_of(failure)
        context.log(f"hive: a try of the step {self.key} failed\n{text}", "stderr")
        is_retryable = None if isinstance(failure, TaskError) else context._is_retryable(failure)
        if self._step.options.persists:  # only a deliberate error ends it
            is_retryable = not isinstance(failure, replayer.foreseen)
        report = failure_report(failure, text, is_retryable)
        report.pop("hold_limits_ms", None)
        if not report["is_retryable"] and isinstance(failure, (TaskError, replayer.foreseen)):
            report["error_fields"] = {"is_final": True}  # an entity must tell this from used-up tries
        if self._step.options.raises:
            fields, remark = error_fields(failure, self._step.options.raises, report.get("error_fields", {}))
            report.update(fields)
            if remark:
                context.log(f"hive: {remark}", "stderr")
        cause = failure.__cause__ if type(failure) is TaskError else None
        is_listed = any(isinstance(one, self._step.options.raises) for one in (failure, cause))
        return {"outcome": FAILED, **report, **self._retry_fields(is_listed=is_listed)}

    def _check_signature(self) -> None:
        """Reports a bug if the step's arguments do not fit its function, because no retry can help that."""
        if why := misfit_of(self._step.function, self._step.args, self._step.kwargs):
            advice = "; for a time limit, pass step_timeout" if "timeout" in self._step.kwargs else ""
            self.replayer.note(USAGE, f"the step {self.key} cannot call its function: {why}{advice}")

    def _retry_fields(self, *, is_listed: bool = False) -> Mapping[str, Any]:
        """The fields that tell the node whether to try again. A step that has used up the default attempts goes on,
        unless the function expects this error in ``raises``, or has a sibling's failure to deal with."""
        options = self._step.options
        if not is_listed and self._outlasts_attempts():
            with self.replayer.lock:
                if self.call not in self.replayer.host.doomed():
                    return {"retry": {**options.retry, "max_attempts": 0}, "is_persistent": True}
        fields = {"retry": options.retry, "is_persistent": options.persists}
        return {name: value for name, value in fields.items() if value}

    def _outlasts_attempts(self) -> bool:
        """Whether the default attempts are used up, and the step may go on."""
        options = self._step.options
        return options.keeps_trying and self._number >= options.retry["max_attempts"]

    def _end(self, end: Mapping[str, Any], *, blocks: bool, warning: str = "", runs_on: bool = False) -> Chore:
        """Ends the try, only once. With ``blocks``, the caller sends its record. ``runs_on``: its body goes on."""
        replayer = self.replayer
        with replayer.lock:
            if self._is_stray and not runs_on:
                self._is_stray = False
                replayer.machine.note_stray(self.call, is_running=False)
                replayer.perform()
            if self._has_ended:  # it was abandoned, or has ended just before that
                return None
            self._stage, self.is_late = _Stage.ENDED, False
            self._clear_alarm()
            if self.hung_at < math.inf:
                replayer.context._hive_note_step(str(self.key), 0.0)
            self.hung_at = min(self.hung_at, time.monotonic() + _ABANDON_SECONDS) if self._reasons else math.inf
            replayer.remove_try(self.call)
            is_over = replayer.machine.ending is not None
            if self._is_canceled and not is_over and not any(map(_is_canceled, replayer.running.values())):
                replayer.context._forget_cancel()  # so that the steps that undo things can run
            if is_over and end["outcome"] != COMPLETED:  # the machine will not record it
                if self._output is not None:
                    self._output.drop_unsent()
                replayer.machine.step_ended(self.call, CANCELED, b"", time.monotonic())
                return replayer.perform()
        if warning:
            replayer.warn(warning)
            replayer.log_warnings()
        if self._output is not None and self._output.is_sending and not blocks:
            variables = contextvars.copy_context()
            in_background("hive-step", lambda: variables.run(self._report, end, blocks=False))
            return None
        return self._report(end, blocks=blocks)

    def _report(self, end: Mapping[str, Any], *, blocks: bool) -> Chore:
        if (output := self._output) is not None:
            output.wait_until_sent()
            if output.refusal is not None and end["outcome"] == COMPLETED:
                end = {"outcome": FAILED, **output.refusal, **self._retry_fields()}
        try:
            outcome, details = self._encode(end)
        except FileGoneError as failure:  # a retry can store the file anew
            outcome, details = self._encode(self._failed(TaskError(str(failure))))
        except (TypeError, ValueError, RecursionError) as failure:
            hint = ", or pass result_type= to the step" if isinstance(failure, MissingAnnotationError) else ""
            outcome, details = self._encode(_final(f"the result cannot be serialized as JSON: {failure}{hint}"))
        except Exception as failure:  # such as the upload of a file in the result
            outcome, details = self._encode(self._failed(failure))
        with self.replayer.lock:
            is_alone = self.replayer.is_alone()
            self.replayer.machine.step_ended(self.call, outcome, details, time.monotonic(), is_alone=is_alone)
            return self.replayer.perform(self.call if blocks else None)

    def _encode(self, end: Mapping[str, Any]) -> tuple[str, bytes]:
        """The outcome, and the JSON of the other fields. This uploads and renews the files in a result."""
        has_timed_out = end is _STOPPED and _Stop.TIMED_OUT in self._reasons
        if has_timed_out and not (self._is_canceled or self.call.is_withdrawn):
            message = f"StepTimeout: the try did not end within {self._step.options.timeout_seconds:g} s"
            self.replayer.context.log(f"hive: a try of the step {self.key} failed\n{message}", "stderr")
            error = {"type": "StepTimeout"}
            end = {"outcome": FAILED, "message": message, "error": error, "is_retryable": True, **self._retry_fields()}
            end["has_timed_out"] = True
        fields = dict(end)
        outcome = fields.pop("outcome")
        details = to_json(fields) if fields else b""
        if "value" in fields:
            renew_for_journal(self.replayer.context, details)
        return outcome, details


class LoopStep(Step):
    """One try of an async function's step. A plain body runs on a thread, so that it does not hold up the loop."""

    _is_beside_function = True

    def launch(self) -> None:
        assert self._step.turns is not None
        self._turns, self._loop = self._step.turns, self._step.turns.loop
        self._turns.add_start(self._start)

    def _start(self) -> None:
        if not self._begin(blocks=False):
            self._end(_STOPPED, blocks=False)
            return
        task = self._step.variables.copy().run(self._create_task)
        _tasks.add(task)
        task.add_done_callback(self._forget)

    def _set_alarm(self, seconds: float, action: Callable[[], None]) -> None:
        if host_loop() is not self._loop:  # another thread has canceled the handle
            super()._set_alarm(seconds, action)
            return
        self._clear_alarm()
        self._alarm = self._turns.call_later(seconds, action)

    def _forget(self, task: asyncio.Future[None]) -> None:
        _tasks.discard(task)
        if task.cancelled():  # before it began, because its loop is closing
            self._end(self._failed(asyncio.CancelledError()), blocks=False)

    def _create_task(self) -> asyncio.Future[None]:
        self._enter()
        return self._loop.create_task(self._run())

    async def _run(self) -> None:
        jobs: set[object] = set()
        step_jobs.set(jobs)
        try:
            value = self._step.bound()() if _is_async(self._step.function) else await self._on_thread()
            if inspect.isawaitable(value):
                value = self._interruptible(value)
                with self._as_handler(is_async=True):
                    value = await (value if framework.installed is None else await_in_scope(value))
        except BaseException as failure:
            with suppress(asyncio.CancelledError):  # the loop is closing
                is_undoable = self._step.options.is_undoable
                while jobs and self._reasons and (is_undoable or self.is_late) and not self.replayer.is_stopped:
                    await asyncio.sleep(_JOB_POLL_SECONDS)
            warning = f"the step {self.key} was stopped, but its thread job runs on, and may still have its effect"
            self._end(self._failed(failure), blocks=False, warning=warning if jobs and self._reasons else "")
        else:
            self._end(self._completed(value), blocks=False)
            if (task := asyncio.current_task(self._loop)) is not None:  # saves the loop a callback, or a whole round
                task.remove_done_callback(self._forget)
                _tasks.discard(task)

    async def _on_thread(self) -> Any:
        """Runs a plain body on a new thread. The loop's executor has few, which would limit the steps of all slots."""
        result: Future[tuple[Any, BaseException | None]] = Future()
        result.set_running_or_notify_cancel()  # a hung body may end after its loop has canceled the wait

        def call() -> None:
            try:
                with self._as_handler():
                    value = self._step.call_on_own_thread()
                result.set_result((value, None))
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


def _is_canceled(step: object) -> bool:
    return isinstance(step, Step) and step._is_canceled


def _final(message: str) -> Mapping[str, Any]:
    return {"outcome": FAILED, "message": sendable(message), "is_retryable": False}


def _can_change(args: Sequence[Any], kwargs: Mapping[str, Any]) -> bool:
    """Whether a step could change any of the arguments, that is, whether any is not a scalar."""
    return not _IMMUTABLE.issuperset(map(id, map(type, (*args, *kwargs.values()))))


def _copied(value: Any, copies: dict[int, Any]) -> Any:
    """The value with new plain lists and dicts, also inside tuples. ``copies`` keeps cycles and shared parts."""
    if id(value) in copies:
        return copies[id(value)]
    if type(value) is tuple:
        return tuple(_copied(part, copies) for part in value)
    if type(value) in (list, dict):
        copy = copies[id(value)] = value.copy()
        parts: Any = enumerate(value) if type(value) is list else value.items()
        for key, part in parts:
            if type(part) in (list, dict, tuple):
                copy[key] = _copied(part, copies)
    return copies.get(id(value), value)
