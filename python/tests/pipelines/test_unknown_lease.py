"""hive-worker reads a step's files at a node that does not know the lease, like a lagging follower."""

from cluster import free_ports
from file_rig import Rig
from waiting_for import eventually

from hive_orchestration.testing import Server

PLAN = "steps: [{name: a, files: {in: {local: note}}, run: cp in out, outputs: {out: out}, retry: {max_attempts: 1}}]"


def test_the_step_goes_back_to_the_queue_instead_of_failing(tmp_path):
    (port,) = free_ports(1)
    first = f"127.0.0.1:{port}"
    with Server() as leader, Rig([leader], tmp_path) as rig:
        rig.start_worker("--endpoint", f"{first},{rig.environment['HIVE_ENDPOINT']}")
        eventually(lambda: rig.json("worker", "list").get("workers"), "the worker has registered")
        rig.write("note", "content")
        # The worker opens its file connection only now, and tries the first endpoint first.
        with Server(environment={"HIVE_NODE_LISTEN": first}):
            plan = rig.submit(PLAN)
            task = rig.steps(plan)["a"]["task_id"]

            def has_ended_an_attempt():
                status = rig.json("task", "get", task)["status"]
                return status.get("attempt", 0) > 1 or status["state"] == "failed"

            eventually(has_ended_an_attempt, "the read is refused")
        assert rig.wait(plan)["a"]["state"] == "completed", rig.explain(plan, "a")
        assert rig.content(f"{plan}/a/out") == "content"
