"""How far a function has come in its journal."""

import json
import math
from collections.abc import Sized

from ...messages.entries import CANCELED, WITHDRAWN, Entry
from .journal_copy import JournalCopy

_RESTART_RESULTS = 1000
_RESTART_BYTES = 8 * 1024 * 1024

_encode = json.JSONEncoder(separators=(",", ":"), ensure_ascii=False).encode


def _json_size(value: object) -> int:
    """The size of a value's JSON in bytes. Numbers skip the encoder, which is slow to start."""
    is_number = type(value) is int or (type(value) is float and math.isfinite(value))
    return len(repr(value) if is_number else _encode(value).encode(errors="replace"))


class Progress:
    """The function's place in the journal, worked out from the results that it has received."""

    def __init__(self, journal: JournalCopy, unasked: Sized, first_new_number: int) -> None:
        self.seen_number = 0
        self.position = 0
        """The highest number received, ignoring inserted entries."""
        self.passed_number = 0
        """The highest number received, ignoring inserted entries and shielded ones other than a cancel. A cancel with a
        higher number is still to reach the function."""
        self.inserted_number = 0
        """The highest number received of an inserted entry that is no marker."""
        self.has_begun_work = False
        self.has_met_cancel = False
        self.last_withdrawn: Entry | None = None
        self._journal = journal
        self._ahead = unasked  # the entries that the replay is expected to ask for
        self._first_new_number = first_new_number  # 0 once the replay has passed the last suspension
        self._results: set[int] = set()
        self._result_bytes = 0

    @property
    def has_entries_ahead(self) -> bool:
        """Whether the function is expected to ask for more recorded entries."""
        return bool(self._ahead)

    @property
    def is_replaying(self) -> bool:
        """Whether the code that runs now has run before."""
        return bool(self._ahead) or self._first_new_number > 0

    def note_start(self, *, is_marker: bool, is_inserted: bool) -> None:
        """Ends the replay when new work starts. After a marker, the function may still ask for recorded entries."""
        if not is_marker and not self.has_begun_work:
            self.has_begun_work = True
            self.end_replay()
        elif not is_inserted:
            self._first_new_number = 0

    def end_replay(self) -> None:
        """Makes all code from now on count as new."""
        self._ahead, self._first_new_number = (), 0

    def receive(self, entry: Entry) -> None:
        """Advances the numbers past this result, which the function is getting."""
        number, fields = entry.number, entry.fields
        self.seen_number = max(self.seen_number, number)
        if entry.outcome == CANCELED:
            self.has_met_cancel = True
            self.passed_number = max(self.passed_number, number)
        elif entry.outcome == WITHDRAWN:
            self.last_withdrawn = entry
        if fields.get("is_inserted"):
            if not entry.is_marker:
                self.inserted_number = max(self.inserted_number, number)
            return
        self.position = max(self.position, number)
        if number not in self._results and not self.should_restart():
            self._results.add(number)
            if (value := fields.get("value")) is not None:  # measured now, because the function may change it
                self._result_bytes += _json_size(value)
        if not fields.get("is_shielded"):
            self.passed_number = max(self.passed_number, number)
        if number >= self._first_new_number:
            self._first_new_number = 0

    def renumber(self, expected: int, number: int) -> None:
        """Corrects the number of the latest result, which the function has received before the node had it."""
        self.seen_number, self.position, self.passed_number, self.inserted_number = (
            number if one == expected else one
            for one in (self.seen_number, self.position, self.passed_number, self.inserted_number)
        )
        if expected in self._results:
            self._results ^= {expected, number}

    def should_restart(self) -> bool:
        """Whether the results so far, without inserted ones, make a replay expensive."""
        return len(self._results) >= _RESTART_RESULTS or self._result_bytes >= _RESTART_BYTES

    def seen_by_call(self) -> int:
        """The ``seen_number`` of a new entry. Results from inside a shield do not carry the function past a cancel."""
        is_cancel_ahead = self.passed_number < self._journal.first_canceled_number <= self.seen_number
        return self.passed_number if is_cancel_ahead else self.seen_number
