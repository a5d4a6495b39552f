"""JSON keeps only the offset of a datetime, so arithmetic on the result would ignore daylight saving time.

So the zone's name follows the offset, as in RFC 9557: ``2027-03-27T09:00:00+01:00[Europe/Oslo]``."""

import re
from collections.abc import Callable
from datetime import datetime
from typing import Any
lazy from zoneinfo import ZoneInfo

from ..errors import InvalidArgumentError
from .class_fields import is_root_model, members_by_key, objects_in

_ZONED = re.compile(r"(\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-][\d:]+))\[([\w/+-]+)\]")


def check_zones(value: Any, field: str, rebuild: Callable[[Any], Any] | None = None) -> None:
    """Raises InvalidArgumentError if a datetime would lose its named zone. ``rebuild`` gives the value that arrives."""
    try:
        zones = named_zones(value)
        if not zones or (rebuild is not None and len(named_zones(rebuild(value))) >= len(zones)):
            return
    except Exception:  # The value cannot be sent at all, and its encoding will say why.
        return
    raise InvalidArgumentError(
        f"a datetime would lose its time zone {zones[0]}, and keep only the offset",
        field=field,
        next_step="convert it with astimezone(timezone.utc), and pass the zone's name if the receiver needs it",
    )


def named_zones(value: Any) -> list[str]:
    """The zone of each datetime in the value whose offset depends on the date."""
    zones = (one.tzinfo for kind, group in objects_in(value) if issubclass(kind, datetime) for one in group)
    return [str(zone) for zone in zones if zone is not None and zone.utcoffset(None) is None]


def with_zones(plain: Any, value: Any) -> Any:
    """``plain``, the JSON form of ``value``, with the name of each ``ZoneInfo``."""
    return _with_zones(plain, value) if plain is not value and named_zones(value) else plain


def _with_zones(plain: Any, value: Any) -> Any:
    if is_root_model(type(value)):
        return _with_zones(plain, value.root)
    if isinstance(value, datetime):
        text = f"{plain}[{getattr(value.tzinfo, 'key', None) or ''}]"
        return text if named_zones(value) and _ZONED.fullmatch(text) else plain
    if not (members := members_by_key(plain, value)):
        return plain
    if isinstance(plain, dict):
        return {key: _with_zones(part, members.get(key)) for key, part in plain.items()}
    return list(map(_with_zones, plain, members.values(), strict=False))


def without_zones(plain: Any) -> Any:
    """The reverse of :func:`with_zones`."""
    return _replaced(plain, lambda time, _: time)


def with_datetimes(plain: Any, field: str) -> Any:
    """A copy of a JSON value in which each text with a zone is a datetime. Raises InvalidArgumentError."""
    return _replaced(plain, lambda time, name: _datetime_of(time, name, field))


def _replaced(plain: Any, replace: Callable[[str, str], Any]) -> Any:
    if isinstance(plain, dict):
        return {key: _replaced(part, replace) for key, part in plain.items()}
    if isinstance(plain, (list, tuple)):
        parts = [_replaced(part, replace) for part in plain]
        return parts if isinstance(plain, list) else tuple(parts)
    found = _ZONED.fullmatch(plain) if isinstance(plain, str) else None
    return replace(*found.groups()) if found else plain


def _datetime_of(text: str, name: str, field: str) -> datetime:
    try:
        time, zone = datetime.fromisoformat(text.replace("Z", "+00:00")), ZoneInfo(name)
        # Converting would move a time that the zone skips. It remains for an offset that the zone no longer has.
        readings = (time.replace(tzinfo=zone, fold=fold) for fold in (0, 1))
        return next((one for one in readings if one.utcoffset() == time.utcoffset()), time.astimezone(zone))
    except ValueError, KeyError, OSError, OverflowError:
        problem = f"{text:.40} is not a valid time, or this machine does not know the time zone {name:.80}"
        raise InvalidArgumentError(problem, field=field) from None
