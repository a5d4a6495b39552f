"""The asyncio tasks of an async function, and the errors in them that nobody has handled."""

import asyncio
from collections.abc import Callable
from typing import Any

from ...base.awaiters import awaited_by, chain_of, is_awaited
from ...base.interpreter import gathered_by, is_in_unordered_join, unhandled_error_of
from ...reports.failures import traceback_of
from ..checks.bugs import is_mistake, text_of
from ..drivers.places import note_task
from ..drivers.replayer import Replayer
from ..drivers.shields import HeldCancels, shield_here
from ..machine.findings import USAGE, Finding
from ..outcomes import Suspended
from ..results.values import misfit_signal
from .run_loop import RunLoop
from .tasks import Root

_TEXT = "a branch that nobody is awaiting has raised"


class Branches:
    """Tracks a function's tasks on one event loop. Until the function ends, it reads errors without retrieving them."""

    def __init__(self, replayer: Replayer, loop: RunLoop, wake: Callable[[], None]) -> None:
        self.main: Root | None = None
        """The task that runs the function, while the function has not ended."""
        self.callers: dict[asyncio.Task[Any], bool] = {}
        """The other tasks that have used the journal, with whether somebody was seen to await each."""
        self.held_cancels = HeldCancels(wake)
        self.errors_before_cancel: list[BaseException] = []
        self._replayer = replayer
        self._loop = loop
        self._closing_task: object = None
        self._logged: set[object] = set()

    def note_caller(self) -> asyncio.Task[Any] | None:
        """Returns the task that makes or awaits a journal call, and remembers to end it with the attempt."""
        task = asyncio.current_task()
        if task is not self.main and task is not None:
            self.callers[task] = self.callers.get(task) or is_awaited(task)
            note_task(task, self._replayer.context)
            if (shield := shield_here(self._replayer.machine)) is not None:
                self.held_cancels.adopt(task, shield)
        return task

    def is_alone(self) -> bool:
        """Whether all of the function's code on this loop has run in its own task, which has not ended."""
        return self.main is not None and not self.callers and self._loop.is_quiet()

    def is_caller_unordered(self) -> bool:
        """Whether the calling branch makes its first call, and a replay may start it at another place among its
        siblings. The journal orders its later calls."""
        task = asyncio.current_task()
        return task is not self.main and task not in self.callers and any(map(is_in_unordered_join, chain_of(task)))

    def has_lost_race(self, task: asyncio.Task[Any] | None) -> bool:
        """Whether somebody has awaited this unfinished branch, and nobody does any more."""
        return task is not None and bool(self.callers.get(task)) and not (task.done() or is_awaited(task))

    def note_end(self) -> None:
        """Notes that the function has ended. Call it in the task that has called the function."""
        self.main, self._closing_task = None, asyncio.current_task()

    def others(self) -> list[asyncio.Task[Any]]:
        """The tasks beside the function's own, without some that have ended well."""
        if not (self._loop.tasks or self.callers):
            return []
        tasks = dict.fromkeys([*self._loop.tasks, *self.callers])
        return [task for task in tasks if task is not self._closing_task]

    def unfinished(self) -> list[asyncio.Task[Any]]:
        """The tasks in which code of the function can still run."""
        return [task for task in (self.main, *self.others()) if task is not None and not task.done()]

    def cancel_main(self) -> None:
        """Cancels the function's own task, unless the function has ended."""
        if self.main is not None:
            self.main.cancel()

    def cancel_all(self) -> None:
        """Cancels the unfinished tasks, even inside shields. Call when the attempt is over."""
        for task in self.unfinished():
            asyncio.Task.cancel(task)
            task.add_done_callback(_retrieve)
        self.take_errors()  # the attempt has ended before the function, which may still handle them
        self.callers.clear()

    # ---- errors

    def note_cancel(self) -> None:
        """Stores the errors that are unhandled so far. Call before the function receives the task's cancel."""
        self.errors_before_cancel = list(self._unhandled().values())

    def review_errors(self) -> None:
        """Ends the attempt if a branch has failed on a signal that must be rejected. Call at every rest."""
        machine = self._replayer.machine
        if self.main is None:
            return
        if machine.is_at_last_suspension:
            self._logged.update(self._unawaited())  # that suspension has logged them
        if machine.has_had_misfit and (error := next(filter(misfit_signal, self._unawaited().values()), None)):
            self._replayer.end_by(error)

    def report_errors(self) -> list[Finding]:
        """Logs the new errors of unawaited branches, and returns the programming mistakes among them as bugs. Call
        before a suspension. It returns none if the function could go on at once, or a cancel must get to its
        cleanup."""
        replayer, bugs = self._replayer, []
        for task, error in self._unawaited().items():
            if task not in self._logged:
                self._logged.add(task)
                replayer.warn(f"{_TEXT} an error\n{traceback_of(error)}")
            if is_mistake(error, replayer.foreseen) and not replayer.machine.must_go_on:
                message = f"{_TEXT} {text_of(error)}; if that is expected, catch it inside the branch"
                bugs.append(replayer.policy.finding(USAGE, message))
        return bugs

    def has_errors(self) -> bool:
        """Whether any error is unhandled."""
        return bool(self._unhandled())

    def take_errors(self) -> list[BaseException]:
        """Retrieves the unhandled errors."""
        errors = [task.exception() for task in self.others() if unhandled_error_of(task) is not None]
        return [error for error in errors if error is not None and not isinstance(error, Suspended)]

    def dropped_errors(self) -> list[BaseException]:
        """The unhandled errors on their way to a ``gather`` that has already raised another one, and would drop them.
        A group holds such an error until all its members have ended."""
        errors = self._unhandled()
        left = filter(_feeds_ended_gather, self.unfinished() if errors else ())
        return [errors[member] for task in left for member in awaited_by(task) if member in errors]

    def cause_of_stall(self) -> str:
        """Names the first unhandled error, if there is one. For any thread."""
        advice = "if the function waits for that branch through an event or a queue, await the branch too"
        return next((f"a branch has raised {text_of(error)}; {advice}" for error in self._unhandled().values()), "")

    def _unhandled(self) -> dict[object, BaseException]:
        if not (others := self.others()):
            return {}
        errors = ((task, unhandled_error_of(task)) for task in others)
        return {task: error for task, error in errors if error is not None and not isinstance(error, Suspended)}

    def _unawaited(self) -> dict[object, BaseException]:
        """The unhandled errors of the tasks that nobody awaits. An awaited one does not count, because ``gather`` and
        ``asyncio.wait`` can leave an error unretrieved until all their members have ended."""
        errors = self._unhandled()
        for task in self.unfinished() if errors else ():
            for awaited in awaited_by(task):
                errors.pop(awaited, None)
        return errors


def _feeds_ended_gather(task: asyncio.Task[Any]) -> bool:
    return any(gathered_by(link) and link.done() for link in chain_of(task))


def _retrieve(task: asyncio.Future[Any]) -> None:
    if not task.cancelled() and (failure := task.exception()) is not None:
        task.get_loop().call_exception_handler({"message": "a task of a durable function failed", "exception": failure})
