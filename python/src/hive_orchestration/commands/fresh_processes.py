"""Lets a worker command replace its process, without importing the program twice for the first one.

Only the import shows whether the worker may need that. Afterwards the command forks: the child goes on as the worker,
and the parent becomes its supervisor, so a service manager sees no restart. If a fork would lose something, the command
starts a fresh process instead. Outside Linux, it runs the first worker itself.
"""

import atexit
import logging
import marshal
import os
import random
import signal
import subprocess
import sys
import threading
import time
import zlib
from contextlib import suppress
from pathlib import Path
from types import ModuleType
from typing import NoReturn

from ..base import framework
from ..errors import FailedPreconditionError
from ..worker.exiting import EXIT_SECONDS, flush_streams
from ..worker.monitor import Supervisor, monitor_command
from ..worker.monitor_process import FORWARDED, read, threads_of
from ..worker.monitor_process.board import BOARD_BYTES, new_board
from ..worker.monitor_process.supervisor import descendants, die_with_parent, end_orphans

_log = logging.getLogger("hive_orchestration.worker")

_CODE_VARIABLE = "HIVE_FIRST_CODE"  # a descriptor of a file with the first process's version and checksums
_TIMERS = ("ITIMER_REAL", "ITIMER_VIRTUAL", "ITIMER_PROF")  # by name, because Windows has none


class FirstProcess:
    """The command's own process. Create it before importing the program."""

    def __init__(self) -> None:
        self._folder, self._environment, self._children = os.getcwd(), dict(os.environ), descendants(os.getpid(), set())
        self._code = b""
        self._began_at = 0.0
        self.can_replace_itself = False
        """Whether it runs the worker itself, and :meth:`replace` works."""

    def prepare(self, version: str) -> Supervisor | None:
        """Call after the import. Returns in the process that is to run the worker, with its supervisor if any."""
        try:
            subprocess.run([*monitor_command(), "check"], check=True, capture_output=True)
            self._code, self._began_at = marshal.dumps((version, _checksums() if version else {})), time.monotonic()
            self.can_replace_itself = True
            if sys.platform == "linux":  # elsewhere, nothing kills a blocked worker
                if not (lost := self._lost_by_fork()):
                    return self._fork()
                _log.warning(
                    "the command imports the program again in a fresh process, because an import has left %s; to avoid"
                    " that, start it in an on_start hook",
                    lost,
                )
                self.replace()
        except OSError, subprocess.CalledProcessError:
            pass
        return None

    def replace(self) -> NoReturn:
        """Ends the program, and starts a fresh worker process."""
        limit = threading.Timer(EXIT_SECONDS, self._become_supervisor)  # an exit handler may wait for a hung thread
        limit.daemon = True
        limit.start()
        for timer in _TIMERS:
            signal.setitimer(getattr(signal, timer), 0)
        atexit._run_exitfuncs()
        flush_streams()
        end_orphans(self._children)
        self._become_supervisor()

    def _lost_by_fork(self) -> str:
        """Names what a child would not inherit; empty if there is nothing."""
        if framework.installed is not None:
            framework.installed.before_fork()
        pid = os.getpid()
        if len(threads_of(pid)) > threading.active_count() == 1:  # a library such as OpenBLAS ends its own at a fork
            os.waitpid(os.fork() or os._exit(0), 0)
        found = {
            "a process": bool(descendants(pid, self._children)),
            "a thread": len(threads_of(pid)) > 1,
            "a timer": any(signal.getitimer(getattr(signal, one))[0] for one in _TIMERS),
            "a file lock": any(line.split()[1:5:3] == ["POSIX", str(pid)] for line in read("/proc/locks").splitlines()),
        }
        return next((name for name, is_there in found.items() if is_there), "")

    def _fork(self) -> Supervisor:
        supervisor, seed = Supervisor(new_board(), os.getpid(), 0.0), random.getstate()
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, FORWARDED)  # until the supervisor can pass them on
        try:
            if pid := os.fork():
                os.set_inheritable(supervisor.board_file, True)
                self._become_supervisor(f"{supervisor.board_file} {pid}")
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        die_with_parent()
        random.setstate(seed)  # the fork has seeded it anew
        self.can_replace_itself = False
        return supervisor

    def _become_supervisor(self, worker: str = "") -> NoReturn:
        try:
            os.pwrite(code := new_board(), self._code, 0)
            os.set_inheritable(code, True)
            os.chdir(self._folder)
            command = [*monitor_command(), "supervise", str(self._began_at), worker, sys.executable, *_own_arguments()]
            os.execve(command[0], command, {**self._environment, _CODE_VARIABLE: str(code)})
        except OSError as failure:
            print(f"error: the command cannot supervise its worker: {failure}", file=sys.stderr)
            os._exit(1)


def check_code(version: str) -> None:
    """In a fresh process: raises if its code differs from that which the first process has run as this version."""
    if not (file := os.environ.pop(_CODE_VARIABLE, "")):
        return
    first_version, first = marshal.loads(os.pread(int(file), BOARD_BYTES, 0))
    os.close(int(file))
    checksums = _checksums() if version and version == first_version else {}
    if changed := sorted(name for name, checksum in checksums.items() if first.get(name, checksum) != checksum):
        raise FailedPreconditionError(
            f"the module {changed[0]} has changed on disk, so a fresh worker process cannot run as version {version!r}",
            next_step="start the command with a new version, and deploy each version to its own folder",
        )


def _checksums() -> dict[str, int]:
    """Those of the imported source files, by module."""
    checksums = {}
    for name, module in sys.modules.copy().items():
        # vars() does not wake lazy modules, as getattr() would.
        if type(module) is ModuleType and str(path := vars(module).get("__file__")).endswith(".py"):
            with suppress(OSError):
                checksums[name] = zlib.crc32(Path(str(path)).read_bytes())
    return checksums


def _own_arguments() -> list[str]:
    """The arguments of ``python`` that have started this process. A script may have left its first folder."""
    main = sys.modules["__main__"]
    script = sys.argv[0] if main.__spec__ else getattr(main, "__file__", sys.argv[0])
    return [script if word == sys.argv[0] else word for word in sys.orig_argv[1:]]
