"""The monitor: a small process that acts for a worker while one of its threads holds the interpreter lock.

The worker writes a pulse, its session and its running handlers into a shared file, the board. When the pulse stops, the
monitor sends the heartbeats, and kills the process if a hung handler blocks it. The monitor of a worker command is the
worker's parent, and also starts fresh processes. Any other is the worker's child.

The monitor runs this folder without the package. To stay small, it imports only what an idle monitor needs.
"""

import os
import signal
import time
from contextlib import suppress

HUNG_STATUS = 75
"""The exit status of a worker that cannot get rid of its hung handlers: EX_TEMPFAIL of sysexits.h."""
SUPERVISOR_VARIABLE = "HIVE_SUPERVISOR"
"""Has the board's descriptor, the supervisor's process id, and the seconds since the first worker process started."""
GRACE_SECONDS = 10.0
"""The node's default for how long a handler may ignore its timeout. It applies where no node decides."""
NAMING_SECONDS = 10.0
"""A handler that blocks others for this long is logged."""
NAMED_MAX = 20
"""The most handlers that are logged if the blocker is one of several."""
STEP_FAILURE = "a step has ignored its timeout or cancel, so its worker had to stop"
"""It costs the workflow an attempt. A mere return would let the same step stop one worker after another."""
BLOCKED_REASON = "the worker's process is blocked"
"""Why a task is returned unstarted."""
LOOK_SECONDS = 0.1
ENDING = (signal.SIGTERM, signal.SIGINT, getattr(signal, "SIGHUP", 0))
FORWARDED = (*ENDING, *(getattr(signal, name, 0) for name in ("SIGQUIT", "SIGUSR1", "SIGUSR2")))


def state_of(path: str) -> tuple[str, int]:
    """The state letter and the used CPU ticks of a process or thread, from its folder in /proc. X if it is gone."""
    fields = read(f"{path}/stat").rpartition(") ")[2].split()
    return (fields[0], int(fields[11]) + int(fields[12])) if fields else ("X", 0)


def threads_of(pid: int) -> list[int]:
    """The native ids of a process's threads; none if it is gone."""
    try:
        return [int(name) for name in os.listdir(f"/proc/{pid}/task")]
    except OSError:
        return []


def read(path: str) -> str:
    """The text of a file in /proc; empty if it is gone."""
    try:
        with open(path, encoding="utf-8", errors="replace") as file:
            return file.read()
    except OSError:
        return ""


def log(level: str, message: str) -> None:
    """Writes a line to stderr, in the worker's format."""
    line = f"{time.strftime('%Y-%m-%d %H:%M:%S')} {level} hive_orchestration.worker: {message}\n"
    with suppress(OSError):
        os.write(2, line.encode(errors="replace"))


def ignore_signals() -> None:
    """A service manager signals all processes, but the worker needs its monitor until it has drained."""
    for number in FORWARDED:
        signal.signal(number, signal.SIG_IGN)
