"""Upgrades keep the quorum and the cluster's size, unless the operator overrides that."""

from pathlib import Path

import pytest

from containers import eventually
from release import CHART, is_refused, succeeds

OLD_VALUES = str(Path(__file__).with_name("values-1.1.0.yaml"))


@pytest.mark.parametrize("values", [["--reuse-values"], ["--values", OLD_VALUES]], ids=["reused", "file"])
def test_an_upgrade_from_1_1_0_restarts_one_node_at_a_time(release, old_chart, values):
    release.install("--values", OLD_VALUES, chart=old_chart)
    task = release.create_task()
    before = release.node_uids()
    release.take_down("hive-2")
    is_refused(release.upgrade(*values), "hive-2 is not ready")
    release.kubelet.down.clear()
    release.wait_for_rollout()

    release.kubelet.most_nodes_down = 0
    succeeds(release.upgrade(*values))
    release.wait_for_rollout()
    assert release.kubelet.most_nodes_down == 1
    assert not set(release.node_uids().values()) & set(before.values())
    succeeds(release.hivectl("task", "get", task))
    assert not release.get("jobs")["items"]

    release.lose_volumes(1, 2, 3)
    release.assert_waits_to_be_added(1, 2, 3)


def test_no_node_restarts_while_another_is_down_unless_that_is_overridden_once(release):
    release.install()
    release.take_down("hive-1")
    before = release.node_uids()
    is_refused(release.upgrade("--set", "image.tag=next"), "hive-1 is not ready, and this upgrade would restart hive-2")
    succeeds(release.upgrade("--set-json", 'workers={"pool":{"image":"hive-worker","secret":"keys","max":1}}'))
    assert release.node_uids() == before

    succeeds(release.upgrade("--set", "image.tag=next,override.quorum=repair"))
    release.wait_for_status(updatedReplicas=3, readyReplicas=2)
    is_refused(release.upgrade("--reuse-values", "--set", "image.tag=later"), "give a new reason")
    succeeds(release.upgrade("--set", "image.tag=next,override.quorum=another"))
    is_refused(release.upgrade("--set", "image.tag=later,override.quorum=repair"), "give a new reason")


def test_a_rollout_that_is_stuck_at_its_first_pod_needs_no_override(release):
    release.install("--set", "admissionPolicy=true")
    for correction in (["upgrade", "hive", str(CHART), "--reuse-values", "--set=image.tag=next"], ["rollback", "hive"]):
        succeeds(release.upgrade("--reuse-values", "--set", "image.tag=missing"))
        release.wait_for_status(updatedReplicas=1, readyReplicas=2)
        release.kubelet.most_nodes_down = 0
        succeeds(release.helm(*correction))
        release.wait_for_rollout()
        assert release.kubelet.most_nodes_down <= 1


def test_a_cluster_grows_without_a_restart_and_shrinks_only_on_purpose(release):
    release.install()
    before = release.node_uids()
    succeeds(release.upgrade("--set", "replicas=5"))
    release.assert_waits_to_be_added(4, 5)
    for number in (4, 5):
        succeeds(release.hivectl("cluster", "add", str(number), f"{release.host(number)}:7117"))
    release.wait_for_rollout(5)
    is_refused(release.upgrade("--set", "image.tag=next"), "replicas is 3, but the cluster has 5 nodes")

    succeeds(release.hivectl("cluster", "transfer", "1"))
    for number in ("5", "4"):
        succeeds(release.hivectl("cluster", "remove", number))
    succeeds(release.upgrade("--set", "replicas=3,override.shrink=planned"))
    release.wait_for_rollout()
    assert release.node_uids() == before
    release.create_task()


def test_a_reinstallation_does_not_shrink_the_cluster(release):
    release.install("--set", "replicas=5", nodes=5)
    succeeds(release.helm("uninstall", "hive", "--wait", "--cascade=foreground"))
    for options in ([], ["--set", "override.shrink=left in a values file"]):
        is_refused(release.helm("install", "hive", str(CHART), *options), "data-hive-5 is from a cluster of 5 nodes")
    release.install("--set", "replicas=5", nodes=5)


def test_the_volumes_change_only_with_a_new_stateful_set_which_restarts_and_founds_nothing(release):
    release.install("--set", "storage.size=1024Mi,foundingJob.enabled=false")
    before = release.node_uids()
    succeeds(release.upgrade("--reuse-values"))
    for change in ("storage.className=fast", "storage.size=50Gi"):
        is_refused(release.upgrade("--reuse-values", "--set", change), "Changing the volumes")
    succeeds(release.kubectl("delete", "statefulset", "hive", "--cascade=orphan"))
    succeeds(release.upgrade("--reuse-values", "--set", "storage.size=50Gi"))
    release.wait_for_rollout()
    assert release.node_uids() == before
    assert not release.get("configmaps", "hive-founders")


def test_the_admission_policy_checks_what_helm_cannot(release):
    def apply(values):
        return release.apply("--set", f"admissionPolicy=true,{values}")

    succeeds(apply("replicas=5"))
    release.wait_for_rollout(5)
    scale = ["scale", "statefulset/hive", "--replicas=3", "--dry-run=server"]
    eventually(lambda: "would remove nodes" in release.kubectl(*scale).stderr)
    is_refused(apply("replicas=3"), "would remove nodes")

    release.take_down("hive-1")
    succeeds(apply("replicas=5"))
    is_refused(apply("replicas=5,image.tag=next"), "could lose its quorum")
    is_refused(release.kubectl("rollout", "restart", "statefulset/hive"), "could lose its quorum")
    succeeds(apply("replicas=5,image.tag=next,override.quorum=repair"))
    release.wait_for_status(updatedReplicas=5, readyReplicas=4)
    is_refused(apply("replicas=5,image.tag=later,override.quorum=repair"), "could lose its quorum")
    succeeds(apply("replicas=3,image.tag=next,override.shrink=planned"))


def test_the_admission_policy_checks_a_rollback(release):
    release.install("--set", "admissionPolicy=true")
    succeeds(release.upgrade("--reuse-values", "--set", "image.tag=next"))
    release.wait_for_rollout()
    release.take_down("hive-1")
    is_refused(release.helm("rollback", "hive"), "could lose its quorum")
