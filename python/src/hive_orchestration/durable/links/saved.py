"""Reads a saved journal, and says what is wrong with a malformed one."""

import json
import os
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from ...errors import InvalidArgumentError
from ...messages.entries import APPROVAL, COMPLETED, Entry, time_of
from ...messages.long_integers import parse_leniently, why_unreadable
from ..results.values import rebuilt

_ADVICE = "save one with hivectl task journal -o json"
_TEXT, _NUMBER, _OBJECT, _TIME = "a string", "a number", "an object", "a time such as 2030-01-31T12:00:00Z"
_TYPES: dict[str, Any] = {_TEXT: str, _NUMBER: (int, float), _OBJECT: Mapping}
_KEY_FIELDS = {"kind": _TEXT, "name": _TEXT, "count": _NUMBER}
_ENTRY_FIELDS = {
    "number": _NUMBER,
    "position": _NUMBER,
    "outcome": _TEXT,
    "digest": _TEXT,
    "content_type": _TEXT,
    "error": _OBJECT,
    "items": _OBJECT,
    "due_at": _TIME,
}
_PAGE_FIELDS = {
    "last_number": _NUMBER,
    "first_new_number": _NUMBER,
    "suspended_position": _NUMBER,
    "lost_after_number": _NUMBER,
    "repeated_undo_number": _NUMBER,
    "now_at": _TIME,
}


def page_of(saved: Any) -> dict[str, Any]:
    """The JournalPage of a path, a parsed answer or a list of entries. Raises InvalidArgumentError, or as
    :func:`_read`."""
    source = "the journal"
    if isinstance(saved, (str, os.PathLike)):
        source = f"the journal in {os.fspath(saved)}"
        saved = _read(Path(saved), source)
    if isinstance(saved, Mapping) and ("journal" in saved or "entries" in saved):
        page = saved.get("journal", saved)
    else:
        page = {**getattr(saved, "summary", {}), "entries": saved}
    if problem := next(_page_problems(page), ""):
        raise InvalidArgumentError(f"{source} is malformed: {problem}", field="journal", next_step=_ADVICE)
    if page.get("next_page_token"):
        raise InvalidArgumentError(f"{source} is only the first page", field="journal", next_step=_ADVICE)
    return {"entries": (), **page}


def _read(path: Path, source: str) -> Any:
    """Parses a journal's file. Raises OSError or a ValueError, such as JSONDecodeError. Each names the file."""
    try:
        saved = parse_leniently(path.read_bytes())  # also reads UTF-16, and drops a byte order mark
    except json.JSONDecodeError as failure:
        failure.args = (f"{source} is not valid JSON: {failure}; {_ADVICE}",)
        raise
    except UnicodeDecodeError as failure:
        failure.reason += f", so {source} is not text; {_ADVICE}"
        raise
    if why := why_unreadable(saved):
        raise ValueError(f"{source} cannot be read: {why}")
    return saved


def _page_problems(page: Any) -> Iterator[str]:
    """Describes what is malformed in a page. Read only the first problem, because each check relies on earlier ones."""
    yield from _misfit("journal", page, _OBJECT)
    yield from _optional_misfits("", page, _PAGE_FIELDS)
    entries = page.get("entries", ())
    if not isinstance(entries, Sequence):
        yield f"it must be a list of journal entries, got {entries!r:.80}"
    for index, entry in enumerate(entries):
        yield from _entry_problems(f"entries[{index}]", entry)


def _entry_problems(path: str, fields: Any) -> Iterator[str]:
    yield from _misfit(path, fields, _OBJECT)
    yield from _misfit(f"{path}.key", fields.get("key"), _OBJECT)
    for name, expected in _KEY_FIELDS.items():
        yield from _misfit(f"{path}.key.{name}", fields["key"].get(name), expected)
    yield from _optional_misfits(f"{path}.", fields, _ENTRY_FIELDS)
    entry = Entry(fields)
    if entry.key.kind == APPROVAL and entry.outcome == COMPLETED:
        yield from _misfit(f"{path}.value", fields.get("value"), _OBJECT)
    try:
        rebuilt(entry, None)
    except AttributeError, TypeError, ValueError:
        yield f"{path}.value does not fit its content_type, got {fields.get('value')!r:.80}"


def _optional_misfits(prefix: str, fields: Mapping[str, Any], kinds: Mapping[str, str]) -> Iterator[str]:
    for name, expected in kinds.items():
        if fields.get(name) or (name in fields and expected == _NUMBER):
            yield from _misfit(prefix + name, fields[name], expected)


def _misfit(path: str, value: Any, expected: str) -> Iterator[str]:
    if not (_is_time(value) if expected == _TIME else isinstance(value, _TYPES[expected])):
        yield f"{path} must be {expected}, " + ("but has no value" if value is None else f"got {value!r:.80}")


def _is_time(value: Any) -> bool:
    try:
        return isinstance(value, str) and time_of(value).tzinfo is not None
    except ValueError:
        return False
