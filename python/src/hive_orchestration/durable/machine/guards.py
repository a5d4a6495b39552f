"""Notices when a false guard changes the order of equal calls, which only that order tells apart."""

import itertools

from .calls import Call


class GuardOrder:
    """Numbers the calls in the order in which the code that wrote the journal made them. That code did not wait at a
    false guard, so the call after such a guard gets the guard's turn."""

    def __init__(self) -> None:
        self.is_used = False
        self._turns = itertools.count(1)
        self._guards: dict[object, tuple[Call, int]] = {}  # by branch: its last call, if a guard, and its turn
        self._latest: dict[tuple[str, str, bytes], int] = {}

    def is_overtaken(self, call: Call, branch: object) -> bool:
        """Whether an equal call has wrongly come before this one. Pass every call from the first guard on."""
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
