"""A Django project on a cluster that loses its leader."""

from contextlib import closing

import pytest
from cluster import Cluster
from django_project import Project

from hive_orchestration import Client

HELD = """
from django_project import wait_for

@task
def held(name):
    with open("runs", "a") as runs:
        print(name, file=runs)
    wait_for(lambda: os.path.exists(f"{name}.go"))
    return name.upper()
"""


@pytest.mark.long
def test_tasks_that_are_enqueued_around_a_failover_run_once_and_have_their_results(tmp_path):
    project = Project(tmp_path)
    project.append("shop/tasks.py", HELD)
    with Cluster() as cluster, closing(Client(cluster.url)) as client:
        leader = cluster.leader()
        # The leader comes first, so that both processes are connected to the node that dies.
        nodes = sorted(cluster.nodes, key=lambda node: node is not leader)
        project.environment["HIVE_URL"] = ",".join(node.url for node in nodes)
        program = f"import failover_checks; failover_checks.check_failover({leader._process.pid})"
        for alias in ("default", "other"):
            assert project.run("manage.py", "migrate", "--database", alias) == 0
        with project.worker():
            assert project.run("manage.py", "shell", "-c", program) == 0
        assert [one.state for one in client.list_tasks()] == ["completed"] * 5
    runs = (project.folder / "runs").read_text().split()
    assert (runs[:3], sorted(runs[3:])) == (["relayed", "finished", "running"], ["committed", "later"])
