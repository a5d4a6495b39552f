"""Finds the exception, if any, with which a function ends, and decides which report ends its attempt."""

import asyncio
from collections.abc import Callable, Iterable, Mapping
from typing import Any

from ...context import TaskError
from ...reports.encoding import Report
from ..checks.bugs import STOPS, is_bug, text_of
from ..machine.calls import Call
from ..machine.findings import USAGE
from ..machine.protocol import OWN_END, Fate
from ..machine.waits import Agenda
from ..results.resolved import advice_after_bug
from ..results.values import failed_number, members_of, misfit_signal, nearest_failed_number, withdrawal
from .replayer import Replayer
from .restarts import NEEDS_SHIELD
lazy from ..api.handles import Read

FateOf = Callable[[BaseException], Fate]


def fate_after(replayer: Replayer, is_retried: Callable[[BaseException], bool], failure: BaseException) -> Fate:
    """What the node will do with the task after this exception. ``is_retried`` applies the task's retry policy."""
    if replayer.policy.has_node and is_bug(failure, replayer.foreseen):
        return Fate.PARKED
    is_canceled = replayer.machine.ends_by_cancel(was_stopped=isinstance(failure, STOPS))
    return Fate.RETRIED if not is_canceled and is_retried(failure) else Fate.FINAL


class FunctionEnd:
    """Takes a function from its end to the exception, if any, that the attempt reports. The methods need the replayer's
    lock, except :meth:`outcome`."""

    def __init__(
        self, replayer: Replayer, failure: BaseException | None, fate_of: FateOf, reads: Mapping[Call, Read]
    ) -> None:
        """``reads`` gives the results of the calls that the function may have left unawaited."""
        is_restart = failure is not None and replayer.restart is not None and replayer.restart.explains(failure)
        self.failure = None if is_restart else failure
        """The function's exception, or the one that has taken the place of its result."""
        self.fate: Fate | None = None
        """Set by :meth:`begin`."""
        self._replayer = replayer
        self._fate_of = fate_of
        self._reads = reads
        self._last_withdrawn = replayer.machine.last_withdrawn  # read now, because the closing withdraws more calls

    def add_branch_errors(
        self, errors: Iterable[BaseException], dropped: Iterable[object], before_cancel: Iterable[object] = ()
    ) -> None:
        """Takes the unhandled errors of branches. Unless the function has failed, the first becomes its
        failure. The others are logged.

        Two kinds never fail it: the ``dropped`` errors, for which it has no more use, and bugs from ``before_cancel``,
        which would park a canceled run again."""
        unwanted = self._replayer.machine.unwanted_numbers()
        dropped_ids, early_ids = set(map(id, dropped)), set(map(id, before_cancel))
        for error in {id(error): error for error in errors}.values():
            is_wanted = failed_number(error) not in unwanted and id(error) not in dropped_ids
            is_excused = id(error) in early_ids and self._fate_of(error) is Fate.PARKED
            if self.failure is None and is_wanted and not is_excused:
                self.failure = error
            else:
                self._replayer.warn(f"nobody has handled the error of a branch: {text_of(error)}")

    def begin(self, agenda: Agenda, *, has_branches: bool = False) -> None:
        """Tells the machine that the function has ended."""
        replayer, failure = self._replayer, self.failure
        self.fate = Fate.RETURNED if failure is None else self._fate_of(failure)
        with replayer as machine:
            is_cut = replayer.restart is not None and replayer.restart.has_cut_cleanup(failure)
            if is_cut and not machine.is_canceled:
                replayer.note(USAGE, NEEDS_SHIELD)
                return
            number = 0
            if failure is not None and (has_branches or machine.is_threaded):
                number = failed_number(failure)
            if failure is not None and self.fate is Fate.PARKED and replayer.running:
                replayer.warn(f"the run is parked when its running steps have ended, because of {text_of(failure)}")
            machine.function_ended(self.fate, agenda, number)

    def conclude(self) -> None:
        """Takes over the failure of an unawaited step, and ends the closing. Call when nothing is left to wait for."""
        with self._replayer as machine:
            if self.failure is None and (step := machine.failed_step()):
                try:
                    self._reads[step]()
                except Exception as failure:
                    self.failure = failure
            machine.conclude(self._act() if machine.unasked else "", has_failed=self.failure is not None)

    def outcome(self) -> BaseException | None:
        """The exception to report, once all work has ended."""
        replayer, withdrawn = self._replayer, self._last_withdrawn
        is_canceled = isinstance(self.failure, asyncio.CancelledError) and replayer.machine.is_canceled
        if is_canceled and not replayer.machine.shield_count:
            replayer.warn(
                "the run is canceled without any cleanup step; if it needs one, use ctx.undo, because an async function"
                " gets a cancel as CancelledError, and not as TaskStoppedError"
            )
        replayer.log_warnings()
        failure = self.failure if replayer.failure is None else replayer.failure
        if isinstance(failure, asyncio.CancelledError) and withdrawn and not replayer.machine.is_canceled:
            return withdrawal(withdrawn).with_traceback(failure.__traceback__)
        return failure

    def _act(self) -> str:
        """How the code itself ends the run, for a message; empty if it does not."""
        failure = self.failure
        if failure is None:
            return "restarts" if self._replayer.restart else "returns"
        return f"fails with {text_of(failure)!r:.200}" if self._is_foreseen_end(failure) else ""

    def _is_foreseen_end(self, failure: BaseException) -> bool:
        is_final = self.fate is not Fate.RETRIED
        if isinstance(failure, TaskError):
            return not failure.is_retryable or is_final
        if failed_number(failure):
            return True
        return self._replayer.policy.has_node and not self._replayer.machine.is_canceled and is_final


