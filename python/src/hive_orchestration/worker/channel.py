"""Messages between a worker and its child processes."""

import importlib
import os
import select
import struct

from .greenlets import are_threads_greenlets

_SIZE = struct.Struct("Q")
_COPY_BYTES_MAX = 16 * 1024


def framed(message: bytes) -> bytes:
    """The bytes that a :class:`Channel` reads as this message."""
    return _SIZE.pack(len(message)) + message


class Channel:
    """One end of a socket pair. Methods raise OSError or EOFError once either end is closed.

    Unlike a connection of :mod:`multiprocessing`, a channel lets other greenlets run while it waits.
    """

    def __init__(self, file: int) -> None:
        """Takes over the file descriptor."""
        self._file = file
        self.adapt()

    def adapt(self) -> None:
        """Call again after imports, which may have applied gevent's monkey patching."""
        is_cooperative = are_threads_greenlets()
        self._select = importlib.import_module("gevent.select") if is_cooperative else select
        os.set_blocking(self._file, not is_cooperative)

    def close(self) -> None:
        """May be called more than once."""
        file, self._file = self._file, -1
        if file >= 0:
            os.close(file)

    def send_bytes(self, message: bytes) -> None:
        """Sends one message. One thread at a time."""
        if len(message) > _COPY_BYTES_MAX:
            self._write(_SIZE.pack(len(message)))
            self._write(message)
        else:
            self._write(framed(message))

    def recv_bytes(self) -> bytes:
        """Waits for the next message. One thread at a time."""
        return self._read(_SIZE.unpack(self._read(_SIZE.size))[0])

    def poll(self, seconds: float) -> bool:
        """Whether a message arrives, or the other end closes, within this time."""
        return self._wait(select.POLLIN, max(seconds, 0.0) * 1000)

    def _write(self, data: bytes) -> None:
        rest = memoryview(data)
        while rest:
            try:
                rest = rest[os.write(self._file, rest) :]
            except BlockingIOError:
                self._wait(select.POLLOUT, None)

    def _read(self, size: int) -> bytes:
        pieces = []
        while size:
            try:
                piece = os.read(self._file, size)
            except BlockingIOError:
                self._wait(select.POLLIN, None)
                continue
            if not piece:
                raise EOFError
            pieces.append(piece)
            size -= len(piece)
        return b"".join(pieces)

    def _wait(self, event: int, timeout_ms: float | None) -> bool:
        if self._file < 0:
            raise BrokenPipeError("the channel is closed")
        waiter = self._select.poll()
        waiter.register(self._file, event)
        return bool(waiter.poll(timeout_ms))
