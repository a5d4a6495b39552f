"""Sends a worker's reports until the node has answered each for good.

A thread that would only wait sends its report itself, so that a step of a chain needs no change of threads. Large
results travel on a thread and connection of their own, so that a slow upload does not hold up other tasks.
"""

import functools
import time
from collections.abc import Callable, Mapping, Sequence
from threading import Lock
from typing import Any, Protocol

from ..base.running_loop import host_loop
from ..durable.event_loop.turns import call_after_turns
from ..errors import HiveError, InvalidArgumentError
from ..messages.exchange import Request
from ..reports.advice import SEND_AGAIN, SEND_WITHOUT, advice_for
from .outbox import Batch, Outbox, Queued
from .session import Registration, Session

_SESSION_WAIT_SECONDS = 0.05
_RESEND_SECONDS = 0.05
_ON_LOOP_SECONDS = 0.002  # how long an event loop waits for an answer, before it leaves that to the reporting thread
_TOO_SLOW_SECONDS = 55.0  # a node stops reading a request after 60 s
_SLOW_TRIES_MAX = 2
_SMALL_BYTES_MAX = 64 * 1024


class Reporter(Protocol):
    """What a :class:`Sender` needs of its worker. Any thread that sends may call it."""

    @property
    def is_ending(self) -> bool:
        """Whether the worker takes nothing new."""

    def guard(self, work: Callable[[], None]) -> None:
        """Calls ``work``, and stops the worker if it raises."""

    def request_for(self, session: Session, reports: Sequence[Queued]) -> Request:
        """The request with these reports, which may also ask for tasks."""

    def heed_tasks(self, session: Session, answer: Mapping[str, Any], keep: int, sent_at: float) -> None:
        """The node has answered a request. ``keep``: as in :meth:`Slots.add`."""

    def heed_answer(self, report: Queued, item: Mapping[str, Any]) -> None:
        """The last answer to a report. A refusal has ``advice``."""


