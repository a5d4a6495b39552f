"""A leader of the previous release accepts an old plan in the middle of a rolling upgrade, under load."""

from .cluster import NODES, Cluster, check, report
from .killed import HELD_PLAN, SUB_PLAN_STEP
from .load import Work
from .releases import Release
from .restart import check_converted, release_old_plans
from .rolling import SIGN_OF_CONVERSION, finish, hand_over, replace, run_load, start_old_cluster, wait_caught_up

PART_ENDED = 30  # an exit status after which deploy/hived.service starts the node again


def submit_old_plan(cluster: Cluster) -> Work:
    (cluster.folder / "old.yaml").write_text(HELD_PLAN + SUB_PLAN_STEP, encoding="utf-8")
    plan = cluster.ask("plan", "submit", "--key", "old", "old.yaml", client=cluster.old)["plan_id"]
    return Work("old plan", "plan held", plan, "completed")


def convert_member(cluster: Cluster, node: int) -> None:
    cluster.expect_exit(node, PART_ENDED)
    check(f"node {node} has exited, and says what to do", "Start this node again" in cluster.log_of(node))
    cluster.start(cluster.new, node)
    cluster.wait_until(f"node {node} has converted its data", lambda: SIGN_OF_CONVERSION in cluster.log_of(node))
    cluster.ask("health", "live", at=node, client=cluster.new)


def roll_into_old_plan(cluster: Cluster, release: Release) -> None:
    report(f"rolling upgrade from {release.version}, whose leader accepts an old plan")
    cluster.states_edition = True
    load = start_old_cluster(cluster, release)
    load.clients.append(cluster.new)
    first, second, leader = NODES
    load.start()
    try:
        replace(cluster, first)
        wait_caught_up(cluster, first)
        hand_over(cluster, leader)
        old_plan = submit_old_plan(cluster)
        load.acknowledged.append(old_plan)
        convert_member(cluster, first)
        run_load(cluster, load, f"node {first} waits")
        ready = cluster.attempt("health", "ready", at=first, client=cluster.new)
        check(f"node {first} still runs, and is not ready", ready.returncode != 0)

        replace(cluster, second)
        run_load(cluster, load, "a majority is new")
        replace(cluster, leader)
        check_converted(cluster)
        release_old_plans(cluster, [old_plan.task_id])
        cluster.start_worker(cluster.new, "new-worker", "--capability", "later")
        hand_over(cluster, first)
        run_load(cluster, load, f"node {first} leads")
        finish(cluster, load)
    finally:
        load.cancel()
