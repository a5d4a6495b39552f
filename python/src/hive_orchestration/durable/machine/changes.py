"""Compares the code with its journal: what lies ahead of a call, and whether the two have diverged."""

import math
from collections import deque
from collections.abc import Iterable, Mapping
from typing import Any

from ...messages.entries import COMPLETED, SIGNAL, Entry, Key
from .calls import Call
from .findings import MARKER, PROMPT, UNASKED, UNCHANGED_ADVICE, USAGE, WITHDRAWAL, Finding, described
from .journal_copy import JournalCopy
from .policy import Owner

_NAMES_TOLD = 20
_STRICT_ADVICE = f"restore the code, or guard the change with ctx.changed; {UNCHANGED_ADVICE}"


class Changes:
    """Compares the function's calls with the recorded entries. The answers hold only when the code is at rest."""

    def __init__(
        self, journal: JournalCopy, unasked: Mapping[Key, Entry], page: Mapping[str, Any], owner: Owner
    ) -> None:
        self.is_judged = False
        """Whether the code has been compared with the journal. That happens once, before its first new work."""
        self.has_lost_call = False
        """Whether the function has received a withdrawal that only an earlier attempt has made."""
        self._markers: list[Key] = []  # those that were started, and may not have closed
        self._answers: dict[tuple[str, object], bool] = {}  # of guards, by name and message
        self._ignores_copies = False
        self._journal = journal
        self._unasked = unasked
        self._owner = owner
        self.suspended_position: int = page.get("suspended_position", -1)
        self._lost_after_number: int = page.get("lost_after_number", -1)
        self._repeated_undo_number: float = page.get("repeated_undo_number") or math.inf
        self._ahead: dict[bool, deque[Entry]] = {}

    def is_inserted(self, position: int, *, is_marker: bool) -> bool:
        """Whether a call made at ``position`` is inserted: an earlier attempt has gone on from there without it.

        Unasked markers count only for other markers. The position ignores inserted entries, so a deleted guard would
        otherwise stop it for ever."""
        if not self._owner.policy.has_digests:
            return bool(self._unasked)
        if self.suspended_position >= position:
            return True
        if not self._unasked:
            return False
        return self._highest(of_markers=False) >= position or (is_marker and self._highest(of_markers=True) >= position)

    def note_suspension(self, position: int) -> None:
        """Notes the position at which a kept entity was suspended, when it goes on in the next attempt."""
        self.suspended_position = position

    def note_guard(self, guard: Call) -> None:
        """Remembers the recorded answer of this guard, if it has one, for later guards of the same name."""
        if (entry := self._journal.closed.get(guard.key)) is not None and entry.outcome == COMPLETED:
            self._answers[guard.key.name, guard.message] = bool(entry.fields.get("value"))

    def answer(self, guard: Call, *, is_inserted: bool) -> bool:
        """Decides the value of a new marker. One name has one answer in a journal or a message."""
        return self._answers.setdefault((guard.key.name, guard.message), not is_inserted)

    def is_overtaking(self, number: int) -> bool:
        """Whether an earlier attempt had made a call that is still unasked when it received this result."""
        ahead = self._by_position(of_markers=False)
        return self._owner.policy.has_digests and bool(ahead) and ahead[0].position < number

    def awaits_markers(self, starting: Iterable[Key]) -> bool:
        """Adds the ``starting`` markers, and returns whether any marker has yet to close. :meth:`judge` must wait until
        then, because the branch behind a marker may still ask for recorded entries."""
        self._markers = [key for key in (*self._markers, *starting) if key not in self._journal.closed]
        return bool(self._markers)

    def _highest(self, *, of_markers: bool) -> int:
        ahead = self._by_position(of_markers=of_markers)
        return ahead[-1].position if ahead else -1

    def _by_position(self, *, of_markers: bool) -> deque[Entry]:
        """The markers or the other entries, sorted by position. The first and the last one are still unasked."""
        if of_markers not in self._ahead:
            entries = (entry for entry in self._unasked.values() if entry.is_marker == of_markers)
            self._ahead[of_markers] = deque(sorted(entries, key=lambda entry: entry.position))
        ahead = self._ahead[of_markers]
        while ahead and ahead[-1].key not in self._unasked:
            ahead.pop()
        while ahead and ahead[0].key not in self._unasked:
            ahead.popleft()
        return ahead

    def note_repeatable(self, key: Key | None = None) -> None:
        """Lets the entries that a rerun has copied stay unasked, unless the entry ``key`` is a copy itself.

        Call when the function asks for an approval, or for a step about a child. A rerun may have left that entry out,
        and kept later ones. The code reaches those only after new work, if at all, so they are no divergence."""
        entry = None if key is None else self._journal.closed.get(key)
        if self._owner.policy.has_digests and (entry is None or not entry.fields.get("is_copied")):
            self._ignores_copies = True

    def passed_by(self) -> list[str]:
        """The first recorded entries that the function has not asked for, without markers."""
        entries = [entry for entry in self._unasked.values() if not entry.is_marker]
        if self._ignores_copies:
            entries = [entry for entry in entries if not entry.fields.get("is_copied")]
        entries.sort(key=lambda entry: (entry.number or math.inf, entry.key))
        return [str(entry.key) for entry in entries[:_NAMES_TOLD]]

    def are_repeated_undos(self, calls: Iterable[Call]) -> bool:
        """Whether these calls only repeat undos that a retry has removed. Later entries are asked for afterwards."""
        return self._repeated_undo_number < math.inf and all(call.undo_after is not None for call in calls)

    def judge(self, calls: Iterable[Call], *, is_threaded: bool) -> tuple[Finding, list[str]] | None:
        """Checks the code before its first new ``calls``. If it has skipped entries, returns the finding and names."""
        self.is_judged = True
        if is_threaded:  # another thread may still ask for them
            return None
        if finding := self._skipped_undo():
            return finding, self.passed_by()
        skipped = [entry for entry in self._unasked.values() if entry.is_marker and entry.fields.get("value")]
        names = self.passed_by()
        if not names:
            lost = [marker for marker in skipped if self._ends_lost_attempt(marker)]
            skipped = lost or self._leaving_out(skipped, calls)
            names = [str(marker.key) for marker in skipped[:_NAMES_TOLD]]
        if not names:
            return None
        message = f"the code has changed: it starts new work, but has not asked for {', '.join(names)}"
        if skipped:
            guard = f"ctx.changed({skipped[0].key.name!r})"
            message += f"; this run took the new branch of {guard}, which this code lacks, so restore that guard"
            return self._owner.policy.finding(MARKER, message), names
        if self._owner.policy.is_strict:
            message += f"; {_STRICT_ADVICE}"
        return self._owner.policy.finding(UNASKED, message), names

    def judge_withdrawal(self, entry: Entry, *, is_threaded: bool) -> Finding | None:
        """The finding for a withdrawal that the function receives, but that only an earlier attempt has made.

        An error that is gone now may have canceled the call on its way out. Making the call again could repeat its
        effects under other keys.

        It is no bug if the run has gone on since, if another thread may still cancel, or if cleanup must run."""
        is_first, self.has_lost_call = not self.has_lost_call, True
        message = (
            f"an earlier attempt has canceled {described(entry.key)}, but this one has not; the call stays canceled,"
            " so the rest of its branch may be skipped"
        )
        has_gone_on = entry.number <= max(self.suspended_position, self._lost_after_number)
        if not (has_gone_on or is_threaded or self._journal.has_cancel):
            return self._owner.policy.finding(WITHDRAWAL, f"{message}; cancel this run, and rerun it")
        return Finding(message, is_bug=False, kind=WITHDRAWAL) if is_first else None

    def judge_prompt(self, key: Key, prompt: str) -> Finding | None:
        """The finding if this approval was recorded with another prompt. After the task's cancel it is only a warning,
        so that the cleanup can run."""
        entry = self._journal.closed.get(key) or self._journal.open.get(key)
        if entry is None or entry.outcome not in ("", COMPLETED) or (asked := entry.fields.get("prompt", "")) == prompt:
            return None
        finding = self._owner.policy.finding(
            PROMPT,
            f"{described(key)} was asked as {asked!r:.400}, but the code now asks {prompt!r:.400}; restore the prompt,"
            " or ask again under another name behind ctx.changed",
        )
        return finding._replace(is_bug=False) if self._journal.has_cancel else finding

    def _skipped_undo(self) -> Finding | None:
        """The finding if the code has not asked for a recorded undo. It would build on effects that are gone."""
        for key, entry in self._unasked.items():
            if "undo" in entry.fields and not (self._ignores_copies and entry.fields.get("is_copied")):
                problem = f"an earlier attempt has run the undo {key}, but this one goes on without it"
                return self._owner.policy.finding(USAGE, f"{problem}; restore the code, which a cancel needs too")
        return None

    def before_end(self, act: str) -> Finding | None:
        """The finding if the function ends while it must still ask for entries. ``act`` says how, as in ``returns``."""
        if finding := self._skipped_undo():
            return finding
        if not self._unasked or not self._owner.policy.is_strict or not (names := self.passed_by()):
            return None
        if all(entry.is_marker or entry.position >= self._repeated_undo_number for entry in self._unasked.values()):
            return None  # they have followed the failure of an undo that was repeated since
        message = f"the code has changed: it {act}, but has not asked for {', '.join(names)}; {_STRICT_ADVICE}"
        return Finding(message, is_bug=True, kind=UNASKED)

    def _ends_lost_attempt(self, marker: Entry) -> bool:
        """Whether a lost attempt recorded nothing after this marker. A step of its new branch may have been running."""
        if marker.number > self._lost_after_number:
            return False
        entries = (*self._journal.closed.values(), *self._journal.open.values())
        return not any(entry.key.kind != SIGNAL and entry.position >= marker.number for entry in entries)

    def _leaving_out(self, markers: list[Entry], calls: Iterable[Call]) -> list[Entry]:
        """The markers whose new branch has left out one of these calls: the run was suspended past it without an entry.

        An inserted result does not move the position, so later calls would look left out. A cancel must get through."""
        if not markers or self._journal.has_cancel:
            return []
        if any(entry.fields.get("is_inserted") and not entry.is_marker for entry in self._journal.closed.values()):
            return []
        new = (call.position for call in calls if call.key not in self._journal.open)
        last = max((position for position in new if position <= self.suspended_position), default=-1)
        return [marker for marker in markers if marker.position <= last]
