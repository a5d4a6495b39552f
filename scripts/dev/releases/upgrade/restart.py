"""Upgrades a cluster with old plans as the upgrade page says: stops everything, and then starts today's nodes."""

from collections.abc import Iterable

from .cluster import NODES, CheckError, Cluster, check, report
from .releases import ROOT, Release
from .rolling import (
    SIGN_OF_CONVERSION,
    finish,
    run_load,
    start_old_cluster,
    start_schedule,
    suspend_work,
    wait_for_newest_rules,
)
from .suspended import start_python_worker
from .workflows import HeldApp, HeldWorkflows

OLD_LABEL = "hive.rules=old"


def check_converted(cluster: Cluster) -> None:
    wait_for_newest_rules(cluster)
    check("every member was converted", all(SIGN_OF_CONVERSION in cluster.log_of(node) for node in NODES))


def release_old_plans(cluster: Cluster, expected: Iterable[str]) -> None:
    """Checks that the conversion has held these plans, and lets all held plans continue."""
    listed = cluster.ask("--linearizable", "task", "list", "--label", OLD_LABEL, "--limit", "1000000")["tasks"]
    missing = {plan.replace("plan-", "task-") for plan in expected} - {task["id"] for task in listed}
    if missing:
        raise CheckError(f"these old plans are not held: {sorted(missing)}")
    report(f"{len(listed)} old plans are held")
    if listed:
        cluster.ask("hold", "release", f"label:{OLD_LABEL}")


def stop_and_start(cluster: Cluster, release: Release) -> None:
    report(f"upgrade of a stopped {release.version} cluster")
    load = start_old_cluster(cluster, release)
    if release.has_journals_and_files:
        load.suspended = suspend_work(cluster, release)
    workflows = HeldWorkflows(cluster) if release.has_workflows else None
    app = HeldApp(cluster, release) if release.has_apps else None
    load.start()
    try:
        run_load(cluster, load, "all nodes are old")
        load.finish()
        workers = [name for name in cluster.running if name not in NODES]
        for name in [*workers, *NODES]:
            cluster.stop(name)

        cluster.start(cluster.new, *NODES)
        check_converted(cluster)
        failing = [work.task_id for work in load.acknowledged if work.kind == "expressions"]  # a retry would run them
        release_old_plans(cluster, failing + (load.suspended.waiting_plans() if load.suspended else []))

        cluster.start_worker(cluster.new, "new-worker")
        if load.suspended:
            start_python_worker(cluster, "new-python", ROOT, "functions.py", "app")
        if not release.rules_level:
            start_schedule(cluster)
        load.clients, load.has_all_features = [cluster.new], True
        load.start()
        run_load(cluster, load, "all nodes are new")
        for held in (workflows, app):
            if held:
                held.finish()
        finish(cluster, load)
    finally:
        load.cancel()
