"""Durations as programs give them: seconds, a ``timedelta``, or a text such as ``"30s"``."""

import re
from datetime import timedelta
from typing import overload

from ..errors import InvalidArgumentError

Duration = float | timedelta | str
"""Seconds, a ``timedelta``, or a text with the units d, h, m, s and ms, such as ``"30s"`` or ``"1h30m"``."""

_UNIT_SECONDS = {"d": 86_400, "h": 3600, "m": 60, "s": 1, "ms": 0.001}
# The syntax of parse_duration_ms in base/duration.cpp.
_TEXT = re.compile("".join(rf"(?:(\d+(?:\.\d*)?|\.\d+){unit} ?)?" for unit in _UNIT_SECONDS) + "(?<=[a-z])|0", re.ASCII)


@overload
def seconds_of(duration: Duration, field: str = ...) -> float: ...
@overload
def seconds_of(duration: None, field: str = ...) -> None: ...
def seconds_of(duration: Duration | None, field: str = "timeout") -> float | None:
    """The seconds of a ``timedelta`` or a text. Any other value is returned unchanged, for the caller to check.

    Raises InvalidArgumentError for a text that is no duration."""
    if not isinstance(duration, str):
        return duration.total_seconds() if isinstance(duration, timedelta) else duration
    if (parts := _TEXT.fullmatch(duration)) is None:
        raise InvalidArgumentError(
            f"must be a number of seconds, got {duration!r:.200}",
            field=field,
            next_step='a text needs a unit, as in "30s", "1h30m" or "7d"',
        )
    return sum(float(amount or 0) * unit for amount, unit in zip(parts.groups(), _UNIT_SECONDS.values(), strict=False))
