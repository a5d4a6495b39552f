"""What all journal calls have in common: they are admitted and matched, and then give a result or a handle."""

import asyncio
import functools
import sys
import threading
import time
from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from inspect import Parameter
from typing import Any, NoReturn

from ...authoring.tasks import TaskFunction
from ...base.running_loop import host_loop, running_loop
from ...context import TaskStoppedError
from ...errors import InvalidArgumentError
from ...messages.entries import APPROVAL, ASK, STEP, TIMEOUT, Key
from ...values.hints import signature_of
from ..digests import fingerprint
from ..drivers.blocking import Started, ThreadDriver
from ..drivers.function_end import FateOf, FunctionEnd
from ..drivers.places import branch_here, in_scope, in_step
from ..drivers.replayer import Replayer
from ..drivers.restarts import Restart
from ..drivers.shields import shield_here
from ..event_loop.looping import LoopDriver
from ..event_loop.pending import PendingCall
from ..event_loop.tasks import Root
from ..machine.calls import Call, CancelReached, Group, Wait
from ..machine.findings import ORDER, USAGE, named
from ..machine.guards import GuardOrder
from ..machine.protocol import Phase
from ..outcomes import Restarted, Suspended
from ..results.values import Outcome, result_of
from .groups import Siblings, note_call
from .handles import Handle, Member, Read, all_values

_LATE_CALLS_MAX = 1000  # of one branch, after the function's end
_OTHER_LOOP = (
    "a journal call is made on an event loop that is not the workflow's own, as in a hook or under asyncio.run; declare"
    " the workflow as async def, and make the call in its own code"
)
_NO_ARGUMENTS = fingerprint((), {})


