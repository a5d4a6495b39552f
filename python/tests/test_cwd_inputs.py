"""The input files of a step with `cwd`, among the user's own files and those of an earlier attempt."""

import signal

import pytest
from file_rig import Rig
from raw_http import ask
from waiting_for import eventually

from hive_orchestration.testing import Server


@pytest.fixture
def rig(tmp_path):
    with Server() as node, Rig([node], tmp_path) as started:
        (tmp_path / "cwd").mkdir()
        (tmp_path / "cwd" / "notes").write_text("mine\n")
        (tmp_path / "source").write_text("data\n")
        started.start_worker("--name", "only", "--grace", "1h")
        yield started


def submit(rig, script):
    return rig.submit(
        f"""params: {{source: {{required: true}}}}
steps:
  - name: use
    cwd: {rig.folder}/cwd
    files: {{in: "${{{{ params.source }}}}", same: "${{{{ params.source }}}}"}}
    run: '{script}'""",
        *("-p", f"source=@{rig.folder}/source"),
    )


def contents(rig):
    return {path.name: path.read_text() for path in (rig.folder / "cwd").iterdir()}


def test_after_a_crash_inputs_are_replaced_and_a_changed_one_is_saved(rig):
    plan = submit(rig, "cat in same; [ $HIVE_ATTEMPT != 1 ] || { echo more >> in; echo 1 >> $RUNS; sleep 600; }")
    eventually((rig.folder / "runs").exists, "the first attempt has changed its input")
    rig.stop_workers()
    rig.start_worker("--name", "only")
    assert rig.wait(plan)["use"]["state"] == "completed"
    assert rig.ctl("task", "outputs", f"{plan}/use") == "data\ndata\n"
    assert contents(rig) == {"notes": "mine\n", "in.hive-saved": "data\nmore\n"}
    assert "was saved as 'in.hive-saved'" in rig.try_ctl("task", "logs", rig.steps(plan)["use"]["task_id"]).stderr


def test_a_file_of_the_user_stays_even_if_it_equals_the_input(rig):
    (rig.folder / "cwd" / "same").write_text("data\n")
    plan = submit(rig, "echo changed > same")
    assert rig.wait(plan)["use"]["state"] == "failed"
    assert "same already exists: remove it" in rig.ctl("task", "get", rig.steps(plan)["use"]["task_id"])
    assert contents(rig) == {"notes": "mine\n", "same": "data\n"}


def test_a_worker_that_was_cut_off_leaves_the_inputs_of_the_next_attempt(rig):
    plan = submit(rig, "touch ../begun-$HIVE_ATTEMPT; until [ -e ../go ]; do sleep 0.05; done; cat in")
    eventually((rig.folder / "begun-1").exists, "the first attempt runs")
    frozen = rig.workers[0]
    frozen.send_signal(signal.SIGSTOP)
    assert ask(rig.nodes[0], "DELETE", "/workers/only").status == 200
    rig.start_worker("--grace", "1h")
    eventually((rig.folder / "begun-2").exists, "the second attempt runs")
    frozen.terminate()
    frozen.send_signal(signal.SIGCONT)
    frozen.wait(60)
    (rig.folder / "go").touch()
    assert rig.wait(plan)["use"]["state"] == "completed"
    assert rig.ctl("task", "outputs", f"{plan}/use") == "data\n"
    assert contents(rig) == {"notes": "mine\n"}
