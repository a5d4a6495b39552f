"""The calls with which a function talks to clients: signals, requests, replies, published state and its stream."""

from __future__ import annotations

import functools
import json
from collections.abc import Mapping
from typing import Any

from ..base.running_loop import running_loop
from ..errors import FailedPreconditionError
from ..files.renewal import renew_for_journal
from ..messages.durations import Duration
from ..messages.entries import SIGNAL, STEP, TIMEOUT, Entry, Key, check_name, reply_name
from ..messages.exchange import milliseconds
from ..reports.failures import sendable
from . import values
from .caller import Caller
from .machine.calls import Call
from .machine.findings import USAGE, described
from .requests import Request
from .steps import step_here
from .values import Outcome

_MESSAGE_MAX = 4096


class Messaging:
    """A part of a :class:`Front`. :class:`Context` describes the calls."""

    def __init__(self, caller: Caller) -> None:
        self._caller = caller
        self._journal = caller.journal
        self._answered: set[Key] = set()

    def signal(self, name: str, timeout: Duration | None, default: Any, result_type: Any, *, waits: bool) -> Any:
        """See :meth:`Context.signal`."""
        call, outcome = Call(TIMEOUT, name, is_endless=timeout is None), self._reader(result_type, default)
        return self._caller.wait(call, _timeout_of(timeout), outcome, waits=waits)

    def request(self, name: str, *, timeout: Duration | None = None, result_type: Any = None, waits: bool) -> Any:
        """See :meth:`Context.request`."""
        self._journal.require_level("ctx.request()")
        call = Call(TIMEOUT, name, is_endless=timeout is None)
        outcome = functools.partial(self._receive, call, self._reader(result_type, None))
        return self._caller.wait(call, _timeout_of(timeout), outcome, waits=waits)

    def answer(self, request: Key, expects_reply: bool, value: Any, rejection: str | None) -> Any:
        """Replies with ``value``, unless there is a ``rejection``."""
        caller, journal = self._caller, self._journal
        journal.refuse_in_fork()
        journal.check_call("answer of a request")
        body: dict[str, Any] = {"request": request.json()}
        if rejection is not None:
            body.update(is_rejected=True, message=sendable(rejection[:_MESSAGE_MAX]))
        # A replay encodes it too, because the function may have caught the error of a bad value.
        text = values.reply_json(value) if expects_reply and value is not None else b""
        if request in self._answered:
            journal.note(USAGE, f"the function answers {described(request)} twice; call reply or reject only once")
            journal.raise_if_over()
        if not expects_reply:
            self._answered.add(request)
            return _nothing()
        arguments = caller.fingerprint((request.name, request.ordinal, rejection is not None), {})
        call, driver = Call(STEP, reply_name(request), arguments, mismatch=values.OTHER_ANSWER), caller.driver()
        if caller.begin(driver, call) and text:
            renew_for_journal(journal.context, text)
            body["value"] = json.loads(text)
        self._answered.add(request)
        return caller.give(driver, call, {"reply": body}, values.plain_outcome, waits=True)

    def publish(self, name: str, value: Any) -> None:
        """See :meth:`Context.publish`."""
        journal = self._journal
        journal.require_level("ctx.publish()")
        if step_here(self._journal) is not None:
            raise FailedPreconditionError(
                "ctx.publish was called inside a step, where a replay would not repeat it",
                next_step="publish the step's result after it has returned, or use ctx.emit",
            )
        check_name(name)
        text = values.json_of(value)
        with journal as machine:
            machine.publish(name, text)

    def emit(self, value: Any) -> None:
        """See :meth:`Context.emit`."""
        self._journal.require_level("ctx.emit()")
        if (step := step_here(self._journal)) is None:
            raise FailedPreconditionError(
                "ctx.emit was called outside a step, where each replay would repeat it",
                next_step="call it in a step's function; a thread of that step needs contextvars.copy_context().run",
            )
        step.emit(values.json_of(value))

    def should_restart(self) -> bool:
        """See :attr:`Context.should_restart`."""
        self._journal.refuse_in_fork()
        with self._journal as machine:
            return machine.progress.should_restart()

    def _reader(self, result_type: Any, default: Any) -> Outcome:
        note_misfit, is_strict = self._journal.machine.signals.note_misfit, self._journal.policy.checks_signals
        return values.signal_reader(result_type, default, note_misfit, is_strict=is_strict)

    def _receive(self, call: Call, decode: Outcome, entry: Entry) -> Request | None:
        if entry.key.kind != SIGNAL:
            return None
        request = Request(self.answer, entry, decode(entry))
        with self._journal as machine:
            machine.took_request(call)
        return request


def _timeout_of(timeout: Duration | None) -> Mapping[str, Any] | None:
    return None if timeout is None else {"duration_ms": max(milliseconds(timeout, "timeout"), 0)}


def _nothing() -> Any:
    """None, in the form that the calling function expects of a journal call."""
    if (loop := running_loop()) is None:
        return None
    done = loop.create_future()
    done.set_result(None)
    return done
