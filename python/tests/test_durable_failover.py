"""A step's report survives the loss of the leader while its answer is on the way."""

import asyncio
import os
import signal
from contextlib import closing

import pytest
from cluster import Cluster
from unprefixed import new_app
from waiting_for import SECONDS

from hive_orchestration import Client
from hive_orchestration.worker.session import Session


def freeze(node):
    node._process.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, node._process.pid, os.WSTOPPED)


@pytest.mark.parametrize("is_at_leader", [True, False])
@pytest.mark.sampled
def test_the_leader_dies_after_an_event_loop_has_left_an_answer_to_the_reporting_thread(monkeypatch, is_at_leader):
    send_ahead, report = Session.send_ahead, Session.report
    unanswered, readers, runs = [], [], []

    def send_to_frozen_leader(session, request):
        if unanswered or b'"record"' not in request.body:
            return send_ahead(session, request)
        freeze(leader)
        sent = send_ahead(session, request)
        if sent is None:  # no idle connection, so the next step has its turn
            leader._process.send_signal(signal.SIGCONT)
        else:
            unanswered.append(sent)
        return sent

    def read_after_kill(session, request, sent):
        if unanswered and sent is unanswered[0]:
            readers.append(asyncio._get_running_loop())
            leader.kill()
        return report(session, request, sent)

    async def work():
        runs.append(len(runs))
        return runs[-1]

    monkeypatch.setattr(Session, "send_ahead", send_to_frozen_leader)
    monkeypatch.setattr(Session, "report", read_after_kill)
    with Cluster({"HIVE_WORKERS_GRACE_MS": "60000"}) as cluster:
        leader = cluster.leader()
        others = [node.url for node in cluster.nodes if node is not leader]
        app = new_app(url=",".join([leader.url, *others] if is_at_leader else others))

        @app.workflow
        async def function(ctx):
            results = []
            while not unanswered:  # the reporting thread may send a step before the loop can
                results.append(await ctx.step("work", work))
            return [*results, await ctx.step("work", work)]

        with closing(Client(others)) as client, app:
            handle = function.with_options(client=client).submit()
            assert handle.result(SECONDS) == runs
            assert [entry.value for entry in handle.journal()] == runs
            assert client.get_task(handle.task_id).attempt == 1
    assert readers == [None]  # read once, and not on the event loop
