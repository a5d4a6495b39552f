"""The calls with which a function talks to clients: requests, replies, published state and its stream."""

from __future__ import annotations

import functools
import json
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Callable

from ..base.running_loop import running_loop
from ..errors import FailedPreconditionError
from ..files.renewal import renew_for_journal
from ..messages.durations import Duration
from ..messages.entries import SIGNAL, STEP, TIMEOUT, Entry, Key, check_name, reply_name
from ..reports.failures import sendable
from . import values
from .batches import batch
from .entities import serve
from .findings import described
from .forked import refuse_in_fork
from .requests import Request
from .waits import Outcome, Signal, Single
from .work import Call, Reply

if TYPE_CHECKING:
    from .front import Front

_MESSAGE_MAX = 4096


class Messaging:
    """The part of a :class:`Front` that needs release 1.2.0 on all nodes. :class:`Context` describes the calls."""

    def __init__(self, front: Front) -> None:
        self._front = front
        self._journal = front.journal
        self._answered: set[Key] = set()
        self._has_served = False

    def request(self, name: str, *, timeout: Duration | None = None, result_type: Any = None, waits: bool) -> Any:
        """See :meth:`Context.request`."""
        self._journal.rules.require_level("ctx.request()")
        decode = values.signal_reader(self._journal, result_type, None)
        call = Call(Signal(Key(TIMEOUT, name, 0), decode))
        call.wait.outcome = functools.partial(self._receive, call, decode)
        return self._front.wait_for_signal(call, timeout, waits)

    def answer(self, request: Key, expects_reply: bool, value: Any, rejection: str | None) -> Any:
        """Replies with ``value``, unless there is a ``rejection``."""
        front, journal = self._front, self._journal
        refuse_in_fork(journal)
        with journal.lock:
            journal.check_call("answer of a request")
        body: dict[str, Any] = {"request": request.json()}
        if rejection is not None:
            body.update(is_rejected=True, message=sendable(rejection[:_MESSAGE_MAX]))
        # A replay encodes it too, because the function may have caught the error of a bad value.
        text = values.reply_json(value) if expects_reply and value is not None else b""
        if request in self._answered:
            journal.misuse(f"the function answers {described(request)} twice; call reply or reject only once")
            journal.raise_if_over()
        if not expects_reply:
            self._answered.add(request)
            return _nothing()
        arguments = front._fingerprint((request.name, request.ordinal, rejection is not None), {})
        call = Call(Single(Key(STEP, reply_name(request), 0), functools.partial(values.step_outcome, None)), arguments)
        call.is_answer = True
        driver = front._driver()
        if front._begin(driver, call):
            if text:
                renew_for_journal(journal.context, text)
                body["value"] = json.loads(text)
            call.work = Reply(journal, call, {"reply": body})
        self._answered.add(request)
        return front._give(driver, call, waits=True)

    def publish(self, name: str, value: Any) -> None:
        """See :meth:`Context.publish`."""
        journal = self._journal
        journal.rules.require_level("ctx.publish()")
        if self._front._step_here() is not None:
            raise FailedPreconditionError(
                "ctx.publish was called inside a step, where a replay would not repeat it",
                next_step="publish the step's result after it has returned, or use ctx.emit",
            )
        check_name(name)
        text = values.json_of(value)
        with journal.lock:
            if journal.ending is None and not journal.is_finishing:  # a suspension runs the finally blocks too
                journal.published.set(name, text)
                if journal.roots:
                    journal.wake()

    def emit(self, value: Any) -> None:
        """See :meth:`Context.emit`."""
        self._journal.rules.require_level("ctx.emit()")
        if (step := self._front._step_here()) is None:
            raise FailedPreconditionError(
                "ctx.emit was called outside a step, where each replay would repeat it",
                next_step="call it in a step's function; a thread of that step needs contextvars.copy_context().run",
            )
        step.emit(values.json_of(value))

    def should_restart(self) -> bool:
        """See :attr:`Context.should_restart`."""
        refuse_in_fork(self._journal)
        with self._journal.lock:
            return self._journal.progress.should_restart()

    def batch(self, name: str, **options: Any) -> Any:
        """See :meth:`Context.batch`."""
        self._journal.rules.require_level("ctx.batch()")
        refuse_in_fork(self._journal)
        return batch(self._front, name, **options)

    def serve(self, state: Any, handlers: Mapping[str, Callable[..., Any]], **options: Any) -> Any:
        """See :meth:`Context.serve`."""
        self._journal.rules.require_level("ctx.serve()")
        refuse_in_fork(self._journal)
        is_first, self._has_served = not self._has_served, True
        return serve(self._front, state, handlers, is_first=is_first, **options)

    def _receive(self, call: Call, decode: Outcome, entry: Entry) -> Request | None:
        if entry.key.kind != SIGNAL:
            return None
        request = Request(self, entry, decode(entry))
        with self._journal.lock:
            self._journal.has_requests = True
            self._close_timeout(call)
        return request

    def _close_timeout(self, call: Call) -> None:
        """A loop over requests would otherwise pile up open timeouts, which every waking has to carry."""
        journal, key = self._journal, call.wait.key
        if not call.is_withdrawn and (key in journal.ledger.open or (call.work is not None and call.work.was_sent)):
            call.is_withdrawn = True
            closing = Call(Single(key, call.wait.outcome))
            closing.is_withdrawn, closing.shield = True, call.shield
            closing.position, closing.seen_number = journal.progress.position, call.seen_number
            journal.add_work(closing)


def _nothing() -> Any:
    """None, in the form that the calling function expects of a journal call."""
    if (loop := running_loop()) is None:
        return None
    done = loop.create_future()
    done.set_result(None)
    return done
