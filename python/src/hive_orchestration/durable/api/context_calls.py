"""Turns a function's calls into calls of the machine: checks their arguments, and encodes them."""

import functools
import json
import uuid
from collections.abc import Callable, Iterable, Mapping, Sequence
from datetime import datetime
from typing import Any, NoReturn

from ...authoring.signatures import KEPT_DEFAULTS, Signature
from ...base.running_loop import running_loop
from ...context import Context
from ...context.durable_calls import NO_DEFAULT, emit_outside_step
from ...errors import FailedPreconditionError, InvalidArgumentError
from ...files.renewal import renew_for_journal
from ...messages.durations import Duration
from ...messages.entries import (
    APPROVAL,
    ASK,
    CALL,
    COMPLETED,
    SIGNAL,
    SLEEP,
    STEP,
    TIMEOUT,
    Entry,
    Key,
    check_name,
    derived_name,
    reply_name,
    time_of,
)
from ...messages.exchange import encode, signed_milliseconds
from ...messages.specs import _names, _put_payload, _time_text
from ...reports.failures import sendable
from ...values.losses import check_losses
from ..drivers.places import scope_here
from ..drivers.replayer import Replayer
from ..drivers.shields import Shield
from ..drivers.steps import Body, Step, step_here
from ..event_loop.pending import Pending
from ..extension import Runtime
from ..extensions.batches import batch, cancel_losing_batches
from ..extensions.entities import serve
from ..machine.calls import Call
from ..machine.findings import USAGE, described
from ..machine.policy import Mode
from ..machine.work import MARK, RUN
from ..outcomes import Request
from ..results import values
from ..results.renames import checked_outcome
from ..results.resolved import resolved_outcome
from ..results.seen import stable
from ..results.typed_errors import typed_outcome
from ..results.values import Outcome
from . import groups
from .caller import Caller, spellings_of
from .children import checked_options, child_of, definition_outcome
from .direct import DirectCalls
from .handles import all_values, winner_of
from .messages import Receiver, reply_outcome, sent_outcome
from .step_options import StepOptions, misfit_of
from .undo import Compensation, Undo, Undos

_MESSAGE_MAX = 4096


