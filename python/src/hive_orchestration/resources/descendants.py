"""Finds and kills the processes that a task has started, including those that left its process group.

A process belongs to the task if it descends from the task's process, or has inherited the task's mark in its
environment. The mark finds those whose parent has exited. Without Linux's /proc, nothing is found.
"""

import os
import signal
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

MARK_VARIABLE = "HIVE_PROCESS_MARK"


class Descendants:
    """The processes of one attempt. Create it before the attempt starts."""

    def __init__(self, leader: int, mark: str) -> None:
        """``leader`` runs the task. Its present children, such as an earlier task's daemon, are not the task's."""
        self._leader = leader
        self._entry = f"{MARK_VARIABLE}={mark}".encode()
        self._earlier = _children_of(leader)
        self._killed: set[int] = set()

    def kill_tree(self) -> None:
        """Kill the leader and its descendants. They cannot be traced to it once it has died."""
        self._kill([self._leader])

    def kill_marked(self) -> set[int]:
        """Kill the processes that have the mark, and their descendants. Returns all that were killed so far."""
        while found := [pid for pid in process_ids() if pid not in self._killed and self._is_marked(pid)]:
            self._kill(found)
        return self._killed

    def _kill(self, roots: Iterable[int]) -> None:
        tree = list(roots)
        for pid in tree:
            tree.extend(_children_of(pid) - self._earlier)
        for pid in tree:  # parents first, or a launcher could replace its children
            with suppress(ProcessLookupError, PermissionError):
                os.kill(pid, signal.SIGKILL)
        self._killed.update(tree)

    def _is_marked(self, pid: int) -> bool:
        return self._entry in _read(f"/proc/{pid}/environ").split(b"\0")


def process_ids() -> list[int]:
    """All processes of this machine."""
    return _numbers_in("/proc")


def _children_of(pid: int) -> set[int]:
    threads = f"/proc/{pid}/task"
    return {int(child) for thread in _numbers_in(threads) for child in _read(f"{threads}/{thread}/children").split()}


def _numbers_in(folder: str) -> list[int]:
    try:
        return [int(name) for name in os.listdir(folder) if name.isdecimal()]
    except OSError:
        return []


def _read(path: str) -> bytes:
    try:
        return Path(path).read_bytes()
    except OSError:  # the process has exited, or is another user's
        return b""
