"""The monitor of a worker command: the worker's parent, which passes signals on and starts fresh processes."""

import mmap
import os
import signal
import time
from contextlib import suppress

from . import ENDING, FORWARDED, HUNG_STATUS, LOOK_SECONDS, SUPERVISOR_VARIABLE, log, read, state_of, threads_of
from .board import BOARD_BYTES, HELD, PULSE, SIGNALS, new_board, records_of
from .stand_in import look

_PAUSE_FIRST, _PAUSE_MAX = 0.5, 5.0
_STEADY_SECONDS = 60.0  # after a process that has lived this long, the pause is the first one again
_TERMINATE_SECONDS = 1.0
_PR_SET_PDEATHSIG, _PR_SET_CHILD_SUBREAPER = 1, 36


class Supervisor:
    """Stands where the worker command stood: it gets the signals, and ends with the last worker's status."""

    def __init__(self, began_at: str, first: str, *command: str) -> None:
        """``began_at``: when the first worker has started. ``first``: its board and process id, if it still runs."""
        self._command = command
        self._began_at = float(began_at)
        self._worker: tuple[int, int, mmap.mmap] | None = None
        if first:
            self._adopt(*map(int, first.split()))
        self._is_ending = False
        is_nohup = signal.getsignal(signal.SIGHUP) == signal.SIG_IGN
        self._numbers = [number for number in FORWARDED if not (is_nohup and number == signal.SIGHUP)]

    def run(self) -> int:
        """Returns the exit code of the last worker, or the negated number of the signal that has killed it."""
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        for number in self._numbers:
            signal.signal(number, self._forward)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, FORWARDED)
        prctl(_PR_SET_CHILD_SUBREAPER, 1)  # the orphans of a worker stay descendants of this process
        pause = 0.0
        while True:
            began_at = time.monotonic()
            if (code := HUNG_STATUS if self._worker is None else self._await_worker(*self._worker)) != HUNG_STATUS:
                return code
            is_steady = time.monotonic() - began_at > _STEADY_SECONDS
            pause = _PAUSE_FIRST if is_steady or not pause else min(2 * pause, _PAUSE_MAX)
            if not self._is_ending:
                log("WARNING", f"starting a fresh worker process pause_seconds={pause:g}")
            ends_at = time.monotonic() + pause
            while not self._is_ending and time.monotonic() < ends_at:
                time.sleep(LOOK_SECONDS)
            if not self._start_worker():
                return 0

    def _forward(self, number: int, _frame: object) -> None:
        """Ctrl-C reaches the worker directly too. It therefore cannot count signals, and reads the board instead."""
        if self._worker is not None:
            _, pid, board = self._worker
            if number in ENDING and not (times := SIGNALS.unpack_from(board, PULSE.size))[1]:
                SIGNALS.pack_into(board, PULSE.size, times[0] or time.monotonic(), times[0] and time.monotonic())
            with suppress(ProcessLookupError):
                os.kill(pid, number)
        self._is_ending |= number in ENDING

    def _adopt(self, file: int, pid: int) -> None:
        self._worker = file, pid, mmap.mmap(file, BOARD_BYTES)

    def _start_worker(self) -> bool:
        file, supervisor = new_board(), os.getpid()
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, self._numbers)
        if self._is_ending:
            return False
        if (pid := os.fork()) == 0:
            self._become_worker(file, supervisor, mask)
        self._adopt(file, pid)
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        return True

    def _await_worker(self, file: int, pid: int, board: mmap.mmap) -> int:
        earlier = descendants(os.getpid(), {pid})
        was_killed = False
        while (ended := os.waitpid(-1, os.WNOHANG))[0] != pid:  # it also reaps orphans
            if not ended[0]:
                time.sleep(LOOK_SECONDS)
                was_killed |= look(file, board, pid)
        self._worker = None
        if any(record[0] != HELD for _, record in records_of(board)):  # it has ended in the middle of a handler
            end_orphans(earlier)
        look(file, board, pid, has_died=True)
        os.close(file)
        return HUNG_STATUS if was_killed else os.waitstatus_to_exitcode(ended[1])

    def _become_worker(self, file: int, supervisor: int, mask: set[int | signal.Signals]) -> None:
        die_with_parent()
        for number in self._numbers:
            signal.signal(number, signal.SIG_DFL)
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        os.set_inheritable(file, True)
        os.environ[SUPERVISOR_VARIABLE] = f"{file} {supervisor} {time.monotonic() - self._began_at}"
        os.execv(self._command[0], self._command)


def die_with_parent() -> None:
    """Has the kernel kill this process when its parent ends."""
    prctl(_PR_SET_PDEATHSIG, int(signal.SIGKILL))


def prctl(option: int, value: int) -> None:
    """Sets a property of this process, where the system allows it."""
    with suppress(ImportError, AttributeError):  # only Linux has it
        import ctypes

        ctypes.CDLL(None).prctl(option, value)


def descendants(parent: int, spared: set[int]) -> set[int]:
    """Leaves out the trees of the ``spared`` processes, and of those that have detached into another session."""
    found: set[int] = set()
    for thread in threads_of(parent):
        for child in set(map(int, read(f"/proc/{parent}/task/{thread}/children").split())) - spared:
            with suppress(ProcessLookupError):
                if os.getsid(child) == os.getsid(0) and state_of(f"/proc/{child}")[0] not in "XZ":
                    found |= {child, *descendants(child, spared)}
    return found


def end_orphans(spared: set[int]) -> None:
    """Ends the descendants. SIGTERM comes first, so that multiprocessing's resource tracker can clean up."""
    for number in (signal.SIGTERM, signal.SIGKILL):
        ends_at, signaled = time.monotonic() + _TERMINATE_SECONDS, set[int]()
        while (left := descendants(os.getpid(), spared)) and time.monotonic() < ends_at:
            for pid in left - signaled:
                with suppress(OSError):
                    os.kill(pid, number)
            signaled |= left
            time.sleep(LOOK_SECONDS)
