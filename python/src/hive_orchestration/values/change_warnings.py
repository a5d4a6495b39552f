"""Tells the user about the parts of a typed value that would arrive changed."""

import logging
from typing import Any

from ..errors import InvalidArgumentError
from .comparison import Difference

_log = logging.getLogger("hive_orchestration")

_WARNED_MAX = 4096
_warned: dict[tuple[Any, ...], object] = {}


def warn_once(difference: Difference, field: str, function: str) -> None:
    """Logs a difference, once per process for each field of a class and each ``field`` of a ``function``."""
    key = (function, field, *(difference.field[:2] if difference.field else (difference.given, difference.rebuilt)))
    if len(_warned) >= _WARNED_MAX:
        _warned.clear()
    token = object()
    if _warned.setdefault(key, token) is token:
        path, (problem, advice) = field + difference.path(with_keys=False), _explanation(difference)
        _log.warning("%s changes on the way: %s; %s", f"{path} of {function}" if function else path, problem, advice)


def error_of(difference: Difference, field: str, next_step: str = "") -> InvalidArgumentError:
    """The error that rejects a value for this difference."""
    problem, advice = _explanation(difference)
    return InvalidArgumentError(problem, field=field + difference.path(with_keys=True), next_step=next_step or advice)


def _explanation(difference: Difference) -> tuple[str, str]:
    field, given, rebuilt = difference.field, difference.given, difference.rebuilt
    name = f"{field.owner.__name__}.{field.name}" if field else "it"
    if field is not None and field.is_private:
        return (
            f"{name} is excluded or private, so it does not keep its value",
            "if the receiver needs the value, pass it in an ordinary field",
        )
    if (given is not rebuilt and type(None) not in (given, rebuilt)) or hasattr(given, "get_secret_value"):
        return (
            f"this {given.__name__} would arrive as a different {rebuilt.__name__}",
            "pass a value of exactly the annotated type, or change the annotation",
        )
    return (
        f"{name} would arrive with a different value",
        "validators, __post_init__ and serializers run again on the way, so they must keep a finished value as it is",
    )
