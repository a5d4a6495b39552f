"""The input files of a step with `cwd`, among the user's own files and those of an earlier attempt."""

import json
import os
import signal
import subprocess
from pathlib import Path

import pytest
from file_rig import Rig, program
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


def submit(rig, script, paths=("in", "same")):
    files = dict.fromkeys(paths, "${{ params.source }}")
    return rig.submit(
        f"""params: {{source: {{required: true}}}}
steps:
  - name: use
    cwd: {rig.folder}/cwd
    files: {json.dumps(files)}
    run: '{script}'""",
        *("-p", f"source=@{rig.folder}/source"),
    )


def contents(rig):
    return {path.name: path.read_text() for path in (rig.folder / "cwd").iterdir()}


def test_a_step_finds_only_its_inputs_and_the_files_of_the_user(rig):
    try:
        os.setxattr(rig.folder / "cwd", "user.mine", b"1")
    except OSError:
        pytest.skip("the temporary folder has no extended attributes")
    signs = (Path("/var/lib/nfs/etab"), Path("/sys/module/nfsd/refcnt"))
    if any(sign.exists() and sign.read_text() not in ("", "0\n") for sign in signs):
        pytest.skip("this machine is an NFS server")
    plan = submit(rig, "flock --nonblock . ls -A")
    assert rig.wait(plan)["use"]["state"] == "completed"
    assert rig.ctl("task", "outputs", f"{plan}/use").split() == ["in", "notes", "same"]
    assert [name for name in os.listxattr(rig.folder / "cwd") if name.startswith("user.")] == ["user.mine"]


def test_in_a_container_on_an_nfs_server_the_list_stays_a_file(rig):
    rig.write("modules/nfsd/refcnt", "13\n")
    script = 'mount --bind "$0" /sys/module && exec "$@"'
    container = ["unshare", "--map-root-user", "--mount", "sh", "-c", script, rig.folder / "modules"]
    if subprocess.run([*container, "true"], check=False).returncode != 0:
        pytest.skip("this user cannot create a mount namespace")
    rig.stop_workers()
    environment = {**rig.environment, "TMPDIR": str(rig.folder)}
    rig.workers.append(subprocess.Popen([*container, program("hive-worker")], env=environment))
    plan = submit(rig, "ls -A")
    task = rig.wait(plan)["use"]["task_id"]
    assert rig.ctl("task", "outputs", task).split() == [f".hive-inputs-{task}", "in", "notes", "same"]


def test_after_a_crash_inputs_are_replaced_and_a_changed_one_is_saved(rig):
    plan = submit(rig, "cat in same; [ $HIVE_ATTEMPT != 1 ] || { echo more >> in; echo 1 >> $RUNS; sleep 600; }")
    eventually((rig.folder / "runs").exists, "the first attempt has changed its input")
    rig.stop_workers()
    rig.start_worker("--name", "only")
    assert rig.wait(plan)["use"]["state"] == "completed"
    assert rig.ctl("task", "outputs", f"{plan}/use") == "data\ndata\n"
    assert contents(rig) == {"notes": "mine\n", "in.hive-saved": "data\nmore\n"}
    assert "was saved as 'in.hive-saved'" in rig.try_ctl("task", "logs", rig.steps(plan)["use"]["task_id"]).stderr


def test_a_dead_list_of_another_cluster_does_not_stop_the_task_with_its_id(rig):
    rig.ctl("queue", "pause", "default")
    plan = submit(rig, "cat in")
    rig.write(f"cwd/.hive-inputs-{rig.steps(plan)['use']['task_id']}", "9 7 elsewhere\n")
    rig.ctl("queue", "resume", "default")
    assert rig.wait(plan)["use"]["state"] == "completed"
    assert contents(rig) == {"notes": "mine\n"}


def test_a_file_of_the_user_stays_even_if_it_equals_the_input(rig):
    (rig.folder / "cwd" / "same").write_text("data\n")
    plan = submit(rig, "echo changed > same")
    assert rig.wait(plan)["use"]["state"] == "failed"
    assert "same already exists: remove it" in rig.ctl("task", "get", rig.steps(plan)["use"]["task_id"])
    assert contents(rig) == {"notes": "mine\n", "same": "data\n"}


@pytest.mark.long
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


def start_step_that_waits(rig, **options):
    plan = submit(rig, "touch ../begun; until [ -e ../go ]; do sleep 0.05; done; cat in", **options)
    eventually((rig.folder / "begun").exists, "the first task runs")
    return plan


def end_without_worker(rig, plan):
    """Ends the plan behind the back of the worker `only`, and starts another worker."""
    rig.ctl("plan", "cancel", plan)
    assert ask(rig.nodes[0], "DELETE", "/workers/only").status == 200
    assert rig.wait(plan)["use"]["state"] == "canceled"
    rig.start_worker("--grace", "1h")


