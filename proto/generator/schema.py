"""Reads the fields of the schema and their options. It needs protoc, but no Python package, so any build can run it."""

from __future__ import annotations

import subprocess
import tempfile
from collections import defaultdict
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any, NamedTuple

PROTO = Path(__file__).resolve().parents[1]
_KINDS = {9: "string", 11: "message", 12: "bytes", 14: "enum"}
_REPEATED = 3
# The numbers of the options in common.proto.
_SINCE, _ROLE = 50119, 50121


class Field(NamedTuple):
    """A field with its options. Types are named without their package, as in JournalRecord.Step."""

    message: str
    name: str
    number: int
    kind: str  # one of _KINDS, or "number"
    type: str  # of a message or enum; otherwise empty
    is_repeated: bool
    has_presence: bool
    since: int  # 0 if the field lacks the option
    role: str  # empty if the field lacks the option


def _decode(data: bytes) -> defaultdict[int, list[Any]]:
    """The values of a serialized message by field number. Descriptors hold only varints and byte strings."""
    values: defaultdict[int, list[Any]] = defaultdict(list)
    at = 0

    def varint() -> int:
        nonlocal at
        start = at
        while data[at] & 0x80:
            at += 1
        at += 1
        return sum((byte & 0x7F) << 7 * place for place, byte in enumerate(data[start:at]))

    while at < len(data):
        tag, value = varint(), varint()
        is_sized = tag & 7 == 2
        values[tag >> 3].append(data[at : at + value] if is_sized else value)
        at += value if is_sized else 0
    return values


def _text(values: list[bytes]) -> str:
    return b"".join(values).decode().removeprefix(".hive.v1.")


class Schema:
    """The package hive.v1. The numbers in this class are those of google/protobuf/descriptor.proto."""

    def __init__(self, protoc: str = "protoc") -> None:
        self.files = sorted(str(path.relative_to(PROTO)) for path in PROTO.glob("hive/v1/**/*.proto"))
        self.value_levels: dict[str, dict[int, int]] = {}  # by enum and number: the option `value_since`
        self._value_names: dict[str, dict[int, str]] = {}
        self._descriptors: dict[str, list[bytes]] = {}
        with tempfile.NamedTemporaryFile() as descriptors:
            subprocess.run([protoc, "-I.", f"-o{descriptors.name}", *self.files], cwd=PROTO, check=True)
            for file in map(_decode, _decode(descriptors.read())[1]):
                self._add_types("", messages=file[4], enums=file[5])
        self.messages = {name: [self._field(name, one) for one in all_] for name, all_ in self._descriptors.items()}

    def _add_types(self, scope: str, messages: list[bytes], enums: list[bytes]) -> None:
        for message in map(_decode, messages):
            self._descriptors[scope + _text(message[1])] = message[2]
            self._add_types(f"{scope}{_text(message[1])}.", messages=message[3], enums=message[4])
        for enum in map(_decode, enums):
            values = {sum(value[2]): value for value in map(_decode, enum[2])}
            levels = {number: sum(_decode(b"".join(value[3]))[_SINCE]) for number, value in values.items()}
            self._value_names[scope + _text(enum[1])] = {number: _text(value[1]) for number, value in values.items()}
            self.value_levels[scope + _text(enum[1])] = {number: level for number, level in levels.items() if level}

    def _field(self, message: str, descriptor: bytes) -> Field:
        field = _decode(descriptor)
        options = _decode(b"".join(field[8]))
        kind, is_repeated = _KINDS.get(field[5][0], "number"), field[4] == [_REPEATED]
        return Field(
            message=message,
            name=_text(field[1]),
            number=field[3][0],
            kind=kind,
            type=_text(field[6]),
            is_repeated=is_repeated,
            has_presence=not is_repeated and (kind == "message" or bool(field[9])),
            since=sum(options[_SINCE]),
            role=self._value_names["FieldFacts.Role"][sum(options[_ROLE])] if any(options[_ROLE]) else "",
        )

    def fields(self, messages: Iterable[str] | None = None) -> list[Field]:
        """The fields of these messages and of all messages within them. By default, all fields."""
        names = list(self.messages if messages is None else messages)
        for name in names:
            inner = dict.fromkeys(field.type for field in self.messages[name] if field.type in self.messages)
            names += [one for one in inner if one not in names]
        return [field for name in names for field in self.messages[name]]

    def holders(self, is_wanted: Callable[[Field], object]) -> set[str]:
        """The messages that have a wanted field, at any depth."""
        fields = self.fields()
        found = {field.message for field in fields if is_wanted(field)}
        while more := {field.message for field in fields if field.type in found} - found:
            found |= more
        return found
