"""Tokens for one task."""

from __future__ import annotations

from .records import Record


class TaskToken(Record):
    """A signed token with which a browser can read one task's status, published state and stream."""

    token: str
    expires_at: str
