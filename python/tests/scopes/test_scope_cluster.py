"""Scopes are a part of the replicated state."""

from pathlib import Path
from typing import Callable

import pytest
from cluster import Cluster
from scope_scene import SETTINGS, Node, Team, Worker, as_plan, refused, step
from waiting_for import eventually

from hive_orchestration.testing import Server


def check_scopes_survive(node: Node, interrupt: Callable[[], None]) -> None:
    team = Team(node)
    outside = team.neighbor("queue")
    foreign = outside.create(priority=9)
    file, foreign_file = (one.submitter.upload(one.secret.encode()) for one in (team, outside))
    late = step("late", team.spec(), needs=["ask"], placement={"queue": f"${{{{ '{outside.queue}' }}}}"})
    plan = team.submitter.submit(step("ask", wait={"is_approval": True}), late)
    schedule = team.submitter.schedule(plan={"steps": [step("nothing")]})
    spec = Worker(team.worker).spec

    interrupt()
    eventually(lambda: node.admin.send("CreateTasks", {"type": "probe"}).status == 201, "there is a leader")
    refused(team.submitter.send("GetTasks", task_id=foreign))
    refused(team.submitter.send("CreateTasks", team.spec(payload=foreign_file)))
    refused(outside.worker.send("OpenSession", spec))
    own = team.create(payload=file)
    assert [one["task_id"] for one in Worker(team.worker, **spec).run(own)] == [own]
    node.admin.ask("AnswerStep", {}, plan_id=plan, step="ask")
    assert team.reader.plan(plan, wait="20s")["status"]["state"] == "failed"
    (run,) = node.admin.ask("TriggerSchedule", {}, name=schedule)["task_ids"]
    assert team.reader.plan(as_plan(run))["spec"]["scope"] == team.scope
    assert node.admin.ask("Check")["violations"] == []


def test_scopes_survive_a_crash() -> None:
    with Server(environment=SETTINGS) as server:

        def crash() -> None:
            server.kill()
            server.start()

        check_scopes_survive(Node(server), crash)


@pytest.mark.long
def test_scopes_survive_a_failover(tmp_path: Path) -> None:
    """All requests go to a follower."""
    with Cluster({**SETTINGS, "HIVE_FILES_STORE": str(tmp_path)}) as cluster:
        leader = cluster.leader()
        follower = next(one for one in cluster.nodes if one is not leader)
        check_scopes_survive(Node(follower, is_follower=True), leader.kill)
