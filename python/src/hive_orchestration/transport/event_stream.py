"""Server-sent events: their text form, and a connection that reads them and blocks meanwhile."""

from __future__ import annotations

import json
from typing import Dict, Iterator, List, Optional

from ..errors import UnavailableError, error_of
from ..messages.event_models import Event
from .http_connection import HttpConnection

SILENCE_SECONDS = 30.0
"""The node sends something every 10 s; after so long without a byte it is taken for lost."""


class EventParser:
    """Makes events of bytes as they come, however they are cut."""

    def __init__(self) -> None:
        self._rest = b""

    def feed(self, data: bytes) -> List[Event]:
        """The events that ``data`` completes; one without a type only moves the cursor. Raises the error with which the
        node ends the stream."""
        *blocks, self._rest = (self._rest + data).replace(b"\r\n", b"\n").split(b"\n\n")
        return [event for event in map(_event_of, blocks) if event is not None]


def _event_of(block: bytes) -> Optional[Event]:
    fields: Dict[str, str] = {}
    for line in block.decode().split("\n"):
        name, _, value = line.partition(":")  # a comment has no name
        value = value[1:] if value.startswith(" ") else value
        fields[name] = f"{fields[name]}\n{value}" if name in fields else value
    if "data" not in fields:
        return Event.of({"cursor": fields["id"]}) if "id" in fields else None
    content = json.loads(fields["data"])
    if fields.get("event") == "end":
        raise error_of(content)
    return Event.of({**content, "cursor": fields.get("id", "")})


class EventConnection:
    """A connection on which events arrive, for who blocks meanwhile. Its pieces raise OSError when it is lost."""

    def __init__(self, connection: HttpConnection, pieces: Iterator[bytes]) -> None:
        self._connection = connection
        self._pieces = pieces

    def read(self) -> Iterator[Event]:
        """Events as they come; who reads no further closes the connection. Raises UnavailableError at its end."""
        parser = EventParser()
        try:
            while True:
                try:
                    piece = next(self._pieces, b"")
                except OSError as failure:
                    raise UnavailableError(f"lost the event stream: {failure}") from None
                if not piece:
                    raise UnavailableError("the node closed the event stream")
                yield from parser.feed(piece)
        finally:
            self._connection.close()

    def interrupt(self) -> None:
        """Ends :meth:`read`, which another thread may be in."""
        self._connection.interrupt()
