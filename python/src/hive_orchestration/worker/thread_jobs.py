"""Tracks the jobs of ``asyncio.to_thread``, which keep running when the coroutine that awaits them is canceled."""

import asyncio
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from typing import Any, TypeVar

from ..base.framework import call_in_scope
from ..base.running_loop import separate_loop
from ..context import Context, current
from ..durable.drivers.places import in_step, step_jobs

_Result = TypeVar("_Result")


class ThreadJobs(ThreadPoolExecutor):
    """The default executor of a worker's event loop. Records which task submitted each job."""

    def __init__(self) -> None:
        super().__init__(thread_name_prefix="asyncio", initializer=separate_loop)
        self._owners: dict[Future[Any], Context | None] = {}
        self._size = self._max_workers

    def serve(self, loop: asyncio.AbstractEventLoop) -> None:
        """Becomes the loop's default executor, and has the worker watch the loop's jobs in other thread pools too."""
        loop.set_default_executor(self)
        run = loop.run_in_executor

        def run_watched(executor: Any, func: Callable[..., Any], *args: Any) -> asyncio.Future[Any]:
            is_thread_pool = type(executor) is ThreadPoolExecutor  # a subclass may pickle the function
            return run(executor, _watched(func) if is_thread_pool else func, *args)

        with suppress(AttributeError):  # its class is written in C
            setattr(loop, "run_in_executor", run_watched)  # noqa: B010 - type checkers refuse the assignment

    def submit(self, function: Callable[..., _Result], /, *args: Any, **kwargs: Any) -> Future[_Result]:
        job = super().submit(_watched(call_in_scope), function, *args, **kwargs)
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


def _watched(function: Callable[..., Any]) -> Callable[..., Any]:
    """Wraps a job for another thread, so that the worker notices if it outlives the calling task's stop."""
    owner, step = current.get(None), in_step.get()

    def call(*args: Any, **kwargs: Any) -> Any:
        with (owner or Context())._hive_handler(step if hasattr(step, "hung_at") else None, is_async=False):
            return function(*args, **kwargs)

    return call
