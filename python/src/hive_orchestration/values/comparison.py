"""Compares a value, field by field, with what a receiver would rebuild from its JSON form."""

import datetime
import enum
import os
from collections import deque
from collections.abc import Callable, Iterator, Mapping, Set
from contextlib import suppress
from typing import Any, NamedTuple, TypeVar

from ..base.framework import is_lazy_text
from .class_fields import ClassField, fields_of
from .references import Referable
from .step_refs import StepRef, StepResult
from .value_types import has_plain_alternative, has_union, has_union_member, is_ambiguous, is_model

_SCALARS = frozenset((str, int, float, bool, type(None)))
_PLAIN = (str, int, float, list, tuple, dict, type(None))
_SEQUENCES = (list, tuple, deque)
_MISSING = object()


class Severity(enum.IntEnum):
    """Who rejects a difference. Everybody else logs a warning."""

    NOBODY = 0
    STRICT_TASK = 1
    SUBMIT = 2
    """An argument is rejected at submit, and a result by a strict task."""


class Difference(NamedTuple):
    """A part of a value that would arrive changed. Names types and no values, because those may be secret."""

    steps: list[Any]
    field: ClassField | None
    """The innermost field on the path."""
    severity: Severity
    given: type
    rebuilt: type

    @property
    def may_normalize(self) -> bool:
        """Whether a field gets another value of its type, or changes from or to None."""
        keeps_type = self.given is self.rebuilt or type(None) in (self.given, self.rebuilt)
        return keeps_type and self.severity is Severity.STRICT_TASK

    def path(self, *, with_keys: bool) -> str:
        """As in ``.items[0].price``. The keys of a dict are data, so they appear only on request."""
        return "".join(_text_of(step, with_keys) for step in self.steps)


class _Key(NamedTuple):
    key: Any


Place = tuple[Any, Any] | None
"""The parent's place, and an index, a _Key or a ClassField. Most places never need their text."""


def differences(given: Any, rebuilt: Any, hint: Any, to_plain: Callable[[Any], Any]) -> list[Difference]:
    """The first difference in each field of each class, the most severe first."""
    comparison = _Comparison(hint, to_plain)
    comparison.compare(given, rebuilt, None, Severity.SUBMIT)
    return sorted(comparison.found.values(), key=lambda one: -one.severity)


def parts_of(value: Any) -> Iterator[tuple[str, Any]]:
    """The parts of a list, a dict or an instance of a class with fields, each with its path."""
    if isinstance(value, (list, tuple)):
        yield from ((f"[{index}]", part) for index, part in enumerate(value))
    elif isinstance(value, Mapping):
        yield from (("[...]", part) for part in value.values())
    else:
        fields = (fields_of(type(value)) or {}).values()
        yield from ((f".{one.name}", getattr(value, one.name, None)) for one in fields if not one.is_private)


