"""Upgrades a node or cluster that release 1.1.0 has left stuck on a timer whose rule fails.

The items of an array run a sub-plan whose `outputs` names a file that was never stored. Release 1.1.0 keeps that
reference, and takes the missing file for a disk failure when it gathers the array's outputs.
"""

import json
import pathlib

from .cluster import NODES, CheckError, Cluster, report
from .releases import Release
from .restart import check_converted, release_old_plans
from .rolling import wait_caught_up

STUCK_RELEASE = "1.1.0"
SIGN_OF_FAULT = "has no listing"
ALONE = "alone"
MISSING_FILE = json.dumps({"$file": "a" * 64, "bytes": 1})
SUB_PLAN = {"steps": [{"name": "find", "argv": ["echo", MISSING_FILE]}], "outputs": {"model": "steps.find.json"}}
PLAN = {"name": "stuck", "steps": [{"name": "each", "foreach": [1, 2], "max_parallel": 1, "plan": SUB_PLAN}]}


def submit_plan(cluster: Cluster, nodes: tuple[int | str, ...]) -> str:
    """Returns the plan's id once a node is stuck on it."""
    cluster.start_worker(cluster.old, "old-worker")
    (cluster.folder / "any").write_text("Arrays gather outputs only once some file has been stored.")
    cluster.wait_until("a file is stored", lambda: cluster.attempt("file", "put", "any").returncode == 0)
    (cluster.folder / "plan.json").write_text(json.dumps(PLAN))
    plan = str(cluster.ask("plan", "submit", "plan.json")["plan_id"])
    cluster.wait_until("the release is stuck", lambda: any(SIGN_OF_FAULT in cluster.log_of(node) for node in nodes))
    cluster.kill("old-worker")
    return plan


def get_members_stuck(cluster: Cluster) -> str:
    cluster.has_http_and_files = True
    (cluster.folder / "store").mkdir()
    cluster.start(cluster.old, *NODES)
    return submit_plan(cluster, NODES)


def record_stuck_folders(cluster: Cluster, target: pathlib.Path) -> None:
    """Saves data-alone/ of a single node, and data-1/ to data-3/ and store/ of a cluster."""
    cluster.start_hived(cluster.old, ALONE, cluster.endpoints[1])
    submit_plan(cluster, (ALONE,))
    cluster.stop(ALONE)
    get_members_stuck(cluster)
    cluster.kill()
    cluster.pack(target, "store", *(f"data-{node}" for node in (ALONE, *NODES)))


def upgrade_stuck_cluster(cluster: Cluster, release: Release) -> None:
    report(f"upgrade of a cluster that {release.version} has left stuck")
    plan = get_members_stuck(cluster)
    cluster.kill()
    cluster.start(cluster.new, *NODES)
    check_converted(cluster)
    release_old_plans(cluster, [])
    cluster.start_worker(cluster.new, "new-worker")
    delayed = cluster.ask("task", "create", "--delay", "100ms", "--", "true")["task_id"]
    cluster.ask("task", "wait", delayed)
    report("a delayed task has run, which needs writes, timers and dispatch")
    cluster.wait_until("the plan has failed", lambda: cluster.ask("task", "get", plan)["status"]["state"] == "failed")
    if "outputs.model" not in (told := cluster.ask("task", "explain", plan)["summary"]):
        raise CheckError(f"the plan's failure does not name the output: {told}")
    for node in NODES:
        wait_caught_up(cluster, node)
        cluster.ask("debug", "check", at=node)
    cluster.check_running()
    report("all members are consistent")
