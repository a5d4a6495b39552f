"""Sorts the sets in a step's arguments. Their order differs between processes, and would change the cache key."""

import dataclasses
from collections.abc import Mapping
from typing import Any

from .value_types import is_model, is_struct


def with_sorted_sets(plain: Any, value: Any) -> Any:
    """A copy of ``plain``, the JSON form of ``value``, in which the lists that were sets are sorted."""
    if plain is value:
        return plain
    if isinstance(plain, (list, tuple)) and isinstance(value, (list, tuple, set, frozenset)):
        parts = list(map(with_sorted_sets, plain, value, strict=False)) if len(plain) == len(value) else plain
        return sorted(parts, key=_rank) if isinstance(value, (set, frozenset)) else parts
    if not isinstance(plain, dict):
        return plain
    if isinstance(value, Mapping) and len(plain) == len(value):
        return dict(zip(plain, map(with_sorted_sets, plain.values(), value.values(), strict=False), strict=False))
    kind = type(value)
    if dataclasses.is_dataclass(kind) or is_model(kind) or is_struct(kind) or hasattr(kind, "__attrs_attrs__"):
        return {name: with_sorted_sets(part, getattr(value, name, None)) for name, part in plain.items()}
    return plain


def _rank(plain: Any) -> tuple[float, str]:
    return plain if isinstance(plain, (int, float)) else 0, repr(plain)
