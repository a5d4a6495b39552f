"""Finds the exception, if any, with which a function's attempt ends, and tells the machine what it means."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Mapping
from typing import Callable

from ...context import TaskError
from ..api.handles import Read
from ..checks.bugs import text_of
from ..machine.calls import Call
from ..machine.findings import USAGE
from ..machine.protocol import Fate
from ..machine.waits import Agenda
from ..results.values import failed_number, withdrawal
from .replayer import Journal
from .restarts import NEEDS_SHIELD

FateOf = Callable[[BaseException], Fate]


class FunctionEnd:
    """The methods need the journal's lock, except :meth:`outcome`."""

    def __init__(
        self, journal: Journal, failure: BaseException | None, fate_of: FateOf, reads: Mapping[Call, Read]
    ) -> None:
        """``reads`` has the steps that nobody may have awaited."""
        is_restart = failure is not None and journal.restart is not None and journal.restart.explains(failure)
        self.failure = None if is_restart else failure
        """The function's exception, or the one that has taken the place of its result."""
        self.fate: Fate | None = None
        """Set by :meth:`begin`."""
        self._journal = journal
        self._fate_of = fate_of
        self._reads = reads
        self._last_withdrawn = journal.machine.progress.last_withdrawn  # the end withdraws more

    def add_branch_errors(
        self, errors: Iterable[BaseException], dropped: Iterable[object], before_cancel: Iterable[object] = ()
    ) -> None:
        """These exceptions have ended branches of the function, and nobody has handled them. The function has no more
        use for the ``dropped`` ones. A bug from before the task's cancel does not park it again."""
        closing = self._journal.machine.closing
        unwanted = closing.unwanted_numbers() if closing else set()
        dropped_ids, early_ids = set(map(id, dropped)), set(map(id, before_cancel))
        for error in {id(error): error for error in errors}.values():
            is_wanted = failed_number(error, with_causes=False) not in unwanted and id(error) not in dropped_ids
            is_excused = id(error) in early_ids and self._fate_of(error) is Fate.PARKED
            if self.failure is None and self._journal.policy.owns_work and is_wanted and not is_excused:
                self.failure = error
            else:
                self._journal.warn(f"nobody has handled the error of a branch: {text_of(error)}")

    def begin(self, agenda: Agenda, *, has_branches: bool = False) -> None:
        """Tells the machine that the function has ended."""
        journal, failure = self._journal, self.failure
        self.fate = Fate.RETURNED if failure is None else self._fate_of(failure)
        with journal as machine:
            is_cut = journal.restart is not None and journal.restart.has_cut_cleanup(failure)
            if is_cut and not machine.ledger.canceled_number:
                journal.note(USAGE, NEEDS_SHIELD)
                return
            number = 0
            if failure is not None and (has_branches or machine.matcher.is_threaded):
                number = failed_number(failure, with_causes=False)
            if failure is not None and self.fate is Fate.PARKED and journal.running:
                journal.warn(f"the run is parked when its running steps have ended, because of {text_of(failure)}")
            machine.function_ended(self.fate, agenda, number)

    def conclude(self) -> None:
        """Call when nothing is left to wait for."""
        with self._journal as machine:
            if self.failure is None and machine.closing and (step := machine.closing.failed_step()):
                try:
                    self._reads[step]()
                except Exception as failure:
                    self.failure = failure
            machine.conclude(self._act() if machine.matcher.unasked else "", has_failed=self.failure is not None)

    def outcome(self) -> BaseException | None:
        """The exception to report, once all work has ended."""
        journal, withdrawn = self._journal, self._last_withdrawn
        is_canceled = isinstance(self.failure, asyncio.CancelledError) and journal.machine.ledger.canceled_number
        if is_canceled and journal.policy.cancel_is_final and not journal.machine.shield_count:
            journal.warn(
                "the run is canceled without any cleanup step; if it needs one, use ctx.undo, because an async function"
                " gets a cancel as CancelledError, and not as TaskStoppedError"
            )
        journal.log_warnings()
        failure = self.failure if journal.failure is None else journal.failure
        if isinstance(failure, asyncio.CancelledError) and withdrawn and not journal.machine.ledger.canceled_number:
            return withdrawal(withdrawn).with_traceback(failure.__traceback__)
        return failure

    def _act(self) -> str:
        """How the code itself ends the run, for a message; empty if it does not."""
        failure = self.failure
        if failure is None:
            return "restarts" if self._journal.restart else "returns"
        return f"fails with {text_of(failure)!r:.200}" if self._is_foreseen_end(failure) else ""

    def _is_foreseen_end(self, failure: BaseException) -> bool:
        is_final = self.fate is not Fate.RETRIED
        if isinstance(failure, TaskError):
            return not failure.is_retryable or is_final
        if failed_number(failure, with_causes=False):
            return True
        return self._journal.policy.parks and not self._journal.machine.ledger.canceled_number and is_final
