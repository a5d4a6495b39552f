"""One kept-alive HTTP/1.1 connection that blocks.

A program that creates tasks one by one waits for each answer, so what a request costs here is what it waits. In one
run a request took 35 us of Python's time here, 150 in ``http.client`` and 290 in urllib3: they read five header lines
as if they were an e-mail's, and send header and body apart, so that the node wakes twice. Proxies are not heeded.
"""

from __future__ import annotations

import contextlib
import functools
import select
import socket
import ssl
import time
from typing import Dict, Iterator, Optional, Tuple, Union
from urllib.parse import urlsplit

from ..base.forks import no_fork, renew_in_children

_HEAD_BYTES_MAX = 64 * 1024
_CACHED_HEADS_MAX = 64
_RECEIVE_BYTES = 64 * 1024  # malloc keeps buffers of this size, and maps larger ones anew each time
_UNBLOCKED_BYTES_MAX = 8 * 1024  # sending more can block, and use up part of the time
_UNLESS_HUNG_UP = contextlib.suppress(BrokenPipeError, ConnectionResetError)
_PORTS = {"http": 80, "https": 443}

Headers = Dict[str, str]
"""By names in lower case."""


class HttpError(OSError):
    """The other side does not speak HTTP, or ended in the middle of an answer."""


class HttpConnection:
    """For one request after another, by one thread at a time. Everything here raises OSError when it fails."""

    _socket: socket.socket

    def __init__(self, url: str, tls: Optional[ssl.SSLContext], timeout: float) -> None:
        """Connects to the host of ``url`` within ``timeout`` seconds."""
        address = urlsplit(url)
        host = address.hostname or ""
        self._received = b""
        self._is_kept = True
        self._has_waited = False
        self._ends_at: Optional[float] = None
        self._connect(host, address.port or _PORTS[address.scheme], timeout)
        try:
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if tls is not None and address.scheme == "https":
                with no_fork:
                    self._socket = tls.wrap_socket(self._socket, server_hostname=host, do_handshake_on_connect=False)
                self._socket.do_handshake()
        except OSError:
            self.close()
            raise

    def _connect(self, host: str, port: int, timeout: float) -> None:
        """As ``socket.create_connection``, but :meth:`renew` knows the socket from its creation."""
        addresses = socket.getaddrinfo(host, port, 0, socket.SOCK_STREAM)
        for number, (family, kind, protocol, _, address) in enumerate(addresses, 1):
            try:
                with contextlib.ExitStack() as on_failure:
                    with no_fork:
                        self._socket = socket.socket(family, kind, protocol)
                        renew_in_children(self)
                    on_failure.callback(self.close)
                    self._socket.settimeout(timeout)
                    self._socket.connect(address)
                    on_failure.pop_all()
                    return
            except OSError:
                if number == len(addresses):
                    raise
        raise OSError(f"{host} has no address")

    def renew(self) -> None:
        """In a forked process: close this copy of the socket, or the node would not notice when the parent dies."""
        self._is_kept = False
        self._socket.close()

    def is_usable(self) -> bool:
        """Whether another request may be sent: the other side keeps the connection and has said nothing since."""
        return self._is_kept and not self._received and not self.is_readable(0.0)

    def is_readable(self, seconds: float) -> bool:
        """Whether something arrives within so many seconds."""
        if not hasattr(select, "poll"):  # Windows
            return bool(select.select([self._socket], [], [], seconds)[0])
        poll = select.poll()
        poll.register(self._socket, select.POLLIN)
        return bool(poll.poll(seconds * 1000))

    def send_ahead(self, request: bytes) -> None:
        """Sends a small request now. An :meth:`exchange` of no bytes then reads the answer."""
        self._socket.sendall(request)

    def exchange(self, request: bytes, timeout: float, *, is_total: bool = True) -> Tuple[int, Headers, bytes]:
        """Sends a request, head and body, and returns status, headers and body of the answer, within ``timeout``
        seconds. Without ``is_total``, each part of the answer has that time."""
        self._ends_at = time.monotonic() + timeout if is_total else None
        status, headers = self.begin(request, timeout)
        body = b"".join(self.read_body(status, headers))
        self._ends_at = None
        return status, headers, body

    def begin(self, request: bytes, silence: float) -> Tuple[int, Headers]:
        """The same up to the headers; :meth:`read_body` must follow. ``silence``: seconds without a byte after which it
        fails."""
        if self._socket.gettimeout() != silence:  # setting it is a system call, after which other threads may go first
            self._socket.settimeout(silence)
        self._has_waited = len(request) > _UNBLOCKED_BYTES_MAX
        with _UNLESS_HUNG_UP:
            self._socket.sendall(request)  # who refuses a large body may say so and hang up before it has all
        status = 0
        while status < 200:  # 100 Continue and the like come before the answer
            status, headers, self._is_kept = _parse_head(self._receive_until(b"\r\n\r\n", _HEAD_BYTES_MAX))
        return status, headers.copy()

    def read_body(self, status: int, headers: Headers) -> Iterator[bytes]:
        """The body, piece by piece as it comes."""
        length = headers.get("content-length")
        if status == 204:
            return
        if headers.get("transfer-encoding", "").lower() == "chunked":
            while size := _number(self._receive_until(b"\r\n", _HEAD_BYTES_MAX).partition(b";")[0], 16):
                yield from self._receive_exactly(size)
                self._receive_until(b"\r\n", _HEAD_BYTES_MAX)
            while self._receive_until(b"\r\n", _HEAD_BYTES_MAX):
                pass  # trailers
        elif length is not None:
            yield from self._receive_exactly(_number(length, 10))
        else:
            self._is_kept = False
            while self._received or self._receive():
                piece, self._received = self._received, b""
                yield piece

    def interrupt(self) -> None:
        """Ends whatever another thread waits for here."""
        with contextlib.suppress(OSError):  # it may have ended already
            socket.socket.shutdown(self._socket, socket.SHUT_RDWR)  # SSLSocket's own would turn TLS off first

    def close(self) -> None:
        """Ends the connection."""
        with no_fork:
            self._socket.close()

    def _receive(self) -> bool:
        """Waits for more; False: the other side has closed the connection."""
        if self._ends_at is not None and self._has_waited:
            self._socket.settimeout(max(self._ends_at - time.monotonic(), 0.001))
        self._has_waited = True
        data = self._socket.recv(_RECEIVE_BYTES)
        self._received += data
        return bool(data)

    def _receive_more(self) -> None:
        if not self._receive():
            raise HttpError("the server closed the connection")

    def _receive_until(self, end: bytes, most: int) -> bytes:
        """What comes before ``end``, which is taken too."""
        while (place := self._received.find(end)) < 0:
            if len(self._received) > most:
                raise HttpError("a response line or header is too long")
            self._receive_more()
        found = self._received[:place]
        self._received = self._received[place + len(end) :]
        return found

    def _receive_exactly(self, size: int) -> Iterator[bytes]:
        while size:
            if not self._received:
                self._receive_more()
            piece, self._received = self._received[:size], self._received[size:]
            size -= len(piece)
            yield piece


@functools.lru_cache(maxsize=_CACHED_HEADS_MAX)
def _parse_head(head: bytes) -> Tuple[int, Headers, bool]:
    """The status, the headers, and whether the connection stays open. A node's heads differ in little but a length."""
    lines = head.decode("latin-1").split("\r\n")
    version, _, rest = lines[0].partition(" ")
    if not version.startswith("HTTP/1.") or not rest[:3].isdigit():
        raise HttpError(f"not an HTTP response: {lines[0][:80]!r}")
    headers = {}
    for line in lines[1:]:
        name, _, value = line.partition(":")
        headers[name.lower()] = value.strip()
    return int(rest[:3]), headers, version == "HTTP/1.1" and headers.get("connection", "").lower() != "close"


def _number(text: Union[str, bytes], base: int) -> int:
    try:
        return int(text, base)
    except ValueError:
        raise HttpError(f"invalid length: {text[:80]!r}") from None