class ContextCalls:
    """The journal calls of one attempt. With ``waits``, a call in a plain function blocks; otherwise it gives a
    handle."""

    def __init__(self, replayer: Replayer, signature: Signature | None = None, thread: int = 0) -> None:
        """``signature`` is None only for direct calls. ``thread`` runs a plain function."""
        self.replayer = replayer
        self.caller = Caller(replayer, thread, is_direct=signature is None)
        self.runtime = Runtime(self.caller)
        self.undos = Undos(self.caller, self.runtime)
        self.direct = DirectCalls(self.caller)
        self._signature = signature
        self._options = StepOptions(replayer)
        self._answered: set[Key] = set()
        self._has_served = False

    def is_in_step(self) -> bool:
        """Whether the body of one of this attempt's steps makes the call."""
        return step_here(self.replayer) is not None

    def wait_for_held_end(self) -> Callable[[], None] | None:
        """See :mod:`...context.held_end`. A forked process could not get the node's answer."""
        replayer = self.replayer
        is_unsure = replayer.machine.has_held_end or replayer.machine.has_false_result
        must_wait = is_unsure and not self.is_in_step() and not replayer.context._is_forked()
        return replayer.await_held_end if must_wait else None

    def step_key(self) -> str:
        """See :attr:`Context.step_key`."""
        replayer, step = self.replayer, step_here(self.replayer)
        if step is None and (self._signature is not None or self.direct.count):
            raise FailedPreconditionError(
                "ctx.step_key was read outside a step, where there is no key",
                next_step="read current_context().step_key inside the step's function, instead of passing it in",
            )
        if step is None:
            return ""
        prefix = replayer.key_prefix or f"{replayer.context.task_id or 'local'}/{replayer.machine.generation}"
        return f"{prefix}/{step.key.name}#{step.key.ordinal}"

    def stop_flag(self) -> Context | None:
        """Inside a step, the context that shows whether this try is to stop."""
        step = step_here(self.replayer)
        return None if step is None else step.stop_flag()

    def show_cancel(self) -> None:
        """Passes :meth:`Context.cancel` on to the running steps."""
        with self.replayer.lock:
            for step in self.replayer.running.values():
                if isinstance(step, Step):
                    step.show_cancel()

    def step(
        self,
        name: str,
        function: Callable[..., Any],
        args: Sequence[Any],
        kwargs: dict[str, Any],
        *,
        waits: bool,
        mismatch: str = "",
    ) -> Any:
        """See :meth:`Context.step`, and :attr:`Call.mismatch`."""
        options = self._options.take(name, function, kwargs)
        hint, raises, tries_max = options.result_type, options.raises, options.retry.get("max_attempts", 0)
        codec = values.codec_of(function) if hint is None else values.codec_for(hint)
        if codec is not None:
            codec = codec.keeping_zones
        replayer, driver = self.replayer, self.caller.driver()
        outcome: Outcome = values.plain_outcome if codec is None else functools.partial(values.step_outcome, codec)
        if codec is not None and replayer.machine.unasked:
            outcome = functools.partial(checked_outcome, replayer, codec)
        outcome = functools.partial(resolved_outcome, replayer, function, hint, stable(replayer, codec, outcome))
        if raises:
            outcome = functools.partial(typed_outcome, raises, outcome)
        call = Call(STEP, name, self.caller.fingerprint(args, kwargs), mismatch=mismatch, tries_max=tries_max)
        if not self.caller.begin(driver, call, spellings_of(replayer, function, args, kwargs)):
            return self.caller.give(driver, call, None, outcome, waits=waits)
        is_exposed = driver is not None or not waits
        turns = None if driver is None else driver.turns
        body = Body(replayer, call, function, args, kwargs, codec, options, is_exposed, turns)
        replayer.add_step(call, body.new_try)
        return self.caller.give(driver, call, RUN, outcome, waits=waits, runs_here=not options.timeout_seconds)

    def undo(self, name: str, function: Callable[..., Any], args: Sequence[Any], kwargs: dict[str, Any]) -> Undo:
        """See :meth:`Context.undo`."""
        self.replayer.refuse_in_fork()
        check_name(name)
        context, keywords = self.replayer.context, dict(kwargs)
        if getattr(function, "__self__", None) is context and function.__name__ in ("send", "ask", "call"):
            call = functools.partial(function, *args, **kwargs)
        else:
            self._options.take(name, function, keywords)  # a mistake must show before the block has its effects
            call = functools.partial(self.step, name, function, args, kwargs, waits=True)
        if why := misfit_of(function, args, keywords):
            raise InvalidArgumentError(f"the undo {name!r} could not call its function: {why}", field="function")
        return Undo(self.undos, Compensation(name, function, args, keywords, call))

    def now(self, name: str) -> Any:
        """See :meth:`Context.now`. The node's clock also ends sleeps, so the two agree."""
        return self._record_value("ctx.now()", name, {}, lambda entry: time_of(entry.fields["closed_at"]))

    def uuid(self, name: str) -> Any:
        """See :meth:`Context.uuid`."""
        return self._record_value("ctx.uuid()", name, {"value": str(uuid.uuid4())}, values.plain_outcome)

    def send(self, target: Any, name: str, value: Any = None, *, delay: Duration | None = None, waits: bool) -> Any:
        """See :meth:`Context.send`."""
        timing = {} if delay is None else {"delay_ms": _milliseconds(delay, "delay")}
        if timing.get("delay_ms") and self.replayer.policy.mode is Mode.LOCAL:
            problem = f"the signal {name!r} has a delay, which needs a node"
            raise FailedPreconditionError(problem, next_step="test this with the fixture hive_server")
        return self._deliver(STEP, Receiver(target), name, value, timing=timing, outcome=sent_outcome, waits=waits)

    def ask(
        self,
        target: Any,
        name: str,
        value: Any = None,
        *,
        timeout: Duration | None = None,
        result_type: Any = None,
        waits: bool,
    ) -> Any:
        """See :meth:`Context.ask`."""
        timing = {} if timeout is None else {"timeout_ms": max(_milliseconds(timeout, "timeout"), 1)}
        timing["is_persistent"] = True
        codec = values.codec_for(result_type, is_strict=True)
        outcome = stable(self.replayer, codec, functools.partial(reply_outcome, codec))
        return self._deliver(ASK, Receiver(target), name, value, timing=timing, outcome=outcome, waits=waits)

    def sleep(self, name: str, duration: Duration | datetime, *, waits: bool) -> Any:
        """See :meth:`Context.sleep`."""
        if isinstance(duration, datetime):
            if duration.utcoffset() is None:
                advice = "pass a datetime with tzinfo, such as one from ctx.now()"
                raise InvalidArgumentError("has no time zone", field="duration", next_step=advice)
            body: dict[str, Any] = {"until_at": _time_text(duration, "duration")}
        else:
            body = {"duration_ms": _milliseconds(duration, "duration")}
        return self.caller.wait(Call(SLEEP, name), body, lambda _: None, waits=waits)

    def approval(
        self, name: str, *, prompt: str = "", by: Iterable[str] = (), timeout: Duration | None = None, waits: bool
    ) -> Any:
        """See :meth:`Context.approval`."""
        body = {"prompt": prompt, "approvers": _names(by if isinstance(by, str) else list(by), "by")}
        limit = {} if timeout is None else {"duration_ms": max(_milliseconds(timeout, "timeout"), 1)}
        wait = _snapshot({**body, **limit})
        return self.caller.wait(
            Call(APPROVAL, name, prompt=wait["prompt"] or ""), wait, values.approval_outcome, waits=waits
        )

    def signal(
        self,
        name: str,
        *,
        timeout: Duration | None = None,
        default: Any = NO_DEFAULT,
        result_type: Any = None,
        waits: bool,
    ) -> Any:
        """See :meth:`Context.signal`."""
        call, policy = Call(TIMEOUT, name, is_endless=timeout is None), self.replayer.policy
        outcome = self._reader(result_type, None if default is NO_DEFAULT else default)
        if default is NO_DEFAULT:
            outcome = functools.partial(values.required_signal, outcome, is_bug=not policy.is_guarded)
            groups.required_signals.add(call)
        if default is False and timeout is not None and result_type is None:
            outcome = functools.partial(self._unless_bare, outcome)
        return self.caller.wait(call, _timeout_of(timeout), outcome, waits=waits)

    def request(self, name: str, *, timeout: Duration | None = None, result_type: Any = None, waits: bool) -> Any:
        """See :meth:`Context.request`."""
        call = Call(TIMEOUT, name, is_endless=timeout is None)
        outcome = functools.partial(self._receive, call, self._reader(result_type, None))
        return self.caller.wait(call, _timeout_of(timeout), outcome, waits=waits)

    def answer(self, request: Key, expects_reply: bool, value: Any, rejection: str | None) -> Any:
        """Replies with ``value``, unless there is a ``rejection``."""
        caller, replayer = self.caller, self.replayer
        replayer.refuse_in_fork()
        replayer.check_call("answer of a request")
        body: dict[str, Any] = {"request": request.json()}
        if rejection is not None:
            body.update(is_rejected=True, message=sendable(rejection[:_MESSAGE_MAX]))
        # A replay encodes it too, because the function may have caught the error of a bad value.
        if expects_reply and type(value) is not values.Encoded:
            value = check_losses(value)
        text = values.reply_json(value) if expects_reply and value is not None else b""
        if request in self._answered:
            replayer.note(USAGE, f"the function answers {described(request)} twice; call reply or reject only once")
            replayer.raise_if_over()
        if not expects_reply:
            self._answered.add(request)
            return _nothing()
        arguments = caller.own_fingerprint(request.name, request.ordinal, rejection is not None)
        call, driver = Call(STEP, reply_name(request), arguments, mismatch=values.OTHER_ANSWER), caller.driver()
        if caller.begin(driver, call) and text:
            renew_for_journal(replayer.context, text)
            body["value"] = json.loads(text)
        self._answered.add(request)
        return caller.give(driver, call, {"reply": body}, values.plain_outcome, waits=True)

    def publish(self, name: str, value: Any) -> None:
        """See :meth:`Context.publish`."""
        replayer = self.replayer
        if self.is_in_step():
            raise FailedPreconditionError(
                "ctx.publish was called inside a step, where a replay would not repeat it",
                next_step="publish the step's result after it has returned, or use ctx.emit",
            )
        text = values.published_json(name, value)
        with replayer as machine:
            machine.publish(name, text)

    def emit(self, value: Any) -> None:
        """See :meth:`Context.emit`."""
        if (step := step_here(self.replayer)) is None:
            raise emit_outside_step()
        step.emit(values.json_of(value))

    def should_restart(self) -> bool:
        """See :attr:`Context.should_restart`."""
        self.replayer.refuse_in_fork()
        with self.replayer as machine:
            return machine.should_restart()

    def call(self, target: Any, args: Sequence[Any], kwargs: dict[str, Any], *, waits: bool) -> Any:
        """See :meth:`Context.call`."""
        replayer, driver = self.replayer, self.caller.driver()
        kwargs, expects_result = checked_options(target, kwargs)
        child = child_of(target, args, kwargs)
        outcome = stable(replayer, child.codec, functools.partial(values.call_outcome, child.codec))
        if isinstance(target, str):
            check_losses(child.arguments, "payload")
        if expects_result and target is None:
            outcome = functools.partial(definition_outcome, outcome)
        call = Call(CALL, child.name, self.caller.fingerprint(*child.arguments), is_detached=child.is_detached)
        body = None
        if self.caller.begin(driver, call, spellings_of(replayer, target, *child.arguments)):
            try:
                body = {"call": _snapshot(child.call(), replayer)}
                if not child.is_detached:
                    body["call"]["is_persistent"] = True
            except Exception:
                with replayer as machine:  # a recorded call needs no encoding, and its files may be long gone
                    if machine.match_now(call):
                        raise
            replayer.add_child(call, target)
        return self.caller.give(driver, call, body, outcome, waits=waits)

    def send_to_child(self, child: Call, signal: str | None, value: Any) -> Any:
        """``signal()`` of a child's handle, or ``id()`` if ``signal`` is None."""
        replayer, driver = self.replayer, self.caller.driver()
        body: dict[str, Any] = {}
        if signal is not None:
            check_name(signal)
            sent = check_losses(value)
            body = _snapshot({"signal": signal, "value": sent}, replayer)
        name = derived_name(child.key.name, ".id" if signal is None else f".signal:{signal}")
        outcome = functools.partial(values.send_outcome, signal is None)
        call = Call(STEP, name, self.caller.fingerprint((child.digest, signal, value), {}), child=child)
        self.caller.begin(driver, call)
        return self.caller.give(driver, call, {"send": body}, outcome, waits=True)

    def start(self, method: str, args: Sequence[Any], kwargs: dict[str, Any]) -> Any:
        """``ctx.start`` for the method of ``ctx`` with this name: makes its call, and returns a handle."""
        if method == "step" and len(args) > 1:
            return self.step(args[0], args[1], args[2:], kwargs, waits=False)
        if method not in ("sleep", "signal", "request", "approval", "send", "ask"):
            others = (
                "ctx.sleep, ctx.signal, ctx.request, ctx.approval, ctx.send, ctx.ask, or ctx.step with a name and a"
                " function"
            )
            raise InvalidArgumentError(f"must be a child, {others}", field="child")
        return getattr(self, method)(*args, **kwargs, waits=False)

    def changed(self, name: str) -> Any:
        """See :meth:`Context.changed`."""
        driver, scope = self.caller.driver(), scope_here(self.replayer.context)
        call = Call(STEP, name, is_marker=True, message=scope and scope.message)
        self.caller.begin(driver, call)
        return self.caller.give(driver, call, MARK, values.plain_outcome, waits=True)

    def shield(self) -> Shield:
        """See :meth:`Context.shield`."""
        driver = self.caller.driver()
        with self.replayer as machine:
            return Shield(machine, None if driver is None else driver.branches.held_cancels, self.replayer.note)

    def all(self, handles: Sequence[Any], *, return_exceptions: bool) -> Any:
        """See :meth:`Context.all`."""
        driver = self.caller.driver()
        # A failure can end the tries of its siblings, whose errors must not hide it.
        siblings = (
            None if return_exceptions else groups.Siblings(self.replayer, handles, starts_tasks=driver is not None)
        )
        handles = siblings.members if siblings else handles
        if driver is not None and not all(isinstance(handle, Pending) for handle in handles):
            return groups.gathered(list(map(groups.future_of, handles)), return_exceptions, siblings)
        outcome = functools.partial(all_values, return_exceptions)
        return self.caller.group(handles, outcome, is_all=True, siblings=siblings)

    def first(self, handles: Sequence[Any]) -> Any:
        """See :meth:`Context.first`."""
        if not handles:
            raise InvalidArgumentError("must not be empty", field="handles")
        driver = self.caller.driver()
        if driver is not None and not all(isinstance(handle, Pending) for handle in handles):
            futures = list(map(groups.future_of, handles))
            race = groups.Race(futures)
            cancel_losing_batches(race, handles, futures)
            return race
        return self.caller.group(handles, winner_of, is_all=False)

    def restart(self, payload: Any, arguments: Mapping[str, Any], *, is_of_entity: bool = False) -> NoReturn:
        """See :meth:`Context.restart` and :meth:`Runtime.restart_entity`."""
        self.undos.refuse_restart()
        can_close = self._signature is not None or self.direct.count > 0
        body = self._restart_body(payload, arguments, None if is_of_entity else self._signature)
        self.caller.restart(body, arguments or payload, can_close=can_close, is_of_entity=is_of_entity)

    def batch(self, name: str, **options: Any) -> Any:
        """See :meth:`Context.batch`."""
        self.replayer.refuse_in_fork()
        return batch(self.runtime, name, **options)

    def serve(self, state: Any, handlers: Mapping[str, Callable[..., Any]], **options: Any) -> Any:
        """See :meth:`Context.serve`."""
        self.replayer.refuse_in_fork()
        self.undos.refuse_serving()
        is_first, self._has_served = not self._has_served, True
        declared = self._signature or (self.direct.signature if self.direct.count == 1 else None)
        return serve(
            self.runtime, state, handlers, signature=self._signature, declared=declared, is_first=is_first, **options
        )

    def call_directly(self, workflow: Any, function: Callable[[], Any]) -> Any:
        """Calls a workflow in a context that has no task."""
        if self._signature is not None:  # it is part of a replay
            return function()
        return (self.direct.call_async if workflow.is_async else self.direct.call)(workflow, function)

    def cause_of_stall(self) -> str:
        """Why an async function may be stuck, or an empty text. For any thread."""
        with self.replayer.lock:
            causes = [driver.branches.cause_of_stall() for driver in self.caller.drivers.values()]
        if causes and self.replayer.machine.has_met_cancel:
            causes.append("the task was canceled, and the function may wait for a branch that the cancel has ended")
        if self.replayer.machine.is_cancel_pending:
            causes.append("the task's cancel reaches it only at a journal call, so wait with ctx.signal or in a step")
        return next(filter(None, causes), "")

    def _record_value(self, method: str, name: str, fields: Mapping[str, Any], outcome: Outcome) -> Any:
        """Records a value as a completed step, for ``ctx.now`` or ``ctx.uuid``. It has no effect, and so needs no body
        and only one record."""
        check_name(name)
        driver, call = self.caller.driver(), Call(STEP, derived_name("ctx.", name), self.caller.fingerprint((), {}))
        self.caller.begin(driver, call)
        given = self.caller.give(driver, call, {"step": {"outcome": COMPLETED, **fields}}, outcome, waits=True)
        if driver is not None:
            given.refuse_as_text(method)
        return given

    def _deliver(
        self,
        kind: str,
        receiver: Receiver,
        name: str,
        value: Any,
        *,
        timing: Mapping[str, int],
        outcome: Outcome,
        waits: bool,
    ) -> Any:
        replayer, driver = self.replayer, self.caller.driver()
        check_name(name)
        sent = check_losses(value)
        is_own = receiver.address.get("task_id") == replayer.context.task_id  # a rerun has another id
        arguments = self.caller.fingerprint((None if is_own else receiver.address, value), {})
        call = Call(kind, name if kind == ASK else derived_name("send:", name), arguments)
        body = None
        if self.caller.begin(driver, call):
            body = {"deliver": _snapshot({**receiver.record(name, sent), **timing}, replayer)}
            replayer.add_child(call, receiver.deliver_locally)
        return self.caller.give(driver, call, body, outcome, waits=waits)

    def _reader(self, result_type: Any, default: Any) -> Outcome:
        def note_misfit(signal: Key) -> None:
            with self.replayer as machine:
                machine.note_misfit(signal)

        replayer = self.replayer
        outcome = values.signal_reader(result_type, default, note_misfit)
        codec = None if result_type is values.UNCHECKED else values.codec_for(result_type, is_strict=True)
        return stable(replayer, codec, outcome)

    def _unless_bare(self, outcome: Outcome, entry: Entry) -> Any:
        """The result of a wait whose default is False. Reports a signal that a condition would take for the timeout."""
        if (value := outcome(entry)) is None:
            problem = f"{described(entry.key)} has no value, and so would read like the default False"
            self.runtime.note_misreading(f"{problem}; catch SignalTimeoutError instead of passing that default")
            self.replayer.raise_if_over()
        return value

    def _receive(self, call: Call, decode: Outcome, entry: Entry) -> Request | None:
        if entry.key.kind != SIGNAL:
            return None
        request = Request(self.answer, entry, decode(entry))
        with self.replayer as machine:
            machine.note_serving(call)
        return request

    def _restart_body(
        self, payload: Any, arguments: Mapping[str, Any], signature: Signature | None
    ) -> Mapping[str, Any]:
        if arguments and payload is not None:
            raise InvalidArgumentError("cannot be combined with keyword arguments", field="payload")
        payload = arguments or payload
        if signature is not None:
            if signature.is_whole and not arguments:
                payload = signature.payload_of((payload,), {})
            elif isinstance(payload, Mapping):
                payload = signature.payload_of((), payload)
            _check_restart(signature, self.replayer.context.payload, payload)
        body: dict[str, Any] = {"content_type": "application/json"}
        _put_payload(body, payload)
        return _snapshot(body, self.replayer)


