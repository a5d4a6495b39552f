"""Shows the unhandled errors of a structured function's branches while the function is still waiting."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Callable

from ..reports.failures import traceback_of
from .branches import has_unhandled_error
from .bugs import is_mistake
from .closing import text_of
from .journal import Journal
from .leftovers import parts_of
from .outcomes import Suspended
from .outside import frames_of
from .values import misfit_signal

_TEXT = "a branch that nobody is awaiting has raised"


class BranchErrors:
    """Reads errors without retrieving them, so that the function's end still finds them. Needs the journal's lock."""

    def __init__(self, journal: Journal, tasks: Callable[[], list[Any]]) -> None:
        """``tasks`` gives the function's asyncio tasks, including its own."""
        self._journal = journal
        self._tasks = tasks
        self._logged: set[object] = set()
        self.before_cancel: list[BaseException] = []
        """The errors that were unhandled when the function met its cancel."""

    def note_cancel(self) -> None:
        """Call before the function receives its cancel."""
        self.before_cancel = list(self._unhandled().values())

    def review(self) -> None:
        """Call whenever the code is at rest. Ends the attempt if a branch's signal must be rejected."""
        journal = self._journal
        if journal.progress.position == journal.changes.suspended_position and not journal.has_begun_work:
            self._logged.update(self._unawaited())  # by the last suspension
        if journal.recorder.has_had_misfit and (error := next(filter(misfit_signal, self._unawaited().values()), None)):
            journal.end("", {"failure": error})

    def report(self) -> None:
        """Call before a suspension. Logs new errors. A mistake is a bug, unless the function could go on at once,
        or a cancel must get to its cleanup."""
        journal = self._journal
        must_go_on = journal.is_withholding or journal.ledger.is_cancel_pending or journal.ledger.canceled_number > 0
        for task, error in self._unawaited().items():
            if task not in self._logged:
                self._logged.add(task)
                journal.warn(f"{_TEXT} an error\n{traceback_of(error)}")
            if is_mistake(error, journal.rules.foreseen) and not must_go_on:
                journal.misuse(f"{_TEXT} {text_of(error)}; if that is expected, catch it inside the branch")

    def cause_of_stall(self) -> str:
        """Names the first unhandled error, if there is one. For any thread."""
        advice = "if the function waits for that branch through an event or a queue, await the branch too"
        return next((f"a branch has raised {text_of(error)}; {advice}" for error in self._unhandled().values()), "")

    def _unhandled(self) -> dict[object, BaseException]:
        failed = [task for task in self._tasks() if has_unhandled_error(task)]
        return {task: task._exception for task in failed if not isinstance(task._exception, Suspended)}

    def _unawaited(self) -> dict[object, BaseException]:
        errors = self._unhandled()
        for task in self._tasks() if errors else ():
            for awaited in _awaited_by(task):
                errors.pop(awaited, None)
        return errors


def _awaited_by(task: Any) -> Iterator[object]:
    """``gather`` and ``asyncio.wait`` can leave an error unretrieved until all their members have ended."""
    yield from parts_of(getattr(task, "_fut_waiter", None))
    for frame in frames_of(task):
        if (frame.f_globals.get("__name__"), frame.f_code.co_name) == ("asyncio.tasks", "_wait"):
            for member in frame.f_locals.get("fs", ()):
                yield from parts_of(member)
