"""Tells which annotations need more than plain JSON, without importing the libraries that they come from."""

import dataclasses
import datetime
import enum
import sys
import traceback
from collections import abc
from collections.abc import Callable, Iterator
from decimal import Decimal
from pathlib import PurePath
from typing import Annotated, Any, Literal, TypeVar, Union, get_args, get_origin, get_type_hints
from uuid import UUID

from .references import Referable

_TYPED = (
    datetime.date,
    datetime.time,
    datetime.timedelta,
    UUID,
    Decimal,
    enum.Enum,
    PurePath,
    Referable,
    abc.Set,
    bytes,
    bytearray,
)


def is_union(hint: Any) -> bool:
    """Whether the annotation is ``Union[A, B]`` or ``A | B``."""
    return get_origin(hint) is Union


def is_model(kind: Any) -> bool:
    """Whether ``kind`` is a pydantic model of version 1 or 2."""
    modules = [sys.modules.get(name) for name in ("pydantic.main", "pydantic.v1.main")]
    return _is_subclass(kind, tuple(module.BaseModel for module in modules if module))


def is_struct(kind: Any) -> bool:
    """Whether ``kind`` is a msgspec struct."""
    return _is_subclass(kind, getattr(sys.modules.get("msgspec"), "Struct", ()))


def is_typed(hint: Any) -> bool:
    """Whether the annotation names a class that JSON has no form for, at any depth."""
    return any(
        _is_subclass(kind, _TYPED)
        or dataclasses.is_dataclass(kind)
        or hasattr(kind, "__attrs_attrs__")
        or is_model(kind)
        for kind in (get_origin(part) or part for part in _parts(hint))
    )


def is_reshaped(hint: Any) -> bool:
    """Whether the annotation has a tuple, or a dict with numbers as keys. JSON accepts those, but changes them."""
    return any(
        _is_subclass(get_origin(part) or part, tuple)
        or (_is_subclass(get_origin(part), abc.Mapping) and get_args(part)[:1] in ((int,), (float,)))
        for part in _parts(hint)
    )


def scalar_types(hint: Any) -> frozenset[type]:
    """The types that the annotation allows, if all are JSON's own scalars; otherwise nothing."""
    members = get_args(hint) if is_union(hint) else (type(None) if hint is None else hint,)
    return frozenset(members if all(one in (str, int, float, bool, type(None)) for one in members) else ())


def is_binary(hint: Any) -> bool:
    """Whether the annotation is ``bytes`` or ``bytearray``, possibly optional."""
    members = get_args(hint) if is_union(hint) else (hint,)
    return [member for member in members if member is not type(None)] in ([bytes], [bytearray])


def has_plain_alternative(hint: Any) -> bool:
    """Whether the annotation has a union such as ``str | UUID``, under which a value may arrive as the plain type."""
    unions = (get_args(part) for part in _parts(hint) if is_union(part))
    return any(member is not type(None) and not is_typed(member) for members in unions for member in members)


def is_ambiguous(hint: Any) -> bool:
    """Whether the annotation leaves the type of some part open: by ``Any``, a bare container, or a union."""
    return any(
        sum(member is not type(None) for member in get_args(part)) > 1
        if is_union(part)
        else part in (Any, object, list, tuple, dict) or isinstance(part, TypeVar)
        for part in _parts(hint, _arguments)
    )


def has_union(hint: Any) -> bool:
    """Whether the annotation offers a choice of types at some depth. ``Optional`` is no choice."""
    unions = (get_args(part) for part in _parts(hint) if is_union(part))
    return any(sum(member is not type(None) for member in members) > 1 for members in unions)


def has_union_member(hint: Any, kind: type) -> bool:
    """Whether a union in the annotation has ``kind`` as a member."""
    unions = (get_args(part) for part in _parts(hint, _arguments) if is_union(part))
    return any((get_origin(member) or member) is kind for members in unions for member in members)


def _is_subclass(kind: Any, bases: Any) -> bool:
    return isinstance(kind, type) and get_origin(kind) is None and issubclass(kind, bases)


def _parts(hint: Any, children: Callable[[Any], list[Any]] | None = None) -> Iterator[Any]:
    """The annotation and all that it is made of. Each comes once, so a recursive type ends."""
    waiting, seen = [hint], {}
    while waiting:
        part = waiting.pop()
        if id(part) not in seen:
            seen[id(part)] = part  # holds it, so that its id is not reused
            yield part
            waiting += (children or _children)(part)


def _arguments(hint: Any) -> list[Any]:
    """The children without a generic type's own class, and without the fields of a dataclass."""
    return [] if dataclasses.is_dataclass(hint) else [one for one in _children(hint) if one is not get_origin(hint)]


def _children(hint: Any) -> list[Any]:
    origin = get_origin(hint)
    if origin in (Annotated, Literal):
        return [get_args(hint)[0]] if origin is Annotated else []
    if origin is not None:
        return [origin, *get_args(hint)]
    if hasattr(hint, "__supertype__"):  # NewType
        return [hint.__supertype__]
    try:
        if type(hint).__name__ == "TypeAliasType":
            return [hint.__value__]
        if _is_subclass(hint, (dict, tuple)) or dataclasses.is_dataclass(hint):  # also TypedDict and NamedTuple
            return list(get_type_hints(hint).values())
    except NameError, TypeError:
        pass
    return []


def is_refused_assignment(failure: BaseException) -> bool:
    """Whether a model with ``validate_assignment`` has raised this for the new value of a field."""
    if type(failure).__name__ != "ValidationError":
        return False
    frames = (frame for frame, _ in traceback.walk_tb(failure.__traceback__))
    return any(one.f_code.co_name == "__setattr__" and "pydantic" in one.f_code.co_filename for one in frames)