class _Comparison:
    """``limit`` is the highest severity that a difference can have at a place."""

    def __init__(self, hint: Any, to_plain: Callable[[Any], Any]) -> None:
        self._hint = hint
        self._to_plain = to_plain
        self._private_seen: set[int] = set()
        self.found: dict[tuple[Any, ...], Difference] = {}

    def compare(self, given: Any, rebuilt: Any, place: Place, limit: Severity) -> None:
        kind: Any = type(given)
        if given is rebuilt:
            return
        if kind is not type(rebuilt):
            self._compare_other_type(given, rebuilt, place, limit)
        elif kind in _SCALARS:
            if not _is_equal(given, rebuilt):
                self._add(given, rebuilt, place, min(limit, Severity.STRICT_TASK))
        elif not limit and self._was_seen(given):  # private fields can form a cycle
            return
        elif (fields := fields_of(kind)) is not None:
            self._compare_fields(given, rebuilt, place, limit, fields)
        elif isinstance(given, (*_SEQUENCES, Mapping, Set)):
            self._compare_members(given, rebuilt, place, limit)
        elif not _is_equal(given, rebuilt):
            is_masked = hasattr(given, "get_secret_value")  # pydantic writes asterisks
            self._add(given, rebuilt, place, limit if is_masked else min(limit, Severity.STRICT_TASK))

    def _compare_fields(
        self, given: Any, rebuilt: Any, place: Place, limit: Severity, fields: Mapping[str, ClassField]
    ) -> None:
        if limit is Severity.SUBMIT and not _rejects_other_types(type(given)):
            limit = Severity.STRICT_TASK
        for name, field in fields.items():
            old, new = getattr(given, name, _MISSING), getattr(rebuilt, name, _MISSING)
            if old is new or old is _MISSING or (type(old) in _SCALARS and type(old) is type(new) and old == new):
                continue
            if field.is_private or (field.exclude_if and field.exclude_if(old)):
                self._compare_private(old, new, place, field)
            else:
                self.compare(old, new, (place, field), limit)
        if extra := getattr(given, "__pydantic_extra__", None):
            self.compare(extra, getattr(rebuilt, "__pydantic_extra__", None), place, limit)
        attributes = getattr(given, "__dict__", fields)
        if not attributes.keys() <= fields.keys():
            for name in attributes.keys() - fields.keys():
                if not name.startswith("__") and not hasattr(getattr(type(given), name, None), "__get__"):  # cached
                    new = getattr(rebuilt, name, _MISSING)
                    self._compare_private(attributes[name], new, place, ClassField(type(given), name))

    def _compare_private(self, given: Any, rebuilt: Any, place: Place, field: ClassField) -> None:
        with suppress(Exception):  # It can hold anything, and must not stop the task.
            self.compare(given, rebuilt, (place, field._replace(is_private=True)), Severity.NOBODY)

    def _compare_members(self, given: Any, rebuilt: Any, place: Place, limit: Severity) -> None:
        lower = min(limit, Severity.STRICT_TASK)
        if len(given) != len(rebuilt):
            self._add(given, rebuilt, place, lower)
        elif isinstance(given, Mapping):
            if given.keys() == rebuilt.keys():
                for key, part in given.items():
                    self.compare(part, rebuilt[key], (place, _Key(key)), limit)
                return
            for (key, part), (new_key, new_part) in zip(given.items(), rebuilt.items(), strict=False):
                self.compare(key, new_key, (place, _Key(key)), lower)
                self.compare(part, new_part, (place, _Key(key)), limit)
        elif isinstance(given, Set):
            if not _SCALARS.issuperset(map(type, given)) or given != rebuilt:
                for old, new in self._pairs(given, rebuilt):
                    self.compare(old, new, (place, "..."), lower)
        else:
            limit = lower if isinstance(given, deque) else limit
            for index, (old, new) in enumerate(zip(given, rebuilt, strict=False)):
                if old is not new:
                    self.compare(old, new, (place, index), limit)

    def _compare_other_type(self, given: Any, rebuilt: Any, place: Place, limit: Severity) -> None:
        lower = min(limit, Severity.STRICT_TASK)
        if isinstance(given, (StepRef, StepResult)) or is_lazy_text(given):
            return
        if isinstance(given, (list, tuple)) and isinstance(rebuilt, (list, tuple)):
            if hasattr(given, "_fields") and self._is_ambiguous(place):  # a named tuple
                self._add_other_class(given, rebuilt, place, lower)
            self._compare_members(given, rebuilt, place, limit)
        elif any(isinstance(given, kind) and isinstance(rebuilt, kind) for kind in (Mapping, Set)):
            is_plain = isinstance(given, dict) or given == rebuilt or self._is_allowed_as_plain(given, rebuilt)
            if not is_plain:
                self._add(given, rebuilt, place, limit)
            self._compare_members(given, rebuilt, place, lower)
        elif isinstance(given, _PLAIN) or self._is_allowed_as_plain(given, rebuilt):
            if not self._is_conversion(given, rebuilt, place):
                is_scalar_argument = _field_at(place) is None and fields_of(type(given)) is None
                self._add_other_class(given, rebuilt, place, Severity.NOBODY if is_scalar_argument else lower)
        elif not _is_equal(given, rebuilt):
            self._add(given, rebuilt, place, limit)
        elif (fields := fields_of(type(given))) is not None:  # Its own __eq__ may ignore fields that are lost.
            if _generic_origin(type(given)) is not _generic_origin(type(rebuilt)):
                self._add_other_class(given, rebuilt, place, lower)
            self._compare_fields(given, rebuilt, place, lower, fields)

    def _add_other_class(self, given: Any, rebuilt: Any, place: Place, severity: Severity) -> None:
        """A value that arrives equal only gets a warning, unless a union has made it an unrelated class."""
        is_unrelated = _is_named(given) and _is_named(rebuilt) and not isinstance(given, type(rebuilt))
        field = _field_at(place)
        hint = self._hint if field is None or isinstance(field.hint, TypeVar) else field.hint
        if _is_equal(given, rebuilt) and not (is_unrelated and has_union(hint)):
            severity = Severity.NOBODY
        self._add(given, rebuilt, place, severity)

    def _is_allowed_as_plain(self, given: Any, rebuilt: Any) -> bool:
        """Whether submit accepts a typed value that arrives plain, such as a UUID under ``str | UUID``."""
        if isinstance(given, (bytes, bytearray)):  # As a string, they would be base64.
            return False
        if isinstance(given, os.PathLike) and isinstance(rebuilt, (str, os.PathLike)):
            return True
        return isinstance(rebuilt, _PLAIN) and has_plain_alternative(self._hint)

    def _is_conversion(self, given: Any, rebuilt: Any, place: Place) -> bool:
        """Whether the value only takes the type that its annotation asks for, as a string does under ``Path``."""
        if given is None or rebuilt is None or rebuilt is _MISSING:
            return False
        if isinstance(given, _PLAIN) and isinstance(rebuilt, _PLAIN):
            is_other_enum = isinstance(given, enum.Enum) and isinstance(rebuilt, enum.Enum)
            return _is_equal(given, rebuilt) and not is_other_enum
        if isinstance(given, os.PathLike) and isinstance(rebuilt, os.PathLike):
            return bool(os.fspath(given) == os.fspath(rebuilt))
        field = _field_at(place)
        if field is not None and field.is_private:
            return False
        if isinstance(given, _PLAIN) and not isinstance(given, enum.Enum):
            # Only pydantic passes over a plain member of a union that would fit.
            return field is None or not (is_model(field.owner) and has_union_member(field.hint, type(given)))
        return not self._is_ambiguous(place)

    def _is_ambiguous(self, place: Place) -> bool:
        field = _field_at(place)
        return is_ambiguous(self._hint if field is None else field.hint)

    def _pairs(self, given: Set[Any], rebuilt: Set[Any]) -> Iterator[tuple[Any, Any]]:
        """Each member of a set with its counterpart. Equal members can sort differently, as 1 and 1.0 do."""
        if given == rebuilt:
            counterparts = {member: member for member in rebuilt}
            return ((member, counterparts[member]) for member in given)
        return zip(self._in_order(given), self._in_order(rebuilt), strict=False)

    def _in_order(self, members: Set[Any]) -> list[Any]:
        return sorted(members, key=lambda member: repr(self._to_plain(member)))

    def _was_seen(self, value: Any) -> bool:
        count = len(self._private_seen)
        self._private_seen.add(id(value))
        return len(self._private_seen) == count

    def _add(self, given: Any, rebuilt: Any, place: Place, severity: Severity) -> None:
        steps = _steps_to(place)
        for count, step in enumerate(steps, 1):
            if isinstance(step, ClassField) and step.is_private:
                steps = steps[:count]
                break
        field = next((step for step in reversed(steps) if isinstance(step, ClassField)), None)
        difference = Difference(steps, field, severity, type(given), type(rebuilt))
        self.found.setdefault((severity, difference.may_normalize, *(field[:2] if field else ())), difference)


