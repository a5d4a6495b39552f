"""Reads JSON with integers that Python refuses to convert, by default those of over 4,300 digits."""

import json
from typing import Any

UNREADABLE = "unreadable"
"""The field that says why a signal's entry has no value, or why an assignment cannot run."""


def parse_leniently(text: bytes) -> Any:
    """Each such integer becomes a ValueError, for :func:`why_unreadable`. A signal that has one loses its value
    instead, so that no sender can make a whole journal unreadable. Raises ValueError if the text is not JSON."""
    answer = json.loads(text, parse_int=_integer_or_error)
    parts = answer.values() if isinstance(answer, dict) else ()
    for holder in (answer, *(item for part in parts if isinstance(part, list) for item in part)):
        if isinstance(holder, dict) and isinstance(page := holder.get("journal"), dict):
            for entry in (*page.get("entries", ()), *page.get("closed", ()), page.get("entry", {})):
                if entry.get("key", {}).get("kind") == "signal" and (why := why_unreadable(entry.get("value"))):
                    entry.update({"value": None, UNREADABLE: why})
    return answer


def why_unreadable(value: Any) -> str:
    """Empty if this part of a result of :func:`parse_leniently` is complete."""
    errors: list[ValueError] = []
    json.dumps(value, default=errors.append)
    return str(errors[0]) if errors else ""


def _integer_or_error(digits: str) -> object:
    try:
        return int(digits)
    except ValueError:
        return ValueError(f"an integer of {len(digits.lstrip('-')):,} digits exceeds Python's limit")
