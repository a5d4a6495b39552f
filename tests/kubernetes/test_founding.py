"""Once a cluster exists, pods with empty volumes never create another."""

from release import CHART, succeeds


def test_empty_pods_create_no_second_cluster_even_after_a_rollback(release):
    release.install()
    release.wait_for_founding_job()
    release.lose_volumes(1, 2, 3)
    release.assert_waits_to_be_added(1, 2, 3)

    succeeds(release.upgrade())
    succeeds(release.helm("rollback", "hive", "1"))
    assert release.get("configmaps", "hive-founders")
    release.lose_volumes(1, 2, 3)
    release.assert_waits_to_be_added(1, 2, 3)

    succeeds(release.helm("uninstall", "hive", "--wait", "--cascade=foreground"))
    release.install()


def test_applying_rendered_manifests_again_creates_no_second_cluster(release):
    succeeds(release.apply())
    release.wait_for_rollout()
    release.wait_for_founding_job()
    succeeds(release.apply("--set", "image.tag=next"))
    release.wait_for_rollout()
    release.lose_volumes(1, 2, 3)
    release.assert_waits_to_be_added(1, 2, 3)


def test_without_the_job_the_first_upgrade_ends_the_founding_and_restarts_nothing(release):
    succeeds(release.kubectl("create", "rolebinding", "editor", "--clusterrole=edit", "--user=editor"))
    options = ["--kube-as-user=editor", "--set", "foundingJob.enabled=false"]
    release.install(*options)
    before = release.node_uids()
    succeeds(release.upgrade(*options))
    release.wait_for_rollout()
    assert release.node_uids() == before
    release.lose_volumes(1, 2, 3)
    release.wait_for_status(readyReplicas=0)
    succeeds(release.upgrade(*options))
    release.lose_volumes(1, 2, 3)
    release.assert_waits_to_be_added(1, 2, 3)


def test_an_installation_that_never_ran_can_be_corrected(release):
    succeeds(release.helm("install", "hive", str(CHART), "--set", "image.tag=missing"))
    release.wait_for_status(replicas=3)
    succeeds(release.upgrade("--set", "image.tag=next"))
    succeeds(release.kubectl("delete", "pods", "--selector=app.kubernetes.io/name=hive"))
    release.wait_for_rollout()
    release.wait_for_founding_job()


def test_an_upgrade_says_that_it_cannot_turn_the_founding_on(release):
    assert "Warning" not in succeeds(release.helm("install", "hive", str(CHART), "--set", "founding=false"))
    assert "does not create a cluster" in succeeds(release.upgrade("--set", "founding=true"))
    assert not release.get("configmaps", "hive-founders")


def test_the_first_pod_rejoins_after_losing_its_volume(release):
    release.install()
    release.wait_for_founding_job()
    task = release.create_task()
    release.lose_volumes(1)
    release.wait_for_status(readyReplicas=2)
    release.replace_first_node()
    release.wait_for_rollout()
    succeeds(release.hivectl("cluster", "transfer", "1"))
    succeeds(release.hivectl("task", "get", task, nodes=(1,)))


def test_a_reinstallation_over_kept_volumes_continues_the_cluster(release):
    release.install()
    task = release.create_task()
    succeeds(release.helm("uninstall", "hive", "--wait", "--cascade=foreground"))
    release.kubelet.claim("data-hive-1").rename(release.kubelet.claim("lost"))
    succeeds(release.helm("install", "hive", str(CHART)))
    release.wait_for_status(readyReplicas=2)
    release.wait_for_founding_job()
    release.replace_first_node()
    release.wait_for_rollout()
    succeeds(release.hivectl("task", "get", task))
