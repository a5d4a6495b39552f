"""Tests how scripts/test runs its jobs: in a pool, and disturbed."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "scripts/dev/suites"))
from runner.pool import Job, run_jobs

# Stops 20 processes, and waits until its own parent has paused one of them and released it. It must still be stopped.
STOPPING_TEST = """
import os, pathlib, select, signal, subprocess
children = [subprocess.Popen(["cat"], stdin=subprocess.PIPE) for _ in range(20)]
def status(child):
    select.select([], [], [], 0.001)
    return pathlib.Path(f"/proc/{child.pid}/status").read_text()
def is_paused(child):
    return os.path.exists(f"/proc/{os.getppid()}/task/" + status(child).partition("TracerPid:")[2].split()[0])
try:
    signal.signal(signal.SIGALRM, signal.default_int_handler)
    signal.alarm(120)
    for child in children:
        child.send_signal(signal.SIGSTOP)
    while not (paused := next(filter(is_paused, children), None)):
        pass
    while is_paused(paused) or "T (stopped)" not in status(paused):
        pass
finally:
    for child in children:
        child.kill()
raise SystemExit(7)
"""


class Pool(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def job(self, name, script, *needs):
        return Job(name, ["env", "-C", self.folder, "timeout", "120", "sh", "-c", script], self.folder / name, needs)

    def test_a_job_runs_beside_another_and_overtakes_one_that_is_not_ready(self):
        os.mkfifo(self.folder / "pipe")
        build = self.job("build", "cat pipe >built")
        jobs = [build, self.job("cpp", "cat built", build), self.job("python", "echo '[ 40%]' >pipe")]
        run_jobs(jobs, slots=2)
        assert [job.status for job in jobs] == [0, 0, 0]
        assert jobs[1].progress() == "cpp (40%)"

    def test_a_failure_stops_only_the_jobs_that_need_it(self):
        build = self.job("build", "exit 3")
        jobs = [build, self.job("cpp", "true", build), self.job("python", "true")]
        run_jobs(jobs, slots=1)
        assert [job.status for job in jobs] == [3, None, 0]


class Disturbance(unittest.TestCase):
    def test_a_disturbed_command_keeps_its_stopped_processes_and_its_exit_status(self):
        done = subprocess.run([Path(sys.path[0], "disturb"), "1", sys.executable, "-c", STOPPING_TEST], check=False)
        assert done.returncode == 7


unittest.main()
