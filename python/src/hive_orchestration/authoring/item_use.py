"""Finds out whether a task function gets its context, and with it an array's item, other than by a parameter."""

from __future__ import annotations

import functools
import inspect
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import Any, NamedTuple

from ..base.moved_modules import PACKAGE
from ..context import current_context

_OBJECTS_MAX = 5000
_ITEM_NAMES = frozenset(("item", "item_index"))


class ItemUse(NamedTuple):
    """What the code of a function shows."""

    has_context: bool
    reads_item: bool


def item_use_of(function: Callable[..., Any], *, takes_context: bool) -> ItemUse:
    """Looks for ``current_context`` in the function and in the code that it names, nearest first."""
    code = getattr(inspect.unwrap(function), "__code__", None)
    own_names = _names_in(code) if code else frozenset()
    names = own_names if takes_context else _names_beside_current_context(function)
    return ItemUse(names is not None, names is not None and not _ITEM_NAMES.isdisjoint(names | own_names))


def _names_beside_current_context(function: Any) -> frozenset[str] | None:
    """The names in the first function that uses ``current_context``; None if there is none."""
    waiting: deque[tuple[Any, frozenset[str]]] = deque([(function, frozenset())])
    seen: set[tuple[int, frozenset[str] | None]] = set()
    while waiting and len(seen) < _OBJECTS_MAX:
        value, names = waiting.popleft()
        key = id(value), names if type(value) is ModuleType else None
        if key in seen:
            continue
        seen.add(key)
        if value is current_context:
            return names
        if type(value) is FunctionType:
            if str(value.__globals__.get("__name__")).partition(".")[0] == PACKAGE:
                continue
            names = _names_in(value.__code__)
            if current_context.__name__ in names:
                return names
        waiting.extend((part, names) for part in _parts_of(value, names))
    return None


def _names_in(code: CodeType) -> frozenset[str]:
    return frozenset(code.co_names).union(*(_names_in(one) for one in code.co_consts if isinstance(one, CodeType)))


def _parts_of(value: Any, names: frozenset[str]) -> Iterator[Any]:
    """What code can reach through ``value``. Asks the type and never the value, which may be a lazy proxy."""
    kind = type(value)
    if kind is FunctionType:
        yield from (value.__globals__[name] for name in sorted(names) if name in value.__globals__)
        for cell in value.__closure__ or ():
            with suppress(ValueError):  # not assigned yet
                yield cell.cell_contents
    elif kind is ModuleType:
        yield from (vars(value)[name] for name in sorted(names) if name in vars(value))
    elif kind is MethodType:
        yield from (value.__func__, value.__self__)
    elif kind in (staticmethod, classmethod):
        yield value.__func__
    elif kind is property:
        yield value.fget
    elif kind is functools.partial:
        yield value.func
    elif issubclass(kind, type):
        yield from (part for base in value.__mro__ if base.__module__ != "builtins" for part in [*vars(base).values()])
    else:
        yield from (kind, inspect.getattr_static(value, "__wrapped__", None))
