"""A hash of a function with the values that it holds: its closure, its defaults, and any object that it is bound to."""

from __future__ import annotations

import copyreg
import hashlib
import inspect
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from types import CodeType, FunctionType, MappingProxyType, MethodType, ModuleType
from typing import Any

VALUES_MAX = 100_000
DEPTH_MAX = 64
_PICKLE_PROTOCOL = 4


class ClosureTooLargeError(Exception):
    """The function holds more than ``VALUES_MAX`` values, or they are nested deeper than ``DEPTH_MAX``."""


class ClosureHasher:
    """Hashes one function. Equal values give the same hash in every process."""

    def __init__(self, hash_code: Callable[[CodeType], str]) -> None:
        self._hash_code = hash_code
        self._enclosing: list[int] = []
        self._count = 0

    def hash(self, value: Any) -> str:
        self._count += 1
        if self._count > VALUES_MAX or len(self._enclosing) > DEPTH_MAX:
            raise ClosureTooLargeError
        if id(value) in self._enclosing:
            return f"cycle {self._enclosing.index(id(value))}"
        self._enclosing.append(id(value))
        text = " ".join([type(value).__qualname__, *self._texts_of(value)])
        self._enclosing.pop()
        return hashlib.sha256(text.encode(errors="surrogatepass")).hexdigest()

    def _texts_of(self, value: Any) -> Iterable[str]:
        kind = type(value)
        if value is None or kind in (bool, float, complex, str):
            return [str(value)]
        if kind is int:
            return [hex(value)]  # str() refuses very long numbers
        if kind in (bytes, bytearray, memoryview):
            return [hashlib.sha256(bytes(value)).hexdigest()]
        if kind is CodeType:
            return [self._hash_code(value)]
        if kind in (set, frozenset):
            return sorted(map(self.hash, value))
        return map(self.hash, _parts_of(value))


def _parts_of(value: Any) -> Iterable[Any]:
    kind = type(value)
    if kind in (list, tuple):
        return list(value)
    if kind in (dict, MappingProxyType):
        return list(value.items())
    if kind is FunctionType:
        return [value.__code__, value.__defaults__, value.__kwdefaults__, *_closure_of(value)]
    if kind is MethodType:
        return [value.__func__, value.__self__]
    if issubclass(kind, (type, ModuleType)):
        return [value.__name__]  # a class's module has another name where it is run as a script
    return [inspect.getattr_static(value, "__wrapped__", None), *_state_of(value)]


def _closure_of(function: FunctionType) -> Iterator[Any]:
    for cell in function.__closure__ or ():
        with suppress(ValueError):  # the variable has no value yet
            yield cell.cell_contents


def _state_of(value: Any) -> list[Any]:
    """What pickle would store. An object that it refuses, such as a lock or a connection, counts only by its type."""
    reducer = copyreg.dispatch_table.get(type(value))
    try:
        reduced = reducer(value) if reducer else value.__reduce_ex__(_PICKLE_PROTOCOL)
    except Exception:  # each class refuses in its own way
        return []
    if isinstance(reduced, str):
        return [reduced]
    maker, *state = reduced
    return [getattr(maker, "__name__", ""), *(list(part) if isinstance(part, Iterator) else part for part in state)]
