"""Turns a function's calls into entries, waits and work."""

from __future__ import annotations

import asyncio
import functools
import json
import threading
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from typing import TYPE_CHECKING, Any, Callable, NoReturn

from ..base import framework
from ..base.running_loop import running_loop
from ..context import Context, TaskStoppedError
from ..errors import FailedPreconditionError, InvalidArgumentError
from ..files.renewal import renew_for_journal
from ..messages.durations import Duration
from ..messages.entries import APPROVAL, CALL, SLEEP, STEP, TIMEOUT, Key, check_name, derived_name
from ..messages.exchange import encode, milliseconds
from ..messages.specs import _names, _put_payload, _retry, _time_text
from . import blocking, branches, groups, values
from .batches import cancel_losing_batches
from .blocking import Started
from .bugs import Fate
from .changed_arguments import Argument
from .children import child_of
from .closing import Closing
from .digests import encodings, fingerprint, fingerprint_of
from .direct import DirectCalls, variables_for_step
from .findings import kind_text
from .forked import refuse_in_fork
from .handler_scope import in_handler
from .handles import Handle
from .journal import Journal
from .looping import LoopDriver
from .messaging import Messaging
from .outcomes import Restarted, Suspended
from .pending import Pending, PendingCall
from .places import in_step
from .renames import checked_outcome
from .restarts import Restart, StructuredRestart, branch_here
from .rules import Rules
from .shields import Shield, shield_here
from .step_options import StepOptions
from .steps import Body, LoopStep, Step, ThreadStep
from .typed_errors import typed_outcome
from .waits import CancelReached, Group, Signal, Single
from .work import Call, ChildStart, Marker, Send, Work

if TYPE_CHECKING:
    from ..authoring.signatures import Signature

_RETRY_OPTIONS = ("max_attempts", "backoff", "backoff_multiplier", "backoff_max", "backoff_jitter")
_LATE_CALLS_MAX = 1000  # of one branch, after the function's end
_NO_ARGUMENTS = fingerprint((), {})


