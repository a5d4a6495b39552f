"""Carries an argument or a result by its annotation. The wire form is plain JSON."""

from __future__ import annotations

import dataclasses
import logging
import os
from collections.abc import Iterator, Mapping
from functools import cached_property
from typing import Any, Optional

from ..errors import InvalidArgumentError
from .references import Referable
from .step_refs import has_markers
from .value_types import has_plain_alternative, is_binary, is_model, is_reshaped, is_typed

_log = logging.getLogger("hive_orchestration")

_PLAIN = (str, int, float, list, tuple, dict, type(None))


class Codec:
    """Encodes and rebuilds the values of one annotation. Use :meth:`of`."""

    def __init__(self, hint: Any, field: str, *, is_checked: bool, is_strict: bool) -> None:
        self._hint = hint
        self._field = field
        self._is_checked = is_checked
        self._is_strict = is_strict
        self.is_binary = is_binary(hint)

    @classmethod
    def of(cls, hint: Any, field: str, *, is_strict: bool) -> Optional[Codec]:
        """The codec for an annotation, or None if its values travel unchecked and as they are."""
        is_checked = is_typed(hint) or (is_strict and hint is not Any)
        if is_checked or is_reshaped(hint):
            return cls(hint, field, is_checked=is_checked, is_strict=is_strict)
        return None

    def encode(self, value: Any, *, may_have_steps: bool = False) -> Any:
        """The JSON form of an argument. Raises InvalidArgumentError unless a worker would rebuild the same value.

        With ``may_have_steps``, a value that contains steps or templates is left for the worker to check.
        """
        if not self._is_checked:
            return value
        data = self._to_plain(value)
        if may_have_steps and has_markers(data):
            return data
        change = next(_changes(value, self.decode(data), self._field, self._may_become_plain), None)
        if change:
            field, given, rebuilt = change
            raise InvalidArgumentError(
                f"this {type(given).__name__} would arrive as a different {type(rebuilt).__name__}",
                field=field,
                next_step=self._unsupported or "pass a value of exactly the annotated type, or change the annotation",
            )
        return data

    def decode(self, data: Any) -> Any:
        """Rebuilds an argument. Raises InvalidArgumentError with the field that does not fit."""
        if self._unsupported and not self._is_strict:
            return data
        try:
            return self._from_plain(data)
        except InvalidArgumentError:
            if self._is_checked:
                raise
            return data

    def encode_result(self, value: Any) -> Any:
        """The JSON form of a result. Only a strict task fails for one that does not fit: the work is already done."""
        if self._is_strict:
            return self.encode(value)
        return self._to_plain(value) if self._is_checked else value

    def decode_result(self, data: Any) -> Any:
        """Rebuilds a result. Unless the task is strict, one that does not fit stays plain JSON, with a warning."""
        if data is None and not self._is_strict and not self.is_binary:
            return None
        try:
            return self._from_plain(self.from_content(data))
        except InvalidArgumentError as failure:
            if self._is_strict:
                raise
            if self._is_checked:
                _log.warning("a result does not fit its annotation %s, and stays plain JSON: %s", self._hint, failure)
            return data

    def from_content(self, content: Any) -> Any:
        """Restores a whole payload or result that is bytes. The node returns those as text if they are UTF-8."""
        if content is None and self._hint in (bytes, bytearray):  # The node does not store empty content.
            return b""
        return content.encode() if self.is_binary and isinstance(content, str) else content

    def __reduce__(self) -> tuple[Any, ...]:
        return _unpickled, (self._hint, self._field, self._is_strict)

    @cached_property
    def _may_become_plain(self) -> bool:
        return has_plain_alternative(self._hint) and not self._unsupported

    @cached_property
    def _adapted(self) -> Any:
        from .conversion import adapted

        return adapted(self._hint)

    @cached_property
    def _unsupported(self) -> str:
        """Why no value of this annotation can be rebuilt; empty if they can."""
        try:
            self._adapted  # noqa: B018
        except (TypeError, NameError, ImportError) as failure:
            return f"the annotation {self._hint} is not supported: {failure}"
        return ""

    def _to_plain(self, value: Any) -> Any:
        try:
            from .conversion import to_plain
        except ImportError:  # msgspec does not exist for PyPy
            return value
        return to_plain(value, self._field)

    def _from_plain(self, data: Any) -> Any:
        if self._unsupported:
            raise InvalidArgumentError(self._unsupported, field=self._field)
        from .conversion import from_plain

        return from_plain(data, self._adapted, self._field)


class MissingAnnotationError(TypeError):
    """A value needs a type annotation to be serialized."""


def plain(value: Any) -> Any:
    """The ``default`` of a JSON encoder for results without an annotation: a dataclass becomes a dict."""
    if isinstance(value, Referable):
        return value.reference()
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return dataclasses.asdict(value)
    raise MissingAnnotationError(
        f"a {type(value).__name__} is not JSON serializable; annotate the function's return type"
    )


def _unpickled(hint: Any, field: str, is_strict: bool) -> Optional[Codec]:
    return Codec.of(hint, field, is_strict=is_strict)


def _changes(given: Any, rebuilt: Any, field: str, may_become_plain: bool) -> Iterator[tuple[str, Any, Any]]:
    """The parts of an argument that come back as something else, such as a subclass or a datetime under ``Any``."""
    is_other_type = type(given) is not type(rebuilt) and not _is_acceptable(given, rebuilt, may_become_plain)
    if is_other_type or (hasattr(given, "get_secret_value") and given != rebuilt):  # pydantic masks secrets
        yield field, given, rebuilt
    else:
        for (path, part), (_, new_part) in zip(_parts(given), _parts(rebuilt) if _is_aligned(given, rebuilt) else ()):
            yield from _changes(part, new_part, field + path, may_become_plain)


def _is_acceptable(given: Any, rebuilt: Any, may_become_plain: bool) -> bool:
    if isinstance(given, (bytes, bytearray)):  # As a string, they would be base64.
        return bool(given == rebuilt)
    if isinstance(given, _PLAIN) or (may_become_plain and isinstance(rebuilt, _PLAIN)):
        return True
    if isinstance(given, os.PathLike):
        return isinstance(rebuilt, (str, os.PathLike))
    return bool(given == rebuilt)  # a frozenset for a set


def _is_aligned(given: Any, rebuilt: Any) -> bool:
    """Whether the parts of the two values correspond in order."""
    return type(given) is type(rebuilt) or (isinstance(given, (list, tuple)) and isinstance(rebuilt, (list, tuple)))


def _parts(value: Any) -> Iterator[tuple[str, Any]]:
    if isinstance(value, (list, tuple)):
        yield from ((f"[{index}]", part) for index, part in enumerate(value))
    elif isinstance(value, Mapping):
        yield from ((f".{key}", value[key]) for key in sorted(value, key=str))
    elif dataclasses.is_dataclass(value):
        yield from ((f".{one.name}", getattr(value, one.name, None)) for one in dataclasses.fields(value))
    elif not isinstance(value, _PLAIN) and is_model(type(value)):
        yield from ((f".{name}", part) for name, part in value)
