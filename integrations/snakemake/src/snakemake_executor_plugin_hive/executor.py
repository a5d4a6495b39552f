"""Connects Snakemake's scheduler to the tasks of its run."""

import asyncio
import hashlib
import shlex
import threading
import time
from collections.abc import AsyncIterator, Iterable, Iterator
from contextlib import suppress
from functools import cached_property
from pathlib import Path

from hive_orchestration import (
    Client,
    DeadlineExceededError,
    HiveError,
    NotLeaderError,
    ResourceExhaustedError,
    Task,
    UnavailableError,
)
from snakemake_interface_common.exceptions import WorkflowError
from snakemake_interface_executor_plugins.executors.base import SubmittedJobInfo
from snakemake_interface_executor_plugins.executors.remote import RemoteExecutor
from snakemake_interface_executor_plugins.jobs import JobExecutorInterface
from snakemake_interface_executor_plugins.logging import LoggerExecutorInterface
from snakemake_interface_executor_plugins.workflow import WorkflowExecutorInterface

from . import guard
from .claims import Claim, Claims
from .run_tasks import RunTasks
from .settings import ExecutorSettings
from .task_options import task_options

_PAUSE_SECONDS_MIN = 0.25
_PAUSE_GROWTH = 1.25
_LOG_LINES_SHOWN = 40
_TEMPORARY_ERRORS = (UnavailableError, DeadlineExceededError, NotLeaderError, ResourceExhaustedError)


