"""Today's apps finish the journals that plain tasks left with the packages of release 1.1.0.

journals.tar.gz has a 1.4.0 node's folder `data`, the task of each language and case in `tasks.json`, and in
`keys/TASK` the key of each try of a step that has begun. Its cancels have a grace period of ten years.
"""

import json
import os
import subprocess
import sys
import time
from pathlib import Path

import pytest
from hive_orchestration.testing import Server

HERE = Path(__file__).parent
PATIENCE_S = 120
# The recording gets older than the default retention.
RETENTION = {"HIVE_TASKS_RETENTION_MS": "315360000000", "HIVE_EVENTS_RETENTION_MS": "315360000000"}
APPS = {
    "plain": [sys.executable, "-B", HERE / "app.py", "plain"],
    "async": [sys.executable, "-B", HERE / "app.py", "async"],
    "typescript": ["node", HERE / "app.mjs"],
}
# The result of each case, and the steps that must have begun before and after the recording.
CASES = {
    "first_step": (None, ["pay#1", "pay#1"]),  # the worker was killed in the step, so the journal is empty
    "running_step": (None, ["pay#1", "pay#2", "pay#2"]),  # killed in the second step
    "open_step": (None, ["pay#1"] * 5),  # the step has begun four times, and none has succeeded
    "waits": ([None, "yes", "go"], ["pay#1"]),  # after a timer and a signal's timeout, an approval is open
    "children": ([0, 1], []),  # both children wait for a signal
    "race": ([1, 1], ["rival#1", "count#1"]),  # a signal has lost a race, and then two votes have come
    "guards": ([True, False, True], ["pay#1"]),
    "cancel": (None, ["refund#1", "mail#1"]),  # canceled after the worker was killed
    "cleanup": (None, ["refund#1", "mail#1"]),  # canceled, and waiting in the middle of its cleanup
}
TYPESCRIPT_CASES = CASES | {
    "open_step": (None, ["pay#1"] * 6),
    "race": ([2, 2], ["rival#1", "count#1"]),  # the loser of the race has taken the first vote
}


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    made = tmp_path_factory.mktemp("journals")
    subprocess.run(["tar", "-xzf", HERE / "journals.tar.gz", "-C", made], check=True)
    return made


@pytest.fixture(scope="module")
def node(folder):
    with Server(environment=RETENTION, data_dir=folder / "data") as started:
        yield started


@pytest.fixture(scope="module", params=APPS)
def language(request, node, folder):
    """Runs the language's app."""
    if request.param == "typescript":
        subprocess.run([HERE.parents[2] / "scripts/dev/setup/build-typescript"], check=True)
    environment = {name: value for name, value in os.environ.items() if not name.startswith("HIVE_")}
    with subprocess.Popen([*APPS[request.param], folder / "keys"], env=environment | {"HIVE_URL": node.url}) as app:
        yield request.param
        app.kill()


def fix_parked_race(client, task, folder):
    """An app parks a run whose race has lost a signal, until its code reads the loser."""
    deadline = time.monotonic() + PATIENCE_S
    while (parked := client.get_task(task)).reason != "parked":
        assert time.monotonic() < deadline, parked
        time.sleep(0.02)  # sleep-allowed: the pause between two looks
    assert "the signal vote may be lost" in repr(parked)
    (folder / "keys/fixed").touch()  # the run is retried by itself


@pytest.mark.parametrize("case", CASES)
def test_a_journal_finishes_with_its_step_keys_and_repeats_no_recorded_step(node, folder, language, case):
    client, task = node.client, json.loads((folder / "tasks.json").read_text())[language][case]

    def keys(one):
        return (folder / "keys" / one).read_text().splitlines()

    def children():
        return sorted(child.id for child in client.list_tasks(parent_task_id=task))

    if case == "waits":
        client.approve_task(task, "release", message="yes")
    for number, child in enumerate(children()):
        client.signal_task(child, "go", number)
    if case in ("waits", "race", "guards", "cancel", "cleanup"):
        client.signal_task(task, "go", "go")
    if (language, case) == ("typescript", "race"):
        fix_parked_race(client, task, folder)

    result, steps = (TYPESCRIPT_CASES if language == "typescript" else CASES)[case]
    ended = client.get_task(task, wait=PATIENCE_S)
    assert (ended.state, ended.result) == ("canceled" if case in ("cancel", "cleanup") else "completed", result), ended
    assert keys(task) == [f"{task}/0/{step}" for step in steps]
    assert [keys(child) for child in children()] == [[f"{child}/0/pay#1"] for child in children()]
    assert "has not asked for" not in client.get_task_logs(task)
