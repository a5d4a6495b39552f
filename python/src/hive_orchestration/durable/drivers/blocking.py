"""The driver for plain functions: the calling thread waits, and is at rest while it does."""

from __future__ import annotations

import threading
import time
from typing import Any, NoReturn

from ...base.compatibility import is_outer_timeout
from ...context import TaskStoppedError
from ..api.handles import Handle, Read
from ..links.link import in_background
from ..machine.calls import Call, CancelReached, Wait
from ..machine.findings import USAGE
from ..machine.protocol import Deliver, End, Idle, Phase, Settled
from ..machine.waits import Agenda
from .function_end import FunctionEnd
from .places import branch_here
from .replayer import Chore, Journal
from .restarts import NEEDS_SHIELD, Restart


class Started(Handle):
    """What ``ctx.start`` gives a plain function. Pass it to ``ctx.all`` or ``ctx.first``, or call :meth:`result`."""

    def __init__(self, journal: Journal, wait: Wait, read: Read) -> None:
        self.journal = journal
        self.wait = wait
        self.read = read

    def result(self) -> Any:
        """Waits for the result. Raises as the blocking call does, or TaskCanceledError after :meth:`cancel`."""
        self.journal.refuse_in_fork()
        self.journal.check_call("result of another entry")
        return ThreadDriver(self.journal).result_of(self.wait, self.read)

    def cancel(self) -> None:
        """Cancels the step, wait or child, without waiting. If it ends first, :meth:`result` still gives its result."""
        journal = self.journal
        journal.refuse_in_fork()
        journal.require_level("cancel() of a handle")
        with journal.lock:
            journal.check_call("cancel of another entry")
            self.withdraw()
        journal.start_early()


class ThreadDriver:
    """Drives the machine on the calling thread, for one wait or for the function's end."""

    _changed: threading.Condition | None = None  # most steps never need one
    _stand_in: ThreadDriver | None = None
    _is_woken = False
    _needs_stand_in = False  # the thread runs its own step, so it cannot start the retries of others

    def __init__(self, journal: Journal) -> None:
        self.agenda = Agenda(is_blocking=True)
        self._journal = journal

    def result_of(self, wait: Wait, read: Read, own: Call | None = None) -> Any:
        """Blocks until ``wait`` has its result. The tries of the step ``own`` run on this thread."""
        try:
            if not wait.number:
                self._drive(wait, own)
        except BaseException as failure:
            if is_outer_timeout(failure) and self._journal.refuse_timeout():
                self._journal.raise_if_over()
            raise
        try:
            return read()
        except CancelReached:
            raise TaskStoppedError from None

    def finish(self, end: FunctionEnd) -> None:
        """After the function's end: waits for its unfinished work, and for the records of that work."""
        journal, agenda = self._journal, Agenda()
        with journal as machine:
            journal.subscribe(self._wake)
            if machine.phase < Phase.CLOSING:
                end.begin(agenda)
        try:
            while True:
                journal.log_warnings()
                with journal.lock:
                    self._is_woken = False
                    verdict = journal.at_rest(agenda, journal.host)
                    journal.perform()
                    if type(verdict) is End:
                        return
                    if type(verdict) is Settled:
                        end.conclude()
                    elif type(verdict) is Idle and not journal.warnings:
                        self._sleep(verdict.seconds)
        finally:
            with journal.lock:
                journal.unsubscribe(self._wake)

    def _drive(self, wait: Wait, own: Call | None) -> None:
        journal = self._journal
        with journal.lock:
            journal.subscribe(self._wake)
            journal.machine.waits.watch(wait, self.agenda)
            self._needs_stand_in = own is not None
        try:
            while not wait.number:
                with journal.lock:
                    chore = self._turn(wait, own)
                if chore is not None and own is not None:
                    journal.carry_out(chore, own)
                elif journal.warnings:
                    journal.log_warnings()
        finally:
            with journal.lock:
                journal.unsubscribe(self._wake)
                if self.agenda.watched:
                    journal.machine.waits.unwatch(wait, self.agenda)
                if self._stand_in is not None:
                    self._stand_in._wake()

    def _turn(self, wait: Wait, own: Call | None) -> Chore:
        """Asks the machine once, and sleeps if there is nothing to do."""
        journal, machine = self._journal, self._journal.machine
        if machine.ending or journal.restart:
            journal.raise_if_over()
            if journal.restart is not None and machine.waits.is_barred(wait):
                self._end_barred_wait(journal.restart)
        if len(machine.work.queue) > 1:
            self._start_stand_in()
        self._is_woken = False
        verdict = journal.at_rest(self.agenda, journal.host)
        chore = journal.perform(own) if machine.actions else None
        if chore is None and type(verdict) is not Deliver and not journal.warnings:
            try:
                self._sleep(verdict.seconds if type(verdict) is Idle else None)
            except Exception:  # a timeout can raise any class
                if journal.refuse_timeout():
                    journal.raise_if_over()
                raise
        return chore

    def _sleep(self, seconds: float | None) -> None:
        if not self._is_woken:
            self._changed = self._changed or threading.Condition(self._journal.lock)
            self._changed.wait(seconds)

    def _wake(self) -> None:
        self._is_woken = True
        if self._changed is not None:
            self._changed.notify()
        if self._journal.machine.work.queue:
            self._start_stand_in()

    def _start_stand_in(self) -> None:
        """Only a started step that waits for its next try is worth a thread."""
        if self._needs_stand_in and self._journal.machine.work.has_shared_retries():
            self._needs_stand_in = False
            stand_in = self._stand_in = ThreadDriver(self._journal)
            in_background("hive-retries", lambda: stand_in._start_retries(self.agenda))

    def _start_retries(self, busy: Agenda) -> None:
        """Starts each one when it is due, until the thread of ``busy`` no longer waits."""
        journal, machine = self._journal, self._journal.machine
        with journal.lock:
            journal.subscribe(self._wake)
            while busy.watched:
                self._is_woken, now = False, time.monotonic()
                machine.start_early(now, journal.host)
                journal.perform()
                self._sleep(min(machine.work.seconds_to_retries(now), default=None))
            journal.unsubscribe(self._wake)

    def _end_barred_wait(self, restart: Restart) -> NoReturn:
        if restart.is_cleanup_here():
            self._journal.note(USAGE, NEEDS_SHIELD)
        self._journal.check_call("result of another entry")
        restart.note_ended_waits([branch_here()])
        raise TaskStoppedError
