"""The arguments of a step, as the journal stores them for people to read: small, plain, and without secrets."""

from __future__ import annotations

import datetime
import enum
import functools
import inspect
import itertools
import math
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from decimal import Decimal
from typing import Any
from uuid import UUID

from ...reports.encoding import to_json
from ...reports.failures import sendable
from ...values.class_fields import declaration_of, fields_of, loads_lazily
from ...values.hints import signature_of

BYTES_MAX = 1024
_PASSES = ((BYTES_MAX, BYTES_MAX, 8), (200, 20, 4), (40, 8, 3), (20, 3, 1))
"""The most characters of a text, members of a container, and levels. Arguments that do not fit get the next pass."""
_LABEL_MAX = 100
_MASK, _MORE = "***", "..."
_SECRET = re.compile(
    r"((?<![a-z])(api|access|private|secret)?key|token|secret|passw(or)?d|passphrase|pwd|credential|cookie"
    r"|authorization)s?(?![a-z])"
)
_WORD_START = re.compile(r"(?<=[a-z])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z]{2})")
_AS_TEXT = (datetime.datetime, datetime.date, datetime.time, datetime.timedelta, Decimal, UUID)
_POSITIONAL = (inspect.Parameter.POSITIONAL_ONLY, inspect.Parameter.POSITIONAL_OR_KEYWORD)


def shown_arguments(function: Callable[..., Any], args: Sequence[Any], kwargs: Mapping[str, Any]) -> Any:
    """A JSON object of at most :data:`BYTES_MAX`, by the names of the parameters. None without arguments, or if they
    cannot be read. The time that it takes does not depend on their size.

    Only its name shows that a value is no secret. So positional arguments are masked if they have no parameter of their
    own, or follow a function, which may receive them under other names."""
    if not (args or kwargs):
        return None
    try:
        names, rest = _parameters_of(function)
        # A decorator that adds an argument shifts the names.
        is_hidden = _is_wrapped(function) and any(map(_is_secret, (*names, rest)))
        named = {}
        for name, value in zip(names, args, strict=False):
            named[name] = _MASK if is_hidden else value
            is_hidden = is_hidden or callable(value)
        named.update({rest: _MASK} if len(args) > len(names) else {}, **kwargs)
        for limits in _PASSES:
            try:
                shown = _Copier(*limits).members(named.items(), len(named), 0)
            except _TooLargeError:
                continue
            if len(to_json(shown)) <= BYTES_MAX:
                return shown
    except Exception:  # such as a dict that another thread changes
        return None
    return {_MORE: _MORE}


def _is_wrapped(function: Any) -> bool:
    if hasattr(function, "__wrapped__") or hasattr(type(function).__call__, "__wrapped__"):
        return True
    return isinstance(function, functools.partial) and _is_wrapped(function.func)


def _parameters_of(function: Callable[..., Any]) -> tuple[Sequence[str], str]:
    """The names of the positional parameters, and the name for further arguments."""
    plain = inspect.unwrap(function)
    if inspect.isfunction(inner := getattr(plain, "__func__", plain)) and not hasattr(inner, "__wrapped__"):
        code = inner.__code__  # a signature takes much longer to make
        names, has_rest = code.co_varnames, code.co_flags & inspect.CO_VARARGS
        first = inspect.ismethod(function) or inspect.ismethod(plain)
        rest = names[code.co_argcount + code.co_kwonlyargcount] if has_rest else "args"
        return names[first : code.co_argcount], rest
    try:
        parameters = signature_of(function).parameters.values()
    except TypeError, ValueError:  # many built-in functions have no signature
        return (), "args"
    rest = next((one.name for one in parameters if one.kind is one.VAR_POSITIONAL), "args")
    return [one.name for one in parameters if one.kind in _POSITIONAL], rest


@functools.lru_cache(maxsize=1024)
def _is_secret(name: str) -> bool:
    return _SECRET.search(_WORD_START.sub("_", name).lower()) is not None


def _labels_secret(value: Any) -> bool:
    """Whether the value is one word that names a secret, as in a header's pair. The next value is then that secret."""
    label = value.value if issubclass(type(value), enum.Enum) else value
    return issubclass(type(label), (str, bytes)) and " " not in (text := repr(label[:_LABEL_MAX])) and _is_secret(text)


class _TooLargeError(Exception):
    """The copy would exceed :data:`BYTES_MAX`."""


class _Copier:
    """One pass over the arguments. It goes by exact types, because ``isinstance`` would evaluate a lazy proxy, and a
    subclass of ``str`` may be a secret."""

    def __init__(self, characters_max: int, members_max: int, depth_max: int) -> None:
        self._characters_max, self._members_max, self._depth_max = characters_max, members_max, depth_max
        self._bytes_left = BYTES_MAX

    def members(self, items: Iterable[tuple[Any, Any]], count: int, depth: int) -> dict[str, Any]:
        """Copies the first of ``count`` named values."""
        limit = self._members_max if depth else count
        shown, previous = {}, None
        for key, value in itertools.islice(items, limit):
            name = str(self._copy(key, self._depth_max))
            is_secret = _is_secret(key[:BYTES_MAX] if type(key) is str else name) or _labels_secret(previous)
            # The name of a key of another class is unknown, and so is whether its value is a secret.
            shown[name] = _MASK if is_secret or name.startswith("<") else self._copy(value, depth)
            previous = value
        return shown if count <= limit else {**shown, _MORE: f"{count - limit} more"}

    def _copy(self, value: Any, depth: int) -> Any:
        kind = type(value)
        self._spend(2)
        if kind is str or kind in _AS_TEXT:
            return self._text(str(value))
        if value is None or kind is bool or (kind is int and value.bit_length() <= 64):
            return value
        if kind is float:
            return value if math.isfinite(value) else str(value)
        if issubclass(kind, enum.Enum):
            return self._copy(value.value, depth)
        if depth < self._depth_max and (container := self._container(value, depth + 1)) is not None:
            return container
        return self._text(f"<{kind.__name__}>")

    def _container(self, value: Any, depth: int) -> Any:
        kind = type(value)
        if kind is dict:
            return self.members(value.items(), len(value), depth)
        if kind in (list, tuple, set, frozenset):
            more = len(value) - self._members_max
            pairs = zip(itertools.chain([None], value), itertools.islice(value, self._members_max), strict=False)
            shown = [self._copy(_MASK if _labels_secret(previous) else one, depth) for previous, one in pairs]
            return [*shown, f"{_MORE} {more} more"] if more > 0 else shown
        if (fields := fields_of(kind)) is None or loads_lazily(kind) or hasattr(kind, "get_secret_value"):
            return None
        public = (name for name, field in fields.items() if not field.is_private)
        names = [name for name in public if getattr(declaration_of(kind, name), "repr", True)]
        return self.members(((name, getattr(value, name, None)) for name in names), len(names), depth)

    def _text(self, text: str) -> str:
        if len(text) > self._characters_max:
            text = text[: self._characters_max] + _MORE
        self._spend(len(text))
        return sendable(text)

    def _spend(self, size: int) -> None:
        self._bytes_left -= size
        if self._bytes_left < 0:
            raise _TooLargeError
