"""A node that has not been listening must not take its workers for silent."""

import signal
import time
from contextlib import closing

from api_document import Connection
from journal_session import Session

from hive_orchestration.testing import Server

GRACE_SECONDS = 1.5


def test_an_http_worker_keeps_its_task_when_the_node_stalls_between_two_claims():
    settings = {"HIVE_WORKERS_GRACE_MS": f"{GRACE_SECONDS * 1000:.0f}", "HIVE_WORKERS_HEARTBEAT_INTERVAL_MS": "50"}
    with Server(environment=settings) as server, closing(Connection(server.url)) as api:
        session = Session(api, "work")
        task_id = session.begin()
        server._process.send_signal(signal.SIGSTOP)
        time.sleep(GRACE_SECONDS + 0.1)
        server._process.send_signal(signal.SIGCONT)
        server.client.create_task("other")  # the overdue timers go first
        session.report(completed={})
        task = server.client.get_task(task_id)
        assert (task.state, task.attempt) == ("completed", 1)