def _check_restart(signature: Signature, given: Any, payload: Any) -> None:
    """Raises InvalidArgumentError if a restart's ``payload`` leaves out an argument that the run was ``given``. That
    argument would silently go back to its default."""
    if signature.is_whole:
        missing = ["payload"] if given is not None and payload is None else []
    else:
        passed = {KEPT_DEFAULTS, *(payload if isinstance(payload, Mapping) else ())}
        missing = [name for name in given or () if name not in passed]
    if missing:
        problem = f"this run was given {', '.join(missing)}, which the restart leaves out"
        raise InvalidArgumentError(
            problem, field=missing[0], next_step="pass it again, or pass its default to reset it"
        )


def _milliseconds(duration: Duration, field: str) -> int:
    """A duration in milliseconds. A negative one gives 0, so that its wait is due at once."""
    return max(signed_milliseconds(duration, field), 0)


def _timeout_of(timeout: Duration | None) -> Mapping[str, Any] | None:
    return None if timeout is None else {"duration_ms": _milliseconds(timeout, "timeout")}


def _nothing() -> Any:
    """None, in the form that the calling function expects of a journal call."""
    if (loop := running_loop()) is None:
        return None
    done = loop.create_future()
    done.set_result(None)
    return done


def _snapshot(body: Mapping[str, Any], replayer: Replayer | None = None) -> dict[str, Any]:
    """A copy that the function cannot change before it is sent. Raises InvalidArgumentError unless it is JSON.

    With a ``replayer``, the files that it names are renewed.
    """
    text = encode(body)
    if replayer is not None:
        renew_for_journal(replayer.context, text)
    copy: dict[str, Any] = json.loads(text)
    return copy
