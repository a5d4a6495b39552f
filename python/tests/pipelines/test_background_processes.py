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
DAEMON = "setsid sleep 1000 >/dev/null 2>&1 &"


def plan_of(**step):
    return f"steps: [{json.dumps({'name': 'a', 'retry': {'max_attempts': 1}, **step})}]\n"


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
        'setsid sh -c "LATE; sleep 0.3" &',
        f"({OUTLIVE}; (sleep 0.1; LATE) &) &",
    ],
)
@pytest.mark.sampled
def test_a_step_waits_for_its_background_processes(rig, code):
    plan, steps = rig.run(plan_of(run=code.replace("LATE", f"{OUTLIVE}; echo late")))
    assert steps["a"]["state"] == "completed"
    assert json.loads(rig.ctl("-o", "json", "task", "result", steps["a"]["task_id"]))["stdout"] == "late\n"
    assert "were killed" not in log_of(rig, plan)


@pytest.mark.parametrize(
    ("code", "state"),
    [
        (f"{DAEMON} echo $! > $RUNS", "completed"),
        ("""trap 'trap "" TERM; kill 0' EXIT; (sleep 1000; true) | cat & echo $! > $RUNS; sleep 0.1""", "completed"),
        ("sleep 1000 & echo $! > $RUNS; false", "failed"),
    ],
)
@pytest.mark.sampled
def test_daemons_stopped_servers_and_failed_steps_are_not_waited_for(rig, code, state):
    assert rig.run(plan_of(run=code))[1]["a"]["state"] == state
    assert not Path("/proc", *rig.runs()).exists()


@pytest.mark.long
def test_log_and_explanation_name_what_was_left_running_and_a_cancel_kills_it(rig):
    plan = rig.submit(plan_of(run="sleep 1000 & tail -f /dev/null &"))
    eventually(lambda: log_of(rig, plan).count("waits for its background process") == 2, "the log names both")
    pids = re.findall(r"background process (\d+) \((?:sleep|tail)\)", log_of(rig, plan))
    assert len(set(pids)) == 2
    eventually(lambda: "waits for its background process" in rig.explain(plan, "a"), "explain says so")
    rig.ctl("task", "cancel", plan)
    assert rig.wait(plan)["a"]["state"] == "canceled"
    eventually(lambda: not any(Path("/proc", pid).exists() for pid in pids), "the processes have gone")


@pytest.mark.parametrize("limit", [{"time_limit": "2s"}, {"timeouts": {"run": "2s"}}])
@pytest.mark.sampled
def test_a_timeout_during_the_wait_is_no_success_and_allows_a_cleanup(rig, limit):
    code = '(trap "sleep 0.2; echo saved >> $RUNS; exit" TERM; sleep 1000 & wait) &'
    _, steps = rig.run(plan_of(run=code, on_exit={"0": "complete"}, **limit))
    assert steps["a"]["state"] == "failed"
    assert rig.runs() == ["saved"]


@pytest.mark.long
def test_a_failed_step_keeps_the_message_that_it_logs_through_a_background_process(rig):
    plan, steps = rig.run(plan_of(run=f"exec 2> >({OUTLIVE}; cat); ls /no/such/input"))
    assert steps["a"]["state"] == "failed"
    assert "/no/such/input" in log_of(rig, plan)


@pytest.mark.long
def test_a_killed_daemon_gets_a_warning_if_work_is_kept(rig):
    plan, _ = rig.run(plan_of(run=DAEMON, cache=True))
    assert "its outputs may be incomplete]" in log_of(rig, plan)


@pytest.mark.long
def test_a_step_with_outputs_waits_for_a_daemon_even_if_it_has_none_open(rig):
    code = f'echo half > o; setsid -f sh -c "cd /; {OUTLIVE}; sleep 0.3; echo whole >> $PWD/o" >/dev/null 2>&1'
    plan, _ = rig.run(plan_of(run=code, outputs={"o": "o"}, cache=True))
    assert rig.content(f"{plan}/a/o") == "half\nwhole\n"
    assert "were killed" not in log_of(rig, plan)


@pytest.mark.parametrize("step", [{"run": "true"}, {"type": "${{ 'process' }}", "payload": {"argv": ["true"]}}])
@pytest.mark.sampled
def test_a_command_needs_a_worker_that_waits(bare_rig, step):
    session = {"name": "old", "slots": 8, "supports_files": True, "grace_ms": 600_000}
    post(bare_rig, "/sessions", session)
    plan = bare_rig.submit(plan_of(**step))
    assert "background_wait" in bare_rig.explain(plan, "a")
    bare_rig.start_worker()
    assert bare_rig.wait(plan)["a"]["state"] == "completed"
