"""Times that lists of tasks and plans are narrowed down to."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Dict, Union

from ..errors import InvalidArgumentError
from .exchange import QueryValue, seconds_text

Time = Union[str, datetime, timedelta]
"""A ``datetime`` (without a zone: in this machine's), a ``timedelta`` before now, or a text such as
``2026-11-22T16:39:07Z`` or ``1h``."""


def life_query(**bounds: Time) -> Dict[str, QueryValue]:
    """``created_after`` and the like as fields of a query."""
    return {name: _text(name, bound) for name, bound in bounds.items()}


def _text(name: str, bound: Time) -> str:
    if isinstance(bound, timedelta):
        return seconds_text(bound.total_seconds(), name)
    if isinstance(bound, datetime):
        return bound.astimezone().isoformat(timespec="milliseconds")
    if not isinstance(bound, str):
        raise InvalidArgumentError(
            f"must be a time, got {bound!r}", field=name, next_step="pass a datetime, a timedelta or a string"
        )
    return bound
