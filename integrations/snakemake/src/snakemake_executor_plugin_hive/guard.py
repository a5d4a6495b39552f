"""Runs one copy of a job on a worker, for as long as the job's claim allows it.

Usage: python guard.py CLAIM-FOLDER PYTHON-ARGUMENTS...

A job can outlive its Snakemake and its worker's connection, but can write outputs only while it reaches the shared
file system. So that is where it is told to stop, and where a lock shows that it has stopped. The guard checks
there once a second. A frozen job keeps its successor waiting until it wakes or dies. If a machine is away for so long
that its locks expire, two copies can overlap until the earlier one's next check.

Workers need not have the plug-in, so this file imports only what Snakemake itself depends on.
"""

import ctypes
import errno
import fcntl
import os
import signal
import subprocess
import sys
import time
import warnings
from contextlib import suppress
from pathlib import Path
from typing import IO

import psutil

LOCK_FILE = "lock"
MAY_RUN_FILE = "may-run"
CLAIM_VARIABLE = "HIVE_SNAKEMAKE_CLAIM"
CHECK_SECONDS = 1

_ATTEMPT_PREFIX = "attempt-"
_PR_SET_CHILD_SUBREAPER = 36
_NO_LOCKS = (errno.ENOLCK, errno.ENOSYS, errno.EOPNOTSUPP)
_REVOKED = "Stopped this job, because Snakemake has given it up, or a later run writes its outputs."


def names_in(folder: Path) -> list[str]:
    """Lists a folder that may be gone. NFS refreshes a listing, but may answer ``exists()`` from its cache."""
    try:
        return [path.name for path in folder.iterdir()]
    except OSError as failure:
        if failure.errno not in (errno.ENOENT, errno.ESTALE):
            raise
        return []


def try_lock(file: IO[bytes]) -> bool:
    """Locks the file until it is closed. Returns False if another process holds the lock."""
    try:
        fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError, PermissionError:
        return False
    except OSError as failure:
        if failure.errno not in _NO_LOCKS:
            raise
        warnings.warn("The working directory has no file locks, so two copies of a job may overlap.", stacklevel=1)
    return True


def _exit_if_stale(claim: Path, attempt: int) -> None:
    names = names_in(claim)
    if MAY_RUN_FILE not in names:
        sys.exit(_REVOKED)
    attempts = (int(name.removeprefix(_ATTEMPT_PREFIX)) for name in names if name.startswith(_ATTEMPT_PREFIX))
    if any(other > attempt for other in attempts):
        sys.exit("Stopped this copy of the job, because hive has started the job again.")


def _kill_descendants() -> None:
    """Kills parents first, so that the job's Snakemake cannot react by clearing its marks of incomplete outputs."""
    while True:
        killed = []
        for child in psutil.Process().children():
            with suppress(PermissionError):  # it runs as another user
                os.kill(child.pid, signal.SIGKILL)
                killed.append(child.pid)
        if not killed:
            return
        for pid in killed:
            os.waitpid(pid, 0)


def _run(claim: Path, attempt: int, arguments: list[str]) -> int:
    """Returns the job's exit code as a shell reports it. Leaves no process behind."""

    def check(*_: object) -> None:
        _exit_if_stale(claim, attempt)
        signal.alarm(CHECK_SECONDS)

    if sys.platform == "linux":
        ctypes.CDLL(None).prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)  # the job's orphans become our children
    signal.signal(signal.SIGALRM, check)
    try:
        check()
        job = subprocess.Popen([sys.executable, *arguments], env={**os.environ, CLAIM_VARIABLE: claim.name})
        # The worker signals the whole process group, and the lock must outlast the job.
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        while True:
            pid, status = os.wait()
            if pid == job.pid:
                code = os.waitstatus_to_exitcode(status)
                return code if code >= 0 else 128 - code
    finally:
        signal.signal(signal.SIGALRM, signal.SIG_IGN)
        _kill_descendants()


def _main(claim: Path, arguments: list[str]) -> int:
    attempt = int(os.environ.get("HIVE_ATTEMPT", "1"))
    try:
        (claim / f"{_ATTEMPT_PREFIX}{attempt}").touch()
        lock = (claim / LOCK_FILE).open("r+b")
    except FileNotFoundError:
        sys.exit(_REVOKED)
    with lock:
        if not try_lock(lock):
            sys.stderr.write("Waiting for an earlier copy of this job to stop.\n")
        while not try_lock(lock):
            _exit_if_stale(claim, attempt)
            time.sleep(CHECK_SECONDS)
        return _run(claim, attempt, arguments)


if __name__ == "__main__":
    sys.exit(_main(Path(sys.argv[1]), sys.argv[2:]))
