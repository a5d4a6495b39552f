"""What a driver has decided without a call of the function, and must decide alike in every replay."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from typing import Any

from ...messages.entries import COMPLETED, MEMO_PREFIX, STEP, Key, derived_name
from .ledger import Ledger
from .records import Records

_FIELDS_MAX = 1000  # of one entry


class Memos:
    """A memo is a JSON object that only gains fields. Its entries are markers that are never matched or delivered, so
    they move no position. They are sent at once, and so precede the work that depends on them."""

    def __init__(self, ledger: Ledger, records: Records) -> None:
        self._records = records
        self._fields: dict[str, dict[str, Any]] = {}
        self._counts: Counter[str] = Counter()
        for key, entry in ledger.closed.items():
            if entry.is_memo:
                self._fields.setdefault(key.name, {}).update(entry.fields.get("value") or {})
                self._counts[key.name] = max(self._counts[key.name], key.ordinal)

    def add(self, subject: str, fields: Mapping[str, Any], *, may_send: bool) -> Mapping[str, Any]:
        """Adds the fields that the memo lacks, and returns all that it has."""
        name = derived_name(MEMO_PREFIX, subject)
        if not fields:
            return self._fields.get(name, {})
        known = self._fields.setdefault(name, {})
        new = [item for item in fields.items() if item[0] not in known]
        known.update(new)
        for start in range(0, len(new) if may_send else 0, _FIELDS_MAX):
            self._counts[name] += 1
            step = {"outcome": COMPLETED, "value": dict(new[start : start + _FIELDS_MAX])}
            record = {"key": Key(STEP, name, self._counts[name]).json(), "step": step, "is_marker": True}
            self._records.send(record, None, None, is_quiet=False)
        return known
