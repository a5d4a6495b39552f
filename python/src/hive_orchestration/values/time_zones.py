"""JSON keeps only the offset of a datetime, so arithmetic on the result would ignore daylight saving time."""

from __future__ import annotations

from datetime import datetime
from typing import Any, Callable

from ..errors import InvalidArgumentError
from .class_fields import objects_in


def check_zones(value: Any, field: str, rebuild: Callable[[Any], Any] | None = None) -> None:
    """Raises InvalidArgumentError if a datetime would lose its named zone. ``rebuild`` gives the value that arrives."""
    try:
        zones = _named_zones(value)
        if not zones or (rebuild is not None and len(_named_zones(rebuild(value))) >= len(zones)):
            return
    except Exception:  # The value cannot be sent at all, and its encoding will say why.
        return
    raise InvalidArgumentError(
        f"a datetime would lose its time zone {zones[0]}, and keep only the offset",
        field=field,
        next_step="convert it with astimezone(timezone.utc), and pass the zone's name if the receiver needs it",
    )


def _named_zones(value: Any) -> list[str]:
    zones = (one.tzinfo for kind, group in objects_in(value) if issubclass(kind, datetime) for one in group)
    return [str(zone) for zone in zones if zone is not None and zone.utcoffset(None) is None]
