"""A worker's copy of one journal."""

from collections.abc import Iterable, Mapping
from typing import Any

from ...messages.entries import ASK, CANCELED, FIRST_CANCEL, STEP, Entry, Key


class JournalCopy:
    """The entries that the node has told of.

    ``closed`` has no holes up to ``known_number``. An entry that arrives ahead of others is held back, or the function
    could see it earlier than a replay would. Only a held end is closed ahead.
    """

    def __init__(self, page: Mapping[str, Any], now: float) -> None:
        self.closed: dict[Key, Entry] = {}
        self.open: dict[Key, Entry] = {}
        self.due: dict[Key, float] = {}
        """When open entries are due, by the driver's clock."""
        self.known_number = self.last_number = 0
        self.canceled_number = 0
        """The highest number of an entry that a cancel has closed."""
        self.first_canceled_number = 0
        """The lowest number of an entry that a cancel has closed; 0 if there is none."""
        self.has_cancel = False
        """Whether a cancel is pending, or has closed an entry."""
        self.has_parked = False
        """Whether an entry has been parked: open with ``is_persistent``."""
        self._early: dict[Key, Entry] = {}
        self._pending_since = -1
        if page:
            self.add_page(page, now)
        self._is_cancel_taken = self.canceled_number > 0

    @property
    def is_cancel_pending(self) -> bool:
        """Whether the task was canceled, and no entry says so yet."""
        return self._pending_since >= self.canceled_number

    def has_closed(self, key: Key) -> bool:
        """Whether the node has closed the entry, even if it is still held back."""
        return key in self.closed or key in self._early

    def is_recorded(self, key: Key) -> bool:
        """Whether the entry needs no more work from this attempt."""
        return key in self.closed or (key in self.open and not self.needs_try(key))

    def needs_try(self, key: Key) -> bool:
        """Whether the entry is open until this worker tries again: a step, or an ask that is not delivered yet."""
        return key in self.open if key.kind == STEP else key.kind == ASK and self.is_parked(key)

    def is_parked(self, key: Key) -> bool:
        """Whether the entry keeps its run parked while it is being retried."""
        return key in self.open and bool(self.open[key].fields.get("is_persistent"))

    def next_try(self, step: Key) -> int:
        """The number of the step's try that is not recorded yet."""
        entry = self.open.get(step)
        return 1 if entry is None else int(entry.fields.get("tries", 0)) + 1

    def take_cancel(self) -> bool:
        """Whether running steps must stop: a cancel is pending, or has closed its first entry since the last call."""
        is_new = self.canceled_number > 0 and not self._is_cancel_taken
        self._is_cancel_taken = self.canceled_number > 0
        return is_new or self.is_cancel_pending

    def add_page(self, page: Mapping[str, Any], now: float) -> list[Key]:
        """Takes in a JournalPage that continues from ``known_number`` or earlier. Returns the newly closed keys."""
        entries = [Entry(fields) for fields in page.get("entries", ())]
        complete = max((entry.number for entry in entries), default=0)
        return self._add(entries, complete, page, now)

    def add_answer(self, answer: Mapping[str, Any], now: float, *, is_quiet: bool) -> list[Key]:
        """Takes in a JournalAnswer. Returns the newly closed keys."""
        entries = list(map(Entry, answer.get("closed", ())))
        complete = 0 if is_quiet else answer.get("known_number", 0)
        if "entry" in answer:
            entries.append(entry := Entry(answer["entry"]))
            if complete < entry.number == self.known_number + 1 and entry.is_memo:
                complete = entry.number  # saves the record that would ask for news
        return self._add(entries, complete, answer, now)

    def close_ahead(self, key: Key, fields: Mapping[str, Any]) -> Entry:
        """Closes an open entry with these fields before the node has, or corrects an entry that was closed so."""
        earlier = self.open.pop(key, None) or self.closed[key]
        self.due.pop(key, None)
        entry = self.closed[key] = Entry({**earlier.fields, **fields})
        return entry

    def _add(self, entries: Iterable[Entry], complete: int, source: Mapping[str, Any], now: float) -> list[Key]:
        for entry in entries:
            if entry.key in self.closed:
                continue
            if entry.number:
                self._early[entry.key] = entry
                if entry.outcome == CANCELED:
                    self.canceled_number = max(self.canceled_number, entry.number)
                    self.first_canceled_number = min(self.first_canceled_number or entry.number, entry.number)
            else:
                self._add_open(entry, source.get("now_at", ""), now)
        self.last_number = max(self.last_number, source.get("last_number", 0))
        if source.get("is_cancel_pending"):  # answers can overtake each other
            self._pending_since = max(self._pending_since, source.get("last_number", 0))
        self.has_cancel = self.canceled_number > 0 or self._pending_since >= 0
        if complete <= self.known_number:
            return []
        self.known_number = complete
        keys = [key for key, entry in self._early.items() if entry.number <= complete]
        for key in keys:
            self.closed[key] = self._early.pop(key)
            if self.open.pop(key, None) is not None:
                self.due.pop(key, None)
        if self.canceled_number and FIRST_CANCEL not in self.closed:
            canceled = [self.closed[key] for key in keys if self.closed[key].outcome == CANCELED]
            if canceled:
                self.closed[FIRST_CANCEL] = min(canceled, key=lambda entry: entry.number)
                keys.append(FIRST_CANCEL)
        return keys

    def _add_open(self, entry: Entry, node_time: str, now: float) -> None:
        self.open[entry.key] = entry
        self.has_parked |= self.is_parked(entry.key)
        seconds = entry.seconds_to_due(node_time)
        if seconds is None:
            self.due.pop(entry.key, None)
        else:
            self.due[entry.key] = now + seconds
