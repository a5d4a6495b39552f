"""Tracks the jobs of ``asyncio.to_thread``, which keep running when the coroutine that awaits them is canceled."""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any, TypeVar

from ..base.framework import call_in_scope
from ..base.running_loop import separate_loop
from ..context import Context, current
from ..durable.drivers.places import step_jobs
from ..durable.event_loop.activity import watched_job

_Result = TypeVar("_Result")


class ThreadJobs(ThreadPoolExecutor):
    """The default executor of a worker's event loop. Records which task submitted each job."""

    def __init__(self) -> None:
        super().__init__(thread_name_prefix="asyncio", initializer=separate_loop)
        self._owners: dict[Future[Any], Context | None] = {}
        self._size = self._max_workers

    def submit(self, function: Callable[..., _Result], /, *args: Any, **kwargs: Any) -> Future[_Result]:
        job = super().submit(watched_job(call_in_scope), function, *args, **kwargs)
        self._owners[job] = current.get(None)
        job.add_done_callback(self._owners.pop)
        if (jobs := step_jobs.get()) is not None:
            jobs.add(job)
            job.add_done_callback(jobs.discard)
        return job

    def make_room(self, hung: int) -> None:
        """Adds threads in place of those that so many hung jobs occupy."""
        with self._shutdown_lock:
            if self._size + hung > self._max_workers and not self._shutdown:
                self._max_workers = self._size + hung
                while len(self._threads) < self._max_workers:  # a call may count on an idle thread, and add none
                    self._adjust_thread_count()

    def call_after(self, task: Context, callback: Callable[[], None]) -> None:
        """Call ``callback`` when all jobs of ``task`` have ended: at once, or on the thread of the last one."""
        job = next((job for job, owner in self._owners.copy().items() if owner is task and not job.done()), None)
        if job is None:
            callback()
        else:
            job.add_done_callback(lambda _: self.call_after(task, callback))
