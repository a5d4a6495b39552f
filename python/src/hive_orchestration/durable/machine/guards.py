"""Notices when a false guard changes the order of equal calls, which only that order tells apart."""

from __future__ import annotations

import itertools

from .calls import Call


class GuardOrder:
    """The code that wrote the journal did not wait at a false guard, so it made the next call in that guard's turn."""

    def __init__(self) -> None:
        self.is_used = False
        self._turns = itertools.count(1)
        self._guards: dict[object, tuple[Call, int]] = {}  # the branches whose last call is one, with its turn
        self._latest: dict[tuple[str, str, bytes], int] = {}

    def is_overtaken(self, call: Call, branch: object) -> bool:
        """Takes each call from the first guard on. Returns whether an equal one has wrongly come before it."""
        self.is_used = True
        guard, turn = self._guards.pop(branch, (None, 0))
        if not (guard and guard.entry and guard.entry.fields.get("is_inserted") and guard.position == call.position):
            turn = next(self._turns)
        if call.is_marker:
            self._guards[branch] = call, turn
        if call.is_marker or not call.needs_awaiting:
            return False
        equal = call.key.kind, call.key.name, call.fingerprint
        self._latest[equal] = max(self._latest.get(equal, 0), turn)
        return turn < self._latest[equal]
