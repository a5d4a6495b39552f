"""Journal calls in plain functions: the calling thread waits."""

from __future__ import annotations

import threading
from typing import Any, NoReturn

from ..context import TaskStoppedError
from ..messages.entries import STEP
from .closing import Closing
from .forked import refuse_in_fork
from .handles import Handle
from .journal import Journal
from .outside import GEVENT_TIMEOUT_TEXT, has_gevent_timeouts, is_outer_gevent_timeout
from .restarts import NEEDS_SHIELD, StructuredRestart, branch_here
from .waits import Agenda, CancelReached, Wait
from .work import Call, Work


class Started(Handle):
    """What ``ctx.start`` gives a plain function. Pass it to ``ctx.all`` or ``ctx.first``, or call :meth:`result`."""

    def __init__(self, journal: Journal, call: Call) -> None:
        self.journal = journal
        self.call = call
        self.wait = call.wait

    def result(self) -> Any:
        """Waits for the result. Raises as the blocking call does, or TaskCanceledError after :meth:`cancel`."""
        refuse_in_fork(self.journal)
        return result_of(self.journal, self.wait)

    def cancel(self) -> None:
        """Cancels the step, wait or child, without waiting. If it ends first, :meth:`result` still gives its result."""
        journal = self.journal
        refuse_in_fork(journal)
        journal.rules.require_level("cancel() of a handle")
        with journal.lock:
            journal.check_call("cancel of another entry")
            self._withdraw()
        if journal.may_start_early:
            journal.start_work()


def result_of(journal: Journal, wait: Wait, call: Call | None = None) -> Any:
    """Blocks until ``wait`` has its result. The tries of ``call`` run on this thread."""
    with journal.lock:
        journal.check_call("result of another entry")
    if not wait.number:
        try:
            _drive(journal, wait, call)
        except BaseException as failure:
            if not journal.rules.is_strict or not is_outer_gevent_timeout(failure):
                raise
            journal.misuse(GEVENT_TIMEOUT_TEXT)
            raise journal.unwinding() from None
    try:
        return wait.value()
    except CancelReached:
        raise TaskStoppedError from None


def finish(journal: Journal, closing: Closing) -> None:
    """After the function's end: waits for its unfinished work, and for the records of that work."""
    changed = threading.Condition(journal.lock)
    agenda = Agenda(changed.notify)
    with journal.lock:
        journal.agendas.add(agenda)
        if journal.ending is None:
            closing.begin()
    try:
        journal.log_warnings()
        while taken := _last_work(journal, closing, agenda, changed):
            journal.recorder.start(taken)
    finally:
        with journal.lock:
            journal.agendas.discard(agenda)


def _last_work(journal: Journal, closing: Closing, agenda: Agenda, changed: threading.Condition) -> list[Work]:
    """Waits until there is work to start. Returns none once all work has ended."""
    with changed:
        while True:
            if journal.ending is None and not journal.is_finishing:
                if closing.advance(agenda):
                    closing.conclude()
                elif journal.hand_over(agenda):
                    continue
            if taken := journal.take_work(agenda):
                return taken
            seconds = journal.idle() if journal.ending is None and not journal.is_finishing else None
            if journal.recorder.is_quiet() and (journal.is_finishing or journal.ending is not None):
                return []
            changed.wait(seconds)


def _drive(journal: Journal, wait: Wait, call: Call | None) -> None:
    changed = threading.Condition(journal.lock)
    agenda = Agenda(changed.notify)

    def listener(_: Wait) -> None:
        """The loop below reads the number."""

    with journal.lock:
        if call is not None and call.work is not None:
            call.work.agenda = agenda if call.wait.key.kind == STEP else None
            journal.add_work(call)
        journal.agendas.add(agenda)
        journal.add_root(wait, listener, agenda)
    try:
        while taken := _next_work(journal, wait, agenda, changed):
            journal.recorder.start(taken)
    finally:
        with journal.lock:
            journal.agendas.discard(agenda)
            journal.remove_root(wait, listener)
        journal.log_warnings()


def _end_barred_wait(journal: Journal, restart: StructuredRestart) -> NoReturn:
    if restart.is_cleanup_here():
        journal.misuse(NEEDS_SHIELD)
    journal.check_call("result of another entry")
    restart.ended_waits[branch_here()] += 1
    raise TaskStoppedError


def _next_work(journal: Journal, wait: Wait, agenda: Agenda, changed: threading.Condition) -> list[Work]:
    """Waits until there is work for this thread. Returns none once ``wait`` has its result."""
    with changed:
        while not wait.number:
            journal.raise_if_over()
            if isinstance(journal.restart, StructuredRestart) and journal.waits.is_barred(wait):
                _end_barred_wait(journal, journal.restart)
            if journal.hand_over(agenda):
                continue
            if taken := journal.take_work(agenda):
                return taken
            seconds = journal.idle() if journal.ending is None else None
            journal.raise_if_over()
            try:
                changed.wait(seconds)
            except Exception:  # a gevent timeout can raise any class
                if journal.rules.is_strict and has_gevent_timeouts():
                    journal.misuse(GEVENT_TIMEOUT_TEXT)
                    journal.raise_if_over()
                raise
        return []
