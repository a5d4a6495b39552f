"""Memos: they record what a driver has decided without a call of the function, so that replays decide alike."""

import json
from collections import defaultdict
from collections.abc import Iterator, Mapping
from typing import Any

from ...messages.entries import COMPLETED, STEP, Key, derived_name
from .journal_copy import JournalCopy
from .records import Records

_ENTRY_BYTES_MAX = 256 * 1024


class Memos:
    """The memos of one journal. A memo is a JSON object that only gains fields. Its entries are markers that are never
    matched or delivered, so they move no position."""

    def __init__(self, journal: JournalCopy, records: Records) -> None:
        self.unsent: dict[str, dict[str, Any]] = {}
        self._records = records
        self._fields: dict[str, dict[str, Any]] = {}
        self._counts: defaultdict[str, int] = defaultdict(int)
        for key, entry in journal.closed.items():
            if entry.is_memo:
                self._fields.setdefault(key.name, {}).update(entry.fields.get("value") or {})
                self._counts[key.name] = max(self._counts[key.name], key.ordinal)

    def add(self, subject: str, fields: Mapping[str, Any]) -> Mapping[str, Any]:
        """Adds the fields that the memo lacks, and returns all that it has."""
        name = derived_name("ctx.seen:", subject)
        if not fields:
            return self._fields.get(name, {})
        known = self._fields.setdefault(name, {})
        if new := {field: value for field, value in fields.items() if field not in known}:
            known.update(new)
            self.unsent.setdefault(name, {}).update(new)
        return known

    def send(self) -> None:
        """Records the new fields. Call before anything that depends on them, but only when the calls so far fit the
        journal: a deployment that parks the run must not bind the one that corrects it."""
        for name, fields in self.unsent.items():
            for piece in _pieces(fields):
                self._counts[name] += 1
                step = {"outcome": COMPLETED, "value": piece}
                key = Key(STEP, name, self._counts[name])
                record = {"key": key.json(), "step": step, "is_marker": True, "is_memo": True}
                self._records.send(record, None, None, is_quiet=False)
        self.unsent.clear()


def _pieces(fields: dict[str, Any]) -> Iterator[dict[str, Any]]:
    if len(fields) == 1 or len(json.dumps(fields)) <= _ENTRY_BYTES_MAX:
        yield fields
        return
    items, half = list(fields.items()), len(fields) // 2
    yield from _pieces(dict(items[:half]))
    yield from _pieces(dict(items[half:]))
