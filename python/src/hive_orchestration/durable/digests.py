"""Digests of a call's arguments, by which a replay finds the call's journal entry.

Journals store these digests, so the encoding must never change: ``tests/test_digests.py`` freezes it. Encoding runs no
code of an argument's class. It looks only at ``type(value)``, because ``isinstance`` would evaluate a lazy proxy.
"""

import base64
import dataclasses
import datetime
import enum
import functools
import hashlib
import itertools
import math
from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from decimal import Decimal
from types import MemberDescriptorType
from typing import Any
from uuid import UUID

from ..values.class_fields import EXTRA_FIELDS, class_attribute, defaults_of, loads_lazily

LIST_ITEMS_MAX = 100
"""The encoding of a list covers its length, and only this many of its last items."""
DEPTH_MAX = 32
VALUES_MAX = 200_000

_PASSES = ((DEPTH_MAX, VALUES_MAX), (4, VALUES_MAX), (1, math.inf))
"""The depth and the budget of values for each pass. An argument that exceeds a budget gets the next pass."""
_SHORT_TEXT_MAX = 256
_OPAQUE = "?"

Remember = Callable[[str, Mapping[str, str]], Mapping[str, str]]


def fingerprint(args: Sequence[Any], kwargs: Mapping[str, Any], remember: Remember | None = None) -> bytes:
    """Identifies the arguments of a call; calls with equal arguments have equal fingerprints. Does not raise.

    Fields that have their defaults are left out. With ``remember``, those are the defaults that the run saw first."""
    parts = [_argument(value, remember) for value in args]
    if kwargs:
        parts += [f"={len(name)}:{name}{_argument(kwargs[name], remember)}" for name in sorted(kwargs)]
    return hashlib.sha256("".join(parts).encode("utf-8", "surrogatepass")).digest()


@functools.lru_cache(maxsize=256)  # many steps have no arguments
def digest(arguments: bytes, earlier: int) -> str:
    """The 22 characters that a journal stores for a call.

    ``arguments``: its :func:`fingerprint`. ``earlier``: how many earlier calls of its kind and name had the same one.
    """
    return base64.urlsafe_b64encode(hashlib.sha256(b"%b%d" % (arguments, earlier)).digest()[:16])[:22].decode()


class _TooLargeError(Exception):
    """The budget of a pass is spent."""


def _argument(value: Any, remember: Remember | None = None) -> str:
    kind = type(value)
    if kind is int:
        return f"i{value:x};"
    if kind is str and len(value) <= _SHORT_TEXT_MAX:
        return f"s{len(value)}:{value}"
    for depth, budget in _PASSES:
        try:
            return _Encoder(depth, budget, remember).encode(value)
        except _TooLargeError:
            continue
        except Exception:  # such as a dict that another thread changes
            break
    return _OPAQUE


class _Encoder:
    """One pass over one argument. No encoding is a prefix of another, so parts need no separators."""

    __slots__ = ("_ancestors", "_budget", "_defaults", "_depth", "_remember")

    def __init__(self, depth: int, budget: float, remember: Remember | None = None) -> None:
        self._remember = remember
        self._defaults: dict[type, Mapping[str, str]] = {}
        self._depth = depth
        self._budget = budget
        self._ancestors: set[int] = set()

    def encode(self, value: Any) -> str:
        self._budget -= 1
        if self._budget < 0:
            raise _TooLargeError
        kind = type(value)
        return (_BUILTIN.get(id(kind)) or _encoding_of(kind))(self, value)

    def text(self, value: str) -> str:
        length = str.__len__(value)
        if length <= _SHORT_TEXT_MAX:
            return f"s{length}:{str.__str__(value)}"
        return "S" + self.binary(str.encode(value, "utf-8", "surrogatepass"))

    def binary(self, value: bytes) -> str:
        self._budget -= memoryview(value).nbytes // _SHORT_TEXT_MAX
        return "b" + hashlib.sha256(value).hexdigest()

    def nested(self, value: Any, parts: Iterable[str], head: str, *, is_sorted: bool = True) -> str:
        """Encodes a container. ``parts`` must be lazy, because it is not read in a cycle, or at too great a depth."""
        if len(self._ancestors) >= self._depth or id(value) in self._ancestors:
            return head + "^"
        self._ancestors.add(id(value))
        text = "".join(sorted(parts) if is_sorted else parts)
        self._ancestors.remove(id(value))
        return f"{head}{text})"

    def sequence(self, value: Any, base: Any) -> str:
        length = base.__len__(value)
        if length <= LIST_ITEMS_MAX:
            items = base.__iter__(value)
        elif base is deque:
            items = itertools.islice(deque.__iter__(value), length - LIST_ITEMS_MAX, None)
        else:
            items = base.__getitem__(value, slice(-LIST_ITEMS_MAX, None))
        return self.nested(value, map(self.encode, items), f"l{length}(", is_sorted=False)

    def unordered(self, value: Any, base: Any) -> str:
        return self.nested(value, map(self.encode, base.__iter__(value)), "u(")

    def mapping(self, value: dict[Any, Any]) -> str:
        encode = self.encode
        return self.nested(value, (encode(key) + encode(item) for key, item in dict.items(value)), "d(")

    def instance(self, value: Any, fields: Sequence[_Field]) -> str:
        """Encodes an object like a dict of the fields that differ from their defaults."""
        return self.nested(value, self._fields(value, fields), "d(")

    def _fields(self, value: Any, fields: Sequence[_Field]) -> Iterable[str]:
        stored = _attribute(value, "__dict__") or {}
        first = self._first_defaults(type(value), fields)
        for field in fields:
            try:
                item = stored[field.name] if field.slot is None else field.slot.__get__(value)
            except KeyError, AttributeError:  # not set, or computed by a property
                continue
            if field.name == EXTRA_FIELDS:
                yield from (self.encode(name) + self.encode(extra) for name, extra in (item or {}).items())
                continue
            text = self.encode(item)
            is_default = _hash_of(text) == first[field.name] if field.name in first else text == field.default
            if not is_default:
                yield self.text(field.name) + text

    def _first_defaults(self, kind: type, fields: Sequence[_Field]) -> Mapping[str, str]:
        """The hash of each field's default, as the run saw it first. A field without one has a hash too, because it may
        gain one."""
        if self._remember is None:
            return {}
        if kind not in self._defaults:
            declared = (one for one in fields if one.name != EXTRA_FIELDS)
            hashes = {one.name: _hash_of(_argument(one.value, self._remember)) for one in declared}
            self._defaults[kind] = self._remember(f"class:{kind.__name__}", hashes)
        return self._defaults[kind]


