"""Under gevent, a call is awaitable only in the greenlet that runs the event loop, and process mode works."""

import os
import subprocess
import sys
from pathlib import Path

import pytest


@pytest.mark.parametrize(
    "check",
    [
        *("workers", "patched", "unpatched", "fork", "fork_in_greenlet", "spawn"),
        *("timeouts", "timeout_in_record", "entities"),
    ],
)
@pytest.mark.sampled
def test_a_program_under_gevent(hive_server, check):
    ended = subprocess.run(
        [sys.executable, Path(__file__).with_name("gevent_program.py"), check],
        env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)},
        capture_output=True,
        text=True,
        timeout=90,
        check=False,
    )
    assert (ended.returncode, ended.stdout) == (0, "passed\n"), ended.stderr
    assert "MonkeyPatchWarning" not in ended.stderr
