"""Claims and real guard processes, without Snakemake or a node."""

import errno
import fcntl
import os
import signal
import subprocess
import sys
from unittest.mock import Mock

import pytest
from snakemake_executor_plugin_hive import guard
from snakemake_executor_plugin_hive.claims import Claims
from waiting_for import eventually, is_alive

# Prints the id of an orphan in another session, and waits for the end of its input.
WITH_ORPHAN = "(setsid sleep 600 & echo $!); cat"


@pytest.fixture
def claim(tmp_path):
    return Claims(tmp_path).create(["results/a"])


@pytest.fixture
def start(claim):
    processes = []

    def run(script, attempt=1):
        code = f"import os; os.execlp('sh', 'sh', '-c', {script!r})"
        command = [sys.executable, guard.__file__, claim.folder, "-c", code]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        processes.append(
            subprocess.Popen(command, env={**os.environ, "HIVE_ATTEMPT": str(attempt)}, text=True, **pipes)
        )
        return processes[-1]

    yield run
    for process in processes:
        with process:
            process.send_signal(signal.SIGCONT)


@pytest.mark.parametrize(
    ("output", "conflicts"),
    [("results/a", True), ("x/../results/a", True), ("results", True), ("results/a/b", True), ("results/ab", False)],
)
def test_overlapping_paths_conflict(claim, tmp_path, output, conflicts):
    assert Claims(tmp_path).conflicts([output]) == ([claim] if conflicts else [])


def test_a_claim_is_open_to_the_users_who_share_the_folder_above(tmp_path):
    tmp_path.chmod(0o770)
    folder = Claims(tmp_path / "claims").create([]).folder
    assert [path.stat().st_mode & 0o777 for path in (folder, folder / guard.LOCK_FILE)] == [0o770, 0o660]


def test_a_nested_run_spares_the_job_that_started_it(start, tmp_path, monkeypatch):
    monkeypatch.setenv(guard.CLAIM_VARIABLE, start(f"printenv {guard.CLAIM_VARIABLE}").stdout.read().strip())
    assert Claims(tmp_path).conflicts(["results/a"]) == []


@pytest.mark.parametrize(("script", "code"), [("true", 0), ("exit 7", 7), ("kill -TERM $$", 143)])
def test_the_guard_passes_on_the_exit_code(start, script, code):
    assert start(script).wait(60) == code


def test_a_release_kills_all_processes_and_lets_no_copy_start(claim, start):
    orphan = int(start(WITH_ORPHAN).stdout.readline())
    eventually(claim.try_release, "the job has stopped")
    assert not is_alive(orphan)
    late = start("echo ran", attempt=2)
    assert late.stdout.read().startswith("Stopped this job")
    assert late.wait(60) == 1


def test_an_attempt_waits_for_a_frozen_one_and_a_stale_one_never_starts(start):
    first = start(WITH_ORPHAN)
    orphan = int(first.stdout.readline())
    first.send_signal(signal.SIGSTOP)
    third = start(f"test ! -e /proc/{orphan}", attempt=3)
    assert third.stdout.readline().startswith("Waiting for an earlier copy")
    first.send_signal(signal.SIGCONT)
    assert (first.wait(60), third.wait(60)) == (1, 0)
    assert start("echo ran", attempt=2).stdout.read().startswith("Stopped this copy")


def test_a_file_system_without_locks_gets_a_warning(claim, monkeypatch):
    monkeypatch.setattr(fcntl, "lockf", Mock(side_effect=OSError(errno.ENOSYS, "not implemented")))
    with pytest.warns(UserWarning, match="no file locks"):
        assert claim.try_release()
