"""Memory limits with real cgroups.

scripts/dev/services/test-cgroups runs this in a guest kernel, because it changes them.
"""

import os
import signal
import sys
from pathlib import Path

import pytest
from programs import ended_task, hivectl, program, running, shell
from waiting_for import eventually

from hive_orchestration.testing import Server

SECONDS = 120
GROUPS = Path(os.environ["HIVE_TEST_CGROUPS"])
FUNCTIONS = """
from hive_orchestration import Hive
import os

app = Hive("shop", processes=1, start_method="fork")

@app.task("process", prefix=False)
def process(argv):
    if argv[0] == "sh":
        os.system(argv[2])
    else:
        exec(argv[2])
"""
HUNGRY = {"argv": [sys.executable, "-Sc", "b'x' * (25 << 20)"]}


@pytest.fixture(autouse=True)
def patience(monkeypatch):
    """The guest is slow."""
    for module in ("programs", "waiting_for"):
        monkeypatch.setattr(f"{module}.SECONDS", SECONDS)


@pytest.fixture(scope="module")
def node():
    with Server() as server:
        yield server


@pytest.fixture(params=["hive-worker", "python"])
def command(request, tmp_path):
    if request.param == "hive-worker":
        return (program("hive-worker"),)
    (tmp_path / "functions.py").write_text(FUNCTIONS)
    return (sys.executable, "-m", "hive_orchestration", "worker", tmp_path / "functions.py")


@pytest.fixture
def group():
    """A cgroup as a service manager makes it. It can be removed only if the worker has left nothing in it."""
    path = GROUPS / "service"
    path.mkdir()
    yield path
    eventually(lambda: not subgroups(path) and not (path / "cgroup.procs").read_text(), "the cgroup is empty")
    path.rmdir()


def subgroups(group):
    return [one for one in group.iterdir() if one.is_dir()]


def inside(group, *command):
    return ("/bin/sh", "-c", f'echo 0 > {group}/cgroup.procs && exec "$@"', "sh", *command)


def test_a_task_is_killed_at_its_limit_and_retries_with_more(node, command, group):
    with running(node, *inside(group, *command)) as worker:
        task = node.client.create_task("process", HUNGRY, resources={"memory": "24MiB * attempt"}, backoff=0.01)
        status = ended_task(node, task)
        assert (status["state"], status["attempt"]) == ("completed", 2)
        assert status["past_attempts"][0]["text"] == "out of memory: killed at its limit of 24MiB"
        assert "MiB peak memory" in hivectl(node, "task", "get", task)
        assert all(one.name.endswith("-worker") for one in subgroups(group))
        worker.terminate()
        assert worker.wait(SECONDS) == 0


def test_peak_memory_is_the_sum_of_all_processes(node, command, group, tmp_path):
    hungry = f"{sys.executable} -Sc \"import os; kept = b'x' * (25 << 20); os.open('{tmp_path}/meet', os.O_%sONLY)\""
    os.mkfifo(tmp_path / "meet")
    with running(node, *command, "--cgroup", group):
        script = shell(f"{hungry % 'RD'} & {hungry % 'WR'}; wait")
        task = node.client.create_task("process", script, resources={"memory": "200MiB"})
        assert 50 << 20 < ended_task(node, task)["usage"]["peak_memory_bytes"] < 100 << 20


def test_a_killed_worker_leaves_no_group_and_no_daemon(node, command, group, tmp_path):
    script = f"env -i setsid sleep 600 & touch {tmp_path}/runs; sleep 600"
    with running(node, *command, "--cgroup", group) as worker:
        task = node.client.create_task("process", shell(script), resources={"memory": "50MiB"})
        eventually((tmp_path / "runs").exists, "the task runs")
        assert len(subgroups(group)) == 1
        worker.send_signal(signal.SIGKILL)
    node.client.cancel_task(task)


def test_a_worker_leaves_a_shared_cgroup_alone(node, command, group):
    with running(node, *inside(group, "sleep", "600")):
        eventually((group / "cgroup.procs").read_text, "another process is in the group")
        with running(node, *inside(group, *command)):
            task = node.client.create_task("process", HUNGRY, resources={"memory": "10MiB"}, max_attempts=1)
            assert ended_task(node, task)["state"] == "completed"
