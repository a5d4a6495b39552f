"""Waiting for a condition in tests."""

import time

SECONDS = 20.0
START_SECONDS = 120.0  # for a wait that includes the start of an interpreter, which is slow on a loaded machine


def eventually(condition, what, seconds=None):
    """The first true value of ``condition``. The deadline defaults to ``SECONDS``, which some tests patch."""
    deadline = time.monotonic() + (SECONDS if seconds is None else seconds)
    while not (value := condition()):
        assert time.monotonic() < deadline, f"timed out waiting until {what}"
        time.sleep(0.05)
    return value


def is_alive(pid):
    """False for a zombie too: in a container, nobody may reap it."""
    try:
        with open(f"/proc/{pid}/stat") as status:
            return status.read().rpartition(") ")[2][0] != "Z"
    except FileNotFoundError, ProcessLookupError:
        return False
