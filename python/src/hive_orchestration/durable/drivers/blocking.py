"""The driver for plain functions: the calling thread waits, and is at rest while it does."""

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
from .replayer import Chore, Replayer
from .restarts import NEEDS_SHIELD, Restart


class Started(Handle):
    """What ``ctx.start`` gives a plain function. Pass it to ``ctx.all`` or ``ctx.first``, or call :meth:`result`."""

    def __init__(self, replayer: Replayer, wait: Wait, read: Read) -> None:
        self.replayer = replayer
        self.wait = wait
        self.read = read
        self._context = replayer.context  # id() and signal() need it, also after the replayer has let go of it

    def result(self) -> Any:
        """Waits for the result. Raises as the blocking call does, or TaskCanceledError after :meth:`cancel`."""
        self.replayer.refuse_in_fork()
        self.replayer.check_call("result of another entry")
        return ThreadDriver(self.replayer).result_of(self.wait, self.read)

    def cancel(self) -> None:
        """Cancels the step, wait or child, without waiting. If it ends first, :meth:`result` still gives its result."""
        replayer = self.replayer
        replayer.refuse_in_fork()
        with replayer.lock:
            replayer.check_call("cancel of another entry")
            self.withdraw()
        replayer.start_early()


class ThreadDriver:
    """Drives the machine on the calling thread, for one wait or for the function's end."""

    _changed: threading.Condition | None = None  # most steps never need one
    _stand_in: ThreadDriver | None = None
    _is_woken = False
    _needs_stand_in = False  # the thread runs its own step, so it cannot start the retries of others

    def __init__(self, replayer: Replayer) -> None:
        self.agenda = Agenda(is_blocking=True)
        self._replayer = replayer

    def result_of(self, wait: Wait, read: Read, own: Call | None = None) -> Any:
        """Blocks until ``wait`` has its result. The tries of the step ``own`` run on this thread."""
        try:
            if not wait.number:
                self._drive(wait, own)
        except BaseException as failure:
            if is_outer_timeout(failure) and self._replayer.refuse_timeout():
                self._replayer.raise_if_over()
            raise
        try:
            return read()
        except CancelReached:
            raise TaskStoppedError from None

    def finish(self, end: FunctionEnd) -> None:
        """After the function's end: waits for its unfinished work, and for the records of that work."""
        replayer, agenda = self._replayer, Agenda()
        with replayer as machine:
            replayer.subscribe(self._wake)
            if machine.phase < Phase.CLOSING:
                end.begin(agenda)
        try:
            while True:
                replayer.log_warnings()
                with replayer.lock:
                    self._is_woken = False
                    verdict = replayer.at_rest(agenda, replayer.host)
                    replayer.perform()
                    if type(verdict) is End:
                        return
                    if type(verdict) is Settled:
                        end.conclude()
                    elif type(verdict) is Idle and not replayer.warnings:
                        self._sleep(verdict.seconds)
        finally:
            with replayer.lock:
                replayer.unsubscribe(self._wake)

    def _drive(self, wait: Wait, own: Call | None) -> None:
        replayer = self._replayer
        with replayer.lock:
            replayer.subscribe(self._wake)
            replayer.machine.watch(wait, self.agenda)
            self._needs_stand_in = own is not None
        try:
            while not wait.number:
                with replayer.lock:
                    chore = self._turn(wait, own)
                if chore is not None and own is not None:
                    replayer.carry_out(chore, own)
                elif replayer.warnings:
                    replayer.log_warnings()
        finally:
            with replayer.lock:
                replayer.unsubscribe(self._wake)
                if self.agenda.watched:
                    replayer.machine.unwatch(wait, self.agenda)
                if self._stand_in is not None:
                    self._stand_in._wake()

    def _turn(self, wait: Wait, own: Call | None) -> Chore:
        """Asks the machine once, and sleeps if there is nothing to do."""
        replayer, machine = self._replayer, self._replayer.machine
        if machine.ending or replayer.restart:
            replayer.raise_if_over()
            if replayer.restart is not None and machine.is_barred(wait):
                self._end_barred_wait(replayer.restart)
        if len(machine.queued) > 1:  # one of them may be this thread's own step
            self._start_stand_in()
        self._is_woken = False
        verdict = replayer.at_rest(self.agenda, replayer.host)
        chore = replayer.perform(own) if machine.actions else None
        if chore is None and type(verdict) is not Deliver and not replayer.warnings:
            try:
                self._sleep(verdict.seconds if type(verdict) is Idle else None)
            except Exception:  # a timeout can raise any class
                if replayer.refuse_timeout():
                    replayer.raise_if_over()
                raise
        return chore

    def _sleep(self, seconds: float | None) -> None:
        if not self._is_woken:
            self._changed = self._changed or threading.Condition(self._replayer.lock)
            self._changed.wait(seconds)

    def _wake(self) -> None:
        self._is_woken = True
        if self._changed is not None:
            self._changed.notify()
        if self._replayer.machine.queued:
            self._start_stand_in()

    def _start_stand_in(self) -> None:
        """Starts a thread for the retries of other steps, because this one is busy with its own. It does so only once
        such a step waits for its next try."""
        if self._needs_stand_in and self._replayer.machine.has_shared_retries():
            self._needs_stand_in = False
            stand_in = self._stand_in = ThreadDriver(self._replayer)
            in_background("hive-retries", lambda: stand_in._start_retries(self.agenda))

    def _start_retries(self, busy: Agenda) -> None:
        """Starts each retry when it is due, until the thread of ``busy`` no longer waits."""
        replayer, machine = self._replayer, self._replayer.machine
        with replayer.lock:
            replayer.subscribe(self._wake)
            while busy.watched:
                self._is_woken, now = False, time.monotonic()
                machine.start_early(now, replayer.host)
                replayer.perform()
                self._sleep(machine.seconds_to_retry(now))
            replayer.unsubscribe(self._wake)

    def _end_barred_wait(self, restart: Restart) -> NoReturn:
        if restart.is_cleanup_here():
            self._replayer.note(USAGE, NEEDS_SHIELD)
        self._replayer.check_call("result of another entry")
        restart.note_ended_waits([branch_here()])
        raise TaskStoppedError