class Executor(RemoteExecutor):
    """Runs each job, or group of jobs, as one process task."""

    def __init__(self, workflow: WorkflowExecutorInterface, logger: LoggerExecutorInterface) -> None:
        if workflow.remote_execution_settings.immediate_submit:
            raise WorkflowError("The hive executor does not support --immediate-submit; leave it out.")
        if not workflow.storage_settings.assume_common_workdir:
            raise WorkflowError("The hive executor needs a shared working directory; leave out --shared-fs-usage.")
        self._settings = workflow.executor_settings or ExecutorSettings()
        try:
            self._client = Client(self._settings.url, is_blocking=True)
            self._client.list_tasks(limit=1)
        except HiveError as failure:
            raise WorkflowError(f"Cannot use hive; check --hive-url or HIVE_URL: {failure}") from None
        self._tasks = RunTasks(self._client)
        self._stopping = threading.Event()
        self._pause_seconds = _PAUSE_SECONDS_MIN
        self._claims = Claims(Path(".snakemake/hive"))
        self._job_claims: dict[JobExecutorInterface, Claim] = {}
        self._ended: dict[str, Task | None] = {}  # tasks that have ended, until their jobs' processes have too
        self._guard_arguments: list[str] = []  # for the job that is being submitted
        logger.info(f"To list the tasks of this run: hivectl task list --label {self._tasks.label}")
        super().__init__(workflow, logger)  # last, because it starts the polling thread

    def __post_init__(self) -> None:
        """Stops conflicting jobs before any job starts, because local rules do not pass through this executor."""
        self._take_over_outputs(self.dag.needrun_jobs())

    def run_jobs(self, jobs: list[JobExecutorInterface]) -> None:
        """Claims the jobs' outputs, and submits the jobs. A checkpoint or another run may have added conflicts."""
        for job in jobs:  # first, so that two runs cannot both miss the other's claim
            self._job_claims[job] = self._claims.create(_outputs([job]))
        self._take_over_outputs(jobs)
        super().run_jobs(jobs)

    def get_python_executable(self) -> str:
        """Adds the guard. It must start after --precommand and within --jobscript, which may set up Python."""
        return f"{super().get_python_executable()} {shlex.join(self._guard_arguments)}"

    def run_job(self, job: JobExecutorInterface) -> None:
        """Submits the job. If that fails, Snakemake cancels the run."""
        self._guard_arguments = [self._guard_script, str(self._job_claims[job].folder)]
        script = self.format_job_exec(job)
        if not self.is_default_jobscript:
            script = self.jobscript.format(properties=job.properties(), exec_job=script)
        payload = {"script": script, "cwd": self.workflow.workdir_init, "env": self.envvars()}
        try:
            options = task_options(job.threads, dict(job.resources.items()), self._settings.queue or "")
            task_id = self._tasks.create(job.name, self.get_jobname(job), payload, **options)
        except (HiveError, ValueError) as failure:
            raise WorkflowError(f"Cannot submit job {job.jobid} ({job.name}) to hive: {failure}") from None
        self.logger.info(f"Job {job.jobid} is hive's {task_id}.")
        self._pause_seconds = _PAUSE_SECONDS_MIN
        self.report_job_submission(SubmittedJobInfo(job, external_jobid=task_id))

    async def check_active_jobs(self, active_jobs: list[SubmittedJobInfo]) -> AsyncIterator[SubmittedJobInfo]:
        """Reports the jobs that have ended, and yields the others. May block, because it has a thread of its own."""
        ended: dict[str, Task | None] = {}
        if task_ids := [job.external_jobid for job in active_jobs if job.external_jobid not in self._ended]:
            try:
                async with self.status_rate_limiter:
                    ended = self._tasks.poll(task_ids)
            except _TEMPORARY_ERRORS as failure:
                self.logger.warning(f"Cannot read the state of the jobs from hive, and will try again: {failure}")
        self._ended.update(ended)
        for job in active_jobs:
            if job.external_jobid not in self._ended or self._stopping.is_set():
                yield job
            elif self._try_release(job.job):
                self._report_end(job, self._ended.pop(job.external_jobid))
            else:
                if job.external_jobid in ended:
                    self.logger.warning(f"{job.external_jobid} has ended. Waiting for its processes to stop.")
                yield job

    async def sleep(self) -> None:
        """Pauses between two polls: briefly after a change, and then for up to --seconds-between-status-checks."""
        seconds = max(_PAUSE_SECONDS_MIN, min(self._pause_seconds, self.next_seconds_between_status_checks))
        self._pause_seconds = seconds * _PAUSE_GROWTH
        await asyncio.to_thread(self._stopping.wait, seconds)

    def cancel_jobs(self, _active_jobs: list[SubmittedJobInfo]) -> None:
        """Cancels all tasks of the run. Snakemake's list of jobs is of no use, because it is empty during a poll."""
        self.wait = False
        self._stopping.set()
        try:
            if stopping := self._tasks.cancel():
                self.logger.warning(f"These tasks were canceled, but have not stopped yet: {', '.join(stopping)}")
        except HiveError as failure:
            self.logger.warning(
                f"Cannot cancel the tasks in hive: {failure}\n"
                f"To see whether any are left: hivectl task list --label {self._tasks.label}"
            )

    def shutdown(self) -> None:
        """Leaves no task behind. After an error in the polling thread, Snakemake calls this without canceling."""
        if not self._stopping.is_set():
            self.cancel_jobs([])
        super().shutdown()
        self._client.close()
        for claim in self._job_claims.values():  # also stops the jobs that a cancel cannot reach
            claim.try_release()

    @cached_property
    def _guard_script(self) -> str:
        """A copy of the guard that workers can read. Snakemake's temporary folder is closed to other users."""
        source = Path(guard.__file__).read_bytes()
        script = Path(f".snakemake/hive-guard-{hashlib.sha256(source).hexdigest()[:16]}.py").absolute()
        if not script.exists():
            draft = Path(self.tmpdir) / script.name
            draft.write_bytes(source)
            draft.replace(script)
        return str(script)

    def _take_over_outputs(self, jobs: Iterable[JobExecutorInterface]) -> None:
        conflicts = self._claims.conflicts(_outputs(jobs))
        for claim in conflicts:
            claim.take_over()
        for claim in conflicts:
            if not claim.try_release():
                self.logger.warning(f"Stopping a job of an earlier run, which still writes {claim.outputs[0]}.")
            while not claim.try_release():
                time.sleep(_PAUSE_SECONDS_MIN)

    def _try_release(self, job: JobExecutorInterface) -> bool:
        claim = self._job_claims[job]
        if claim.is_taken_over:
            # If only the job failed, Snakemake would delete the other run's outputs, and might retry.
            raise WorkflowError(
                f"Another Snakemake has taken over the outputs of job {job.jobid} ({job.name}), "
                "or .snakemake was deleted. Let any other run finish before you start this one again."
            )
        if not claim.try_release():
            return False
        del self._job_claims[job]
        return True

    def _report_end(self, job: SubmittedJobInfo, task: Task | None) -> None:
        self._pause_seconds = _PAUSE_SECONDS_MIN
        if task is None:
            self._report_failure(job, f"{job.external_jobid} was deleted before its outcome could be read. ")
        elif task.state == "completed":
            self.report_job_success(job)
        else:
            lines = [f"{task.id} {task.state}: {task.message or task.reason}"]
            with suppress(HiveError):  # the failure matters more than its log
                lines += self._client.get_task_logs(task.id).splitlines()[-_LOG_LINES_SHOWN:]
            lines.append(f"To read the whole log: hivectl task logs {task.id}\n")
            self._report_failure(job, "\n".join(lines))

    def _report_failure(self, job: SubmittedJobInfo, message: str) -> None:
        if job.job.is_group():  # Snakemake drops a group's message
            self.logger.error(message)
        self.report_job_error(job, msg=message)


def _outputs(jobs: Iterable[JobExecutorInterface]) -> Iterator[str]:
    """Includes the files that a group's jobs pass to each other, which the group's own ``output`` leaves out."""
    for job in jobs:
        for member in job.jobs if job.is_group() else [job]:
            yield from map(str, member.output)
