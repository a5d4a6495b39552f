"""Replaces the programs of the previous release node by node, under load. The other scenarios share its checks."""

import collections
import pathlib
import time
from typing import Any

from .cluster import NODES, PATIENCE_S, CheckError, Cluster, check, report
from .files import check_file_operations
from .load import Load
from .releases import ROOT, Release, export
from .suspended import SuspendedWork, start_python_worker
from .workflows import HeldApp, HeldWorkflows

COMPARISON_INTERVAL = 256  # members compare their states after every so many log entries
SIGN_OF_CONVERSION = "the data are converted: this member serves once a majority runs this release"
FINAL_STATES = {"completed", "failed", "canceled", "skipped"}
SIGNS_OF_DIVERGENCE = ("the states of the members differ", "the state of this node is wrong", "please report it")


def status(cluster: Cluster) -> Any:
    """The leader's view of the cluster."""
    deadline = time.monotonic() + PATIENCE_S
    while (told := cluster.ask("cluster", "status")).get("role") != "leader":
        cluster.check_running()
        if time.monotonic() > deadline:
            raise CheckError(f"no node leads: {told}")
        time.sleep(0.3)
    return told


def run_load(cluster: Cluster, load: Load, situation: str) -> None:
    """Waits until every kind of work has come from every client, and the members have then compared their states."""

    def has_reached(count: int, index: int) -> bool:
        load.check()
        return len(load.acknowledged) >= count and status(cluster)["commit_index"] > index

    count = len(load.acknowledged) + 18
    cluster.wait_until(f"{situation}: clients are served", lambda: has_reached(count, 0))
    index = (status(cluster)["commit_index"] // COMPARISON_INTERVAL + 1) * COMPARISON_INTERVAL
    cluster.wait_until(f"{situation}: the log has passed entry {index}", lambda: has_reached(count, index + 10))


def wait_caught_up(cluster: Cluster, node: int) -> None:
    read = ("--linearizable", "task", "list", "--limit", "1")
    cluster.wait_until(f"node {node} has caught up", lambda: cluster.attempt(*read, at=node).returncode == 0)


def wait_for_newest_rules(cluster: Cluster) -> None:
    """Call once all nodes run today's programs."""
    cluster.client = cluster.new
    for node in NODES:
        wait_caught_up(cluster, node)
    level = max(member.get("rules_level_max", 0) for member in status(cluster)["members"])
    cluster.wait_until(f"the rules have the newest level, {level}", lambda: status(cluster)["rules_level"] == level)


def hand_over(cluster: Cluster, node: int) -> None:
    def leads() -> bool:
        cluster.attempt("cluster", "transfer", str(node))
        return bool(status(cluster)["leader_id"] == node)

    cluster.wait_until(f"node {node} leads", leads)


def replace(cluster: Cluster, node: int, is_killed: bool = False) -> None:
    if is_killed:
        cluster.kill(node)
    else:
        cluster.stop(node)
    cluster.start(cluster.new, node)
    report(f"node {node} was {'killed' if is_killed else 'stopped'} and runs the new program")


def start_schedule(cluster: Cluster) -> None:
    cluster.ask("schedule", "create", "tick", "--every", "1s", "--", "true")


def start_old_cluster(cluster: Cluster, release: Release) -> Load:
    """Starts the release's nodes, its worker and a schedule. Returns a load that has not started."""
    cluster.has_http_and_files = release.has_journals_and_files
    (cluster.folder / "store").mkdir()
    cluster.start(cluster.old, *NODES)
    cluster.start_worker(cluster.old, "old-worker")
    if release.rules_level:
        cluster.wait_until("the old cluster is up", lambda: status(cluster)["rules_level"] == release.rules_level)
        start_schedule(cluster)
    return Load(cluster, [cluster.old], has_all_features=release.rules_level != 0)


def suspend_work(cluster: Cluster, release: Release) -> SuspendedWork:
    """The release's package writes the first journals, as plain tasks."""
    export(release, ["python/src"], cluster.folder)
    start_python_worker(cluster, "old-python", cluster.folder, "functions.py", "bare")
    suspended = SuspendedWork(cluster)
    for number in range(3):
        suspended.start_function(cluster.old, f"held-function-{number}")
        suspended.start_plan(cluster.old, f"held-plan-{number}")
    suspended.hold_waiting()
    report("functions and plans with files wait for the end of the upgrade")
    return suspended


def roll(cluster: Cluster, load: Load, release: Release) -> None:
    """Old and new nodes share the log, and both kinds lead."""
    first, second, third = NODES
    for node in (first, second):
        replace(cluster, node, is_killed=node == second)
        wait_caught_up(cluster, node)
        for leader, situation in ((node, "a new node leads"), (third, "an old node leads")):
            hand_over(cluster, leader)
            run_load(cluster, load, situation)
            check_file_operations(cluster, situation)
        if (level := status(cluster)["rules_level"]) != release.rules_level:
            raise CheckError(f"the rules have level {level} while an old node is a member")
    replace(cluster, third, is_killed=True)


def list_tasks(cluster: Cluster, at: int | None = None) -> list[dict[str, Any]]:
    return list(cluster.ask("--linearizable", "task", "list", "--limit", "1000000", at=at)["tasks"])


def check_members(cluster: Cluster, tasks: list[dict[str, Any]]) -> None:
    for node in NODES:
        cluster.ask("debug", "check", at=node)
        for own, agreed in zip(list_tasks(cluster, node), tasks, strict=True):
            if own != agreed:
                raise CheckError(f"node {node} has {own}, but the leader has {agreed}")
        for sign in SIGNS_OF_DIVERGENCE:
            if sign in cluster.log_of(node):
                raise CheckError(f"node {node} has logged: {sign}")
    cluster.check_running()
    report(f"all members are consistent and have the same {len(tasks)} tasks")


def check_backup(cluster: Cluster, client: pathlib.Path, listed_tasks: int) -> None:
    file = str(cluster.folder / "upgraded.backup")
    cluster.ask("backup", file, client=client)
    restored = cluster.ask("restore", file, "--data-dir", str(cluster.folder / "restored"), client=cluster.new)
    if restored["tasks"] < listed_tasks:
        raise CheckError(f"the backup has {restored['tasks']} tasks, but the cluster lists {listed_tasks}")
    report("the oldest client has taken a backup of the new nodes, and it restores")


def finish(cluster: Cluster, load: Load) -> None:
    load.finish()
    cluster.ask("schedule", "pause", "tick")
    if "old-python" in cluster.running:
        cluster.stop("old-python")  # so today's package replays what the release's has recorded
    if load.suspended:
        load.suspended.resume_all()
    cluster.wait_until(
        "all work has ended", lambda: all(task["status"]["state"] in FINAL_STATES for task in list_tasks(cluster))
    )
    tasks = list_tasks(cluster)
    load.verify(tasks)
    if load.suspended:
        load.suspended.verify()
    kinds = collections.Counter(work.kind for work in load.acknowledged)
    report("nothing acknowledged is lost: " + ", ".join(f"{count} {kind}" for kind, count in kinds.items()))
    times = [task["spec"]["made_for"]["fire_time"] for task in tasks if "made_for" in task["spec"]]
    if not times or len(times) != len(set(times)):
        raise CheckError(f"the schedule must fire, and at most once for each time: {times}")
    report(f"the schedule has fired {len(times)} times, never twice for one time")
    check_members(cluster, tasks)
    check_backup(cluster, load.clients[0], len(tasks))


def upgrade_under_load(cluster: Cluster, release: Release) -> None:
    report(f"rolling upgrade from {release.version}")
    cluster.states_edition = True
    load = start_old_cluster(cluster, release)
    load.clients.append(cluster.new)
    load.suspended = suspend_work(cluster, release)
    cluster.start_worker(cluster.new, "new-worker")
    start_python_worker(cluster, "new-python", ROOT, "functions.py", "app")
    held: dict[str, HeldWorkflows | HeldApp] = {
        "old-workflows": HeldWorkflows(cluster),
        "old-app": HeldApp(cluster, release),
    }
    load.start()
    try:
        run_load(cluster, load, "all nodes are old")
        roll(cluster, load, release)
        wait_for_newest_rules(cluster)
        check("no member was converted", not any(SIGN_OF_CONVERSION in cluster.log_of(node) for node in NODES))
        cluster.wait_until(
            "the new worker offers its resources",
            lambda: any(worker["spec"].get("resources") for worker in cluster.ask("worker", "list")["workers"]),
        )
        run_load(cluster, load, "all nodes are new")
        hand_over(cluster, status(cluster)["leader_id"] % len(NODES) + 1)
        run_load(cluster, load, "all nodes are new")
        for worker, runs in held.items():
            cluster.stop(worker)
            runs.finish()
        finish(cluster, load)
    finally:
        load.cancel()
