"""A step from Python waits for a background writer through retries, drains and crashes."""

import pytest
from cluster import free_ports
from file_rig import Rig
from test_background_processes import OUTLIVE
from unprefixed import new_plan
from waiting_for import SECONDS, eventually, is_alive

from hive_orchestration.testing import Server

WRITER = f"""(
  echo "attempt $HIVE_ATTEMPT"; {OUTLIVE}
  echo $BASHPID > "$RUNS.new"; mv "$RUNS.new" "$RUNS"
  until [ -e "$RUNS.go" ]; do sleep 0.01; done; echo whole
) > o &"""


def submit(rig, code=WRITER):
    plan = new_plan("late")
    plan.step("a", "process", {"argv": ["sh", "-c", code]}, outputs={"o": "o"}, max_attempts=2, backoff=0.001)
    return plan.submit(client=rig.nodes[0].client).plan_id


def awaited_writer(rig):
    """The writer's process id, once its shell has ended."""
    path = rig.folder / "runs"
    eventually(path.exists, "the step waits for its writer")
    return path.read_text().strip()


def finish_writing(rig, plan):
    rig.write("runs.go", "")
    assert rig.wait(plan)["a"]["state"] == "completed"
    return rig.content(f"{plan}/a/o")


def test_a_retry_waits_after_the_failed_attempt_has_lost_its_background_process(rig):
    fail_once = 'if [ "$HIVE_ATTEMPT" = 1 ]; then sleep 1000 & echo $! > "$RUNS.first"; exit 1; fi'
    plan = submit(rig, f"{fail_once}; {WRITER}")
    awaited_writer(rig)
    assert not is_alive(int((rig.folder / "runs.first").read_text()))
    assert finish_writing(rig, plan) == "attempt 2\nwhole\n"


@pytest.mark.long
def test_a_draining_worker_finishes_the_wait(rig):
    plan = submit(rig)
    awaited_writer(rig)
    rig.workers[0].terminate()
    eventually(lambda: "draining" in rig.ctl("worker", "list"), "the worker drains")
    assert finish_writing(rig, plan) == "attempt 1\nwhole\n"
    assert rig.workers[0].wait(SECONDS) == 0


@pytest.mark.long
def test_the_writer_dies_with_its_worker_and_the_step_runs_again(rig):
    plan = submit(rig)
    writer = awaited_writer(rig)
    rig.stop_workers()
    eventually(lambda: not is_alive(writer), "the writer has gone")
    rig.start_worker()
    assert finish_writing(rig, plan) == "attempt 2\nwhole\n"


def test_the_wait_outlasts_a_crash_of_the_node(tmp_path):
    with Server(["--listen", f"127.0.0.1:{free_ports(1)[0]}"]) as node, Rig([node], tmp_path) as rig:
        rig.start_worker("--grace", "1h")
        plan = submit(rig)
        awaited_writer(rig)
        node.kill()
        node.start()
        assert finish_writing(rig, plan) == "attempt 1\nwhole\n"
