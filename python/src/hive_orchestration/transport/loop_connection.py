"""One kept-alive HTTP/1.1 connection on an event loop.

A general HTTP client takes more CPU time for a small request than all the rest of a submit.
"""

import asyncio
import contextvars
import ipaddress
import socket
import ssl
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, cast
from urllib.parse import urlsplit

from .http_messages import IDLE_SECONDS_MAX, PORTS, RECEIVE_BYTES, Headers, HttpError, ResponseParser

_NEXT_ADDRESS_SECONDS = 0.25  # as in RFC 8305


class LoopConnection(asyncio.BufferedProtocol):
    """For one request after another. Made by :func:`connect`."""

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._transport: asyncio.Transport | None = None
        self._buffer = memoryview(bytearray(RECEIVE_BYTES))
        self._pending: tuple[ResponseParser, asyncio.Future[None]] | None = None
        self._usable_until = 0.0

    def is_usable(self) -> bool:
        """Whether another request may be sent."""
        is_open = self._transport is not None and not self._transport.is_closing()
        return is_open and self._loop.time() < self._usable_until

    async def exchange(self, request: bytes, timeout: float) -> tuple[int, Headers, bytes]:
        """Sends a request, and returns the response's status, headers and body.

        Raises OSError, or ``asyncio.TimeoutError`` after ``timeout`` seconds. That or a cancel closes the connection.
        """
        if self._transport is None or self._transport.is_closing():
            raise HttpError("the server closed the connection")
        self._transport.write(request)  # first, so that the node works during the rest
        response, ended = self._pending = ResponseParser(), self._loop.create_future()
        timer = self._loop.call_later(timeout, self._end, asyncio.TimeoutError)
        try:
            await ended
        except BaseException:
            self.close()
            raise
        finally:
            timer.cancel()
        if not response.keeps_connection:
            self.close()
        self._usable_until = self._loop.time() + IDLE_SECONDS_MAX
        return response.whole()

    def begin_stream(self, request: bytes, silence: float) -> tuple[ResponseParser, Callable[[], Awaitable[None]]]:
        """Sends the connection's last request. Returns its response, and the function that waits for more of that.

        Both raise OSError, which is a TimeoutError after ``silence`` seconds without a byte."""
        if self._transport is None:
            raise HttpError("the server closed the connection")
        response, reader = ResponseParser(), asyncio.StreamReader()  # it stops reading for a slow consumer
        protocol = asyncio.StreamReaderProtocol(reader)
        self._transport.set_protocol(protocol)
        protocol.connection_made(self._transport)
        self._transport.write(request)

        async def receive() -> None:
            async with asyncio.timeout(silence):
                response.feed(await reader.read(RECEIVE_BYTES))

        return response, receive

    def close(self) -> None:
        """Ends the connection, and drops what it has not sent yet."""
        transport, self._transport = self._transport, None
        if transport is not None and not self._loop.is_closed():
            transport.abort()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)

    def get_buffer(self, _size_hint: int) -> memoryview:
        return self._buffer

    def buffer_updated(self, size: int) -> None:
        self._feed(self._buffer[:size].tobytes())

    def connection_lost(self, failure: Exception | None) -> None:
        self._transport = None
        if failure is None:
            self._feed(b"")
        else:
            self._end(HttpError(str(failure) or type(failure).__name__))

    def _feed(self, data: bytes) -> None:
        if self._pending is None:  # these bytes would pass for the next request's response
            self.close()
            return
        response = self._pending[0]
        try:
            response.feed(data)
        except HttpError as failure:
            self._end(failure)
        if response.is_complete:
            self._end(None)

    def _end(self, failure: Exception | type[Exception] | None) -> None:
        pending, self._pending = self._pending, None
        if pending is None or pending[1].done():
            return
        if failure is None:
            pending[1].set_result(None)
        else:
            pending[1].set_exception(failure)


async def connect(url: str, tls: ssl.SSLContext | None, timeout: float) -> LoopConnection:
    """A new connection to ``url``. Raises OSError, or ``asyncio.TimeoutError`` after ``timeout`` seconds."""
    attempt = _start(_connect_to_any(url, tls))
    try:
        await asyncio.wait([attempt], timeout=timeout)
    except BaseException:
        _abandon(attempt)
        raise
    if not attempt.done():
        _abandon(attempt)
        raise TimeoutError
    return attempt.result()


async def _connect_to_any(url: str, tls: ssl.SSLContext | None) -> LoopConnection:
    """A silent address of the host delays the next one only briefly. uvloop lacks asyncio's option for this."""
    try:
        parts = urlsplit(url)
        host, port = parts.hostname or "", parts.port or PORTS[parts.scheme]
        addresses = await _addresses_of(host, port)
    except ValueError as failure:
        raise HttpError(f"invalid address: {failure}") from None
    options: dict[str, Any] = {"ssl": tls, "server_hostname": host.rstrip(".")} if parts.scheme == "https" else {}

    async def connect_to(address: str) -> LoopConnection:
        return (await asyncio.get_running_loop().create_connection(LoopConnection, address, port, **options))[1]

    attempts: set[asyncio.Task[LoopConnection]] = set()
    last_failure = OSError(f"{host} has no address")
    try:
        while addresses or attempts:
            if addresses:
                attempts.add(_start(connect_to(addresses.pop(0))))
            done, _ = await asyncio.wait(attempts, timeout=_NEXT_ADDRESS_SECONDS, return_when=asyncio.FIRST_COMPLETED)
            for attempt in done:
                attempts.remove(attempt)
                try:
                    return attempt.result()
                except OSError as failure:
                    if not isinstance(last_failure, ssl.CertificateError):  # that says more than a closed port
                        last_failure = failure
        # The system's timeout would pass for the caller's, after which nothing is sent again.
        raise HttpError(str(last_failure)) if isinstance(last_failure, TimeoutError) else last_failure
    finally:
        for attempt in attempts:
            _abandon(attempt)


async def _addresses_of(host: str, port: int) -> list[str]:
    try:
        return [str(ipaddress.ip_address(host))]  # a lookup would need a thread
    except ValueError:
        found = await asyncio.get_running_loop().getaddrinfo(host, port, type=socket.SOCK_STREAM)
    numeric = socket.NI_NUMERICHOST | socket.NI_NUMERICSERV  # keeps the scope of a link-local IPv6 address
    return [socket.getnameinfo(one[4], numeric)[0] if any(one[4][3:]) else str(one[4][0]) for one in found]


def _start(connecting: Coroutine[Any, Any, LoopConnection]) -> asyncio.Task[LoopConnection]:
    """A connection outlives its first caller, so it must not inherit that caller's context variables."""
    return contextvars.Context().run(lambda: asyncio.create_task(connecting))


def _abandon(attempt: asyncio.Task[LoopConnection]) -> None:
    def close(_: object) -> None:
        if not attempt.cancelled() and attempt.exception() is None:
            attempt.result().close()

    if not attempt.get_loop().is_closed():
        attempt.cancel()
        attempt.add_done_callback(close)