def next_run_waits_for(rig, plan):
    """Submits a task that needs the same path for other content."""
    (rig.folder / "source").write_text("other\n")
    later = submit(rig, "cat in")
    words = f"waiting for the path 'in' in cwd, which {rig.steps(plan)['use']['task_id']} is using"
    eventually(lambda: words in rig.explain(later, "use"), "the later task waits")
    assert (rig.folder / "cwd" / "in").read_text() == "data\n"
    return later


def failure_of_next_run(rig):
    step = rig.wait(submit(rig, "cat in"))["use"]
    assert step["state"] == "failed"
    return ask(rig.nodes[0], "GET", f"/tasks/{step['task_id']}").json()["status"]["reason_text"]


@pytest.mark.parametrize("is_purged", [False, True])
@pytest.mark.long
def test_a_later_task_clears_the_inputs_of_a_crashed_one(rig, is_purged):
    crashed = start_step_that_waits(rig)
    rig.stop_workers()
    end_without_worker(rig, crashed)
    if is_purged:
        assert ask(rig.nodes[0], "DELETE", f"/tasks/{crashed}").status == 200
    plan = submit(rig, "cat in same")
    assert rig.wait(plan)["use"]["state"] == "completed"
    assert rig.ctl("task", "outputs", f"{plan}/use") == "data\ndata\n"
    assert contents(rig) == {"notes": "mine\n"}


@pytest.mark.parametrize("text", ["data\n", "edited\n"])
@pytest.mark.long
def test_a_later_task_leaves_what_the_user_has_put_in_place_of_a_leftover(rig, text):
    crashed = start_step_that_waits(rig)
    rig.stop_workers()
    end_without_worker(rig, crashed)
    (rig.folder / "cwd" / "in").write_text(text)
    os.utime(rig.folder / "cwd" / "in", (1, 1))
    assert "has changed since and may be yours" in failure_of_next_run(rig)
    assert contents(rig)["in"] == text


@pytest.mark.long
def test_a_later_task_leaves_the_inputs_of_a_worker_that_is_only_cut_off(rig):
    plan = start_step_that_waits(rig)
    rig.workers[0].send_signal(signal.SIGSTOP)
    end_without_worker(rig, plan)
    later = next_run_waits_for(rig, plan)
    rig.workers[0].send_signal(signal.SIGCONT)
    assert rig.wait(later)["use"]["state"] == "completed"
    assert rig.ctl("task", "outputs", f"{later}/use") == "other\n"


def test_a_list_that_fits_no_attribute_stays_a_file_and_still_guards_its_inputs(rig):
    plan = start_step_that_waits(rig, paths=["in", *(f"{number}{'/d' * 30}" for number in range(30))])
    assert (rig.folder / "cwd" / f".hive-inputs-{rig.steps(plan)['use']['task_id']}").is_file()
    rig.workers[0].send_signal(signal.SIGSTOP)
    end_without_worker(rig, plan)
    later = next_run_waits_for(rig, plan)
    rig.workers[0].kill()
    assert rig.wait(later)["use"]["state"] == "completed"
    assert rig.ctl("task", "outputs", f"{later}/use") == "other\n"


def move_list_to_another_machine(rig, plan, created=None):
    """A copy of the list has no lock, like a list on a file system that keeps locks within each machine."""
    name = f".hive-inputs-{rig.steps(plan)['use']['task_id']}"
    listed = rig.folder / "cwd" / name
    text = listed.read_bytes() if listed.exists() else os.getxattr(listed.parent, "user" + name)
    header, entries = text.decode().split("\n", 1)
    listed.unlink(missing_ok=True)
    listed.write_text(f"1 {created or header.split()[1]} elsewhere\n{entries}")


@pytest.mark.long
def test_a_free_lock_does_not_give_away_the_inputs_of_another_machine(rig):
    plan = start_step_that_waits(rig)
    move_list_to_another_machine(rig, plan)
    later = next_run_waits_for(rig, plan)
    (rig.folder / "go").touch()
    for one, text in ((plan, "data\n"), (later, "other\n")):
        assert rig.wait(one)["use"]["state"] == "completed"
        assert rig.ctl("task", "outputs", f"{one}/use") == text
    assert contents(rig) == {"notes": "mine\n"}


@pytest.mark.long
def test_a_free_lock_does_not_give_away_the_inputs_of_another_cluster(rig):
    plan = start_step_that_waits(rig)
    move_list_to_another_machine(rig, plan, created="7")
    assert "belongs to another cluster" in failure_of_next_run(rig)
    (rig.folder / "go").touch()
    assert rig.wait(plan)["use"]["state"] == "completed"
    assert contents(rig) == {"notes": "mine\n"}
