"""Kills a cluster of a release under load, and saves its folders with a list of the work that it has acknowledged."""

import concurrent.futures
import pathlib
import shutil

from .cluster import NODES, CheckError, Cluster, report
from .load import PLANS, Load, Work
from .releases import Release
from .rolling import status

# A recording soon gets older than the default retention, which would purge its finished work.
LONGEST_RETENTION = ["tasks.retention_ms=315360000000", "events.retention_ms=315360000000"]
ACKNOWLEDGED_MIN = 24
TRIES = 10
# Only the test's worker has the capability `later`. So this plan stops before its templates are filled, and its array
# and its sub-plan start after the upgrade.
HELD_PLAN = """name: held
params: {word: kept}
finally:
  - {name: report, run: "echo ${{ plan.state }}"}
steps:
  - {name: before, run: "echo '[1, 2]'"}
  - {name: gate, needs: [before], requires: [later], run: echo open}
  - {name: each, needs: [before, gate], foreach: "${{ steps.before.json }}", run: "test ${{ item }} -gt 0"}
"""
SUB_PLAN_LEVEL = 20
SUB_PLAN_STEP = """  - name: inner
    needs: [each]
    params: {word: "${{ params.word }}"}
    plan:
      params: {word: ""}
      steps: [{name: check, run: "test ${{ params.word }} = kept"}]
"""
# Its items keep the log busy between the clients' requests.
BUSY_PLAN = """name: busy
steps:
  - {name: each, foreach: "${{ range(40) }}", max_parallel: 2, run: "true"}
  - {name: last, needs: [each], run: "true"}
"""


def submit(cluster: Cluster, name: str, text: str) -> Work:
    plan = cluster.ask("plan", "submit", cluster.plan_file(name, text, cluster.old))["plan_id"]
    return Work("plan", f"plan {name}", plan, "completed")


def leave_uncommitted_requests(cluster: Cluster, leader: int) -> None:
    """A leader without followers still logs requests, until it steps down."""
    chain = cluster.plan_file("chain", PLANS["chain"], cluster.old)
    requests = [("plan", "submit", chain), ("task", "create", "--", "true")]
    with concurrent.futures.ThreadPoolExecutor() as threads:
        for request in requests:
            threads.submit(cluster.attempt, "--timeout", "500ms", *request, at=leader)


def tail_of(cluster: Cluster, node: int) -> range:
    """The indexes of the entries that a killed member has not applied. Alone, it can commit none."""
    data = cluster.folder / f"data-{node}"
    untouched = pathlib.Path(shutil.copytree(data, cluster.folder / "untouched"))
    cluster.start(cluster.old, node)
    told = cluster.ask("cluster", "status", at=node)
    cluster.kill(node)
    shutil.rmtree(data)
    untouched.rename(data)
    return range(told["applied_index"] + 1, told["log_last"] + 1)


def kill_under_load(cluster: Cluster, release: Release) -> list[Work]:
    """Kills the followers, and then the leader and the worker. Returns the acknowledged work."""
    cluster.start(cluster.old, *NODES)
    cluster.start_worker(cluster.old, "worker")
    cluster.wait_until("the cluster is up", lambda: status(cluster).get("rules_level") == release.rules_level)
    held_plan = HELD_PLAN + (SUB_PLAN_STEP if release.rules_level >= SUB_PLAN_LEVEL else "")
    held = submit(cluster, "held", held_plan)
    cluster.wait_until(
        "a plan is half done",
        lambda: cluster.ask("plan", "status", held.task_id, "--steps")["steps"][0]["state"] == "completed",
    )
    load = Load(cluster, [cluster.old], has_all_features=True)
    load.start()
    try:
        cluster.wait_until("clients are served", lambda: load.failure or len(load.acknowledged) >= ACKNOWLEDGED_MIN)
        load.check()
        leader = status(cluster)["leader_id"]
        last = [submit(cluster, "busy", BUSY_PLAN), submit(cluster, "held", held_plan)]
        load.cancel()
        cluster.kill(*(node for node in NODES if node != leader))
        leave_uncommitted_requests(cluster, leader)
    finally:
        load.cancel()
        cluster.kill()
    load.join()  # so that no request reaches a later start
    return [held, *last, *load.acknowledged]


def record_killed_cluster(cluster: Cluster, release: Release, target: pathlib.Path) -> None:
    """Saves data-1/ to data-3/, and acknowledged.txt, which has an id, a final state and a title in each line."""
    cluster.settings = LONGEST_RETENTION
    cluster.states_edition = release.has_edition_2028
    folders = [f"data-{node}" for node in NODES]
    for _ in range(TRIES):
        acknowledged = kill_under_load(cluster, release)
        tails = [tail_of(cluster, node) for node in NODES]
        report(f"the unapplied entries of the members are {[list(tail) for tail in tails]}")
        *shorter, longest = sorted(tail.stop for tail in tails)
        if all(tails) and longest not in shorter:
            lines = [
                f"{work.task_id.replace('plan-', 'task-')} {work.final_state} {work.title}\n" for work in acknowledged
            ]
            (cluster.folder / "acknowledged.txt").write_text("".join(sorted(lines)), encoding="utf-8")
            cluster.pack(target, "acknowledged.txt", *folders)
            return
        for folder in folders:
            shutil.rmtree(cluster.folder / folder)
    raise CheckError(f"in {TRIES} tries, no kill has left every member with unapplied entries, and one ahead")
