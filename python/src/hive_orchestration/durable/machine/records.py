"""The records that an attempt sends, and the notes that travel with them."""

import itertools
from collections import deque
from collections.abc import Mapping
from typing import Any

from ...messages.entries import SIGNAL, Key
from .calls import Call
from .journal_copy import JournalCopy
from .protocol import Action, Send
from .published import Update
from .signals import Signals

Unanswered = tuple[bool, Update | None]
"""A record on its way: whether its answer leaves out the entries that have closed meanwhile, and its update."""


class Records:
    """Sends records, and tracks the unanswered ones. Only one of those at a time asks for the newly closed entries; the
    others are *quiet*. Otherwise a thousand answers would each list the others."""

    def __init__(self, journal: JournalCopy, signals: Signals, actions: deque[Action]) -> None:
        self.unanswered: dict[int, Unanswered] = {}
        self._journal = journal
        self._signals = signals
        self._actions = actions
        self._ids = itertools.count(1)
        self._told_signals: dict[str, int] = {}
        self._expects_news = False

    def send(
        self, record: dict[str, Any], call: Call | None, update: Update | None, *, is_quiet: bool, details: bytes = b""
    ) -> int:
        """Completes and sends a record. Returns the id of its :class:`Send`."""
        is_quiet = is_quiet or self._expects_news
        if is_quiet:
            record["is_quiet"] = True
        else:
            record["known_number"] = self._journal.known_number
            self._expects_news = True
        note = self._note_of_signals() if self._signals.taken and (call or update) else None
        if update is not None:
            note = self._with_update(note, update)
        send_id = next(self._ids)
        self.unanswered[send_id] = is_quiet, update
        self._actions.append(Send(send_id, record, note, call, details))
        return send_id

    def tell(self, record: Mapping[str, Any], note: Mapping[str, Any] | None = None) -> None:
        """Sends a record whose answer does not matter."""
        self._actions.append(Send(0, record, note))

    def catch_up(self) -> None:
        """Asks for the entries that quiet answers have left out."""
        if not self._expects_news:
            self.send({}, None, None, is_quiet=False)

    def answered(self, send_id: int, *, is_refused: bool) -> Unanswered:
        """Removes a record from :attr:`unanswered`, and returns what was stored there."""
        is_quiet, update = self.unanswered.pop(send_id)
        if not is_quiet:
            self._expects_news = False
        if is_refused:  # the node has ignored the record's note too
            self._told_signals.clear()
        return is_quiet, update

    def last_note(
        self, failed_number: int, rejected: Key | None, update: Update | None, *, has_used_keys: bool
    ) -> Mapping[str, Any] | None:
        """The JournalNote for the attempt's last report. Any note tells the node that steps may have used their
        keys."""
        taken = self._signals.kept()
        note = _note(taken, failed_number) if taken or failed_number or has_used_keys else None
        if rejected is not None:
            note = {**_note(taken, failed_number), "rejected_signal": rejected.json()}
        return note if update is None else self._with_update(note, update)

    def _note_of_signals(self) -> Mapping[str, Any] | None:
        untold = {name: count for name, count in self._signals.kept().items() if self._told_signals.get(name) != count}
        if self._signals.misfit is not None:
            untold.pop(self._signals.misfit.name, None)
        self._told_signals.update(untold)
        return _note(untold) if untold else None

    def _with_update(self, note: Mapping[str, Any] | None, update: Update) -> Mapping[str, Any]:
        """Adds an update to a note, and sends ahead what does not fit."""
        *removals, last = update.notes()
        for removal in removals:
            self.tell({"is_quiet": True}, removal)
        return {**(note or {}), **last}


def _note(taken: Mapping[str, int], failed_number: int = 0) -> Mapping[str, Any]:
    """A JournalNote, from the number of signals that the function has taken of each name."""
    keys = [Key(SIGNAL, name, count).json() for name, count in taken.items()]
    return {"taken_signals": keys, "failed_number": failed_number}
