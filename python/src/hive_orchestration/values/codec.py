"""Carries an argument or a result by its annotation. The wire form is plain JSON."""

import copy
import dataclasses
import json
import logging
from collections.abc import Callable
from contextlib import suppress
from functools import cached_property, lru_cache
from typing import Any

from ..base.framework import is_lazy_text
from ..errors import InvalidArgumentError
from .change_warnings import error_of, warn_once
from .comparison import Difference, Severity, differences, parts_of
from .dict_keys import has_scalar_keys, with_scalar_keys
from .references import Referable
from .step_refs import has_markers, steps_for_bytes
from .time_zones import with_datetimes, with_zones
from .value_types import is_binary, is_reshaped, is_typed, scalar_types
lazy from . import conversion  # it loads msgspec

_log = logging.getLogger("hive_orchestration")


class Codec:
    """Encodes and rebuilds the values of one annotation. Use :meth:`of`.

    Encoding also rebuilds the value as its receiver would, and reports each field that differs.
    """

    def __init__(self, hint: Any, field: str, *, is_checked: bool, is_strict: bool, function: str = "") -> None:
        self._hint = hint
        self._field = field
        self._is_checked = is_checked
        self._is_strict = is_strict
        self._function = function
        self._restores_keys = not is_checked and has_scalar_keys(hint)
        self._keeps_zones = False
        self.unchanged_types = scalar_types(hint)
        """A value of exactly such a type fits, and is its own JSON form."""
        self.is_binary = is_binary(hint)
        self.is_bytes = hint in (bytes, bytearray)
        self.empty_result = b"" if self.is_bytes and is_strict else None
        """What an item or a child without a result has returned. Only a strict function cannot have returned None."""

    @classmethod
    def of(cls, hint: Any, field: str, *, is_strict: bool, function: str = "") -> Codec | None:
        """The codec for an annotation, or None if its values travel unchecked and as they are.

        Warnings name the ``function`` that has the annotation.
        """
        is_checked = is_typed(hint) or (is_strict and hint is not Any)
        if is_checked or is_reshaped(hint) or has_scalar_keys(hint):
            return cls(hint, field, is_checked=is_checked, is_strict=is_strict, function=function)
        return None

    @cached_property
    def keeping_zones(self) -> Codec:
        """A codec like this one, which also writes the names of time zones."""
        codec = object.__new__(Codec)
        vars(codec).update(vars(self), _keeps_zones=True)
        return codec

    def encode(self, value: Any, *, may_have_steps: bool = False) -> Any:
        """The JSON form of an argument. Raises InvalidArgumentError if it does not fit, or would arrive as another
        type. A field that would arrive with another value logs a warning. A strict codec raises instead, unless the
        field's class only normalizes it.

        With ``may_have_steps``, a value that contains steps or templates is left for the worker to validate.
        """
        if not self._is_checked:
            return value
        data = self._to_plain(value)
        if may_have_steps and has_markers(data):
            self._compare_known_parts(value, data, "")
        else:
            found = self._changes(value, self.decode(self._to_plain(data)), self._round_trip)
            self._report(found, self._field, Severity.STRICT_TASK if self._is_strict else Severity.SUBMIT)
        return data

    def decode(self, data: Any) -> Any:
        """Rebuilds an argument. Raises InvalidArgumentError with the field that does not fit."""
        if type(data) in self.unchanged_types:
            return data
        if self._unsupported and not self._is_strict:
            return self._with_keys(data)
        try:
            return self._from_plain(data)
        except InvalidArgumentError:
            if self._is_checked:
                raise
            return self._with_keys(data)

    def encode_result(self, value: Any) -> Any:
        """The JSON form of a result. Only a strict codec raises for one that does not fit."""
        if self._is_strict:
            return self.encode(value)
        if not self._is_checked:
            return value
        data = self._to_plain(value)
        with suppress(Exception):  # The receiver warns about a result that does not fit.
            self._report(self._differences(value, self._from_plain(self._to_plain(data))), self._field, None)
        return data

    def received(self, value: Any) -> Any:
        """The value as its receiver would get it."""
        return self.decode(json.loads(json.dumps(self._to_plain(value))))

    def check(self, data: Any) -> None:
        """Raises InvalidArgumentError if the annotation is checked and supported, and refuses this JSON form."""
        if type(data) not in self.unchanged_types and self._is_checked and not self._unsupported:
            self._from_plain(data)

    def decode_result(self, data: Any) -> Any:
        """Rebuilds a result. Unless the codec is strict, one that does not fit stays plain JSON, with a warning."""
        if data is None and not self._is_strict and not self.is_binary:
            return None
        try:
            return self._from_plain(self.from_content(data))
        except InvalidArgumentError as failure:
            if self._is_strict:
                raise
            if self._is_checked:
                _log.warning("a result does not fit its annotation %s, and stays plain JSON: %s", self._hint, failure)
            return self._with_keys(data)

    def from_content(self, content: Any) -> Any:
        """Restores a whole payload or result that is bytes. The node returns those as text if they are UTF-8."""
        if content is None and self.is_bytes:  # The node does not store empty content.
            return b""
        return content.encode() if self.is_binary and isinstance(content, str) else content

    def steps_for_bytes(self, data: Any) -> set[str]:
        """The steps in an argument whose results must be bytes."""
        return set() if self._unsupported else set(steps_for_bytes(data, self._hint))

    def __reduce__(self) -> tuple[Any, ...]:
        return _unpickled, (self._hint, self._field, self._is_strict)

    def _with_keys(self, data: Any) -> Any:
        """For a plain JSON value that msgspec could not rebuild."""
        return with_scalar_keys(data, self._hint) if self._restores_keys else data

    def _differences(self, given: Any, rebuilt: Any) -> list[Difference]:
        """Pass a value that was rebuilt from a copy of the JSON: ``__post_init__`` may change its input in place."""
        found = differences(given, rebuilt, Any if self._unsupported else self._hint, self._to_plain)
        if found and not is_typed(self._hint):  # Only a strict codec gets here, and only types matter in plain JSON.
            return [one for one in found if one.field is not None or one.severity is Severity.SUBMIT]
        return found

    def _round_trip(self, value: Any) -> Any:
        return self._from_plain(self._to_plain(value))

    def _changes(self, given: Any, rebuilt: Any, rebuild: Callable[[Any], Any]) -> list[Difference]:
        """The differences, of which nobody rejects those that only normalize a value, as sorting does. Unlike adding
        tax, that changes nothing when ``rebuild`` repeats it."""
        found = self._differences(given, rebuilt)
        if not any(one.may_normalize for one in found):
            return found
        try:
            unsettled = [one.field for one in self._differences(rebuilt, rebuild(rebuilt))]
        except Exception:  # The class refuses its own output.
            return found
        for index, one in enumerate(found):
            if one.may_normalize and one.field not in unsettled:
                found[index] = one._replace(severity=Severity.NOBODY)
        return sorted(found, key=lambda one: -one.severity)

    def _report(self, found: list[Difference], field: str, rejected: Severity | None) -> None:
        """Raises for a difference that is at least as severe as ``rejected``, and otherwise warns."""
        worst = next(iter(found), None)
        if worst and rejected is not None and worst.severity >= rejected:
            raise error_of(worst, field, self._unsupported)
        for difference in found:
            warn_once(difference, field, self._function)

    def _compare_known_parts(self, value: Any, data: Any, path: str) -> None:
        """Compares a value that contains steps. If the steps make it invalid, compares the instances in it."""
        codec = codec_of_class(value.__class__, self._field) if path else self
        found: list[Difference] = []
        is_whole = False
        with suppress(Exception):
            if codec is not None:
                found, is_whole = codec._changes(value, codec._round_trip(data), codec._round_trip), True
        if not is_whole and hasattr(value, "__post_init__"):
            with suppress(Exception):
                found = self._changes(value, _initialized_again(value), _initialized_again)
        self._report(found, self._field + path, Severity.STRICT_TASK if self._is_strict else None)
        for step, part in () if is_whole else parts_of(value):
            self._compare_known_parts(part, part, path + step)

    @cached_property
    def _adapted(self) -> Any:
        return conversion.adapted(self._hint)

    @cached_property
    def _unsupported(self) -> str:
        """Why no value of this annotation can be rebuilt; empty if they can."""
        try:
            self._adapted  # noqa: B018
        except (TypeError, NameError) as failure:
            return f"the annotation {self._hint} is not supported: {failure}"
        return ""

    def _to_plain(self, value: Any) -> Any:
        data = conversion.to_plain(value, self._field)
        return with_zones(data, value) if self._keeps_zones else data

    def _from_plain(self, data: Any) -> Any:
        if self._unsupported:
            raise InvalidArgumentError(self._unsupported, field=self._field)
        try:
            return conversion.from_plain(data, self._adapted, self._field)
        except InvalidArgumentError:
            # Zones are read only now, because a text of their form may be meant as a string.
            if (zoned := with_datetimes(data, self._field)) == data:
                raise
        return conversion.from_plain(zoned, self._adapted, self._field)


