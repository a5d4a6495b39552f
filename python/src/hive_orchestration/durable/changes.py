"""Compares the code with its journal: what lies ahead of a call, and whether the two have diverged."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Any

from ..messages.entries import SIGNAL, Entry, Key
from .findings import MARKER, OUTSIDE, UNASKED, Finding
from .ledger import Ledger
from .rules import Rules
from .waits import Agenda
from .work import Work

_NAMES_TOLD = 20
_STRICT_ADVICE = (
    "restore the code, or guard the change with ctx.changed; if the code has not changed, sort sets, move clocks and"
    " random numbers into steps, and do not change arguments inside steps"
)


class Changes:
    """The caller holds the journal's lock, and asks only when the code is at rest."""

    def __init__(self, ledger: Ledger, unasked: Mapping[Key, Entry], page: Mapping[str, Any], rules: Rules) -> None:
        self.has_lost_timer = False
        """A replayed result has won a race against a timer of the event loop."""
        self.new_markers: list[Work] = []
        """Those that may be false, and may not have closed."""
        self._ignores_copies = False
        self._ledger = ledger
        self._unasked = unasked
        self._rules = rules
        self.suspended_position: int = page.get("suspended_position", -1)
        self._lost_after_number: int = page.get("lost_after_number", -1)
        self._ahead: dict[bool, list[Entry]] = {}

    def is_inserted(self, position: int, *, is_marker: bool) -> bool:
        """Whether something lies ahead of a call that was made at ``position``.

        Unasked markers count only for other markers. The position ignores inserted entries, so a deleted guard would
        otherwise stop it for ever."""
        if not self._rules.has_digests:
            return bool(self._unasked)
        if self.suspended_position >= position:
            return True
        if not self._unasked:
            return False
        return self._highest(of_markers=False) >= position or (is_marker and self._highest(of_markers=True) >= position)

    def false_markers(self, agenda: Agenda | None) -> list[Work]:
        """The new markers that are false and have not closed. Nothing on their agenda may overtake them."""
        if not self.new_markers:
            return []
        unclosed = (work for work in self.new_markers if work.key not in self._ledger.closed)
        self.new_markers = [
            work for work in unclosed if work.is_inserted or self.is_inserted(work.call.position, is_marker=True)
        ]
        return [work for work in self.new_markers if work.agenda is agenda]

    def _highest(self, *, of_markers: bool) -> int:
        if of_markers not in self._ahead:
            entries = (entry for entry in self._unasked.values() if entry.is_marker == of_markers)
            self._ahead[of_markers] = sorted(entries, key=lambda entry: entry.position)
        ahead = self._ahead[of_markers]
        while ahead and ahead[-1].key not in self._unasked:
            ahead.pop()
        return ahead[-1].position if ahead else -1

    def note_repeatable(self, key: Key) -> None:
        """The function asks for an approval, or for a step about a child. A rerun may have left that entry out, and
        kept later ones. The code reaches those only after new work, if at all, so they are no divergence."""
        entry = self._ledger.closed.get(key)
        if self._rules.has_digests and (entry is None or not entry.fields.get("is_copied")):
            self._ignores_copies = True

    def passed_by(self) -> list[str]:
        """The first recorded entries that the function has not asked for, without markers."""
        entries = [entry for entry in self._unasked.values() if not entry.is_marker]
        if self._ignores_copies:
            entries = [entry for entry in entries if not entry.fields.get("is_copied")]
        entries.sort(key=lambda entry: (entry.number or math.inf, entry.key))
        return [str(entry.key) for entry in entries[:_NAMES_TOLD]]

    def before_work(self) -> tuple[Finding, list[str]] | None:
        """What is wrong with starting new work now, and the entries that the code has passed by."""
        is_bug = self._rules.on_change != "warn"
        skipped = [entry for entry in self._unasked.values() if entry.is_marker and entry.fields.get("value")]
        names = self.passed_by()
        if not names:
            skipped = [marker for marker in skipped if self._ends_lost_attempt(marker)]
            names = [str(marker.key) for marker in skipped[:_NAMES_TOLD]]
        if not names:
            return None
        message = f"the code has changed: it starts new work, but has not asked for {', '.join(names)}"
        if skipped:
            guard = f"ctx.changed({skipped[0].key.name!r})"
            message += f"; this run took the new branch of {guard}, which this code lacks, so restore that guard"
            return Finding(message, is_bug, MARKER), names
        if self.has_lost_timer:
            message += "; a journal call races a timer, which a replay cannot repeat, so use ctx.sleep instead"
            # A skipped reminder is harmless, and the journal cannot tell it from a skipped refund.
            return Finding(message, not self._rules.is_plain, OUTSIDE), names
        if self._rules.is_strict:
            message += f"; {_STRICT_ADVICE}"
        return Finding(message, is_bug, UNASKED), names

    def before_end(self, verb: str) -> Finding | None:
        """What is wrong with a return, a restart or a final failure now."""
        if not self._unasked or not self._rules.is_strict or not (names := self.passed_by()):
            return None
        message = f"the code has changed: it {verb}, but has not asked for {', '.join(names)}; {_STRICT_ADVICE}"
        return Finding(message, is_bug=True, kind=UNASKED)

    def _ends_lost_attempt(self, marker: Entry) -> bool:
        """If so, a step of the marker's new branch may have been running."""
        if marker.number > self._lost_after_number:
            return False
        entries = (*self._ledger.closed.values(), *self._ledger.open.values())
        return not any(entry.key.kind != SIGNAL and entry.position >= marker.number for entry in entries)
