"""After a restart, a retry or a lost worker, only one copy of a job writes its output."""

import signal
import subprocess
import sys

import pytest
from file_rig import port_of
from test_executor import finish
from waiting_for import eventually, is_alive

pytestmark = pytest.mark.long

RULES = """
rule copy:
    input: "middle"
    output: "out"
    shell: "cp {input} {output}"
rule append:
    output: "middle"
    shell: "echo one >> {output}; echo $$ >> pids; until [ -e go ]; do sleep 0.1; done; echo two >> {output}"
"""
GROUPED = ["out", "--groups", "copy=both", "append=both"]
SINGLE = ["middle"]


def wait_for_copies(folder, count):
    """Returns the process ids of the copies of the job that have started."""
    pids = folder / "pids"
    eventually(lambda: pids.exists() and len(pids.read_text().split()) >= count, f"{count} copies have started")
    return pids.read_text().split()


def check_second_copy_runs_alone(process, folder):
    assert [is_alive(pid) for pid in wait_for_copies(folder, 2)] == [False, True]
    (folder / "go").touch()
    finish(process)
    assert (folder / "middle").read_text() == "one\ntwo\n"
    assert not list((folder / ".snakemake/hive").iterdir())


@pytest.mark.parametrize(
    ("before", "rules", "after"),
    [
        pytest.param(GROUPED, RULES.replace("rule append", "rule renamed"), SINGLE, id="ungrouped and renamed"),
        pytest.param(SINGLE, RULES, GROUPED, id="grouped"),
        pytest.param(SINGLE, "localrules: append" + RULES, SINGLE, id="local"),
    ],
)
def test_a_restart_stops_the_job_of_a_killed_snakemake(snakemake, tmp_path, before, rules, after):
    first = snakemake(RULES, *before)
    wait_for_copies(tmp_path, 1)
    first.kill()
    check_second_copy_runs_alone(snakemake(rules, *after, "--nolock", "--rerun-incomplete"), tmp_path)


def test_a_queued_job_of_a_killed_snakemake_never_starts(snakemake, node, rig, tmp_path):
    (tmp_path / "go").touch()
    first = snakemake(RULES, *SINGLE, "--default-resources", "hive_requires=late")
    (old,) = eventually(node.client.list_tasks, "the job is submitted")
    first.kill()
    finish(snakemake(RULES, "--unlock"))
    finish(snakemake(RULES, *SINGLE))
    rig.start_worker("--capability=late", "--resource=memory=8GB")
    eventually(lambda: node.client.get_task(old.id).is_final, "the old task has ended")
    assert "a later run writes its outputs" in node.client.get_task_logs(old.id)
    assert len(wait_for_copies(tmp_path, 1)) == 1


def test_an_earlier_snakemake_that_wakes_up_neither_deletes_the_output_nor_retries(snakemake, tmp_path):
    first = snakemake(RULES, *SINGLE, "--retries=1")
    wait_for_copies(tmp_path, 1)
    first.send_signal(signal.SIGSTOP)
    second = snakemake(RULES, *SINGLE, "--nolock", "--rerun-incomplete")
    wait_for_copies(tmp_path, 2)
    first.send_signal(signal.SIGCONT)
    assert "Another Snakemake has taken over" in finish(first, 1)
    check_second_copy_runs_alone(second, tmp_path)


@pytest.mark.parametrize(
    ("fault", "options"), [(signal.SIGKILL, SINGLE), (signal.SIGSTOP, GROUPED)], ids=["killed", "frozen"]
)
def test_the_job_of_a_lost_worker_stops_before_it_runs_again(snakemake, rig, tmp_path, fault, options):
    process = snakemake(RULES, *options)
    wait_for_copies(tmp_path, 1)
    rig.workers[0].send_signal(fault)
    rig.start_worker("--resource=memory=8GB")
    check_second_copy_runs_alone(process, tmp_path)


def test_the_job_of_a_worker_that_is_cut_off_stops_before_it_runs_again(snakemake, node, rig, tmp_path):
    code = f"import slow_proxy; print(slow_proxy.SlowProxy({port_of(node, 'clients')}, 1e9).endpoint); input()"
    command = [sys.executable, "-u", "-c", code]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as link:
        rig.start_worker("--capability=far", "--resource=memory=8GB", f"--endpoint={link.stdout.readline().strip()}")
        process = snakemake(RULES, *SINGLE, "--default-resources", "hive_requires=far")
        wait_for_copies(tmp_path, 1)
        link.kill()
    rig.start_worker("--capability=far", "--resource=memory=8GB")
    check_second_copy_runs_alone(process, tmp_path)


def test_a_retry_waits_for_a_job_that_a_cancel_did_not_reach(snakemake, node, rig, tmp_path):
    process = snakemake(RULES, *SINGLE, "--retries=1")
    wait_for_copies(tmp_path, 1)
    rig.workers[0].send_signal(signal.SIGSTOP)
    node.client.cancel_task(node.client.list_tasks()[0].id)
    rig.start_worker("--resource=memory=8GB")
    check_second_copy_runs_alone(process, tmp_path)


def test_ctrl_c_stops_the_job_of_a_frozen_worker_and_its_output_stays_incomplete(snakemake, rig, tmp_path):
    process = snakemake(RULES, *SINGLE)
    (pid,) = wait_for_copies(tmp_path, 1)
    rig.workers[0].send_signal(signal.SIGSTOP)
    process.send_signal(signal.SIGINT)
    finish(process, 1)
    eventually(lambda: not is_alive(pid), "the job has stopped")
    second = snakemake(RULES, *SINGLE, "--rerun-incomplete")
    rig.start_worker("--resource=memory=8GB")
    check_second_copy_runs_alone(second, tmp_path)


def test_two_projects_with_the_same_relative_paths_run_side_by_side(snakemake, tmp_path):
    runs = {}
    for folder in (tmp_path / "one", tmp_path / "two"):
        folder.mkdir()
        runs[folder] = snakemake(RULES, *SINGLE, folder=folder)
        wait_for_copies(folder, 1)
    for folder, process in runs.items():
        (folder / "go").touch()
        finish(process)
        assert (folder / "middle").read_text() == "one\ntwo\n"