def _hash_of(text: str) -> str:
    return hashlib.sha256(text.encode("utf-8", "surrogatepass")).hexdigest()[:16]


def _attribute(value: Any, name: str) -> Any:
    try:
        return object.__getattribute__(value, name)
    except AttributeError:
        return None


def _float(_: _Encoder, value: float) -> str:
    """Encodes a float. A whole number counts like the int, because JSON does not tell them apart."""
    return f"i{float.__trunc__(value):x};" if float.is_integer(value) else f"f{float.hex(value)};"


def _decimal(_: _Encoder, value: Decimal) -> str:
    """Encodes a decimal without trailing zeros, and independently of the thread's decimal context."""
    sign, digits, exponent = Decimal.as_tuple(value)
    text = "".join(map(str, digits))
    significant = text.rstrip("0")
    if isinstance(exponent, str):
        return f"m{sign}{exponent};"
    return f"m{sign}{significant}e{exponent + len(text) - len(significant)};" if significant else "m0;"


Encoding = Callable[[_Encoder, Any], str]

# A subclass takes the first row that fits.
_ENCODINGS: dict[Any, Encoding] = {
    enum.Enum: lambda encoder, value: encoder.encode(_attribute(value, "_value_")),
    type(None): lambda _, __: "n",
    bool: lambda _, value: "T" if value else "F",
    int: lambda _, value: f"i{int.__format__(value, 'x')};",
    float: _float,
    str: _Encoder.text,
    bytes: _Encoder.binary,
    bytearray: _Encoder.binary,
    dict: _Encoder.mapping,
    list: lambda encoder, value: encoder.sequence(value, list),
    tuple: lambda encoder, value: encoder.sequence(value, tuple),
    deque: lambda encoder, value: encoder.sequence(value, deque),
    set: lambda encoder, value: encoder.unordered(value, set),
    frozenset: lambda encoder, value: encoder.unordered(value, frozenset),
    range: lambda _, value: f"r{value.start:x},{value.stop:x},{value.step:x};",
    datetime.datetime: lambda encoder, value: encoder.text(datetime.datetime.isoformat(value)),
    datetime.date: lambda encoder, value: encoder.text(datetime.date.isoformat(value)),
    datetime.time: lambda encoder, value: encoder.text(datetime.time.isoformat(value)),
    datetime.timedelta: lambda _, value: f"t{datetime.timedelta.__floordiv__(value, datetime.timedelta.resolution)};",
    UUID: lambda encoder, value: encoder.text(UUID.__str__(value)),
    Decimal: _decimal,
}
_BUILTIN = {id(kind): encoding for kind, encoding in _ENCODINGS.items()}


def _opaque(_: _Encoder, __: Any) -> str:
    return _OPAQUE


def _encoding_of(kind: type) -> Encoding:
    try:
        return _find_encoding(kind)
    except RecursionError:
        raise
    except Exception:  # a metaclass can make a class unhashable
        return _opaque


@functools.lru_cache(maxsize=1024)
def _find_encoding(kind: Any) -> Encoding:
    if loads_lazily(kind):  # its fields depend on the steps that have run
        return _opaque
    defaults = None if issubclass(kind, enum.Enum) else defaults_of(kind)
    if defaults is None:
        return next((encoding for base, encoding in _ENCODINGS.items() if issubclass(kind, base)), _opaque)
    fields = []
    for name, default in defaults.items():
        slot = class_attribute(kind, name)
        fields.append(_Field(name, default, _argument(default), slot if type(slot) is MemberDescriptorType else None))
    return lambda encoder, value: encoder.instance(value, fields)


@dataclasses.dataclass(frozen=True)
class _Field:
    name: str
    value: Any
    """The field's default."""
    default: str
    """The encoded default. Without one it is that of an opaque object, so such objects are left out too."""
    slot: MemberDescriptorType | None
