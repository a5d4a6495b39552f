"""Converts typed values to plain JSON values and back, with msgspec.

msgspec covers dataclasses, attrs classes and most of the standard library. This module adds paths, pydantic models,
enums with any values, and the unions that msgspec rejects because it cannot tell their members apart by JSON type.
"""

from __future__ import annotations

import contextlib
import dataclasses
import enum
import functools
import json
import re
from collections import abc
from pathlib import PurePath
from typing import Annotated, Any, Literal, get_args, get_origin, get_type_hints

import msgspec

from ..errors import InvalidArgumentError
from .references import Referable
from .step_refs import StepRef, StepResult, marker_of
from .value_types import is_model, is_typed, is_union

_LOCATION = re.compile(r" - at `(?:key` in `)?\$(.*)`$")


def to_plain(value: Any, field: str) -> Any:
    """The JSON form of a value. Raises InvalidArgumentError if it has none."""
    try:
        return msgspec.to_builtins(value, str_keys=True, enc_hook=_other_to_plain)
    except (TypeError, ValueError, RecursionError) as failure:
        raise InvalidArgumentError(f"cannot be serialized as JSON: {failure}", field=field) from None


def from_plain(plain: Any, hint: Any, field: str) -> Any:
    """Builds the value of an annotation from :func:`adapted`. InvalidArgumentError names the part that does not fit."""
    try:
        return msgspec.convert(plain, hint, str_keys=True, dec_hook=_other_from_plain)
    except msgspec.ValidationError as failure:
        text, location = str(failure), _LOCATION.search(str(failure))
        inner = failure.__cause__.field if isinstance(failure.__cause__, InvalidArgumentError) else ""
        if isinstance(failure.__cause__, InvalidArgumentError):
            text = failure.__cause__.message
        path = field + (location[1] if location else "") + inner
        raise InvalidArgumentError(_LOCATION.sub("", text), field=path) from None


def adapted(hint: Any) -> Any:
    """The annotation in a form that msgspec supports. Raises TypeError or NameError if there is none."""
    origin, members = get_origin(hint), get_args(hint)
    if origin in (abc.Iterable, abc.Collection):
        origin, hint = list, list[members]  # type: ignore[valid-type]
    try:
        msgspec.json.Decoder(hint)
    except TypeError:
        if isinstance(hint, enum.EnumMeta):
            return _Custom("Member", (), {"build": functools.partial(_member_of, hint)})
        if dataclasses.is_dataclass(hint) and origin is None:
            return _Custom("Fields", (), {"build": functools.partial(_from_fields, hint)})
        if not members or origin in (Annotated, Literal):
            raise
    else:
        return hint
    members = tuple(member if member is ... else adapted(member) for member in members)
    if is_union(hint):
        in_order = sorted(members, key=lambda member: isinstance(member, _Custom) or is_typed(member))  # plain first
        return _Custom("AnyOf", (), {"build": functools.partial(_choose, in_order)})
    hint = origin[members]  # type: ignore[index]
    msgspec.json.Decoder(hint)
    return hint


class _Custom(type):
    """A class that stands for an annotation which msgspec rejects, so that msgspec leaves its values to ``build``."""

    def __instancecheck__(cls, instance: object) -> bool:
        return True


def _choose(members: list[Any], plain: Any) -> Any:
    """The first member that reproduces the JSON exactly, or else the first that accepts it."""
    candidates = []
    for member in members:
        with contextlib.suppress(InvalidArgumentError):
            candidates.append(from_plain(plain, member, ""))
            if to_plain(candidates[-1], "") == plain:
                return candidates[-1]
    if not candidates:
        raise InvalidArgumentError("matches no member of the union")
    return candidates[0]


def _member_of(kind: Any, plain: Any) -> Any:
    """The member of an enum whose values are not all strings or all integers."""
    for member in kind:
        if json.loads(json.dumps(to_plain(member.value, ""))) == json.loads(json.dumps(plain)):  # tuples become lists
            return member
    raise InvalidArgumentError(f"Invalid enum value {plain!r}")


def _from_fields(kind: Any, plain: Any) -> Any:
    """Builds a dataclass that has such a union in a field."""
    given = from_plain(plain, dict, "")
    return kind(**{name: from_plain(given[name], hint, f".{name}") for name, hint in _fields_of(kind) if name in given})


@functools.lru_cache(maxsize=1024)
def _fields_of(kind: Any) -> list[tuple[str, Any]]:
    hints = get_type_hints(kind, include_extras=True)
    return [(field.name, adapted(hints[field.name])) for field in dataclasses.fields(kind) if field.init]


def _other_to_plain(value: Any) -> Any:
    if isinstance(value, (StepRef, StepResult)):
        return marker_of(value)
    if isinstance(value, Referable):
        return value.reference()
    if is_model(type(value)):
        if hasattr(value, "model_dump"):
            return value.model_dump(mode="json", by_alias=True, round_trip=True)
        return json.loads(value.json(by_alias=True))
    for kinds, plain in (((str, PurePath), str), (float, float), (int, int), (abc.Mapping, dict), (abc.Set, list)):
        if isinstance(value, kinds):  # type: ignore[arg-type]
            return plain(value)
    raise TypeError(f"the type {type(value).__name__} is not supported")


def _other_from_plain(kind: Any, plain: Any) -> Any:
    if isinstance(kind, _Custom):
        return vars(kind)["build"](plain)
    if is_model(kind):
        return _model_from_plain(kind, plain)
    if isinstance(kind, type) and issubclass(kind, Referable):
        return kind.of(plain)
    if isinstance(kind, type) and issubclass(kind, (PurePath, str)) and isinstance(plain, str):
        return kind(plain)
    return plain  # msgspec checks that it is an instance


def _model_from_plain(model: Any, plain: Any) -> Any:
    try:
        # From JSON text, because a strict model accepts a datetime as a string only there.
        return model.model_validate_json(json.dumps(plain)) if hasattr(model, "model_dump") else model.parse_obj(plain)
    except ValueError as failure:
        if not hasattr(failure, "errors"):
            raise
        first = failure.errors()[0]
        path = "".join(f"[{part}]" if isinstance(part, int) else f".{part}" for part in first["loc"])
        raise InvalidArgumentError(first["msg"], field=path) from None
