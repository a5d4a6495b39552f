"""Runs installs, builds and suites side by side, so that one uses the cores while another waits."""

import os
import re
import subprocess
import time
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from dataclasses import dataclass, field
from pathlib import Path

PROGRESS_INTERVAL_S = 30
# As the build, ctest and pytest print it. Vitest prints none.
PROGRESS = re.compile(r"\d+ of \d+ steps|\d+/\d+(?= Test )|\d+%(?=\])")


@dataclass
class Job:
    name: str
    command: list[str]
    log: Path | None  # None: the output is shown as it comes
    needs: list[Job] = field(default_factory=list)
    environment: dict[str, str] = field(default_factory=dict)
    status: int | None = None  # the exit status; None if the job has not run

    def run(self) -> None:
        begin = time.monotonic()
        environment = os.environ | self.environment
        if self.log is None:
            done = subprocess.run(self.command, env=environment, check=False)
        else:
            with self.log.open("w") as log:
                done = subprocess.run(
                    self.command, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log, check=False
                )
        self.status = done.returncode
        print(f"test: {self.name}: {'FAILED after' if self.status else 'done in'} {time.monotonic() - begin:.0f} s")

    def output(self) -> str:
        return self.log.read_text(errors="replace") if self.log and self.log.exists() else ""

    def progress(self) -> str:
        found = PROGRESS.findall(self.output())
        return f"{self.name} ({found[-1]})" if found else self.name


def run_jobs(jobs: list[Job], slots: int) -> None:
    """Gives each free slot to the first job whose needs have succeeded. A job whose need fails does not run."""
    waiting = list(jobs)
    running: dict[Future[None], Job] = {}
    with ThreadPoolExecutor(slots) as threads:
        while True:
            ready = [job for job in waiting if all(need.status == 0 for need in job.needs)]
            for job in ready[: slots - len(running)]:
                waiting.remove(job)
                running[threads.submit(job.run)] = job
            if not running:
                return
            if quiet := [job.progress() for job in running.values() if job.log]:
                print(f"test: running {', '.join(quiet)}; {len(waiting)} waiting")
            for ended in wait(running, PROGRESS_INTERVAL_S, FIRST_COMPLETED).done:
                ended.result()
                del running[ended]
