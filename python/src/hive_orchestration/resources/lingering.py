"""Keeps a task's devices and cores until the last of its killed processes has exited.

apps/executor/resources/lingering_processes.cpp does the same. Only Linux can wait for a process that is not a child.
"""

import os
import select
import sys
import threading
import time
from collections.abc import Iterable, Mapping
from contextlib import suppress

from . import Share
from .descendants import process_ids

RELEASE_SECONDS = 60.0
"""How long the end of a task waits for its processes. A killed process can take long to free a GPU or much memory."""
_PIDFD_OPEN = 434  # the number of the system call


class Lingering:
    """The processes that have outlived their tasks, such as one that hangs in a GPU driver. Thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._items: dict[int, tuple[int, set[str]]] = {}  # by pidfd: the process id, and what it uses

    def await_group(self, leader: int, shares: Mapping[str, Share], others: Iterable[int] = ()) -> None:
        """Wait for a killed child, its process group and ``others``. Those that are left keep the shares' items."""
        deadline = time.monotonic() + RELEASE_SECONDS
        items = _items_of(shares)
        for pid in _members_of(leader).union(others):
            with suppress(ImportError, OSError):
                handle = open_pidfd(pid)
                if _has_exited(handle, deadline - time.monotonic()) or not items:
                    os.close(handle)
                    continue
                with self._lock:
                    self._items[handle] = (pid, items)

    def find_conflict(self, shares: Mapping[str, Share]) -> str:
        """Says which process still uses an item of ``shares``; empty if none does."""
        with self._lock:
            for handle, (pid, items) in list(self._items.items()):
                if _has_exited(handle, 0.0):
                    del self._items[handle]
                    os.close(handle)
                elif shared := items & _items_of(shares):
                    return f"process {pid} of an earlier task cannot be ended, and still uses {min(shared)}"
        return ""


def open_pidfd(pid: int) -> int:
    """Like ``os.pidfd_open``, which portable builds of Python lack."""
    if sys.platform != "linux":
        raise OSError("only Linux has pidfd_open")
    import ctypes

    library = ctypes.CDLL(None, use_errno=True)
    handle: int = library.syscall(ctypes.c_long(_PIDFD_OPEN), ctypes.c_long(pid), ctypes.c_long(0))
    if handle < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return handle


def _items_of(shares: Mapping[str, Share]) -> set[str]:
    return {f"{pool}={item}" for pool, share in shares.items() for item in share.items}


def _members_of(leader: int) -> set[int]:
    members = {leader}  # a new child has no group yet
    for pid in process_ids():
        with suppress(OSError):
            if os.getpgid(pid) == leader:
                members.add(pid)
    return members


def _has_exited(handle: int, seconds: float) -> bool:
    poller = select.poll()
    poller.register(handle, select.POLLIN)
    return bool(poller.poll(max(seconds, 0.0) * 1000))
