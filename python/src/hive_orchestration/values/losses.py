"""Checks a value whose receiver's annotation is unknown, such as that of a message."""

from typing import Any

from ..errors import InvalidArgumentError
from .dict_keys import check_keys
from .time_zones import check_zones, named_zones, with_datetimes, with_zones
lazy from .conversion import to_plain


def with_named_zones(value: Any, field: str) -> Any:
    """The JSON form of a value that has named time zones, with their names. Any other value stays as it is."""
    if not named_zones(value):
        return value
    return with_zones(to_plain(value, field), value)


def check_losses(value: Any, field: str = "value", *, keeps_zones: bool = True) -> Any:
    """Returns the value to send. Raises InvalidArgumentError if JSON would drop a time zone or change a key."""
    sent = with_named_zones(value, field) if keeps_zones else value
    check_zones(value, field, None if sent is value else lambda _: with_datetimes(sent, field))
    try:
        check_keys(value, field)
    except InvalidArgumentError as failure:
        failure._reword(next_step="use strings as keys")
        raise
    return sent