class Caller:
    """Passes journal calls to the machine, and chooses each one's driver: the running event loop's, or the thread."""

    def __init__(self, replayer: Replayer, thread: int, *, is_direct: bool) -> None:
        """``thread`` runs a plain function. Unless the call ``is_direct``, :meth:`finish` or :meth:`finish_async` must
        follow."""
        self.replayer = replayer
        self.main: Root | None = None
        """The task that runs an async function."""
        self.drivers: dict[asyncio.AbstractEventLoop, LoopDriver] = {}
        self.skipped_cleanup = ""
        """Names the first call in an exception handler that the task's cancel has refused, if that is an error."""
        self.worked_after_number = 0
        """The highest number that the function had received when it made a call that needs a record."""
        self._machine = replayer.machine
        self._thread = thread or threading.get_ident()
        self._is_attempt = not is_direct
        self._hosted: dict[object, LoopDriver] = {}  # the drivers that run functions, by their host
        self._reads: dict[Call, Read] = {}
        self._late_calls: defaultdict[object, int] = defaultdict(int)
        self._guards = GuardOrder()

    def driver(self) -> LoopDriver | None:
        """The driver of the running event loop; None where no loop runs. Every journal call begins here."""
        self.replayer.refuse_in_fork()
        loop = running_loop()
        if loop is None:
            return None
        driver = self.drivers.get(loop)
        if driver is None:
            with self.replayer.lock:
                driver = self.drivers[loop] = LoopDriver(self.replayer, is_guest=True)
        if driver.loop.is_guest and self._is_attempt and not self._is_in_step():
            self.replayer.note(USAGE, _OTHER_LOOP)
            self.replayer.raise_if_over()
        return driver

    async def run(self, function: Callable[[], Awaitable[Any]]) -> Any:
        """Calls an async function on the workflow's own event loop, and gives its outcome. Raises Suspended if it is
        kept as an entity."""
        driver = self._own_driver()
        if running_loop() is driver.loop or self._is_in_step():  # a direct call inside another
            return await function()
        root = driver.start(function)
        self.main = self.main or root
        return await root.join()

    @property
    def is_kept(self) -> bool:
        """Whether the function has stayed in memory at the end of its latest attempt."""
        return any(driver.kept is not None for driver in self._hosted.values())

    async def resume(self) -> Any:
        """Like :meth:`run`, for a function that :attr:`is_kept`."""
        assert self.main is not None
        self.go_on()
        return await self.main.join()

    def go_on(self) -> None:
        """See :meth:`LoopDriver.go_on`."""
        self._own_driver().go_on()

    def wake_drivers(self) -> None:
        """Makes the drivers ask the machine again. For any thread."""
        with self.replayer.lock:
            for driver in self.drivers.values():
                driver.wake()

    def _own_driver(self) -> LoopDriver:
        if (driver := self._hosted.get(host := host_loop())) is None:
            with self.replayer.lock:
                driver = self._hosted[host] = LoopDriver(self.replayer, is_guest=False)
                self.drivers[driver.loop] = driver
        return driver

    def _is_in_step(self) -> bool:
        return getattr(in_step.get(), "replayer", None) is self.replayer

    def fingerprint(self, args: Sequence[Any], kwargs: Mapping[str, Any]) -> bytes:
        """Identifies a call's arguments; empty if the journal has no digests."""
        if not self.replayer.policy.has_digests:
            return b""
        return self.replayer.fingerprint(args, kwargs) if args or kwargs else _NO_ARGUMENTS

    def own_fingerprint(self, *parts: str | int) -> bytes:
        """The fingerprint for a call of the runtime itself. It is cached, because all entities make the same few."""
        return _fingerprint_of_parts(*parts) if self.replayer.policy.has_digests else b""

    def begin(self, driver: LoopDriver | None, call: Call, spellings: Iterable[bytes] = ()) -> bool:
        """Finds the call's entry. Returns whether :meth:`give` needs its body. Raises if the call comes too late."""
        replayer, machine = self.replayer, self._machine
        shield = None
        if machine.shield_count:
            shield = shield_here(machine)
            if driver is not None and shield is None and driver.branches.held_cancels.take():
                self._note_refusal(call, sys.exc_info()[1])
                raise asyncio.CancelledError
        thread = 0 if threading.get_ident() == self._thread else threading.get_ident()
        if machine.ending is not None and driver is None and not thread and sys.exc_info()[1] is None:
            self._warn_of_missed_suspension()
        is_first_thread = thread and not machine.is_threaded
        try:
            with replayer:
                if machine.ending or replayer.restart or in_step.get():
                    self._check_call(named(call.key))
                needs_body = machine.call(call, shield.id if shield else 0, thread, spellings)
                if not call.is_endless:
                    self.worked_after_number = call.seen_number
        except CancelReached as refusal:
            self._note_refusal(call, refusal.__context__)
            if Phase.CLOSING <= machine.phase < Phase.ENDED:
                self._note_late_call(call.key)
            self._raise_cancel(driver)
        if is_first_thread:  # results no longer wait for this thread
            self.wake_drivers()
        if (
            driver is not None
            and (call.is_marker or self._guards.is_used)
            and self._guards.is_overtaken(call, branch_here())
        ):
            problem = f"ctx.changed has put one branch behind another, which swaps the results of the {named(call.key)}"
            replayer.note(ORDER, f"{problem}; await the guard in every branch")
        if driver is not None and driver.listeners.awaited:
            self._check_order(driver, call)
        replayer.raise_if_over()
        return needs_body

    def give(
        self,
        driver: LoopDriver | None,
        call: Call,
        body: Mapping[str, Any] | None,
        outcome: Outcome,
        *,
        waits: bool,
        runs_here: bool = False,
    ) -> Any:
        """Queues the call's work. Returns a handle, or the result if a plain function ``waits``.

        ``runs_here``: the call is a step whose tries run on the waiting thread."""
        replayer, kind = self.replayer, call.key.kind
        read = functools.partial(result_of, call, outcome)
        if (scope := in_scope.get()) is not None:
            scope.add_call(call, replayer.context)
        note_call(call, replayer)
        if driver is None and waits:
            thread = ThreadDriver(replayer)
            with replayer.lock:
                self._machine.submit(call, body, thread.agenda if kind == STEP else None, is_loose=False)
            return thread.result_of(call, read, call if runs_here else None)
        with replayer.lock:
            if call.needs_awaiting:
                self._reads[call] = read
            self._machine.submit(call, body, None if driver is None else driver.agenda)
        if driver is None:
            replayer.start_early()
            return Started(replayer, call, read)
        return _pending(driver, call, read, is_question=waits and (call.is_marker or kind in (APPROVAL, TIMEOUT, ASK)))

    def wait(self, call: Call, wait: Mapping[str, Any] | None, outcome: Outcome, *, waits: bool) -> Any:
        """Makes the call for a sleep, an approval or a signal. ``wait``: the fields of its record; None for a signal
        without a timeout, which needs no record."""
        driver = self.driver()
        body = {"wait": wait} if self.begin(driver, call) and wait is not None else None
        return self.give(driver, call, body, outcome, waits=waits)

    def group(
        self,
        handles: Sequence[Any],
        outcome: Callable[[Sequence[Member], Group], Any],
        *,
        is_all: bool,
        siblings: Siblings | None = None,
    ) -> Any:
        """Waits for all of the handles, or for the first."""
        driver = self.driver()
        self.replayer.check_call("result of another entry")
        for handle in handles:
            if not isinstance(handle, Handle) or handle.replayer is not self.replayer:
                raise InvalidArgumentError(
                    f"must be handles of this task's journal, got {handle!r:.200}",
                    field="handles",
                    next_step="in a plain function, get them from ctx.start",
                )
        members = [handle.as_member() for handle in handles]
        group = Group([member.wait for member in members], is_all=is_all, siblings=siblings)
        read = functools.partial(outcome, members, group)
        return ThreadDriver(self.replayer).result_of(group, read) if driver is None else _pending(driver, group, read)

    def join_unawaited(self, calls: Sequence[Call]) -> Any:
        """Waits for those of the calls that the function has never awaited, and raises the first failure."""
        with self.replayer as machine:
            left = [call for call in calls if call in self._reads and machine.is_unawaited(call)]
        handles = [Started(self.replayer, call, self._reads[call]) for call in left]
        return self.group(handles, functools.partial(all_values, False), is_all=True) if handles else None

    def restart(self, report: Mapping[str, Any], payload: Any, *, can_close: bool, is_of_entity: bool) -> NoReturn:
        """See :meth:`Machine.restart`."""
        replayer, driver = self.replayer, self.driver()
        shield = shield_here(self._machine)
        agenda = None if driver is None else driver.agenda
        try:
            with replayer as machine:
                self._check_call("restart")
                machine.restart(
                    report, shield.id if shield else 0, agenda, time.monotonic(), replayer.host, can_close=can_close
                )
                self._begin_restart(payload, driver, is_of_entity=is_of_entity)
        except CancelReached:
            self._raise_cancel(driver)
        self.replayer.unwind(Restarted(payload))

    def finish(self, failure: BaseException | None, fate_of: FateOf) -> BaseException | None:
        """Deals with the work that a plain function has left behind. ``failure``: what the function has raised.
        Returns the exception that ends it, which can be that of a step that nobody has awaited."""
        if failure is None:
            self._warn_of_missed_suspension()
        end = FunctionEnd(self.replayer, failure, fate_of, self._reads)
        try:
            ThreadDriver(self.replayer).finish(end)
        finally:
            self.close_drivers()
        return end.outcome()

    async def finish_async(self, failure: BaseException | None, fate_of: FateOf) -> BaseException | None:
        """Like :meth:`finish`, for an async function."""
        machine, driver = self._machine, self._own_driver()
        end = FunctionEnd(self.replayer, failure, fate_of, self._reads)
        is_canceled = isinstance(failure, asyncio.CancelledError) and machine.is_canceled
        try:
            await driver.finish(end, is_canceled=is_canceled or machine.has_met_final_cancel)
        finally:
            self.close_drivers()
        if failure is None and not machine.is_canceled:
            driver.listeners.warn_of_unread()
        return end.outcome()

    def close_drivers(self) -> None:
        """Closes the drivers of all event loops. Call when the function has finished."""
        with self.replayer.lock:
            if self._is_attempt:  # a context for direct calls goes on
                self._reads.clear()  # or each call would be left to the garbage collector
            self.main, self._is_attempt = None, False
            self._hosted.clear()
            while self.drivers:
                self.drivers.popitem()[1].close()

    def _begin_restart(self, payload: Any, driver: LoopDriver | None, *, is_of_entity: bool) -> None:
        replayer, restart = self.replayer, self.replayer.restart
        if restart is None:
            tasks = () if driver is None else (driver.branches.main, *driver.branches.callers)
            replayer.add_restart(Restart(payload, self._thread, tasks, is_of_entity=is_of_entity))
        replayer.raise_if_over()
        if restart is not None and restart.origin == branch_here():
            replayer.note(USAGE, "the function calls ctx.restart twice; it must not catch Restarted")

    def _check_call(self, what: str) -> None:
        self.replayer.check_call(what)
        restart = self.replayer.restart
        if restart is not None and restart.is_of_entity and restart.is_cleanup_here(self.main):
            self._object_to_cleanup(what)

    def _object_to_cleanup(self, what: str) -> None:
        """Reports a call in the cleanup around ``ctx.serve`` at a restart as a bug. The program has not asked for
        these restarts, and cannot tell when they come."""
        message = (
            f"the cleanup around ctx.serve calls the {what} at a restart, although the entity lives on;"
            " make that call after ctx.serve, or in an except block that does not catch Restarted"
        )
        self.replayer.note(USAGE, message)
        self.replayer.raise_if_over()

    def _warn_of_missed_suspension(self) -> None:
        """Warns if a plain function goes on as usual after one of its threads was suspended. That can happen because
        the future of a thread hands over any exception as a value."""
        ending = self._machine.ending
        if ending is not None and ending.kind == "suspended" and self._machine.is_threaded:
            self.replayer.warn_once(
                "the function has gone on after one of its threads was suspended, and may have taken that for a"
                " failure; call result() of each thread's future, or use ctx.start"
            )

    def _check_order(self, driver: LoopDriver, call: Call) -> None:
        """Reports equal calls in branches whose order a replay may change, because only that order tells them apart."""
        if call.is_marker or not call.is_own_work or not self._machine.is_repeated(call):
            return
        if (driver.is_idle or driver.branches.is_caller_unordered()) and driver.listeners.has_twin(call):
            self.replayer.note(
                ORDER,
                "asyncio.as_completed or work outside steps decides the order of branches, so a replay may swap the"
                f" results of the {named(call.key)}; give the calls distinct names or arguments",
            )

    def _note_refusal(self, call: Call, handled: BaseException | None) -> None:
        if handled is not None and not self.skipped_cleanup:
            problem = f"the {named(call.key)} has not run, because the task was canceled"
            self.skipped_cleanup = f"{problem}; cleanup needs ctx.undo or ctx.shield"

    def _note_late_call(self, key: Key) -> None:
        """Warns of a call after the function's end, and unwinds a branch that keeps swallowing the cancel."""
        if not self._late_calls and not self.replayer.is_replaying:
            advice = "put cleanup inside ctx.shield()"
            self.replayer.warn(f"the function has ended, so the {named(key)} does not start; {advice}")
        self._late_calls[branch_here()] += 1
        if self._late_calls[branch_here()] >= _LATE_CALLS_MAX:
            raise Suspended from None

    def _raise_cancel(self, driver: LoopDriver | None) -> NoReturn:
        self.replayer.raise_if_over()
        self.replayer.log_warnings()
        raise (TaskStoppedError if driver is None else asyncio.CancelledError) from None


