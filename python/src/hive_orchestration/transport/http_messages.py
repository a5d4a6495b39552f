"""Writes HTTP/1.1 requests and parses responses, for blocking and asynchronous connections. Does no I/O."""

import functools
import zlib
from collections.abc import Generator, Mapping
from contextlib import suppress
from urllib.parse import urlsplit

from ..messages.exchange import CALL_ID_HEADER, Request
from .credentials import Credentials

RECEIVE_BYTES = 64 * 1024  # malloc keeps buffers of this size, and maps larger ones anew each time
PORTS = {"http": 80, "https": 443}
IDLE_SECONDS_MAX = 15.0  # a firewall may silently forget an idle connection

_HEAD_BYTES_MAX = 64 * 1024
_GZIP_OR_DEFLATE = 32 + zlib.MAX_WBITS
_CACHED_HEADS_MAX = 256
_CACHED_URLS_MAX = 16

Headers = Mapping[str, str]
"""By names in lower case. ``set-cookie`` has a line for each cookie."""


class HttpError(OSError):
    """The other side does not speak HTTP, or ended in the middle of an answer."""


def request_text(url: str, request: Request, credentials: Credentials, more_headers: str = "") -> bytes:
    """Head and body as one, so that they travel together."""
    body = request.body or b""
    if request.call_id:
        more_headers += f"{CALL_ID_HEADER}: {request.call_id}\r\n"
    prefix, header_lines = _fixed_parts(url, credentials)
    head = (
        f"{request.method} {prefix}{request.path} HTTP/1.1\r\n"
        f"{header_lines}{more_headers}content-length: {len(body)}\r\n\r\n"
    )
    return head.encode() + body


@functools.lru_cache(maxsize=_CACHED_URLS_MAX)
def _fixed_parts(url: str, credentials: Credentials) -> tuple[str, str]:
    """The path prefix and the header lines of every request."""
    address = urlsplit(url)
    return address.path, f"host: {address.netloc.rpartition('@')[2]}\r\n{credentials.header_lines}"


class ResponseParser:
    """Parses one response from bytes as they come, however they are cut."""

    def __init__(self) -> None:
        self.status = 0
        """0 until the head is complete."""
        self.headers: Headers = {}
        self.is_complete = False
        self.keeps_connection = False
        """Whether the response is complete, and another request may follow it."""
        self._pieces: list[bytes] = []
        self._unread = b""
        self._ends_with_connection = False
        self._parsing = self._parse()

    def feed(self, data: bytes) -> None:
        """Takes the next bytes; empty ones mean that the other side has closed the connection. Raises HttpError."""
        if data:
            self._unread += data
            next(self._parsing, None)
            if not self.status and not b"HTTP/".startswith(self._unread[:5]):  # its head may never end
                raise HttpError(f"not an HTTP response: {self._unread[:80].decode('latin-1')!r}")
        elif self._ends_with_connection:
            self.is_complete = True
        else:
            raise HttpError("the server closed the connection")

    def take_body(self) -> bytes:
        """The part of the body that has come since the last call."""
        body = b"".join(self._pieces)
        self._pieces.clear()
        return body

    def whole(self) -> tuple[int, Headers, bytes]:
        """The status, headers and body of a complete response. A proxy may have compressed the body unasked."""
        body = self.take_body()
        if "content-encoding" in self.headers:
            with suppress(zlib.error):  # the status still counts, and Reply.json explains the rest
                body = zlib.decompress(body, _GZIP_OR_DEFLATE)
        return self.status, self.headers, body

    def _parse(self) -> Generator[None]:
        """Yields whenever it needs more bytes."""
        status = 0
        while status < 200:  # 100 Continue and the like come before the response
            status, headers, is_kept = _parse_head((yield from self._read_until(b"\r\n\r\n")))
        self.status, self.headers = status, headers
        if status in (204, 304):
            pass
        elif headers.get("transfer-encoding", "").lower() == "chunked":
            yield from self._read_chunks()
        elif "content-length" in headers:
            yield from self._read_body(_length(headers["content-length"], 10))
        else:
            self._ends_with_connection = True
            while True:
                yield from self._read_body(RECEIVE_BYTES)
        self.is_complete = True
        self.keeps_connection = is_kept and not self._unread

    def _read_chunks(self) -> Generator[None]:
        while size := _length((yield from self._read_until(b"\r\n")).partition(b";")[0], 16):
            yield from self._read_body(size)
            yield from self._read_until(b"\r\n")
        while (yield from self._read_until(b"\r\n")):
            pass  # trailers

    def _read_until(self, end: bytes) -> Generator[None, None, bytes]:
        """The bytes before ``end``, which is consumed too."""
        while end not in self._unread:
            if len(self._unread) > _HEAD_BYTES_MAX:
                raise HttpError("a response line or header is too long")
            yield
        found, _, self._unread = self._unread.partition(end)
        return found

    def _read_body(self, size: int) -> Generator[None]:
        while size:
            if not self._unread:
                yield
            piece, self._unread = self._unread[:size], self._unread[size:]
            size -= len(piece)
            self._pieces.append(piece)


@functools.lru_cache(maxsize=_CACHED_HEADS_MAX)
def _parse_head(head: bytes) -> tuple[int, Headers, bool]:
    """The status, the headers, and whether the connection stays open. A node's heads differ in little but a length."""
    lines = head.decode("latin-1").split("\r\n")
    version, _, rest = lines[0].partition(" ")
    if not version.startswith("HTTP/1.") or not rest[:3].isdecimal():
        raise HttpError(f"not an HTTP response: {lines[0][:80]!r}")
    headers: dict[str, str] = {}
    for line in lines[1:]:
        name, _, value = line.partition(":")
        name, value = name.lower(), value.strip()
        headers[name] = f"{headers[name]}\n{value}" if name == "set-cookie" and name in headers else value
    return int(rest[:3]), headers, version == "HTTP/1.1" and headers.get("connection", "").lower() != "close"


def _length(text: str | bytes, base: int) -> int:
    try:
        length = int(text, base)
    except ValueError:
        length = -1
    if length < 0:
        raise HttpError(f"invalid length: {text[:80]!r}")
    return length
