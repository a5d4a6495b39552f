"""Durations as programs give them: seconds or a ``timedelta``."""

from __future__ import annotations

from datetime import timedelta
from typing import Union, overload

Duration = Union[float, timedelta]


@overload
def seconds_of(duration: Duration) -> float: ...
@overload
def seconds_of(duration: None) -> None: ...
def seconds_of(duration: Duration | None) -> float | None:
    """The seconds of a ``timedelta``. Any other value is returned unchanged, for the caller to check."""
    return duration.total_seconds() if isinstance(duration, timedelta) else duration
