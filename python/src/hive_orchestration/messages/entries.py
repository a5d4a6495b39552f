"""Journal entries as the HTTP API has them, and the requests that read them."""

import re
from collections.abc import Iterable, Mapping
from datetime import datetime
from typing import Any, NamedTuple

from ..errors import InvalidArgumentError
from .exchange import QueryValue, Request, Steps, get, in_path, once
from .records import Items, Record

STEP, SLEEP, APPROVAL, SIGNAL, CALL, TIMEOUT = "step", "sleep", "approval", "signal", "call", "timeout"
ASK = "ask"
COMPLETED, FAILED, TIMED_OUT, CANCELED, WITHDRAWN = "completed", "failed", "timed_out", "canceled", "withdrawn"

JOURNAL_LEVEL = 23
"""The journal protocol that this package implements, and the rules level that it needs of a cluster."""
DEFAULT_ATTEMPTS = 3
"""The node writes this into the spec of a task whose sender has chosen no number."""

_NAME = re.compile(r"[^#\x00-\x1f\x7f\ud800-\udfff]+")
_NAME_BYTES_MAX = 128
_FIRST_PAGE_FIELDS = ("step_key_prefix", "is_structured", "is_guarded", "stream_bytes")


class Key(NamedTuple):
    """Identifies an entry. ``ordinal`` is its position among the entries of this kind and name, from 1."""

    kind: str
    name: str
    ordinal: int

    def __str__(self) -> str:
        return self.name if self.ordinal == 1 else f"{self.name}#{self.ordinal}"

    def json(self) -> dict[str, Any]:
        """The JournalKey."""
        return {"kind": self.kind, "name": self.name, "count": self.ordinal}

    @classmethod
    def of(cls, key: Mapping[str, Any]) -> Key:
        """Reads a JournalKey."""
        return tuple.__new__(cls, (key["kind"], key["name"], key["count"]))


FIRST_CANCEL = Key(SIGNAL, "#cancel", 0)
"""In a worker's copy of a journal, another name for the canceled entry with the lowest number."""


class Entry:
    """A JournalEntry. ``number`` is 0 while it is open."""

    __slots__ = ("fields", "key", "number", "outcome")

    def __init__(self, fields: Mapping[str, Any]) -> None:
        self.fields = fields
        self.key = Key.of(fields["key"])
        self.number: int = fields.get("number", 0)
        self.outcome: str = fields.get("outcome", "")

    @property
    def is_marker(self) -> bool:
        """Whether it records the answer of ``ctx.changed``."""
        return bool(self.fields.get("is_marker"))

    @property
    def is_memo(self) -> bool:
        """Whether it is a marker that the runtime has recorded for itself, and that no call asks for."""
        return bool(self.fields.get("is_memo"))

    @property
    def position(self) -> int:
        """The function's position when it asked for this entry."""
        return int(self.fields.get("position", 0))

    def seconds_to_due(self, now: str) -> float | None:
        """How long until the wait ends or the next try is due, by the node's clock ``now``; None: it has no time."""
        due = self.fields.get("due_at")
        return (time_of(due) - time_of(now)).total_seconds() if due and now else None


class SavedJournal(Items[Record]):
    """A journal's entries. ``summary`` has the other fields of its JournalPage, which a replay needs."""

    summary: Mapping[str, Any]

    @classmethod
    def of(cls, entries: Iterable[Record], summary: Mapping[str, Any]) -> SavedJournal:
        """The journal with these entries and this summary."""
        journal = cls(entries)
        journal.summary = summary
        return journal


def has_history(assignment: Mapping[str, Any]) -> bool:
    """Whether a function has used the task's journal. A task can get signals without being a durable function."""
    page = assignment.get("journal")
    return page is not None and bool(
        page.get("is_cancel_pending")
        or page.get("first_new_number")
        or page.get("next_page_token")
        or page.get("cached_number")
        or any(one["key"]["kind"] != SIGNAL or one.get("outcome") == CANCELED for one in page.get("entries", ()))
    )


def check_name(name: str) -> None:
    """Raises InvalidArgumentError unless ``name`` can name an entry."""
    if not isinstance(name, str) or not _NAME.fullmatch(name) or len(name.encode()) > _NAME_BYTES_MAX:
        raise InvalidArgumentError(
            f"must be a string of 1 to {_NAME_BYTES_MAX} bytes without '#' or control characters, got {name!r:.200}",
            field="name",
        )


def derived_name(name: str, suffix: str) -> str:
    """The name of a step about the entry ``name``, cut to fit."""
    return (name + suffix).encode()[:_NAME_BYTES_MAX].decode(errors="ignore")


def suffixed_name(name: str, suffix: str) -> str:
    """The same, but ``name`` is cut and the suffix is kept."""
    return name.encode()[: _NAME_BYTES_MAX - len(suffix)].decode(errors="ignore") + suffix


def reply_name(request: Key) -> str:
    """The name of the step that answers a request."""
    return suffixed_name(request.name, f".reply:{request.ordinal}")


def page_request(task_id: str, query: Mapping[str, QueryValue]) -> Request:
    """The request for one page of a journal. A ``wait_ms`` in the query is at most a second."""
    return get(f"/tasks/{in_path(task_id, 'task_id')}/journal", query, 1.0 if "wait_ms" in query else 0.0)


def with_later_pages(task_id: str, page: Mapping[str, Any]) -> Steps[Mapping[str, Any]]:
    """One page with all entries from ``page`` on."""
    first, entries = page, list(page.get("entries", ()))
    while token := page.get("next_page_token"):
        page = (yield from once(page_request(task_id, {"page_token": token})))["journal"]
        entries += page.get("entries", ())
    return {**{name: first[name] for name in _FIRST_PAGE_FIELDS if name in first}, **page, "entries": entries}


def time_of(text: str) -> datetime:
    """Reads a time of the HTTP API. Raises ValueError."""
    return datetime.fromisoformat(text.replace("Z", "+00:00"))
