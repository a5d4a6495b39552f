"""Enqueues Django tasks around the loss of the leader. test_django_failover.py runs this with ``manage.py shell``."""

import os
import signal
from pathlib import Path

from django.db import transaction
from django_project import SECONDS, wait_for
from shop.tasks import held

from hive_orchestration import set_submit_timeout


def outcome_of(enqueued):
    def finished():
        result = held.get_result(enqueued.id)
        return result if result.is_finished else None

    result = wait_for(finished)
    return result.return_value, result.attempts


def check_failover(leader_pid):
    set_submit_timeout(SECONDS)  # a loaded machine can need more than the default
    for name in ("relayed", "finished", "committed", "dropped"):
        Path(f"{name}.go").touch()
    with transaction.atomic():
        relayed = held.enqueue("relayed")
    assert outcome_of(relayed) == ("RELAYED", 1)
    finished = held.enqueue("finished")
    assert outcome_of(finished) == ("FINISHED", 1)
    running = held.enqueue("running")
    wait_for(lambda: "running" in Path("runs").read_text())

    with transaction.atomic():  # the relay gets this row while there is no leader
        committed = held.enqueue("committed")
        os.kill(leader_pid, signal.SIGKILL)
        with transaction.atomic():
            held.enqueue("dropped")
            transaction.set_rollback(True)
    later = held.enqueue("later")
    Path("running.go").touch()
    Path("later.go").touch()

    outcomes = [outcome_of(one) for one in (finished, running, later, relayed, committed)]
    assert outcomes == [("FINISHED", 1), ("RUNNING", 1), ("LATER", 1), ("RELAYED", 1), ("COMMITTED", 1)], outcomes
