"""A process's signal can reach any of its threads, such as one that is just starting another."""

import subprocess
import sys

import pytest
from outbox_scene import child_environment
from waiting_for import SECONDS

PROGRAM = """
import signal, sys, threading
from hive_orchestration import Hive

app = Hive("shop", grace=60)

@app.task(prefix=False)
def take_signal():
    signal.pthread_kill(threading.get_ident(), signal.Signals[sys.argv[1]])

take_signal.with_options(delay=0.5).submit()  # by then, the main thread is waiting
app.run()
"""


@pytest.mark.parametrize("name", ["SIGTERM", "SIGINT"])
@pytest.mark.sampled
def test_a_signal_that_reaches_another_thread_drains_the_worker(hive_server, name):
    subprocess.run([sys.executable, "-c", PROGRAM, name], env=child_environment(), timeout=SECONDS, check=True)
    assert [task.state for task in hive_server.client.list_tasks()] == ["completed"]
