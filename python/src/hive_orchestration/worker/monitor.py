"""The worker's end of its monitor, which :mod:`.monitor_process` describes."""

import faulthandler
import itertools
import logging
import marshal
import mmap
import os
import signal
import subprocess
import sys
import threading
import time
from contextlib import suppress
from typing import NamedTuple

from ..base import system
from ..base.forks import renew_in_children
from .monitor_process import SUPERVISOR_VARIABLE, board
from .monitor_process.supervisor import prctl
from .options import WorkerOptions
from .session import Registration

_log = logging.getLogger("hive_orchestration.worker")

_PATIENCE_MIN, _PATIENCE_MAX = 0.1, 1.0  # seconds
_NO_THREAD = bytes(8)
_PR_SET_PTRACER = 0x59616D61
_MAIN = "import sys; sys.path += sys.argv[1:2]; from monitor_process.roles import main; sys.exit(main(*sys.argv[2:]))"
_kept: list[object] = []  # a monitor takes the closing of its standard input for the end of this process


class Supervisor(NamedTuple):
    """The monitor that is the parent of this process."""

    board_file: int
    pid: int
    age: float
    """The seconds between the starts of its first worker process and this one."""

    @classmethod
    def find(cls) -> Supervisor | None:
        """Takes it out of the environment, so that no child process mistakes it for its own."""
        if not (text := os.environ.pop(SUPERVISOR_VARIABLE, "")):
            return None
        file, pid, age = text.split()
        os.set_inheritable(int(file), False)
        return cls(int(file), int(pid), float(age))

    def is_hurried(self) -> bool:
        """Whether it has had a second signal to end."""
        return bool(board.SIGNALS.unpack(os.pread(self.board_file, board.SIGNALS.size, board.PULSE.size))[1])


def monitor_command() -> list[str]:
    """Starts a monitor, given its role. Raises OSError where none can run."""
    if system.IS_WINDOWS or getattr(sys, "frozen", False) or not sys.executable:
        raise OSError("this program has no interpreter that can fork")
    return [sys.executable, "-I", "-S", "-B", "-c", _MAIN, os.path.dirname(__file__)]


