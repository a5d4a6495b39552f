"""The options of ``@app.task`` that declare a schedule."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from ..errors import InvalidArgumentError
from ..messages.exchange import milliseconds, text_of

SCHEDULE_OPTIONS = ("cron", "every", "time_zone", "schedule")

_DURATIONS = ("offset", "catch_up_window", "jitter")
_CHOICES = {
    "overlap": ("skip", "queue_one", "queue_all", "cancel_other", "allow"),
    "catch_up": ("none", "last", "all"),
}
_KEYS = ("name", "arguments", *_CHOICES, "catch_up_max", *_DURATIONS)
_EVERY_MS_MIN = 1000
_CRON_FIELDS = 5


@dataclass(frozen=True)
class ScheduleOptions:
    """The schedule that a task function declares."""

    name: str
    """Empty for the task type."""
    arguments: Any
    settings: Mapping[str, Any]
    """Keywords of ``set_schedule``."""

    @classmethod
    def among(cls, options: Mapping[str, Any]) -> ScheduleOptions | None:
        """None if the options declare no schedule. Raises InvalidArgumentError for mistakes that need no node."""
        given = {name: options[name] for name in SCHEDULE_OPTIONS if options.get(name) is not None}
        if "cron" not in given and "every" not in given:
            if given and "cron" not in options and "every" not in options:  # cron=None turns a schedule off
                raise InvalidArgumentError("needs cron or every", field=min(given), next_step='add cron="0 3 * * *"')
            return None
        more = _checked_settings(given.pop("schedule", {}))
        _check_times(given)
        name = text_of(more.pop("name"), "schedule.name") if "name" in more else ""
        return cls(name, more.pop("arguments", None), {**given, **more})


def _check_times(given: Mapping[str, Any]) -> None:
    if "every" not in given:
        _check_cron(given["cron"])
    elif "cron" in given:
        raise InvalidArgumentError("cannot be combined with cron", field="every", next_step="remove one of them")
    elif "time_zone" in given:
        raise InvalidArgumentError("only applies to cron", field="time_zone", next_step="use cron for local times")
    elif milliseconds(given["every"], "every") < _EVERY_MS_MIN:
        raise InvalidArgumentError(f"must be at least one second, got {given['every']!r}", field="every")


def _check_cron(cron: object) -> None:
    """Checks only the shape. The node parses the fields."""
    for line in cron if isinstance(cron, (list, tuple)) and cron else [cron]:
        fields = [one for one in line.split() if "TZ=" not in one] if isinstance(line, str) else []
        if len(fields) != _CRON_FIELDS and not (fields and fields[0].startswith("@")):
            raise InvalidArgumentError(
                f"must be text with five fields (minute, hour, day, month, weekday), got {line!r:.200}",
                field="cron",
                next_step='write, for example, "30 2 * * MON-FRI" or "@daily"',
            )


def _checked_settings(settings: object) -> dict[str, Any]:
    known = f"its keys are {', '.join(_KEYS)}"
    if not isinstance(settings, Mapping):
        raise InvalidArgumentError(f"must be a dict, got {settings!r:.200}", field="schedule", next_step=known)
    for key, value in settings.items():
        field = f"schedule.{key}"
        if key not in _KEYS:
            raise InvalidArgumentError("is not a setting of a declared schedule", field=field, next_step=known)
        if key in _DURATIONS and milliseconds(value, field) < 0:
            raise InvalidArgumentError(f"must not be negative, got {value!r}", field=field)
        if key in _CHOICES and value not in _CHOICES[key]:
            raise InvalidArgumentError(f"must be one of {', '.join(_CHOICES[key])}, got {value!r}", field=field)
    return dict(settings)
