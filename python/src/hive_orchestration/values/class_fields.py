"""The fields of dataclasses, attrs classes, msgspec structs and pydantic models."""

import dataclasses
import functools
import itertools
from collections import deque
from collections.abc import Callable, Collection, Container, Iterable, Iterator, Mapping, Set
from typing import Any, NamedTuple, get_type_hints

from .value_types import is_model, is_struct

_SCALARS = frozenset((str, int, float, bool, type(None)))


class ClassField(NamedTuple):
    """One field of a class."""

    owner: type
    name: str
    hint: Any = Any
    is_private: bool = False
    """Whether it is excluded from the JSON form, or private."""
    exclude_if: Callable[[Any], bool] | None = None


def _read_fields(kind: Any) -> dict[str, ClassField] | None:
    """The fields of a class by name; None if it is not a class with fields."""
    if is_model(kind):
        infos = _model_fields(kind)
        fields = {
            name: _field(kind, name, info.annotation, [getattr(info, "field_info", info)])
            for name, info in infos.items()
        }
        return {**fields, **{name: ClassField(kind, name, is_private=True) for name in kind.__private_attributes__}}
    if dataclasses.is_dataclass(kind):
        infos = getattr(kind, "__pydantic_fields__", {})
        defaults = {one.name: infos.get(one.name, one.default) for one in dataclasses.fields(kind)}
    elif hasattr(kind, "__attrs_attrs__"):
        defaults = dict.fromkeys(one.name for one in kind.__attrs_attrs__)
    elif is_struct(kind):
        defaults = dict.fromkeys(kind.__struct_fields__)
    else:
        return None
    try:
        hints = get_type_hints(kind, include_extras=True)
    except NameError, TypeError:
        hints = {}
    return {
        name: _field(kind, name, hints.get(name, Any), [default, *getattr(hints.get(name), "__metadata__", ())])
        for name, default in defaults.items()
    }


fields_of: Callable[[Any], dict[str, ClassField] | None] = functools.lru_cache(maxsize=1024)(_read_fields)


def _field(owner: type, name: str, hint: Any, settings: Iterable[Any]) -> ClassField:
    """``settings`` may hold the result of pydantic's ``Field()``."""
    infos = [one for one in settings if any(base.__name__ == "FieldInfo" for base in type(one).__mro__)]
    is_private = name.startswith("_") or any(info.exclude for info in infos)
    exclude_if = next(filter(None, (getattr(info, "exclude_if", None) for info in infos)), None)
    return ClassField(owner, name, hint, is_private, exclude_if)


@functools.lru_cache(maxsize=1024)
def names_by_key(kind: Any) -> dict[str, str]:
    """The names of a class's fields, by their keys in JSON."""
    names = [name for name, field in (fields_of(kind) or {}).items() if not (field.is_private and is_model(kind))]
    if not is_model(kind):
        return dict(zip(getattr(kind, "__struct_encode_fields__", names), names, strict=False))
    infos = _model_fields(kind)
    return {getattr(infos[name], "serialization_alias", None) or infos[name].alias or name: name for name in names}


def is_root_model(kind: Any) -> bool:
    """Whether the JSON form of an instance is that of its field ``root``."""
    return bool(getattr(kind, "__pydantic_root_model__", False))


def members_by_key(plain: Any, value: Any) -> dict[Any, Any]:
    """The members or fields of a value, by their keys or indices in its JSON form ``plain``."""
    if is_root_model(type(value)):
        return members_by_key(plain, value.root)
    if isinstance(plain, dict) and isinstance(value, Mapping):
        return dict(zip(plain, value.values(), strict=False)) if len(plain) == len(value) else {}
    if isinstance(plain, dict):
        return {key: getattr(value, name, None) for key, name in names_by_key(value.__class__).items()}
    is_list = isinstance(plain, (list, tuple)) and isinstance(value, (list, tuple, deque, Set))
    return dict(enumerate(value)) if is_list and len(plain) == len(value) else {}


