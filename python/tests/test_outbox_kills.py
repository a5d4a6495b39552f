"""Runs outbox_kill_program.py. HIVE_OUTBOX_KILLS sets the number of its random kills."""

import os
import subprocess
import sys

import pytest
from outbox_scene import KINDS, child_environment


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.long
def test_each_committed_row_creates_one_task_whatever_is_killed(tmp_path, kind):
    command = [sys.executable, "-m", "outbox_kill_program", kind, tmp_path, os.environ.get("HIVE_OUTBOX_KILLS", "5")]
    ended = subprocess.run(command, env=child_environment(), stdout=subprocess.PIPE, text=True, check=False)
    assert ended.stdout.endswith("each order has one task\n"), ended.stdout
