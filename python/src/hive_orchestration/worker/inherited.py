"""What a forked child inherits from the program, and must not use as its own: connections and exit handlers."""

import _socket  # gevent replaces the classes of socket with ones that change a descriptor's mode
import atexit
import logging
import os
import stat
import weakref
from collections.abc import Iterable
from contextlib import suppress
from urllib.parse import urlsplit

_log = logging.getLogger("hive_orchestration.worker")

_SQLITE_HEADER = b"SQLite format 3\0"
_SQLITE_BYTES_MIN = 512
_WEB_PORTS = (None, 80, 443)

Found = tuple[int, str, str]
"""An inherited connection: its file descriptor, its kind, and where it leads."""


class InheritedFiles:
    """The files that a child has open when it begins."""

    def __init__(self) -> None:
        self._files: dict[int, os.stat_result] = {}
        with suppress(OSError):
            for name in os.listdir("/proc/self/fd" if os.path.isdir("/proc/self/fd") else "/dev/fd"):
                with suppress(OSError):  # the listing had a descriptor of its own
                    self._files[int(name)] = os.fstat(int(name))

    def connections(self) -> list[Found]:
        """The connections among them that are still open. A standard stream is none, even if it is a socket."""
        streams = [status for number, status in self._files.items() if number <= 2]
        found = []
        for number, status in sorted(self._files.items()):
            if any(os.path.samestat(status, stream) for stream in streams):
                continue
            with suppress(OSError):  # it was closed, or is not connected
                if not os.path.samestat(status, os.fstat(number)):
                    continue
                if stat.S_ISSOCK(status.st_mode) and (peer := _peer_of(number)):
                    found.append((number, "a socket", peer))
                elif stat.S_ISREG(status.st_mode) and _is_sqlite(number, status):
                    found.append((number, "an SQLite connection", os.path.realpath(f"/proc/self/fd/{number}")))
        return found


class ConnectionWarnings:
    """Warns once about each connection that a worker's children have inherited."""

    def __init__(self, node_urls: Iterable[str]) -> None:
        """A child never uses the program's connections to the nodes, so these get no warning."""
        ports = {urlsplit(url).port for url in node_urls}.difference(_WEB_PORTS)
        self._node_endings = tuple(f":{port}" for port in ports)
        self._known: set[Found] = set()

    def warn(self, connections: Iterable[Found]) -> None:
        """Takes what one child has found."""
        for found in connections:
            number, kind, peer = found
            if found not in self._known and not peer.endswith(self._node_endings):
                self._known.add(found)
                _log.warning(
                    "the worker's processes share %s that was open before the fork, so tasks that use it can get each"
                    ' other\'s data; set start_method="spawn" (--start-method=spawn), or close it before the worker'
                    " starts and connect in an on_start hook fd=%d peer=%s",
                    kind,
                    number,
                    peer,
                )


def forget_exit_handlers() -> None:
    """In a forked process: drop the program's exit handlers, which would remove files that the program still uses."""
    atexit._clear()
    # All finalizers share one exit handler, which the first of them registers.
    for finalizer in list(getattr(weakref.finalize, "_registry", ())):
        finalizer.atexit = False
    weakref.finalize._registered_with_atexit = False  # type: ignore[attr-defined]


def _peer_of(number: int) -> str:
    """Empty for a socket pair, and for datagrams such as those of syslog, which many processes can send safely."""
    was_blocking = os.get_blocking(number)
    # Without SOCK_NONBLOCK, a default timeout would make the descriptor non-blocking for all processes.
    view = _socket.socket(-1, _socket.SOCK_STREAM | getattr(_socket, "SOCK_NONBLOCK", 0), 0, number)
    try:
        is_stream = view.getsockopt(_socket.SOL_SOCKET, _socket.SO_TYPE) == _socket.SOCK_STREAM
        peer = view.getpeername() if is_stream else ""
    finally:
        view.detach()
        if os.get_blocking(number) != was_blocking:
            os.set_blocking(number, was_blocking)
    if isinstance(peer, tuple):
        return f"[{peer[0]}]:{peer[1]}" if ":" in str(peer[0]) else f"{peer[0]}:{peer[1]}"
    return os.fsdecode(peer).replace("\0", "@")


def _is_sqlite(number: int, status: os.stat_result) -> bool:
    return status.st_size >= _SQLITE_BYTES_MIN and os.pread(number, len(_SQLITE_HEADER), 0) == _SQLITE_HEADER
