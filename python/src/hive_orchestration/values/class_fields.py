"""The fields of dataclasses, attrs classes, msgspec structs and pydantic models."""

from __future__ import annotations

import dataclasses
import functools
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple, Optional, get_type_hints

from .value_types import is_model, is_struct


class ClassField(NamedTuple):
    """One field of a class."""

    owner: type
    name: str
    hint: Any = Any
    is_private: bool = False
    """Whether it is excluded from the JSON form, or private."""
    exclude_if: Optional[Callable[[Any], bool]] = None


def _read_fields(kind: Any) -> Optional[dict[str, ClassField]]:
    """The fields of a class by name; None if it is not a class with fields."""
    if is_model(kind):
        infos = kind.model_fields if hasattr(kind, "model_dump") else kind.__fields__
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
    except (NameError, TypeError):
        hints = {}
    return {
        name: _field(kind, name, hints.get(name, Any), [default, *getattr(hints.get(name), "__metadata__", ())])
        for name, default in defaults.items()
    }


fields_of: Callable[[Any], Optional[dict[str, ClassField]]] = functools.lru_cache(maxsize=1024)(_read_fields)


def _field(owner: type, name: str, hint: Any, settings: Iterable[Any]) -> ClassField:
    """``settings`` may hold the result of pydantic's ``Field()``."""
    infos = [one for one in settings if any(base.__name__ == "FieldInfo" for base in type(one).__mro__)]
    is_private = name.startswith("_") or any(info.exclude for info in infos)
    exclude_if = next(filter(None, (getattr(info, "exclude_if", None) for info in infos)), None)
    return ClassField(owner, name, hint, is_private, exclude_if)
