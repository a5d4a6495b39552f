"""Tokens for one task."""

from .records import Record


class TaskToken(Record):
    """A signed token with which a browser can read one task's status, published state and stream."""

    token: str
    """The secret to hand to the browser. Anybody who has it can read the task until it expires."""
    expires_at: str
    """When the node stops accepting it, in ISO 8601 and UTC."""