def given_fields(value: Any, data: Container[str]) -> Collection[str]:
    """The fields that got no default when ``value`` was made from a JSON object with these keys."""
    kind: Any = type(value)
    if not is_model(kind):
        return {name for key, name in names_by_key(kind).items() if key in data}
    # An alias or a validator may have read another key.
    return set(value.model_fields_set if hasattr(kind, "model_dump") else value.__fields_set__)


def declaration_of(kind: Any, name: str) -> Any:
    """The object with a field's ``default`` and ``default_factory``, in a model or a dataclass; otherwise None."""
    return (getattr(kind, "model_fields", None) or getattr(kind, "__dataclass_fields__", {})).get(name)


def objects_in(value: Any) -> Iterator[tuple[type, list[Any]]]:
    """A value and its keys, members and public fields at any depth, without JSON scalars. They come in groups of one
    class, which is much faster than looking at each."""
    level, seen = [value], {}
    while level:
        groups: dict[Any, list[Any]] = {}
        for part in level:
            if type(part) not in _SCALARS and id(part) not in seen:
                seen[id(part)] = part
                groups.setdefault(type(part), []).append(part)
        yield from groups.items()
        level = list(itertools.chain.from_iterable(itertools.starmap(_members_of, groups.items())))


def _members_of(kind: Any, group: list[Any]) -> Iterable[Any]:
    if issubclass(kind, Mapping):
        return itertools.chain(*group, *(one.values() for one in group))
    if issubclass(kind, (list, tuple, deque, Set)):
        return itertools.chain(*group)
    names = [name for name, field in (fields_of(kind) or {}).items() if not field.is_private]
    return [getattr(one, name, None) for name in names for one in group]


def _model_fields(kind: Any) -> Any:
    return kind.model_fields if hasattr(kind, "model_dump") else kind.__fields__


# ---- The digests in stored journals depend on the answers below, so these must never change.

EXTRA_FIELDS = "__pydantic_extra__"
"""The attribute with a dict of the fields that the class does not declare."""
_PURE_FACTORIES = (list, dict, set, frozenset, tuple, deque, str, bytes, int, float, bool)


def loads_lazily(kind: type) -> bool:
    """Whether it is a row of SQLAlchemy, whose session decides which fields it has loaded."""
    return class_attribute(kind, "_sa_class_manager") is not None


def class_attribute(kind: type, name: str) -> Any:
    """An attribute of a class or its bases, or None. This runs no code of theirs."""
    return next((vars(base)[name] for base in kind.__mro__ if name in vars(base)), None)


def defaults_of(kind: Any) -> dict[str, Any] | None:
    """The default of each field of a dataclass, model, attrs class or struct; None for any other class."""
    if is_model(kind):
        infos = _model_fields(kind)
        return {**{name: _default_of(info) for name, info in infos.items()}, EXTRA_FIELDS: None}
    if class_attribute(kind, "__dataclass_fields__") is not None:
        infos = class_attribute(kind, "__pydantic_fields__") or {}
        return {one.name: _default_of(infos.get(one.name, one)) for one in dataclasses.fields(kind)}
    if (attributes := class_attribute(kind, "__attrs_attrs__")) is not None:
        return {one.name: _unless_factory(one.default) for one in attributes}
    if is_struct(kind):
        names, last = kind.__struct_fields__, [_unless_factory(default) for default in kind.__struct_defaults__]
        return dict(zip(names, [dataclasses.MISSING] * (len(names) - len(last)) + last, strict=False))
    return None


def _default_of(info: Any) -> Any:
    has_factory = info.default_factory not in (None, dataclasses.MISSING)
    return _made_by(info.default_factory) if has_factory else info.default


def _unless_factory(default: Any) -> Any:
    name = type(default).__name__
    if name == "_Nothing":  # attrs marks a missing default with an enum
        return dataclasses.MISSING
    return _made_by(default.factory) if name == "Factory" else default


def _made_by(factory: Any) -> Any:
    """Other factories are not called, because they may count, read the clock or connect."""
    return factory() if any(factory is pure for pure in _PURE_FACTORIES) else dataclasses.MISSING
