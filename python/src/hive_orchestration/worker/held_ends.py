"""The ends of steps that wait for their attempt's next report (docs/internals/worker-protocol.md, "Held ends")."""

import json
import math
import re
import threading
import time
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from ..durable.machine.held_end import confirmed_number
from ..messages.entries import FAILED, Key
from ..reports.advice import FAIL_ATTEMPT, FAIL_STEP
from ..reports.encoding import Report, to_json
from .outbox import Outbox, Queued
from .run import Run

HOLD_SECONDS = 0.008  # leaves the reporting thread 2 ms to wake up

_NUMBERS = re.compile(rb'"(?:seen_number|position|after_number|published_position)":(\d+)')


@dataclass
class _End:
    report: Queued
    mark: Mapping[str, Any]
    due_at: float
    """Infinite once it is in the outbox."""
    refusal: Mapping[str, Any] | None = None
    followers: list[Queued] = field(default_factory=list)
    """The reports that have got its mark, as they were without it."""
    has_moved: bool = False
    """Whether it was stored with a later number. The node refuses its followers then, so copies replace them."""


class HeldEnds:
    """Keeps each end until the node has confirmed it, or its attempt is over. Any thread may call it."""

    def __init__(self, outbox: Outbox) -> None:
        self._outbox = outbox
        self._lock = threading.RLock()  # so that no report overtakes an end that another thread is releasing
        self._ends: dict[Run, _End] = {}
        self._moves: dict[Run, dict[int, int]] = {}  # the true number for each wrongly expected one
        self._last_due_at = 0.0

    def hold(self, report: Queued, mark: Mapping[str, Any]) -> None:
        """Keeps the end of a step. ``mark`` is the HeldEnd for the reports that follow it."""
        self._last_due_at = time.monotonic() + HOLD_SECONDS
        self._ends[report.run] = _End(self._corrected(report), mark, self._last_due_at)
        self._outbox.poke(HOLD_SECONDS)

    def release(self, run: Run) -> bool:
        """Moves the attempt's end to the outbox, and wakes nobody. Returns whether it was still held."""
        with self._lock:
            end = self._ends.get(run)
            if end is None or end.due_at == math.inf:
                return False
            end.due_at = math.inf
            self._outbox.put_quietly(end.report)
            return True

    def release_due(self) -> float:
        """Releases the ends that have waited long enough, and returns the seconds until the next call. After a recent
        end, that is soon enough for the next one too, so that not every step has to wake the caller."""
        now = time.monotonic()
        next_at = now + HOLD_SECONDS if now < self._last_due_at else math.inf
        for run, end in self._ends.copy().items():
            if end.due_at <= now:
                self.release(run)
            next_at = min(next_at, end.due_at)
        return next_at - now

    def follow(self, report: Queued) -> Queued:
        """Call before a report goes into the outbox. Puts an unconfirmed end before it, and adds that end's mark."""
        if report.run in self._ends:
            with self._lock:
                if (end := self._ends.get(report.run)) is not None:
                    self.release(report.run)
                    end.followers.append(report := self._corrected(report))
                    text = b'%b,"after_step":%b}' % (report.text[:-1], to_json(end.mark))
                    return report._replace(text=text, after=end)
        return self._corrected(report)

    def note_answer(self, report: Queued, item: Mapping[str, Any]) -> None:
        """Takes the answer to any record."""
        run, end = report.run, self._ends.get(report.run)
        if end is None or end.report.answer is not report.answer:
            return
        if not (number := confirmed_number(item)):
            end.refusal = item if "status" in item else None
            return
        with self._lock:
            if number != end.mark["number"]:
                end.has_moved = True
                self._moves.setdefault(run, {})[end.mark["number"]] = number
                # The engine repeats a result itself, behind the warning of the signals that it drops.
                copies = [one for one in end.followers if one.end is None or one.end.kind != "completed"]
                self._outbox.put_back(list(map(self._corrected, copies)))
            self._ends.pop(run, None)

    def _corrected(self, report: Queued) -> Queued:
        """The report with the true numbers of the ends that have moved. A call or an undo block can keep an expected
        number for long. It can mean nothing else, because the function has received a higher one."""
        moves = self._moves.get(report.run)
        if moves is None or not any(int(number) in moves for number in _NUMBERS.findall(report.text)):
            return report
        body = json.loads(report.text)
        record = body.get("record", {})
        places = (record, "seen_number"), (record, "position"), (record.get("undo", {}), "after_number")
        for fields, name in (*places, (body.get("journal", {}), "published_position")):
            if fields.get(name) in moves:
                fields[name] = moves[fields[name]]
        return report._replace(text=to_json(body))

    def replace(self, run: Run, last: Report) -> Report:
        """What to send instead of the attempt's ``last`` report, which has got the advice to replay. A refused end is
        dealt with first, or the replay would run its step again, and meet the same refusal."""
        end = self._ends.pop(run, None)
        body: dict[str, Any] = {"awaited": [], "seen_number": 0 if end is None else end.mark["number"] - 1}
        replay = Report("suspended", body, usage=last.usage, source_hash=last.source_hash)
        if end is None or end.refusal is None:
            return replay
        advice = end.refusal["advice"]
        if advice["action"] == FAIL_ATTEMPT:
            message = f"the node refused the step {Key.of(end.mark['key'])}: {end.refusal['status'].get('message', '')}"
            return run.crashed(message) if advice.get("is_retryable") else run.refused(message)
        if advice["action"] != FAIL_STEP:
            return replay
        failure = json.loads(end.report.text)
        step = failure["record"]["step"]
        step.pop("value", None)
        step.update(outcome=FAILED, message=advice.get("message", ""))
        return replay.replace(records=[to_json(failure)])

    def forget(self, run: Run) -> None:
        """Call when the attempt is over."""
        self._ends.pop(run, None)
        self._moves.pop(run, None)