class Front:
    """The journal calls of one attempt. With ``waits``, a call in a plain function blocks; otherwise it gives a
    handle."""

    def __init__(self, journal: Journal, signature: Signature | None = None, thread: int = 0) -> None:
        """``thread``: the one that runs a plain function. With a ``signature``, the caller promises to call
        :meth:`finish` or :meth:`finish_async`."""
        self.journal = journal
        self.main: asyncio.Task[Any] | None = None
        """The task that runs an async function."""
        self._signature = signature
        self._thread = thread or threading.get_ident()
        self._drivers: dict[asyncio.AbstractEventLoop, LoopDriver] = {}
        self._direct: DirectCalls | None = None
        self._late_calls: Counter[object] | None = None
        self._options = StepOptions(journal)
        self.messaging = Messaging(self)

    def step_key(self) -> str:
        """See :attr:`Context.step_key`."""
        journal, step = self.journal, self._step_here()
        if step is None and journal.rules.is_workflow:
            raise FailedPreconditionError(
                "ctx.step_key was read outside a step, where there is no key",
                next_step="read current_context().step_key inside the step's function, instead of passing it in",
            )
        if step is None:
            return ""
        prefix = journal.rules.key_prefix or f"{journal.context.task_id or 'local'}/{journal.generation}"
        return f"{prefix}/{step.key.name}#{step.key.ordinal}"

    def stop_flag(self) -> Context | None:
        """Inside a step, the context that shows whether this try is to stop."""
        step = self._step_here()
        return None if step is None else step.stop_flag()

    def show_cancel(self) -> None:
        """Passes :meth:`Context.cancel` on to the running steps."""
        with self.journal.lock:
            for step in self.journal.running:
                if isinstance(step, Step):
                    step.show_cancel()

    def step(
        self, name: str, function: Callable[..., Any], args: Sequence[Any], kwargs: dict[str, Any], *, waits: bool
    ) -> Any:
        """See :meth:`Context.step`."""
        if not callable(function):
            getattr(function, "close", bool)()  # a coroutine would warn that it was never awaited
            raise InvalidArgumentError(
                f"must be callable, got {function!r:.200}",
                field="function",
                next_step="pass the function and its arguments, as in ctx.step(name, function, argument)",
            )
        hint = kwargs.pop("result_type", None)
        retry = _retry(*(kwargs.pop(option, 0) for option in _RETRY_OPTIONS)) if kwargs else {}
        timeout = self._options.take_timeout(name, function, kwargs) if "step_timeout" in kwargs else 0.0
        raises = self._options.take_raises(name, function, kwargs) if "raises" in kwargs else ()
        codec = values.codec_of(function) if hint is None else values.codec_for(hint)
        journal, driver = self.journal, self._driver()
        outcome = functools.partial(values.step_outcome, codec)
        if codec is not None and journal.unasked and journal.rules.is_structured:
            outcome = functools.partial(checked_outcome, journal, codec)
        if raises:
            outcome = functools.partial(typed_outcome, raises, outcome)
        call, mutable = self._call_with(Single(Key(STEP, name, 0), outcome), args, kwargs)
        if self._begin(driver, call):
            bound: Callable[[], Any] = function
            if args or kwargs:
                bound = functools.partial(function, *args, **kwargs)
                if call.arguments and (driver or not waits):
                    call.given = args, kwargs
            kind = LoopStep if driver else Step if waits and not timeout else ThreadStep
            locale = framework.installed.capture_locale() if framework.installed else None
            body = Body(bound, codec, retry, timeout, variables_for_step(journal.context), locale, raises, mutable)
            call.work = kind(journal, call, body)
        return self._give(driver, call, waits)

    def sleep(self, name: str, duration: Duration | datetime, *, waits: bool) -> Any:
        """See :meth:`Context.sleep`."""
        if isinstance(duration, datetime):
            body: dict[str, Any] = {"until_at": _time_text(duration, "duration")}
        else:
            body = {"duration_ms": _milliseconds(duration, "duration")}
        return self._wait(Call(Single(Key(SLEEP, name, 0), lambda _: None)), body, waits)

    def approval(
        self, name: str, *, prompt: str = "", by: Iterable[str] = (), timeout: Duration | None = None, waits: bool
    ) -> Any:
        """See :meth:`Context.approval`."""
        body = {"prompt": prompt, "approvers": _names(by if isinstance(by, str) else list(by), "by")}
        limit = {} if timeout is None else {"duration_ms": max(_milliseconds(timeout, "timeout"), 1)}
        call = Call(Single(Key(APPROVAL, name, 0), values.approval_outcome))
        return self._wait(call, _snapshot({**body, **limit}), waits)

    def signal(
        self, name: str, *, timeout: Duration | None = None, default: Any = None, result_type: Any = None, waits: bool
    ) -> Any:
        """See :meth:`Context.signal`."""
        outcome = values.signal_reader(self.journal, result_type, default)
        return self.wait_for_signal(Call(Signal(Key(TIMEOUT, name, 0), outcome)), timeout, waits)

    def wait_for_signal(self, call: Call, timeout: Duration | None, waits: bool) -> Any:
        """What signals and requests have in common."""
        if isinstance(call.wait, Signal):
            call.wait.has_timeout = timeout is not None
        return self._wait(call, None if timeout is None else {"duration_ms": _milliseconds(timeout, "timeout")}, waits)

    def call(self, target: Any, args: Sequence[Any], kwargs: dict[str, Any], *, waits: bool) -> Any:
        """See :meth:`Context.call`."""
        journal, driver = self.journal, self._driver()
        # A cluster that counts the attempts left has no member of release 1.1.0, which would refuse a module.
        has_modules = bool(journal.context._assignment.get("attempts_left"))
        child = child_of(target, args, kwargs, has_modules=has_modules)
        outcome = functools.partial(values.call_outcome, child.codec)
        call, _ = self._call_with(Single(Key(CALL, child.name, 0), outcome), *child.arguments)
        call.is_detached = child.is_detached
        if self._begin(driver, call):
            try:
                call.work = ChildStart(journal, call, _snapshot(child.call(), journal), target)
            except Exception:
                with journal.lock:  # a recorded call needs no encoding, and its files may be long gone
                    journal.decide()
                    if not journal.is_recorded(call.wait.key):
                        raise
        return self._give(driver, call, waits)

    def send(self, child: Call, signal: str | None, value: Any) -> Any:
        """``signal()`` of a child's handle, or ``id()`` if ``signal`` is None."""
        journal, driver = self.journal, self._driver()
        journal.rules.require_level("id() and signal() of a child's handle")
        body: dict[str, Any] = {}
        if signal is not None:
            check_name(signal)
            body = _snapshot({"signal": signal, "value": value}, journal)
        name = derived_name(child.wait.key.name, ".id" if signal is None else f".signal:{signal}")
        outcome = functools.partial(values.send_outcome, signal is None)
        call = Call(Single(Key(STEP, name, 0), outcome), self._fingerprint((child.digest, signal, value), {}))
        if self._begin(driver, call, must_defer=child.is_deferred):
            call.work = Send(journal, call, body, child)
        journal.changes.note_repeatable(call.wait.key)
        return self._give(driver, call, waits=True)

    def start(self, method: str, args: Sequence[Any], kwargs: dict[str, Any]) -> Any:
        """Makes the call of a context's method without waiting."""
        if method == "step" and len(args) > 1:
            return self.step(args[0], args[1], args[2:], kwargs, waits=False)
        if method not in ("sleep", "signal", "request", "approval"):
            others = "ctx.sleep, ctx.signal, ctx.request, ctx.approval, or ctx.step with a name and a function"
            raise InvalidArgumentError(f"must be a child, {others}", field="child")
        return getattr(self.messaging if method == "request" else self, method)(*args, **kwargs, waits=False)

    def changed(self, name: str) -> Any:
        """See :meth:`Context.changed`."""
        driver = self._driver()
        call = Call(Single(Key(STEP, name, 0), functools.partial(values.step_outcome, None)), is_marker=True)
        if self._begin(driver, call):
            call.work = Marker(self.journal, call, {})
        return self._give(driver, call, waits=True)

    def shield(self) -> Shield:
        """See :meth:`Context.shield`."""
        self.journal.rules.require_level("ctx.shield()")
        self.journal.has_shields = True
        driver = self._driver()
        return Shield(self.journal, None if driver is None else driver.guards)

    def all(self, handles: Sequence[Any], *, return_exceptions: bool) -> Any:
        """See :meth:`Context.all`."""
        driver = self._driver()
        if driver is not None and not all(isinstance(handle, Pending) for handle in handles):
            return groups.gathered(_futures_of(handles), return_exceptions)
        return self._group(driver, handles, functools.partial(groups.all_values, return_exceptions), is_all=True)

    def first(self, handles: Sequence[Any]) -> Any:
        """See :meth:`Context.first`."""
        if not handles:
            raise InvalidArgumentError("must not be empty", field="handles")
        driver = self._driver()
        if driver is not None and not all(isinstance(handle, Pending) for handle in handles):
            futures = _futures_of(handles)
            race = groups.Race(futures, is_structured=self.journal.rules.is_structured)
            cancel_losing_batches(race, handles, futures)
            return race
        return self._group(driver, handles, functools.partial(groups.winner_of, handles), is_all=False)

    def restart(self, payload: Any, arguments: Mapping[str, Any]) -> NoReturn:
        """See :meth:`Context.restart`."""
        given = arguments or payload
        body = self._restart_body(payload, arguments)
        journal, driver = self.journal, self._driver()
        rules = journal.rules
        with journal.lock:
            try:
                shield = journal.admit("restart")
            except CancelReached:
                raise _cancel_in(driver) from None
            is_finished_later = self._signature is not None or (self._direct is not None and self._direct.count > 0)
            if is_finished_later and rules.is_structured:
                if journal.restart is None:
                    journal.restart = restart = StructuredRestart(body, given, self._thread)
                    journal.waits.is_restarting = True
                    restart.unreached |= driver.branches() if driver else set()
                elif isinstance(journal.restart, StructuredRestart) and journal.restart.origin == branch_here():
                    journal.misuse("the function calls ctx.restart twice; it must not catch Restarted")
                journal.wake()
                raise Restarted(given)
            if is_finished_later and (rules.is_strict or journal.has_shields):
                journal.restart = journal.restart or Restart(body, given)
                if shield is not None:
                    shield.cut()
                journal.wake()
                raise Restarted(given)
            journal.changes.new_markers.clear()  # no later turn could start the work that they hold back
            taken = journal.take_work(driver.agenda if driver else None)  # such as a detached child
        journal.recorder.start(taken)
        journal.end("restarted", body, functools.partial(Restarted, given))
        raise journal.unwinding()

    def finish(self, failure: BaseException | None, fate_of: Callable[[BaseException], Fate]) -> BaseException | None:
        """Deals with the work that a plain function has left behind. ``failure``: what the function has raised.
        Returns the exception that ends it, which can be that of a step that nobody has awaited."""
        closing = Closing(self.journal, failure, fate_of)
        blocking.finish(self.journal, closing)
        return self._end(closing)

    async def finish_async(
        self, failure: BaseException | None, fate_of: Callable[[BaseException], Fate]
    ) -> BaseException | None:
        """The same for an async function."""
        journal, driver = self.journal, self._driver()
        assert driver is not None
        is_canceled = isinstance(failure, asyncio.CancelledError) and journal.ledger.canceled_number > 0
        closing = Closing(journal, failure, fate_of)
        is_canceled |= journal.rules.is_structured and journal.progress.has_met_cancel
        await driver.finish(closing, is_canceled=is_canceled)
        return self._end(closing)

    def call_directly(self, workflow: Any, function: Callable[[], Any]) -> Any:
        """Calls a workflow in a context that has no task."""
        if self._signature is not None:  # it is part of a replay
            return function()
        self._direct = self._direct or DirectCalls(self)
        return (self._direct.call_async if workflow.is_async else self._direct.call)(workflow, function)

    def reopen(self) -> None:
        """Undoes :meth:`finish`, so that another direct call can use the same context."""
        journal = self.journal
        with journal.lock:
            journal.rules, journal.restart = Rules(), None
            journal.is_closing = journal.is_finishing = journal.waits.is_restarting = False
            journal.agendas -= {driver.agenda for driver in self._drivers.values()}
            self._drivers.clear()

    def wake_main(self) -> None:
        """Unwinds an async function after :meth:`Journal.end`, even if it has made no call. For any thread."""
        if (main := self.main) is not None and not main.done():
            with suppress(RuntimeError):  # the loop is closed
                main.get_loop().call_soon_threadsafe(self._wake_driver)

    def cause_of_stall(self) -> str:
        """Why an async function may be stuck, or an empty text. For any thread."""
        with self.journal.lock:
            causes = [driver.errors.cause_of_stall() for driver in self._drivers.values()]
        if causes and self.journal.progress.has_met_cancel:
            causes.append("the task was canceled, and the function may wait for a branch that the cancel has ended")
        return next(filter(None, causes), "")

    def _wake_driver(self) -> None:
        if (driver := self._driver()) is not None:
            driver.wake()

    def _end(self, closing: Closing) -> BaseException | None:
        journal = self.journal
        is_canceled = journal.rules.is_structured and journal.ledger.canceled_number > 0
        if journal.restart is not None and closing.failure is None and not is_canceled:
            journal.end("restarted", journal.restart.report, functools.partial(Restarted, journal.restart.payload))
        journal.log_warnings()
        failure, withdrawn = closing.failure, closing.last_withdrawn
        if journal.ending is not None:
            failure = journal.ending[1].get("failure", failure)
        if isinstance(failure, asyncio.CancelledError) and withdrawn is not None and not journal.ledger.canceled_number:
            return values.withdrawal(withdrawn).with_traceback(failure.__traceback__)
        return failure

    def _restart_body(self, payload: Any, arguments: Mapping[str, Any]) -> Mapping[str, Any]:
        if arguments and payload is not None:
            raise InvalidArgumentError("cannot be combined with keyword arguments", field="payload")
        payload = arguments or payload
        if (signature := self._signature) is not None and type(payload) is not values.Verbatim:
            if signature.is_whole and not arguments:
                payload = signature.payload_of((payload,), {})
            elif isinstance(payload, Mapping):
                payload = signature.payload_of((), payload)
        body: dict[str, Any] = {"content_type": "application/json"}
        _put_payload(body, payload)
        return _snapshot(body, self.journal)

    def _step_here(self) -> Step | None:
        step = in_step.get()
        return step if isinstance(step, Step) and step.journal is self.journal else None

    def _fingerprint(self, args: Sequence[Any], kwargs: Mapping[str, Any]) -> bytes:
        if not self.journal.rules.has_digests:
            return b""
        return fingerprint(args, kwargs) if args or kwargs else _NO_ARGUMENTS

    def _call_with(self, wait: Single, args: Sequence[Any], kwargs: Mapping[str, Any]) -> tuple[Call, list[Argument]]:
        """A call with the user's arguments, and those of them to watch for changes by a step."""
        journal, rules = self.journal, self.journal.rules
        if rules.is_strict or rules.is_structured or not rules.has_digests or not (args or kwargs):
            return Call(wait, self._fingerprint(args, kwargs)), []
        texts = encodings(args, kwargs)
        call = Call(wait, fingerprint_of(texts, kwargs))
        with journal.lock:
            return call, journal.matcher.changed_arguments.note_call(call, args, kwargs, texts)

    def _begin(self, driver: LoopDriver | None, call: Call, *, must_defer: bool = False) -> bool:
        """Counts the call. Returns whether it may need work."""
        journal = self.journal
        if driver is not None and driver.guards.released and not shield_here(journal) and driver.guards.take_cancel():
            raise asyncio.CancelledError
        try:
            with journal.lock:
                if threading.get_ident() != self._thread:
                    journal.is_threaded = True
                journal.begin_call(call, must_defer=must_defer)
                return not journal.is_recorded(call.wait.key)
        except CancelReached:
            pass
        if journal.is_closing and journal.rules.is_structured:
            self._note_late_call(call.wait.key)
        journal.log_warnings()
        raise _cancel_in(driver)

    def _note_late_call(self, key: Key) -> None:
        """Unwinds a branch that keeps swallowing the cancel of the function's end."""
        if self._late_calls is None:
            self._late_calls = Counter()
            if not self.journal.is_replaying:
                what = f"the {kind_text(key.kind)} {key.name!r}"
                self.journal.warn(f"the function has ended, so {what} does not start; put cleanup inside ctx.shield()")
        self._late_calls[branch_here()] += 1
        if self._late_calls[branch_here()] >= _LATE_CALLS_MAX:
            raise Suspended

    def _wait(self, call: Call, body: Mapping[str, Any] | None, waits: bool) -> Any:
        driver = self._driver()
        if self._begin(driver, call) and body is not None:
            call.work = Work(self.journal, call, {"wait": body})
        return self._give(driver, call, waits)

    def _group(
        self, driver: LoopDriver | None, handles: Sequence[Any], outcome: Callable[[Group], Any], *, is_all: bool
    ) -> Any:
        with self.journal.lock:
            self.journal.check_call("result of another entry")
        for handle in handles:
            if not isinstance(handle, Handle) or handle.journal is not self.journal:
                raise InvalidArgumentError(
                    f"must be handles of this task's journal, got {handle!r:.200}",
                    field="handles",
                    next_step="in a plain function, get them from ctx.start",
                )
        group = Group([handle.wait for handle in handles], outcome, is_all=is_all)
        if driver is None:
            return blocking.result_of(self.journal, group)
        pending = _pending(driver, group)
        pending.members = handles
        return pending

    def _driver(self) -> LoopDriver | None:
        """The driver of the running event loop; None where no loop runs. Every journal call begins here."""
        refuse_in_fork(self.journal)
        loop = running_loop()
        if loop is None:
            return None
        driver = self._drivers.get(loop)
        if driver is None:
            with self.journal.lock:
                driver = self._drivers[loop] = LoopDriver(self.journal, loop)
            driver.main = self.main if self.main is not None and self.main.get_loop() is loop else None
            if driver.main is not None:
                branches.watch(self.journal.context, has_begun=True)
        return driver

    def _give(self, driver: LoopDriver | None, call: Call, waits: bool) -> Any:
        """Queues the call's work, and returns the result or a handle."""
        journal = self.journal
        if call.wait.key.kind != STEP:
            journal.has_waits = True
        if (scope := in_handler.get()) is not None and scope.journal is journal:
            scope.calls.append(call)
        if driver is None and waits:
            return blocking.result_of(journal, call.wait, call)
        with journal.lock:
            if call.shield is not None or journal.rules.is_structured:
                journal.loose.append(call)
            if call.work is not None:
                call.work.agenda = None if driver is None else driver.agenda
                journal.add_work(call)
        if driver is None:
            if journal.may_start_early:
                journal.start_work()
            return Started(journal, call)
        pending = _pending(driver, call.wait)
        pending.call = call
        pending.is_question = waits and (call.is_marker or call.wait.key.kind in (APPROVAL, TIMEOUT))
        return pending


def _pending(driver: LoopDriver, wait: Single | Group) -> Pending:
    driver.note_caller()
    driver.wake()
    return PendingCall(driver, wait)


def _futures_of(handles: Sequence[Any]) -> list[asyncio.Future[Any]]:
    return [handle if isinstance(handle, Pending) else asyncio.ensure_future(handle) for handle in handles]


def _cancel_in(driver: LoopDriver | None) -> BaseException:
    return TaskStoppedError() if driver is None else asyncio.CancelledError()


def _milliseconds(duration: Duration, field: str) -> int:
    return max(milliseconds(duration, field), 0)


def _snapshot(body: Mapping[str, Any], journal: Journal | None = None) -> dict[str, Any]:
    """A copy that the function cannot change before it is sent. Raises InvalidArgumentError unless it is JSON.

    With a ``journal``, the files that it names are renewed.
    """
    text = encode(body)
    if journal is not None:
        renew_for_journal(journal.context, text)
    copy: dict[str, Any] = json.loads(text)
    return copy