def spellings_of(replayer: Replayer, function: Any, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Iterator[bytes]:
    """The fingerprints of a call, one for each number of arguments that it could pass by position. With them, a replay
    finds the entry although the code now passes an argument by keyword, or the other way round."""
    try:
        is_task = isinstance(function, TaskFunction)
        signature = function.signature._signature if is_task else signature_of(function, follow_wrapped=False)
        bound = signature.bind_partial(*args, **kwargs)
    except TypeError, ValueError:  # it has no signature, or the arguments do not fit
        return
    positional, keywords = list(bound.args), bound.kwargs
    yield replayer.fingerprint(positional, keywords)
    for parameter in reversed(list(signature.parameters.values())[: len(positional)]):
        if parameter.kind is not Parameter.POSITIONAL_OR_KEYWORD:
            return
        keywords[parameter.name] = positional.pop()
        yield replayer.fingerprint(positional, keywords)


@functools.lru_cache(maxsize=1024, typed=True)
def _fingerprint_of_parts(*parts: str | int) -> bytes:
    return fingerprint(parts, {})


def _pending(driver: LoopDriver, wait: Wait, read: Read, *, is_question: bool = False) -> PendingCall:
    driver.branches.note_caller()
    driver.wake()
    return PendingCall(driver.listeners, driver.wake, wait, read, is_question=is_question)
