"""The end of a step that travels with the next report (docs/internals/worker-protocol.md, "Held ends")."""

import json
from collections import deque
from collections.abc import Mapping
from typing import Any

from ...messages.entries import COMPLETED
from ...reports.advice import REPLAY
from .calls import Call
from .journal_copy import JournalCopy
from .matching import Matcher
from .policy import Owner
from .progress import Progress
from .protocol import WAKE, Action, Send
from .records import Records
from .waits import Waits
from .work import Work

_HELD_BYTES_MAX = 16 * 1024


class HeldEnd:
    """Decides which step's value the function gets before the node has it, and checks the node's answer."""

    def __init__(
        self,
        owner: Owner,
        journal: JournalCopy,
        records: Records,
        actions: deque[Action],
        *,
        matcher: Matcher,
        progress: Progress,
        waits: Waits,
        work: Work,
    ) -> None:
        self.send: Send | None = None
        """The held end, until the node has answered it."""
        self.is_false = False
        """Whether the node has not stored its value."""
        self._step: Call | None = None  # the latest one whose end was held
        self._owner = owner
        self._journal = journal
        self._matcher = matcher
        self._progress = progress
        self._waits = waits
        self._records = records
        self._work = work
        self._actions = actions

    @property
    def is_only_work(self) -> bool:
        """Whether an end is held, and nothing else is unanswered or running."""
        return self.send is not None and len(self._records.unanswered) == 1 and not self._work.running

    @property
    def is_order_unknown(self) -> bool:
        """Whether the function has a step's value, but signals may precede it that this worker does not know yet. It
        must not get another result then, because a replay could get a different one."""
        number = 0 if self._step is None else self._step.number
        return number > self._journal.known_number or (number > 0 and self.send is not None)

    def try_hold(self, step: Call, details: bytes) -> None:
        """Call when the latest action sends the end of a completed try. If that end can be held, this marks the action,
        and makes the value available at once."""
        if not (self._can_hold(step) and (fields := _expected_fields(details))):
            return
        send = self._actions[-1]
        assert type(send) is Send
        self.send, self._step, send.held_number = send, step, self._journal.known_number + 1
        self._journal.close_ahead(step.key, {**fields, "number": send.held_number})
        self._waits.review(step.key)
        self._actions.append(WAKE)

    def answered(self, send: Send, item: Mapping[str, Any]) -> bool:
        """Takes the answer to any record. Returns whether the function must be replayed."""
        if send is self.send:
            number = confirmed_number(item)
            if number > send.held_number:
                self._renumber(send.held_number, number)
            # In this order, because clients read both without the lock.
            self.is_false = not number
            self.send = None
        return self.is_false or ("status" in item and item["advice"]["action"] == REPLAY)

    def _renumber(self, expected: int, number: int) -> None:
        """Moves the end behind the signals that have arrived during its step. The worker corrects the reports."""
        step = self._step
        assert step is not None
        entry = self._journal.close_ahead(step.key, {"number": number})
        if step.number:
            step.settle(entry)
            self._progress.renumber(expected, number)

    def _can_hold(self, step: Call) -> bool:
        """Whether the function only awaits this step, whose end is the only unanswered record. A step with one try
        would be in doubt if its end were lost."""
        work, roots = self._work, self._waits.roots
        if not self._owner.policy.holds_ends or step.tries_max == 1 or step.is_withdrawn:
            return False
        if len(roots) != 1 or step not in roots or len(self._records.unanswered) != 1:
            return False
        if work.running or work.queue or work.strays or self._matcher.unasked or self._matcher.is_threaded:
            return False
        journal = self._journal
        is_current = journal.last_number == journal.known_number and not journal.has_cancel
        return is_current and len(journal.open) == 1 and step.key in journal.open


def _expected_fields(details: bytes) -> Mapping[str, Any] | None:
    """The fields that the node will store for a completed try. None unless its value is small and plain JSON."""
    if len(details) > _HELD_BYTES_MAX or b'"$file"' in details:
        return None
    fields = json.loads(details.decode()) if details else {}
    return {**fields, "outcome": COMPLETED} if fields.keys() <= {"value"} else None


def confirmed_number(item: Mapping[str, Any]) -> int:
    """The number of a held end, from its answer. 0 unless the node has stored the value that the function has."""
    entry = item.get("journal", {}).get("entry", {})
    return int(entry["number"]) if entry.get("outcome") == COMPLETED and not entry.get("is_resolved") else 0
