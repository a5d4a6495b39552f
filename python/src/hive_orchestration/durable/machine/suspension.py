"""How long a function that only waits keeps its slot, and the report that then suspends it."""

import math
from collections.abc import Sequence
from typing import Any, NamedTuple

from ...messages.entries import ASK, CALL, SIGNAL, TIMEOUT, Key
from .journal_copy import JournalCopy
from .progress import Progress
from .waits import Waits

LINGER_SECONDS = 1.0
SIGNAL_LINGER_SECONDS = 0.25
"""How long a function lingers for a signal. One that lingers longer checks this often whether its worker is full."""
_SECONDS_PER_ENTRY = 0.002
_ENTRIES_MAX = 1000


class Suspension(NamedTuple):
    """The entries that would wake the function. With none, it is woken at once."""

    keys: Sequence[Key] = ()
    needs_all: bool = False

    @classmethod
    def of(cls, waits: Waits, journal: JournalCopy, retries: Sequence[Key]) -> Suspension:
        """The suspension for the current waits and ``retries``. A signal's timeout counts only if it was recorded."""
        keys, needs_all = waits.awaited(retries)
        return cls([key for key in keys if key.kind != TIMEOUT or journal.is_recorded(key)], needs_all)

    def patience(self, journal: JournalCopy, active_at: float, *, has_requests: bool) -> float:
        """For how many seconds after ``active_at`` the function should keep its slot, instead of suspending."""

        def patience_for(key: Key) -> float:
            if key.kind == SIGNAL:
                # The longer the journal, the more a request would be delayed by a replay.
                entries = min(journal.known_number, _ENTRIES_MAX) if has_requests else 0
                return SIGNAL_LINGER_SECONDS + entries * _SECONDS_PER_ENTRY
            ends_soon = key.kind in (CALL, ASK) or journal.due.get(key, math.inf) < active_at + LINGER_SECONDS
            return LINGER_SECONDS if ends_soon else 0.0

        return (min if self.needs_all else max)(map(patience_for, self.keys), default=0.0)

    def report(self, waits: Waits, progress: Progress, *, has_digests: bool) -> dict[str, Any]:
        """The body of the report ``suspended``."""
        awaited = [key.json() for key in self.keys]
        body = {"awaited": awaited, "needs_all": self.needs_all, "seen_number": progress.seen_number}
        if has_digests:
            body["position"] = progress.position
        if self.keys and (shielded := waits.shielded_signals()):
            body["shielded_signals"] = [key.json() for key in shielded]
        return body
