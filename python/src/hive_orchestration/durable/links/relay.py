"""Process mode: the replayer runs in a child process, and its requests go through the parent's session."""

import itertools
import json
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Any

from ...errors import HiveError, UnavailableError
from ...messages.entries import Key
from ...messages.exchange import QueryValue
from ...reports.encoding import to_json
from .link import Answer, Item, NodeLink, in_background, refusal_of

BEGIN, ASK, ASK_SOON, READ, STATE, HOLD, RELEASE = range(7)
"""The kinds of request that a child sends. The parent answers ASK and STATE at once, on the same connection."""

ANSWER, CANCEL = range(2)
"""The kinds of notice that the parent sends. They travel the same way as its requests to stop."""


class ChildLink:
    """The link in a child process. ``send`` passes a request to the parent; ``exchange`` also waits for the answer, or
    returns None."""

    def __init__(self, send: Callable[..., bool], exchange: Callable[..., Any]) -> None:
        self._send = send
        self._exchange = exchange
        self._numbers = itertools.count()
        self._waiting: dict[int, Answer] = {}
        self._is_draining = False
        self._last: Answer | None = None
        send(BEGIN)

    def ask(self, report: bytes) -> Item:
        if self._last is not None and not self._last.done():  # a direct answer would overtake that one
            return self.ask_soon(report).wait()
        item: Item
        item, self._is_draining = self._exchange(ASK, report) or (refusal_of(_ENDED), False)
        return item

    def ask_soon(self, report: bytes) -> Answer:
        answer = self._last = self._request(ASK_SOON, report)
        return answer

    def hold(self, report: bytes, mark: Mapping[str, Any]) -> Answer:
        answer = self._last = self._request(HOLD, (report, to_json(mark)))
        return answer

    def release(self, *, is_blocking: bool = False) -> None:
        self._send(RELEASE, is_blocking)

    def read(self, query: Mapping[str, QueryValue]) -> Mapping[str, Any]:
        page: Mapping[str, Any] = self._request(READ, dict(query)).wait()
        return page

    def is_draining(self) -> bool:
        """Whether the worker wants to stop, as of the parent's last answer."""
        return self._is_draining

    def is_full(self) -> bool:
        is_full, self._is_draining = self._exchange(STATE) or (True, False)
        return bool(is_full)

    def introduce(self, key: Key, child: Any) -> None:
        """Does nothing, because the node finds the child's function."""

    def skip_time(self, awaited: Sequence[Key]) -> None:
        """Does nothing, because the node keeps the time."""

    def answer(self, number: int, value: Any, is_draining: bool) -> None:
        """Takes the parent's answer to ASK_SOON, HOLD or READ."""
        self._is_draining = is_draining
        if (waiting := self._waiting.pop(number, None)) is not None:
            waiting.set_result(value)

    def close(self) -> None:
        """Fails all unanswered requests. Call when the attempt has ended, and no more answers come."""
        while self._waiting:
            self._waiting.popitem()[1].set_exception(_ENDED)

    def _request(self, kind: int, body: Any) -> Answer:
        number = next(self._numbers)
        answer = self._waiting[number] = Answer()
        if not self._send(kind, number, body):
            self.close()
        return answer


_ENDED = UnavailableError("the attempt has ended")


class Relay:
    """Serves a child process's requests in the parent. Notices leave on a thread of their own, so that a child that
    does not read blocks nobody."""

    def __init__(self, link: NodeLink, reply: Callable[[Any], None], notify: Callable[..., None]) -> None:
        self._link = link
        self._reply = reply
        self._notify = notify
        self._notices = ThreadPoolExecutor(1, "hive-relay")

    def serve(self, kind: int, *details: Any) -> None:
        """Carries out one request of the child."""
        link = self._link
        if kind == ASK:
            try:
                item = link.ask(details[0])
            except HiveError as failure:
                item = refusal_of(failure)
            self._reply((item, link.is_draining()))
        elif kind == STATE:
            self._reply((link.is_full(), link.is_draining()))
        elif kind == ASK_SOON:
            link.ask_soon(details[1]).add_done_callback(lambda done: self._answer(details[0], done.item()))
        elif kind == HOLD:
            number, (report, mark) = details
            link.hold(report, json.loads(mark)).add_done_callback(lambda done: self._answer(number, done.item()))
        elif kind == RELEASE:
            link.release(is_blocking=details[0])
        elif kind == READ:
            in_background("hive-journal", lambda: self._answer(details[0], self._read(details[1])))

    def note_cancel(self, last_number: int) -> None:
        """Tells the child that a cancel is pending."""
        self._post(CANCEL, last_number)

    def close(self) -> None:
        """Stops the thread for notices, and drops the unsent ones. Call when the attempt has ended."""
        self._notices.shutdown(wait=False, cancel_futures=True)

    def _read(self, query: Mapping[str, QueryValue]) -> Mapping[str, Any]:
        try:
            return self._link.read(query)
        except HiveError:
            return {}

    def _answer(self, number: int, value: Any) -> None:
        self._post(ANSWER, number, value, self._link.is_draining())

    def _post(self, *notice: Any) -> None:
        with suppress(RuntimeError):  # closed
            self._notices.submit(self._notify, *notice)
