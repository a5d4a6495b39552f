"""Memory limits through cgroups, version 1 or 2. apps/executor/resources/memory_groups.cpp does the same.

Each limited process gets a group ``hive-PID-N``, where PID is the worker's.
"""

import errno
import functools
import itertools
import logging
import os
import re
import signal
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from ..errors import InvalidArgumentError
from .system_files import find_system_value, own_cgroups, read_system_file

_log = logging.getLogger("hive_orchestration.worker")

_EMPTYING_SECONDS = 10.0
_PAUSE_SECONDS = 0.005
_MOVES_MAX = 10
_numbers = itertools.count(1)  # of all workers in this process


class MemoryGroup:
    """The group of one attempt."""

    def __init__(self, path: Path, limit: int) -> None:
        """Creates it. Raises OSError."""
        self._path = path
        self._limit = limit
        path.mkdir()
        try:
            is_version_1 = _is_version_1(path.parent)
            (path / ("memory.limit_in_bytes" if is_version_1 else "memory.max")).write_text(str(limit))
        except OSError:
            self.remove()
            raise
        more = {"memory.memsw.limit_in_bytes": limit} if is_version_1 else {"memory.swap.max": 0, "memory.oom.group": 1}
        for name, value in more.items():
            with suppress(OSError):  # the kernel may lack swap accounting
                (path / name).write_text(str(value))

    def add(self, pid: int) -> None:
        """Moves a process into the group. Memory that it has already is not counted. Raises OSError."""
        (self._path / "cgroup.procs").write_text(str(pid))

    def peak_bytes(self) -> int:
        """The most memory that the group has used, cached files included; 0 if the kernel does not say."""
        for name in ("memory.peak", "memory.max_usage_in_bytes"):
            if (text := read_system_file(self._path / name).strip()).isdecimal():
                return int(text)
        return 0

    def describe_kill(self) -> str:
        """A message if the kernel has killed a process of the group for lack of memory; otherwise empty."""
        events = read_system_file(self._path / "memory.events") + read_system_file(self._path / "memory.oom_control")
        if find_system_value(events, "oom_kill ") in ("", "0"):
            return ""
        units = [(name, 1 << bits) for name, bits in (("TiB", 40), ("GiB", 30), ("MiB", 20), ("KiB", 10))]
        name, size = next((unit for unit in units if self._limit >= unit[1]), ("", 1))
        return f"out of memory: killed at its limit of {self._limit * 100 // size / 100:g}{name}"

    def remove(self) -> None:
        """Kills what is left in the group, and removes it."""
        _remove_group(self._path)


class MemoryGroups:
    """The cgroup below which one worker creates groups. Nothing changes there before the first limit. Thread-safe."""

    def __init__(self, base: Path, *, is_own: bool) -> None:
        """``is_own``: the worker runs in ``base``, and all processes there are its own."""
        self._base = base
        self._is_own = is_own
        self._prefix = f"hive-{os.getpid()}-{next(_numbers)}-"
        self._lock = threading.Lock()
        self._is_prepared = False
        self._has_warned = False

    @classmethod
    def find(cls, setting: str) -> MemoryGroups | None:
        """``setting`` is a folder, "none", or "auto": the worker's cgroup, if it has that to itself. Call it before
        the worker forks."""
        if setting == "none":
            return None
        if setting != "auto":
            if not _can_limit_memory(Path(setting)):
                raise InvalidArgumentError("must be a writable cgroup with the memory controller", field="cgroup")
            return cls(Path(setting).resolve(), is_own=False)
        own = next(filter(os.path.exists, own_cgroups(Path("/"), "memory")), None)
        is_own = own is not None and _members(own) == [os.getpid()] and _can_limit_memory(own)
        return cls(own, is_own=True) if own and is_own else None

    def create(self, limit: int) -> MemoryGroup | None:
        """A new group with a limit in bytes. Logs the first failure."""
        with self._lock:
            try:
                if not self._is_prepared:
                    self._prepare()
                    self._is_prepared = True
                return MemoryGroup(self._base / f"{self._prefix}{next(_numbers)}", limit)
            except OSError as failure:
                if not self._has_warned:
                    _log.warning("memory requests are not enforced cgroup=%s: %s", self._base, failure)
                self._has_warned = True
                return None

    def remover(self) -> Callable[[], None]:
        """A function that undoes everything, also in another process after the worker has died. It can be pickled."""
        return functools.partial(_remove_all, self._base, self._prefix)

    def _prepare(self) -> None:
        for group in self._base.glob("hive-*"):
            owner = re.match(r"hive-(\d+)-", group.name)
            if owner and not os.path.exists(f"/proc/{owner[1]}"):
                with suppress(OSError):
                    group.rmdir()
        if _is_version_1(self._base):
            return
        if self._is_own:  # in version 2, a group has either processes or limited subgroups
            leaf = self._base / f"{self._prefix}worker"
            leaf.mkdir(exist_ok=True)
            _move_members(self._base, leaf)
        (self._base / "cgroup.subtree_control").write_text("+memory")


def _remove_all(base: Path, prefix: str) -> None:
    leaf = base / f"{prefix}worker"
    for group in base.glob(f"{prefix}[0-9]*"):
        _remove_group(group)
    if leaf.exists():
        with suppress(OSError):
            (base / "cgroup.subtree_control").write_text("-memory")
            _move_members(leaf, base)
            leaf.rmdir()


def _is_version_1(group: Path) -> bool:
    return (group / "memory.limit_in_bytes").exists()


def _can_limit_memory(group: Path) -> bool:
    return os.access(group, os.W_OK) and (
        _is_version_1(group) or "memory" in read_system_file(group / "cgroup.controllers").split()
    )


def _members(group: Path) -> list[int]:
    return [int(word) for word in read_system_file(group / "cgroup.procs").split()]


def _move_members(source: Path, target: Path) -> None:
    """In several rounds, because they may fork meanwhile."""
    for _ in range(_MOVES_MAX):
        for pid in filter(None, _members(source)):
            with suppress(ProcessLookupError):
                (target / "cgroup.procs").write_text(str(pid))


def _remove_group(group: Path) -> None:
    deadline = time.monotonic() + _EMPTYING_SECONDS
    while time.monotonic() < deadline:
        try:
            return group.rmdir()
        except OSError as failure:
            if failure.errno != errno.EBUSY:
                break
        for pid in filter(None, _members(group)):  # 0 stands for a process of another PID namespace
            with suppress(OSError):
                os.kill(pid, signal.SIGKILL)
        time.sleep(_PAUSE_SECONDS)
    return None
