"""Sends signals with a start, and requests. Every try has the same idempotency key, so the node takes only one."""

from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, cast

from ..context.creates import check_send
from ..errors import (
    DeadlineExceededError,
    HiveError,
    InvalidArgumentError,
    NotLeaderError,
    RequestRejectedError,
    RequestTimeoutError,
    RequestUnansweredError,
    UnavailableError,
)
from ..messages.durations import Duration, seconds_of
from ..messages.entries import check_name
from ..messages.exchange import API, Request, Steps, encode, get, in_path, once, query_text, seconds_text
from ..messages.node_warnings import log_warnings
from ..messages.records import Record
from ..messages.specs import Spec
from ..messages.specs import unique_key as new_key
from .core import ClientCore
from .journal_calls import plain_value, signaled
from .nested_waits import check_request, counted_wait
from .submit_timeout import SubmitClock
from .targets import LATE_SECONDS, Target, ask, checked_key, checked_wait, decoder, long_poll
from .waiting import Deadline, as_poll


class Message:
    """One signal or request. Creating it checks and encodes it, which may upload files."""

    def __init__(
        self,
        client: ClientCore,
        target: Target,
        name: str,
        value: Any,
        idempotency_key: str,
        *,
        is_request: bool,
        new_start: Callable[[], Spec | None] = lambda: None,
        submit_timeout: float | None = None,
    ) -> None:
        """``new_start`` gives the task to create if none holds the key."""
        check_name(name)
        self.client = client
        self.target = target
        self.key = checked_key(idempotency_key, "idempotency_key") if idempotency_key else new_key()
        self.subject = f"the {'request' if is_request else 'signal'} {name!r}"
        target.refuse_if_eager()
        check_send(self.subject, idempotency_key)
        advice = f"it may have been sent, so send it again only with idempotency_key={self.key!r}"
        self.clock = SubmitClock(submit_timeout, self.subject, advice)
        with self.clock, client._with_files():
            body = {"value": plain_value(value, "value"), "idempotency_key": self.key}
            if is_request:
                body["is_request"] = True
            self.start = new_start()
            if self.start is not None:
                body["start"] = self.start
            if target.unique_key:
                self._path = "/signals"
                body.update(name=name, unique_key=target.unique_key)
            else:
                self._path = f"/tasks/{in_path(target.task_id, 'task_id')}/signals/{in_path(name, 'name')}"
            self._body = _encoded(body)

    def post(self, deadline: Deadline | None = None) -> Steps[Any]:
        """Sends it. With a deadline, the node's answer waits for the reply."""
        return (yield from ask(lambda: self._request(deadline)))

    def _request(self, deadline: Deadline | None) -> Request:
        if deadline is None:
            return Request("POST", API + self._path, self._body, is_repeatable=True)
        wait = min(deadline.next_wait(), self.clock.reply_seconds_max)  # a later reply needs a poll
        path = API + self._path + query_text({"wait": seconds_text(wait, "wait") if wait else ""})
        ends_at = deadline.ends_at + LATE_SECONDS
        return as_poll(Request("POST", path, self._body, is_repeatable=True, wait=wait, ends_at=ends_at))


def _encoded(body: Mapping[str, Any]) -> bytes:
    try:
        return encode(body)
    except InvalidArgumentError as failure:
        failure._reword(field="value")
        with suppress(InvalidArgumentError):
            encode(body["value"])
            failure._reword(field="start.payload")
        raise


def send_signal(message: Message) -> Record:
    """Blocks until the signal is on disk, or returns an awaitable where an event loop runs."""

    def send() -> Steps[Record]:
        answer = yield from message.post()
        return Record(signaled(answer), has_started=answer.get("has_started", False))

    steps = send()
    sent = message.client._run_limited(message.clock, steps, if_dropped=steps)
    return cast(Record, sent)


def send_request(message: Message, timeout: Duration | None, result_type: Any) -> Any:
    """The reply's value, or an awaitable of it where an event loop runs."""
    exchange = _Exchange(message, seconds_of(checked_wait(timeout)), decoder(result_type, "reply"))
    return message.client._run_limited(message.clock, exchange.send(), exchange.reply, if_dropped=message.post())


class _Exchange:
    """A request, from its sending to its reply."""

    def __init__(self, message: Message, timeout: float | None, decode: Callable[[Any], Any]) -> None:
        self._message = message
        self._timeout = timeout
        self._decode = decode
        self._deadline = Deadline(timeout)
        self._task_id = message.target.task_id
        self._again = f"to wait again, repeat the call with idempotency_key={message.key!r}"

    def send(self) -> Steps[Mapping[str, Any] | DeadlineExceededError]:
        """The node's answer. If the caller's time runs out, the error is returned: it is not a submit_timeout's."""
        self._deadline = Deadline(self._timeout)  # an awaitable may have been created long ago
        message = self._message
        yield from check_request(message.client.settings, message.target, message.start, self._timeout)
        try:
            answer: Mapping[str, Any] = yield from message.post(self._deadline)
        except DeadlineExceededError as failure:
            if self._deadline.seconds_left():
                raise
            return failure
        log_warnings(answer["task_id"], answer)
        return answer

    def reply(self, answer: Mapping[str, Any] | DeadlineExceededError) -> Steps[Any]:
        """Continues :meth:`send`."""
        if isinstance(answer, DeadlineExceededError):
            raise self._timed_out(f"no node has confirmed it: {answer.__cause__ or answer}") from answer
        while True:
            self._task_id = answer.get("task_id", self._task_id)  # it changes when a successor gets the request
            if "reply" in answer:
                return self._value_of(answer["reply"])
            if not self._deadline.seconds_left():
                raise self._timed_out((yield from self._explanation()))
            with counted_wait(self._message.client.settings, [self._task_id]):
                answer = yield from self._poll()

    def _poll(self) -> Steps[Mapping[str, Any]]:
        target = self._message.target
        query = {"task_id": target.task_id, "unique_key": target.unique_key, "idempotency_key": self._message.key}
        try:
            answer: Mapping[str, Any] = yield from ask(lambda: long_poll("/replies", query, self._deadline))
        except (UnavailableError, NotLeaderError, DeadlineExceededError) as failure:
            if not self._deadline.seconds_left():
                raise self._timed_out(f"it was sent, but no node answers now: {failure.message}") from failure
            failure._reword(next_step=f"{self._message.subject} was sent; {self._again}")
            raise
        return answer

    def _explanation(self) -> Steps[str]:
        request = get(f"/tasks/{in_path(self._task_id, 'task_id')}/explain", ends_at=Deadline(LATE_SECONDS).ends_at)
        try:
            return f"{self._task_id}: {(yield from once(request))['summary'].rstrip('.')}"
        except HiveError:
            return f"{self._task_id} still has it"

    def _timed_out(self, why: str) -> HiveError:
        return RequestTimeoutError._of(
            self._task_id,
            self._message.key,
            f"{self._message.subject} got no reply within {self._timeout:g} s ({why})",
            next_step=f"it stays pending, and may still be handled; {self._again}",
        )

    def _value_of(self, reply: Mapping[str, Any]) -> Any:
        if reply["outcome"] == "replied":
            try:
                with self._message.client._with_files():
                    return self._decode(reply.get("value"))
            except InvalidArgumentError as misfit:
                misfit._reword(
                    next_step=f"the request was handled; idempotency_key={self._message.key!r} gets the reply"
                )
                raise
        kind = RequestRejectedError if reply["outcome"] == "rejected" else RequestUnansweredError
        raise kind._of(self._task_id, self._message.key, reply.get("message", ""))
