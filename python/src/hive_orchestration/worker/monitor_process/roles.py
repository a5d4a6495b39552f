"""The command line of the monitor."""

import mmap
import os
import select
import signal
from contextlib import suppress

from . import LOOK_SECONDS, ignore_signals
from .board import BOARD_BYTES, new_board
from .stand_in import look
from .supervisor import Supervisor


def _watch(file: int, pid: int) -> None:
    """Monitors the parent, until it ends or closes this process's standard input."""
    ignore_signals()
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    board = mmap.mmap(file, BOARD_BYTES)
    while not select.select([0], [], [], LOOK_SECONDS)[0] and os.getppid() == pid:
        look(file, board, pid)
    look(file, board, pid, has_died=True)


def main(role: str, *arguments: str) -> int:
    """Runs the monitor, and returns its exit status."""
    if role == "watch":
        _watch(*map(int, arguments))
    elif role == "check":
        os.close(new_board())
    elif (code := Supervisor(*arguments).run()) >= 0:
        return code
    else:
        with suppress(OSError):  # SIGKILL has no handler
            signal.signal(-code, signal.SIG_DFL)
        os.kill(os.getpid(), -code)
        return 128 - code  # process 1 outlives its own signals
    return 0
