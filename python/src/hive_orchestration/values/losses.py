"""Checks a value whose receiver's annotation is unknown, such as that of a message."""

from __future__ import annotations

from typing import Any

from ..errors import InvalidArgumentError
from .dict_keys import check_keys
from .time_zones import check_zones


def check_losses(value: Any, subject: str, field: str = "value", *, is_error: bool = True) -> None:
    """Raises InvalidArgumentError if JSON would drop a time zone or change a key. Without ``is_error``, it only warns
    of the key."""
    if is_error:
        check_zones(value, field)
    try:
        check_keys(value, field, subject, is_error=is_error)
    except InvalidArgumentError as failure:
        failure._reword(next_step="use strings as keys")
        raise
