"""What becomes of the processes that a step's command leaves running."""

import gzip
import json
import re
from pathlib import Path

import pytest
from test_step_workers import post
from waiting_for import eventually

# Ends only after the step's shell has been reaped, which is when a worker would kill it.
OUTLIVE = "while kill -0 $$ 2>/dev/null; do sleep 0.01; done"


def plan_of(*, strict=True, **step):
    return f"strict: {json.dumps(strict)}\nsteps: [{json.dumps({'name': 'a', 'retry': {'max_attempts': 1}, **step})}]\n"


def log_of(rig, plan):
    ended = rig.try_ctl("task", "logs", rig.steps(plan)["a"]["task_id"])
    return ended.stdout + ended.stderr


def test_the_output_of_a_process_substitution_is_whole(rig):
    code = f"seq 300000 | tee >(sort -rn | ({OUTLIVE}; gzip) > o.gz) > raw"
    for _ in ("run", "cache hit"):
        plan = rig.submit(plan_of(run=f"echo ran >> $RUNS; {code}", outputs={"o": "o.gz"}, cache=True))
        assert rig.wait(plan)["a"]["state"] == "completed"
        rig.ctl("file", "get", f"{plan}/a/o", f"{plan}.gz")
        numbers = gzip.decompress((rig.folder / f"{plan}.gz").read_bytes()).split()
        assert numbers == [b"%d" % number for number in range(300000, 0, -1)]
    assert rig.runs() == ["ran"]


@pytest.mark.parametrize(
    "code",
    [
        "(LATE) &",
        "( (LATE) &) &",
        "set -m; (LATE) &",
        f"({OUTLIVE}; (sleep 0.1; LATE) &) &",
    ],
)
def test_a_strict_step_waits_for_its_background_processes(rig, code):
    plan, steps = rig.run(plan_of(run=code.replace("LATE", f"{OUTLIVE}; echo late")))
    assert steps["a"]["state"] == "completed"
    assert json.loads(rig.ctl("-o", "json", "task", "result", steps["a"]["task_id"]))["stdout"] == "late\n"
    assert "were killed" not in log_of(rig, plan)


@pytest.mark.parametrize(
    ("code", "state"),
    [
        ("setsid sleep 1000 & echo $! > $RUNS", "completed"),
        ('sleep 1000 & echo $! > $RUNS; trap "kill $!" EXIT', "completed"),
        ("sleep 1000 & echo $! > $RUNS; false", "failed"),
    ],
)
def test_daemons_stopped_servers_and_failed_steps_are_not_waited_for(rig, code, state):
    assert rig.run(plan_of(run=code))[1]["a"]["state"] == state
    assert not Path("/proc", *rig.runs()).exists()


def test_the_log_names_a_server_that_was_left_running_and_a_cancel_kills_it(rig):
    plan = rig.submit(plan_of(run="sleep 1000 &"))
    eventually(lambda: "waiting for the background process" in log_of(rig, plan), "the log names the process")
    pid = re.search(r"background process (\d+) \(sleep\)", log_of(rig, plan))[1]
    assert rig.steps(plan)["a"]["state"] == "running"
    rig.ctl("task", "cancel", plan)
    eventually(lambda: not Path("/proc", pid).exists(), "the process has gone")
    assert rig.wait(plan)["a"]["state"] == "canceled"


def test_a_timeout_fails_a_step_that_waits(rig):
    plan, steps = rig.run(plan_of(run="sleep 1000 &", timeouts={"run": "300ms"}, cache=True))
    assert steps["a"]["state"] == "failed", log_of(rig, plan)


def test_other_plans_kill_background_processes_and_warn_if_work_is_kept(rig):
    for code, keys, is_warned in (
        ("sleep 1000 & touch o", {"outputs": {"o": "o"}}, True),
        ("sleep 1000 &", {"cache": True}, True),
        ("sleep 1000 &", {}, False),
        ("true & wait", {"cache": True}, False),
    ):
        plan, steps = rig.run(plan_of(strict=False, run=code, **keys))
        assert steps["a"]["state"] == "completed"
        assert ("its outputs may be incomplete" in log_of(rig, plan)) == is_warned


@pytest.mark.parametrize("step", [{"run": "true"}, {"type": "${{ 'process' }}", "payload": {"argv": ["true"]}}])
def test_a_strict_command_needs_a_worker_that_waits(bare_rig, step):
    session = {"name": "old", "slots": 8, "supports_files": True, "grace_ms": 600_000}
    post(bare_rig, "/sessions", session)
    plan = bare_rig.submit(plan_of(**step))
    assert "background_wait" in bare_rig.explain(plan, "a")
    bare_rig.start_worker()
    assert bare_rig.wait(plan)["a"]["state"] == "completed"