def _initialized_again(value: Any) -> Any:
    again = copy.deepcopy(value)
    again.__post_init__()
    return again


@lru_cache(maxsize=1024)
def codec_of_class(kind: Any, field: str) -> Codec | None:
    """The codec for a value that has no annotation. None for a generic class, whose parameters are unknown."""
    return None if getattr(kind, "__parameters__", ()) else Codec.of(kind, field, is_strict=False)


def encode_by_class(value: Any, field: str) -> Any:
    """The JSON form of a value that has no annotation, such as a signal's."""
    if (codec := codec_of_class(value.__class__, field)) is not None:
        return codec.encode_result(value)
    codec = Codec.of(type(value), field, is_strict=False) if hasattr(value, "__parameters__") else None
    return value if codec is None or not codec._is_checked else codec._to_plain(value)


class MissingAnnotationError(TypeError):
    """A value needs a type annotation to be serialized."""


def plain(value: Any) -> Any:
    """The ``default`` of a JSON encoder for results without an annotation: a dataclass becomes a dict."""
    if isinstance(value, Referable):
        return value.reference()
    if is_lazy_text(value):
        return str(value)
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return dataclasses.asdict(value)
    raise MissingAnnotationError(
        f"a {type(value).__name__} is not JSON serializable; annotate the function's return type"
    )


def _unpickled(hint: Any, field: str, is_strict: bool) -> Codec | None:
    return Codec.of(hint, field, is_strict=is_strict)