class Monitor:
    """Writes the board. Thread-safe. Where no monitor can be started, nobody reads it."""

    def __init__(self, registration: Registration, options: WorkerOptions, supervisor: Supervisor | None) -> None:
        """Starts a monitor as a child, unless the ``supervisor`` is one."""
        self._registration = registration
        self._supervisor = supervisor
        self._settings: dict[str, object] = {"kill_grace": options.kill_grace, "drain_timeout": options.drain_timeout}
        self._settings.update(kill_signal=0, stack_signal=0, parting=None, is_child=supervisor is None)
        self._board = mmap.mmap(-1, board.BOARD_BYTES)
        self._process: subprocess.Popen[bytes] | None = None
        self._unused = itertools.count(board.RECORDS_AT, board.RECORD.size)
        self._free: list[int] = []
        self._held: dict[str, int] = {}  # the place of each run's record
        self._pulse_at, self._resumed_at = time.monotonic(), 0.0
        self._closed = threading.Event()
        self._writing = threading.Lock()  # so that no pulse follows close()
        self.is_read = False
        """Whether a monitor reads the board."""
        renew_in_children(self)
        try:
            if sys.platform == "linux":  # the monitor reads /proc
                self._connect()
                self.is_read = True
        except OSError as failure:
            _log.warning("the worker has no monitor, so its heartbeats need the interpreter lock: %s", failure)

    def _connect(self) -> None:
        file = board.new_board() if self._supervisor is None else os.dup(self._supervisor.board_file)
        try:
            self._board = mmap.mmap(file, board.BOARD_BYTES)
            if self._supervisor is None:
                command = [*monitor_command(), "watch", str(file), str(os.getpid())]
                pipe, none = subprocess.PIPE, subprocess.DEVNULL
                self._process = subprocess.Popen(command, 0, None, pipe, none, pass_fds=[file], start_new_session=True)
            # Under Yama, only ancestors may read this process's memory otherwise.
            prctl(_PR_SET_PTRACER, os.getppid() if self._process is None else self._process.pid)
            if signal.getsignal(number := signal.SIGRTMAX - 1) == signal.SIG_DFL:
                faulthandler.register(number, _StackFile(file))  # never undone, because the signal would then kill
                self._settings["stack_signal"] = int(number)
        finally:
            os.close(file)

    def allow_kill(self) -> None:
        """Lets the monitor end this process. Call before :meth:`pulse`."""
        self._settings["kill_signal"] = int(getattr(signal, "SIGKILL", 0))
        if os.getpid() == 1:  # it gets only the signals that it handles, and a handler in Python needs the lock
            with suppress(ImportError):
                import ctypes

                library = ctypes.CDLL(None)
                library.signal(int(signal.SIGRTMAX), library._exit)
                self._settings["kill_signal"] = int(signal.SIGRTMAX)

    def pulse(self) -> None:
        """Shows that the interpreter runs, until :meth:`close`. Call it on a thread of its own."""
        while not self._closed.is_set():
            if self._supervisor is not None and os.getppid() != self._supervisor.pid:
                os.kill(os.getpid(), signal.SIGKILL)  # the command was killed
            self._closed.wait(self.publish() / 2)

    def publish(self) -> float:
        """Writes one pulse with the current session, and returns the silence that counts as blocked."""
        with self._writing:
            settings = marshal.dumps({**self._settings, **self._registration.describe_session()})
            now, grace = time.monotonic(), self._registration.grace
            if now - self._pulse_at > grace:
                self._resumed_at = now
            self._pulse_at, patience = now, min(max(grace / 4, _PATIENCE_MIN), _PATIENCE_MAX)
            if not self._closed.is_set() and len(settings) < board.RECORDS_AT - board.SETTINGS_AT:
                self._board[board.SETTINGS_AT : board.SETTINGS_AT + len(settings)] = settings
                board.PULSE.pack_into(self._board, 0, now, patience)
        return patience

    def was_blocked_since(self, since: float) -> bool:
        """Whether, between then and now, the monitor has claimed tasks, or the process has stood still for longer than
        the session's grace."""
        resumed_at = max(self._resumed_at, *board.CLAIMED.unpack_from(self._board, board.CLAIMED_AT))
        return time.monotonic() - self._pulse_at > self._registration.grace or bool(resumed_at > since)

    def add(self, native_id: int, thread_id: int, ends_at: float, hung_at: float, text: bytes) -> int:
        """Writes a :data:`RECORD`, and returns its place."""
        try:
            offset = self._free.pop()
        except IndexError:
            offset = next(self._unused)
        if offset < board.BOARD_BYTES:
            board.RECORD.pack_into(self._board, offset, native_id, thread_id, ends_at, hung_at, text)
        return offset

    def remove(self, offset: int) -> None:
        """Undoes :meth:`add`."""
        if offset < board.BOARD_BYTES:
            self._board[offset : offset + len(_NO_THREAD)] = _NO_THREAD
            self._free.append(offset)

    def hold(self, name: str) -> None:
        """Lists a run until :meth:`release`, so that the monitor can keep it in a new session, or return it."""
        self._held[name] = self.add(board.HELD, board.HELD, 0.0, 0.0, b"{%b}" % name.encode())

    def claim(self, name: str) -> bool:
        """Whether the run may start. If so, the monitor will not return it."""
        if (offset := self._held.get(name, board.BOARD_BYTES)) >= board.BOARD_BYTES:
            return True
        self._board[offset + board.BEGUN_AT] = 1
        return not self._board[offset + board.RECALLED_AT]

    def add_result(self, name: str, report: bytes) -> None:
        """Keeps a small last report of the run ``name``, which the monitor sends if it kills this process."""
        if len(report) <= board.TEXT_BYTES and (offset := self._held.get(name, board.BOARD_BYTES)) < board.BOARD_BYTES:
            self._board[offset + board.TEXT_AT : offset + board.RECORD.size] = report.ljust(board.TEXT_BYTES, b"\0")

    def release(self, name: str) -> None:
        """Undoes :meth:`hold`."""
        if offset := self._held.pop(name, 0):
            self.remove(offset)

    def renew(self) -> None:
        """In a forked process: the board and the monitor are the parent's."""
        self._board = mmap.mmap(-1, board.BOARD_BYTES)
        if self._process is not None and self._process.stdin is not None:
            self._process.stdin.close()

    def hand_over(self, reports: list[bytes], blocker: str) -> None:
        """Ends the pulse. The monitor keeps the session until this process has died, and then sends the reports and
        deregisters. ``blocker``: as for :meth:`Registration.end`."""
        self._settings["parting"] = reports, str(blocker)  # marshal refuses a subclass of str
        self.publish()
        self._closed.set()

    def close(self) -> None:
        """Ends the pulse, and a monitor that is a child, unless that has got the session."""
        if self._settings["parting"]:
            _kept.append(self._process)
            return
        with self._writing:
            self._closed.set()
            board.PULSE.pack_into(self._board, 0, 0.0, 0.0)
        if self._process is not None:
            with self._process:
                self._process.kill()


class _StackFile:
    """A copy of the board's descriptor, which stays open until faulthandler drops it."""

    def __init__(self, file: int) -> None:
        self._file = os.dup(file)

    def fileno(self) -> int:
        return self._file

    def __del__(self) -> None:
        with suppress(OSError, TypeError, AttributeError):  # at the interpreter's end, the module may be empty
            os.close(self._file)
