"""A node that has not been listening must not take its workers for silent, or block their event loops."""

import asyncio
import signal
import time
from contextlib import closing

import pytest
from api_document import Connection
from cluster import Cluster
from frozen_node import frozen
from journal_session import Session
from unprefixed import new_app

from hive_orchestration import DeadlineExceededError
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


@pytest.mark.long
def test_an_http_worker_keeps_its_task_when_its_follower_stalls():
    grace_seconds = 4  # also bounds each pause between this test's requests
    settings = {"HIVE_WORKERS_GRACE_MS": f"{grace_seconds * 1000}", "HIVE_WORKERS_HEARTBEAT_INTERVAL_MS": "50"}
    with Cluster(settings) as cluster:
        leader = cluster.leader()
        follower = next(node for node in cluster.nodes if node is not leader)
        with closing(Connection(follower.url)) as api:
            session = Session(api, "work")
            task_id = session.begin()
            follower._process.send_signal(signal.SIGSTOP)
            time.sleep(grace_seconds + 1)
            follower._process.send_signal(signal.SIGCONT)
            api.ask("HeartbeatOfSession", {}, session_id=session.id)
            task = leader.client.get_task(task_id)
        assert (task.state, task.attempt) == ("leased", 1)
        assert "worker lost" not in leader.log()


def test_a_stalled_node_does_not_block_the_event_loop_that_sends_a_step(monkeypatch):
    monkeypatch.setattr("hive_orchestration.worker.session._ANSWER_SECONDS", 120)
    with Server() as server:
        app = new_app(url=server.url)
        wakings = []

        async def wake_node():
            await asyncio.sleep(0.2)
            server._process.send_signal(signal.SIGCONT)

        async def stall_node():
            server._process.send_signal(signal.SIGSTOP)
            wakings.append(asyncio.ensure_future(wake_node()))

        @app.workflow(prefix=False)
        async def function(ctx):
            await ctx.step("connect", asyncio.sleep, 0)
            await ctx.step("stall", stall_node)
            await wakings[0]
            return "woken"

        with app:
            # A blocked loop could wake the node only after the request's timeout.
            assert function.with_options(client=server.client).submit().result(timeout=30) == "woken"
        assert len(wakings) == 1


def test_an_async_wait_without_time_ends_while_the_node_stalls():
    with Server() as server:
        app = new_app("stalled", url=server.url)

        @app.task
        def idle() -> None:
            pass

        handle = idle.submit()
        with frozen(server), pytest.raises(DeadlineExceededError):
            asyncio.run(handle.result_async(timeout=0))
