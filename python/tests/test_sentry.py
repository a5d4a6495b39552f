"""A task that fails for good gives Sentry's real SDK one event, in every worker mode."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

FAILURES = {
    "plain": "KeyError",
    "asynchronous": "KeyError",
    "refuses": "TaskError",
    "captures": "ValueError",
    "has_bug": "TypeError",
    "times_out": "TaskError",
}
MODES = {
    "threads": {},
    "fork": {"processes": 1, "start_method": "fork"},
    "replaced": {"processes": 1, "start_method": "fork", "tasks_per_process_max": 2},
    "spawn": {"processes": 1, "start_method": "spawn"},
}


@pytest.mark.parametrize(("mode", "setup"), [*((mode, "default") for mode in MODES), ("fork", "log events")])
@pytest.mark.sampled
def test_each_final_failure_is_one_event(hive_server, tmp_path, mode, setup):
    expected = FAILURES if mode == "threads" else {**FAILURES, "dies": "TaskError"}
    program = Path(__file__).with_name("sentry_program.py")
    command = [sys.executable, program, json.dumps(MODES[mode]), setup, "recovers", *expected]
    environment = {name: value for name, value in os.environ.items() if not name.startswith("SENTRY_")}
    environment["PYTHONPATH"] = os.pathsep.join(sys.path)
    subprocess.run(command, cwd=tmp_path, env=environment, timeout=180, check=True)

    events = [json.loads(line) for line in (tmp_path / "events").read_text().splitlines()]
    found = [(event["tags"]["hive.task_type"], event["exception"]["values"][-1]["type"]) for event in events]
    assert sorted(found) == sorted(expected.items())
    for event in events:
        tags = event["tags"]
        assert hive_server.client.get_task(tags["hive.task_id"]).state == "failed"
        if tags["hive.task_type"] in ("plain", "asynchronous"):
            frame = event["exception"]["values"][-1]["stacktrace"]["frames"][-1]
            assert frame["function"] == tags["set_by"] == tags["hive.task_type"]
            assert tags["hive.attempt"] == "2"
        else:
            assert "set_by" not in tags
