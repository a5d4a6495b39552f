"""A workflow that calls a definition which the conversion has refused parks, and continues once it is stored again.

The workload of 1.4.0 has such a definition, `shout`. C++ workflows cannot call a definition.
"""

import json
import os
import subprocess
import sys
import time
from contextlib import ExitStack, closing
from pathlib import Path

import pytest
from hive_orchestration import Client
from hive_orchestration.base.ports import reserve_port
from hive_orchestration.testing import Server, find_program

HERE = Path(__file__).parent
PATIENCE_S = 120
# The recording gets older than the default retention.
RETENTION = {"HIVE_TASKS_RETENTION_MS": "315360000000", "HIVE_EVENTS_RETENTION_MS": "315360000000"}
APPS = {"python": [sys.executable, "-B", HERE / "app.py"], "typescript": ["node", HERE / "app.mjs"]}
REFUSAL = (
    'version 2 of the definition "shout" was stored before release 2.0, whose rules could give another result. '
    "Check its file against docs/upgrade/2.0.md, and apply it again. Update whatever names this version by its number"
)


@pytest.fixture
def members(tmp_path):
    """The recorded node and two new ones, by their endpoints."""
    subprocess.run(["tar", "-xzf", HERE.parent / "recorded/1.4.0-workload.tar.gz", "-C", tmp_path], check=True)
    with ExitStack() as stack:
        nodes = {}
        for number in (1, 2, 3):
            endpoint = f"127.0.0.1:{reserve_port(stack)}"
            settings = RETENTION | {
                "HIVE_NODE_LISTEN": endpoint,
                "HIVE_CLUSTER_NAME": "upgraded",
                "HIVE_CLUSTER_NODE_ID": str(number),
                "HIVE_FILES_STORE": str(tmp_path / "data/files"),
            }
            data = tmp_path / "data" if number == 1 else None
            nodes[endpoint] = stack.enter_context(Server(environment=settings, data_dir=data))
        yield nodes


def wait_until_parked_or_ended(client, run, after_attempt):
    deadline = time.monotonic() + PATIENCE_S
    while (task := client.get_task(run)).state not in ("completed", "failed", "canceled"):
        if task.reason == "parked" and task.attempt > after_attempt:
            break
        assert time.monotonic() < deadline, task
        time.sleep(0.02)  # sleep-allowed: the pause between two looks
    return task


@pytest.mark.parametrize("action", ["define", "cancel"])
@pytest.mark.parametrize("language", APPS)
def test_a_run_stays_parked_over_a_failover_until_a_user_acts(members, tmp_path, language, action):
    programs, url = Path(find_program()).parent, ",".join(node.url for node in members.values())
    environment = {name: value for name, value in os.environ.items() if not name.startswith("HIVE_")}
    environment |= {"HIVE_URL": url, "HIVE_ENDPOINT": ",".join(members), "HOME": str(tmp_path), "TMPDIR": str(tmp_path)}

    def hivectl(*arguments):
        subprocess.run([programs / "hivectl", *arguments], env=environment, check=True, timeout=PATIENCE_S)

    def notes():
        return (tmp_path / run).read_text().split()

    first, second, third = members
    hivectl("cluster", "init", "--endpoint", first)
    hivectl("cluster", "add", "2", second)
    hivectl("cluster", "add", "3", third)
    if language == "typescript":
        subprocess.run([HERE.parents[2] / "scripts/dev/setup/build-typescript"], check=True)

    with closing(Client(url, token="")) as client, ExitStack() as workers:
        for command in (APPS[language], [programs / "hive-worker"]):
            worker = workers.enter_context(subprocess.Popen(command, env=environment, cwd=tmp_path))
            workers.callback(worker.kill)
        source = json.loads((tmp_path / "work.json").read_text())["shout"]["source"]
        run = client.create_task("caller.order", {"source": source})
        task = wait_until_parked_or_ended(client, run, after_attempt=0)
        assert (task.reason, task.message, notes()) == ("parked", REFUSAL, ["charge"])

        members[client.get_cluster()["leader_endpoint"]].kill()
        task = wait_until_parked_or_ended(client, run, client.get_task(run).attempt)  # under the new leader
        assert (task.reason, task.message, notes()) == ("parked", REFUSAL, ["charge"])

        if action == "define":
            hivectl("plan", "define", HERE.parent / "workload/shout.yaml")
            expected = ("completed", "hello ONE TWO", ["charge"], 1)
        else:
            client.cancel_task(run)
            expected = ("canceled", None, ["charge", "refund"], 0)
        task = wait_until_parked_or_ended(client, run, client.get_task(run).attempt)
        children = list(client.list_tasks(parent_task_id=run))
        assert (task.state, task.result, notes(), len(children)) == expected, task
