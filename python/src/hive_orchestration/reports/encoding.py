"""The reports that a worker sends. Each is built as a value, and encoded once when it is complete."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ..messages.exchange import json_encoder
from ..values.codec import plain

_LOG_PIECE_MAX = 48 * 1024

_encode = json_encoder(plain)


def name_of(attempt: Mapping[str, Any]) -> str:
    """Task and attempt as they stand in reports, and in the list of what a worker holds."""
    return f'"task_id":"{attempt["task_id"]}","attempt":{attempt["attempt"]}'


def to_json(value: Any) -> bytes:
    """Encodes a value, and uploads its files. Raises TypeError, ValueError or RecursionError unless it is JSON."""
    return _encode(value).encode()


def log_pieces(text: str) -> list[str]:
    """Splits a text so that each piece fits a log report."""
    size = _LOG_PIECE_MAX if text.isascii() else _LOG_PIECE_MAX // 4
    return [text[start : start + size] for start in range(0, len(text), size)]


@dataclass
class Report:
    """A TaskReport without the name of its attempt."""

    kind: str
    body: Mapping[str, Any]
    result: bytes = b""
    """The body's member of that name, as JSON. It is encoded when the function returns, because that can fail the task,
    and because the function's threads could still change the value."""
    journal: Mapping[str, Any] | None = None
    """The JournalNote of a durable function."""
    usage: dict[str, int] | None = None
    """The ResourceUsage of the attempt."""
    source_hash: str = ""
    """The hash of the function that has run, if the task's cache policy has one."""
    records: Sequence[bytes] = ()
    """Encoded reports to send right before this suspension."""

    def replace(self, **fields: Any) -> Report:
        """A copy with other values in these fields."""
        return Report(**{**vars(self), **fields})

    def encode(self, name: str, ran_ms: int = 0) -> bytes:
        """The JSON of this report for the attempt ``name``, with its run time if given. Raises as :func:`to_json`."""
        if not self.result:
            body = to_json(self.body) if self.body else b"{}"
        elif self.body:
            body = b'{"result":%b%b}' % (self.result, _more_members(self.body))
        else:
            body = b'{"result":%b}' % self.result
        more = _more_members({"journal": self.journal, "usage": self.usage}) if self.journal or self.usage else b""
        if self.source_hash:
            more += _more_members({"source_hash": self.source_hash})
        if ran_ms:
            more += b',"ran_ms":%d' % ran_ms
        return b'{%b,"%b":%b%b}' % (name.encode(), self.kind.encode(), body, more)

    def pack(self) -> tuple[Any, ...]:
        """The report in the types that ``marshal`` takes. These exclude subclasses of str, such as enums."""
        texts = to_json([self.body, self.journal]) if self.body or self.journal else b""
        return self.kind, self.result, self.usage, self.source_hash, texts

    @classmethod
    def unpack(cls, packed: tuple[Any, ...]) -> Report:
        """The reverse of :meth:`pack`."""
        kind, result, usage, source_hash, texts = packed
        body, journal = json.loads(texts) if texts else ({}, None)
        return cls(kind, body, result, journal, usage, source_hash)


def encode_record(name: str, record: bytes, note: Mapping[str, Any] | None, source_hash: str) -> bytes:
    """The JSON of a report ``record`` whose body is already encoded."""
    more = _more_members({"journal": note, "source_hash": source_hash or None}) if note or source_hash else b""
    return b'{%b,"record":%b%b}' % (name.encode(), record, more)


def _more_members(members: Mapping[str, Any]) -> bytes:
    """The members that have a value, each with the comma before it."""
    return b"".join(b',"%b":%b' % (name.encode(), to_json(one)) for name, one in members.items() if one is not None)