def _rejects_other_types(kind: type) -> bool:
    """Released versions accept a field of another type in attrs classes and structs, so submit only warns there."""
    return hasattr(kind, "__dataclass_fields__") or hasattr(kind, "__private_attributes__")  # a pydantic model


def _generic_origin(kind: type) -> Any:
    """``Page`` for the pydantic model ``Page[int]``, which is a class of its own; otherwise ``kind``."""
    return getattr(kind, "__pydantic_generic_metadata__", {}).get("origin") or kind


def _is_named(value: Any) -> bool:
    """Whether the class gives the value its meaning: an enum, a named tuple, or a class with fields."""
    return isinstance(value, enum.Enum) or hasattr(value, "_fields") or fields_of(type(value)) is not None


def _is_equal(given: Any, rebuilt: Any) -> bool:
    """Compares values that have no fields. Those that cannot be compared count as equal."""
    kind: Any = type(given)
    if isinstance(given, Referable) and isinstance(rebuilt, Referable):
        return True
    equals: object = kind.__eq__
    if kind is type(rebuilt) and equals is object.__eq__ and not isinstance(given, (enum.Enum, type)):
        return _scalars_in(given) == _scalars_in(rebuilt)
    if kind is type(rebuilt) is datetime.datetime and given.utcoffset() == rebuilt.utcoffset():
        # During the hour that a time zone repeats, a time equals none in another zone.
        return bool(given.replace(tzinfo=None) == rebuilt.replace(tzinfo=None))
    try:
        is_equal = given == rebuilt
        if not isinstance(is_equal, bool):  # an array compares each element
            return bool(is_equal.all())
        return is_equal or bool(given != given and rebuilt != rebuilt)  # noqa: PLR0124 - NaN
    except Exception:
        return kind is type(rebuilt)


def _scalars_in(value: Any) -> dict[str, Any]:
    attributes = getattr(value, "__dict__", {})
    return {name: one for name, one in attributes.items() if type(one) in _SCALARS and not name.startswith("_")}


def _steps_to(place: Place) -> list[Any]:
    steps = []
    while place is not None:
        place, step = place
        steps.append(step)
    return steps[::-1]


def _field_at(place: Place) -> ClassField | None:
    return next((step for step in reversed(_steps_to(place)) if isinstance(step, ClassField)), None)


def _text_of(step: Any, with_keys: bool) -> str:
    if isinstance(step, ClassField):
        return f".{step.name}"
    if isinstance(step, _Key):
        return f".{step.key}" if with_keys else "[...]"
    return f"[{step}]"
