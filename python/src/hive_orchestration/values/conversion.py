"""Converts typed values to plain JSON values and back, with msgspec.

msgspec covers dataclasses, attrs classes and most of the standard library. This module adds paths, pydantic models,
enums with any values, and the unions that msgspec rejects because it cannot tell their members apart by JSON type.
"""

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

from ..base.framework import is_lazy_text
from ..errors import InvalidArgumentError
from .model_reader import keyword_of, path_of, read_model, write_model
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
    """The first of the members that reproduce the JSON best."""
    best: tuple[int, Any] | None = None
    for member in members:
        try:
            candidate = from_plain(plain, member, "")
        except InvalidArgumentError:
            continue
        distance = _distance(candidate, plain)
        if distance == 0:
            return candidate
        if best is None or distance < best[0]:
            best = distance, candidate
    if best is None:
        raise InvalidArgumentError("matches no member of the union")
    return best[1]


def _distance(candidate: Any, plain: Any) -> int:
    """0 if the candidate writes this JSON, 1 if only the types of numbers differ, 2 if the keys match, and else 3."""
    try:
        written = to_plain(candidate, "")
    except InvalidArgumentError:
        return 3
    if written != plain:  # tuples become lists, and datetimes with a zone become texts
        written, plain = json.loads(json.dumps([written, to_plain(plain, "")]))
    if written != plain:
        return 2 if _keys_in(written) == _keys_in(plain) else 3
    # A dataclass writes the number that it was given. A model converts it to the type of its field first.
    is_exact = not is_model(type(candidate)) or _sorted_text(written) == _sorted_text(plain)
    return 0 if is_exact else 1


def _sorted_text(plain: Any) -> str:
    return json.dumps(plain, sort_keys=True)


def _keys_in(plain: Any) -> frozenset[tuple[str, ...]]:
    """The paths of all keys, without the indices of lists."""
    if isinstance(plain, dict):
        return frozenset((key, *path) for key, part in plain.items() for path in ((), *_keys_in(part)))
    return frozenset().union(*map(_keys_in, plain)) if isinstance(plain, list) else frozenset()


def _member_of(kind: Any, plain: Any) -> Any:
    """The member of an enum whose values are not all strings or all integers."""
    for member in kind:
        if json.loads(json.dumps(to_plain(member.value, ""))) == json.loads(json.dumps(plain)):  # tuples become lists
            return member
    raise InvalidArgumentError(f"Invalid enum value {plain!r}")


def _from_fields(kind: Any, plain: Any) -> Any:
    """Builds a dataclass that has such a union in a field."""
    given = from_plain(plain, dict, "")
    fields = [(field, keyword, hint) for field, keyword, hint in _fields_of(kind) if field.name in given]
    value = kind(**{key: from_plain(given[one.name], hint, f".{one.name}") for one, key, hint in fields if one.init})
    for field, _, hint in fields:
        if not field.init and _has_default(value, field):  # otherwise __post_init__ has computed it
            with contextlib.suppress(InvalidArgumentError):  # submit reports the field as changed
                object.__setattr__(value, field.name, from_plain(given[field.name], hint, ""))
    return value


def _has_default(value: Any, field: dataclasses.Field[Any]) -> bool:
    if not hasattr(value, "__post_init__") or not hasattr(value, field.name):
        return True
    default = field.default if field.default_factory is dataclasses.MISSING else field.default_factory()
    return bool(getattr(value, field.name) == default)


@functools.lru_cache(maxsize=1024)
def _fields_of(kind: Any) -> list[tuple[dataclasses.Field[Any], str, Any]]:
    """Each field, with its keyword in the constructor and its adapted annotation."""
    hints, fields = get_type_hints(kind, include_extras=True), []
    for field in dataclasses.fields(kind):
        try:
            fields.append((field, keyword_of(kind, field.name), adapted(hints[field.name])))
        except TypeError, NameError:
            if field.init:
                raise
    return fields


def _other_to_plain(value: Any) -> Any:
    if isinstance(value, (StepRef, StepResult)):
        return marker_of(value)
    if isinstance(value, Referable):
        return value.reference()
    if is_model(type(value)):
        if hasattr(value, "model_dump"):
            return write_model(value)
        return json.loads(value.json(by_alias=True))
    if isinstance(value, (str, PurePath)) or is_lazy_text(value):
        return str.__str__(str(value))  # str() alone can return a subclass, which would come back here
    for kinds, plain in ((float, float), (int, int), (abc.Mapping, dict), (abc.Set, list)):
        if isinstance(value, kinds):
            return plain(value)  # type: ignore[arg-type]  # each class goes with its own kind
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
        return read_model(model, plain) if hasattr(model, "model_dump") else model.parse_obj(plain)
    except ValueError as failure:
        if not hasattr(failure, "errors"):
            raise
        first = failure.errors()[0]
        raise InvalidArgumentError(first["msg"], field=path_of(first["loc"])) from None
