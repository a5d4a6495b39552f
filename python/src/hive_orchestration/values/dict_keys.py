"""JSON turns the keys of dicts into strings. This restores them for the annotations that msgspec does not cover, and
reports those that no annotation restores."""

import json
from collections import Counter, abc
from collections.abc import Callable
from contextlib import suppress
from typing import Annotated, Any, Literal, get_args, get_origin

from ..errors import InvalidArgumentError
from .value_types import is_union

_NONE = type(None)
_KEY_TYPES = frozenset((int, float, bool, _NONE))
_TEXT = frozenset((str,))
_SCALARS = _KEY_TYPES | _TEXT


def has_scalar_keys(hint: Any) -> bool:
    """Whether the annotation has a dict whose keys are numbers, booleans or None, and never strings."""
    return bool(_key_types(hint)) or (get_origin(hint) is not None and any(map(has_scalar_keys, get_args(hint))))


def with_scalar_keys(value: Any, hint: Any) -> Any:
    """The value with the annotated keys. A key that does not fit stays a string."""
    origin, members = get_origin(hint), get_args(hint)
    if origin is Annotated or is_union(hint):
        choices = [one for one in (members[:1] if origin is Annotated else members) if one is not _NONE]
        return with_scalar_keys(value, choices[0]) if len(choices) == 1 else value
    if not members or not isinstance(origin, type):
        return value
    if isinstance(value, dict) and issubclass(origin, abc.Mapping):
        kinds = _key_types(hint)
        restored = {_key_of(key, kinds): with_scalar_keys(part, members[-1]) for key, part in value.items()}
        if len(restored) < len(value):  # as with "1" and "1.0"
            return value
        return Counter(restored) if origin is Counter else restored
    if type(value) in (list, tuple) and issubclass(origin, abc.Iterable):
        hints = members if len(members) == len(value) and ... not in members else members[:1] * len(value)
        return type(value)(map(with_scalar_keys, value, hints, strict=False))
    return value


def check_keys(value: Any, field: str, *, rebuild: Callable[[Any], Any] | None = None) -> None:
    """Raises InvalidArgumentError if a key in the value's dicts and lists would arrive as a string. ``rebuild`` gives
    the value that arrives, if it has an annotation."""
    if type(value) is dict and _TEXT.issuperset(map(type, value)) and _SCALARS.issuperset(map(type, value.values())):
        return
    try:
        lost = _count_other_keys(value)
        if lost and rebuild is not None:
            lost = _count_lost_keys(value, rebuild(value))
    except Exception:  # The value cannot be sent at all, and its encoding will say why.
        return
    if lost:
        raise InvalidArgumentError(
            "a dict has a key that is no string, and that would arrive as one",
            field=field,
            next_step="use strings as keys, or annotate the type, as in dict[int, str]",
        )


def _count_other_keys(value: Any) -> int:
    """How many keys are no strings, at any depth."""
    count = 0
    if isinstance(value, dict):
        if not _TEXT.issuperset(map(type, value)):
            count = sum(not isinstance(key, str) for key in value)
        value = value.values()
    elif not isinstance(value, (list, tuple)):
        return 0
    return count if _SCALARS.issuperset(map(type, value)) else count + sum(map(_count_other_keys, value))


def _count_lost_keys(given: Any, rebuilt: Any) -> int:
    """The fields of classes do not count, because the codec compares those."""
    if isinstance(given, dict) and isinstance(rebuilt, dict):
        lost = sum(not isinstance(key, str) for key in given) - sum(not isinstance(key, str) for key in rebuilt)
        return max(lost, 0) + sum(_count_lost_keys(part, rebuilt[key]) for key, part in given.items() if key in rebuilt)
    if isinstance(given, (list, tuple)) and isinstance(rebuilt, (list, tuple)):
        return sum(map(_count_lost_keys, given, rebuilt, strict=False))
    return 0


def _key_types(hint: Any) -> frozenset[type]:
    """The types of a dict's keys, if none of them is written as a string; otherwise nothing."""
    origin = get_origin(hint)
    if not (isinstance(origin, type) and issubclass(origin, abc.Mapping) and get_args(hint)):
        return frozenset()
    key = get_args(hint)[0]
    members = get_args(key) if is_union(key) else (key,)
    kinds = [kind for one in members for kind in (map(type, get_args(one)) if get_origin(one) is Literal else (one,))]
    return frozenset(kinds) if all(isinstance(kind, type) and kind in _KEY_TYPES for kind in kinds) else frozenset()


def _key_of(key: Any, kinds: frozenset[type]) -> Any:
    if kinds and isinstance(key, str):
        with suppress(ValueError, RecursionError):
            if type(scalar := json.loads(key)) in kinds:
                return scalar
    return key