def final_ending(
    replayer: Replayer, failure: BaseException | None, skipped_cleanup: str, *, must_stop: bool
) -> tuple[str, Mapping[str, Any], BaseException | None]:
    """Decides how the attempt ends, once all its work has. Returns the ending's kind and body, and the exception to
    report. ``must_stop``: the worker has asked the attempt to stop."""
    kind, body, *_ = replayer.machine.ending or OWN_END
    if kind == "parked" and must_stop:  # the node must learn that a running step may have been cut off
        return "stopped", body, failure
    if kind != OWN_END.kind or not _has_ended_by_cancel(replayer, failure):
        return kind, body, failure
    if not skipped_cleanup and (cut := replayer.machine.cut_cleanup()):
        # The type tells the node that no retry can repeat this cleanup.
        return "failed", {"message": cut, "is_retryable": False, "error": {"type": "CutCleanup"}}, None
    if skipped_cleanup:  # with a failure, the node lists the canceled run as a failed cleanup
        return kind, body, TaskError(skipped_cleanup, is_retryable=False)
    return "stopped", body, None


def with_last_note(replayer: Replayer, report: Report, own_failure: BaseException | None) -> Report:
    """Stops the replayer, and adds the journal's note to the last report. The note names the entry or signal behind
    ``own_failure``, which is the function's exception if the report is about that."""
    number, rejected = 0, None
    if own_failure is not None:
        rejected = misfit_signal(own_failure)
        if report.kind == "parked":
            report = report.replace(
                body={**report.body, "message": report.body["message"] + advice_after_bug(replayer)}
            )
        else:
            number = nearest_failed_number(own_failure)  # a manual retry then repeats only the last failed entry
    replayer.stop()  # for threads and tasks that the function has left behind
    with replayer as machine:
        return report.replace(journal=machine.last_note(report.kind, number, rejected))


def _has_ended_by_cancel(replayer: Replayer, failure: BaseException | None) -> bool:
    """Whether the function has ended because of the task's cancel. False if its cleanup has failed: the node still ends
    the run as canceled, but with that failure's message."""
    if not replayer.machine.is_canceled:
        return False
    if replayer.policy.has_final_cancel:
        return failure is None or _is_stop(failure)
    return isinstance(failure, STOPS)


def _is_stop(failure: BaseException) -> bool:
    members = members_of(failure)
    return all(map(_is_stop, members)) if members else isinstance(failure, STOPS)