class Sender:
    """Empties ``outbox``. The worker's reporting thread calls :meth:`send_waiting` for what no other thread sends."""

    def __init__(self, registration: Registration, worker: Reporter) -> None:
        self._registration = registration
        self._worker = worker
        self._large_ends = Outbox()
        self.outbox = Outbox(self._large_ends)
        self._sending = Lock()  # one batch of reports at a time, so that they stay in order
        self._unanswered: Batch | None = None  # left by an event loop for the next thread that sends

    def send_waiting(self) -> None:
        """Sends one batch, if there is one."""
        if self.outbox or self._unanswered:
            with self._sending:
                self._send_batch()

    def send_here(self, keep: int = 0) -> None:
        """Sends one batch on this thread, unless another thread is sending. ``keep``: as in :meth:`Slots.add`."""
        self._unless_busy(lambda: self._send_batch(keep))

    def send_soon(self, *, is_only_task: bool) -> None:
        """Has the outbox sent. An event loop that runs the worker's only task does that itself."""
        loop = host_loop() if is_only_task else None
        if loop is None:
            self.outbox.hand_over()
        else:
            call_after_turns(loop, functools.partial(self._unless_busy, self._send_on_loop))

    def send_large_ends(self) -> None:
        """Sends large results until the worker stops. Call it on a thread of its own."""
        while not self._registration.is_closed:
            self._large_ends.wait(None)
            if batch := self._take_batch(self._large_ends, _SESSION_WAIT_SECONDS):
                self._exchange(self._large_ends, batch, 0, may_pause=True)

    def close(self) -> None:
        """Fails the reports that wait for an answer. Call it after the registration has ended."""
        with self._sending:  # an event loop may be about to leave a batch
            batch, self._unanswered = self._unanswered, None
            if batch is not None:
                self.outbox.put_back(batch.reports)
                if batch.sent is not None:
                    batch.sent[0].close()
        self.outbox.close()
        self._large_ends.poke()

    def _unless_busy(self, send: Callable[[], None]) -> None:
        if self._sending.acquire(blocking=False):
            try:
                self._worker.guard(send)
            finally:
                self._sending.release()
        self.outbox.hand_over()
        if self._worker.is_ending or self._unanswered:
            self.outbox.poke()

    def _take_batch(self, outbox: Outbox, wait: float) -> Batch | None:
        """The next request, if there are reports, and a session within ``wait`` seconds."""
        reports = outbox.take_batch()
        if not reports:
            return None
        session = self._registration.wait_open(wait)
        if session is None:
            outbox.put_back(reports)
            return None
        return Batch(reports, session, self._worker.request_for(session, reports), time.monotonic())

    def _send_batch(self, keep: int = 0) -> None:
        batch, self._unanswered = self._unanswered or self._take_batch(self.outbox, _SESSION_WAIT_SECONDS), None
        if batch is not None:
            self._exchange(self.outbox, batch, keep, may_pause=True)

    def _send_on_loop(self) -> None:
        batch = None if self._unanswered else self._take_batch(self.outbox, 0.0)
        if batch is None:
            return
        sent = batch.session.send_ahead(batch.request)
        if sent is not None and sent[0].is_readable(_ON_LOOP_SECONDS):
            self._exchange(self.outbox, batch._replace(sent=sent), 0, may_pause=False)
        else:
            self._unanswered = batch._replace(sent=sent)

    def _exchange(self, outbox: Outbox, batch: Batch, keep: int, *, may_pause: bool) -> None:
        """Without ``may_pause``, the reporting thread tries again after a failure, and pauses if it meets the same."""
        session = batch.session
        try:
            answer = session.report(batch.request, batch.sent)
        except HiveError as failure:
            self._after_failure(outbox, batch, failure)
            if may_pause and not isinstance(failure, InvalidArgumentError):
                self._registration.note_failure(session, failure)
            return
        session.note_heard(batch.made_at)
        self._worker.heed_tasks(session, answer, keep, batch.made_at)
        again: list[Queued] = []
        for report, item in zip(batch.reports, answer["items"], strict=False):
            if item.get("status"):
                again += self._after_refusal(report, item)
            else:
                self._worker.heed_answer(report, item)
        if again:
            outbox.put_back(again)
            if may_pause:
                self._registration.pause_within(session, _RESEND_SECONDS)

    def _after_failure(self, outbox: Outbox, batch: Batch, failure: HiveError) -> None:
        reports = batch.reports
        # If the node has answered other requests all the while, then it is the link that is too slow.
        has_lasted = batch.session.heard_at - batch.made_at >= _TOO_SLOW_SECONDS
        is_too_slow = has_lasted and len(batch.request.body or b"") > _SMALL_BYTES_MAX
        if not is_too_slow and not isinstance(failure, InvalidArgumentError):
            outbox.put_back(reports)
        elif len(reports) > 1:  # one of them may have spoiled the request
            outbox.put_back_singly(reports)
        elif isinstance(failure, InvalidArgumentError):
            status = {"code": failure.code, "message": failure.message, "field": failure.field}
            outbox.put_back(self._after_refusal(reports[0], {"status": status}))
        elif reports[0].slow_tries + 1 < _SLOW_TRIES_MAX:
            outbox.put_back([reports[0]._replace(slow_tries=reports[0].slow_tries + 1)])
        else:
            why = f"the worker's link is too slow to send {len(reports[0].text)} bytes within the node's time limit"
            item = {"status": {"code": "invalid_argument", "message": why}}
            advice = {**advice_for(reports[0].text, item), "is_retryable": True}  # another worker may be closer
            outbox.put_back(self._after_refusal(reports[0], {**item, "advice": advice}))

    def _after_refusal(self, report: Queued, item: Mapping[str, Any]) -> list[Queued]:
        """What to send in place of a refused report. If there is nothing, the worker gets the refusal."""
        advice = advice_for(report.text, item)
        end, key = report.end, advice.get("omit")
        if advice["action"] == SEND_AGAIN:
            return [report]
        if advice["action"] == SEND_WITHOUT and end is not None and key in end.body:
            end = end.replace(body={name: value for name, value in end.body.items() if name != key})
            return [report._replace(text=end.encode(report.run.name), end=end)]
        self._worker.heed_answer(report, {**item, "advice": advice})
        return []
