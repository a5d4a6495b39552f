"""Converts the data of a crashed cluster.

The old cluster is killed with an old plan half done, with one follower behind, and with an entry in the leader's log
that no majority has. The first starts of the new programs are killed too, and so is their first leader.
"""

import pathlib
import tarfile
import time

from .cluster import NODES, Cluster, check, report
from .releases import Release
from .rolling import status, wait_for_newest_rules

FAILED_PRECONDITION = 14
PLAN = """name: half
steps:
  - {name: before, run: echo kept}
  - {name: after, needs: [before], requires: [later], run: 'grep kept "$HIVE_INPUTS_DIR/before"'}
"""


def create(cluster: Cluster, key: str) -> str:
    return str(cluster.ask("task", "create", "--key", key, "--require", "later", "--", "echo", key)["task_id"])


def leave_data(cluster: Cluster) -> tuple[dict[str, str], str]:
    """Returns what the old cluster acknowledged: task ids by idempotency key, and the plan's id."""
    cluster.start(cluster.old, *NODES)
    cluster.start_worker(cluster.old, "old-worker")
    (cluster.folder / "plan.yaml").write_text(PLAN, encoding="utf-8")
    plan = cluster.ask("plan", "submit", "--key", "half", "plan.yaml")["plan_id"]
    cluster.wait_until(
        "the old cluster has run half of a plan",
        lambda: cluster.ask("plan", "status", plan, "--steps")["steps"][0]["state"] == "completed",
    )
    tasks = {f"all-{i}": create(cluster, f"all-{i}") for i in range(50)}
    cluster.ask("backup", "old.backup")
    leader = cluster.ask("cluster", "status")["leader_id"]
    behind, other = (node for node in NODES if node != leader)
    cluster.kill(behind)
    tasks |= {f"most-{i}": create(cluster, f"most-{i}") for i in range(50)}
    # The old and the new rules store different rows for a task that has run.
    ran = cluster.ask("task", "create", "--key", "ran", "--", "echo", "ran")["task_id"]
    cluster.ask("task", "wait", ran)
    cluster.kill(other)
    cluster.attempt("--timeout", "500ms", "task", "create", "--", "true", at=leader)
    cluster.wait_until(
        "its leader has an entry that is not committed",
        lambda: (left := cluster.ask("cluster", "status", at=leader))["log_last"] > left["commit_index"],
    )
    cluster.kill()
    return tasks, plan


def record_crashed_cluster(cluster: Cluster, target: pathlib.Path) -> None:
    leave_data(cluster)
    with tarfile.open(target, "w:gz") as archive:
        for node in NODES:
            archive.add(cluster.folder / f"data-{node}/data.mdb", f"data-{node}/data.mdb")


def lose_first_leader(cluster: Cluster) -> None:
    """The leader dies before the late member has its state, so that one meets another state than its own."""
    *early, late = NODES
    cluster.start(cluster.new, *early)
    leader = status(cluster)["leader_id"]
    cluster.kill(leader)
    cluster.start(cluster.new, late)
    report(f"node {leader} has led first and was killed, and node {status(cluster)['leader_id']} has taken over")
    cluster.start(cluster.new, leader)


def take_over(cluster: Cluster, tasks: dict[str, str], plan: str) -> None:
    for milliseconds in range(10, 400, 10):
        cluster.start(cluster.new, *NODES)
        time.sleep(milliseconds / 1000)
        cluster.kill()
    cluster.client = cluster.new
    lose_first_leader(cluster)
    wait_for_newest_rules(cluster)
    cluster.start_worker(cluster.new, "new-worker", "--capability", "later")
    check("every key still names its task", all(create(cluster, key) == task for key, task in tasks.items()))
    for task in [*tasks.values(), plan]:
        cluster.ask("task", "wait", task)
    report("all tasks and the plan completed")
    cluster.ask("task", "create", "--array", "1-500", "--wait", "--", "true")  # members compare their states
    for node in NODES:
        cluster.ask("debug", "check", at=node)
        cluster.kill(node)
        create(cluster, f"without-{node}")
        report(f"node {node} is consistent, and the cluster works without it")
        cluster.start(cluster.new, node)
    cluster.kill()


def restore_backup(cluster: Cluster, task: str) -> None:
    cluster.ask("restore", "old.backup", "--data-dir", "data-restored")
    cluster.start_hived(cluster.new, "restored", cluster.endpoints[1])
    cluster.ask("task", "get", task, at=1)
    report("a backup of the release is restored")
    cluster.kill()


def expect_refusal(cluster: Cluster, node: int) -> None:
    """A member exits if it does not know the storage format. If it does not know the rules, it only logs that."""
    cluster.start(cluster.old, node)
    process = cluster.running.pop(node)
    try:
        cluster.wait_until(
            f"the release refuses the folder of node {node}",
            lambda: process.poll() == FAILED_PRECONDITION or "use the version that" in cluster.log_of(node),
            is_reported=False,
        )
    finally:
        process.kill()
        process.wait()


def go_back(cluster: Cluster, key: str, task: str) -> None:
    cluster.start(cluster.new, 1)
    cluster.ask("health", "live", at=1)
    cluster.stop(1)
    for node, how in ((2, "killed"), (1, "stopped")):
        expect_refusal(cluster, node)
        report(f"the release refuses the converted folder of a node that was {how}")
    cluster.client = cluster.old
    cluster.ask("restore", "old.backup", "--data-dir", "data-back")
    cluster.start_hived(cluster.old, "back", cluster.endpoints[1])
    check("the release runs again on its backup", create(cluster, key) == task)


def convert_after_crash(cluster: Cluster, release: Release) -> None:
    report(f"conversion of a crashed {release.version} cluster")
    tasks, plan = leave_data(cluster)
    take_over(cluster, tasks, plan)
    restore_backup(cluster, tasks["all-49"])
    go_back(cluster, "all-49", tasks["all-49"])
