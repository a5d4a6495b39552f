"""Connects the machine of one attempt to the world: the lock, the clock, the node, the steps and the task's log."""

import contextvars
import functools
import threading
import time
import weakref
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, NoReturn, Protocol, cast

from ...base.compatibility import BLOCKING_TIMEOUT, has_blocking_timeouts
from ...context import Context, TaskError
from ...context.held_end import held_ends
from ...errors import FailedPreconditionError, HiveError
from ...messages.entries import Key
from ...reports.encoding import encode_record, name_of, to_json
from ...reports.failures import type_name
from ..checks.bugs import TIMEOUT_ADVICE
from ..digests import fingerprint
from ..event_loop.tasks import Branch
from ..links.link import HoldingLink, Item, Link, in_background, refusal_of
from ..machine.calls import Call
from ..machine.core import Machine
from ..machine.findings import MISREAD, USAGE, named
from ..machine.policy import Mode
from ..machine.protocol import (
    OWN_END,
    RELEASE,
    WAKE,
    End,
    Host,
    Idle,
    Phase,
    RunStep,
    Send,
    StopStep,
    Stuck,
    Verdict,
    Warn,
)
from ..machine.waits import Agenda
from ..outcomes import Restarted, Suspended
from ..rules import Rules
from .places import branch_here, in_step
from .restarts import Restart
from .shields import shield_here

_POLL_PAUSE_SECONDS = 0.02

_is_warning = contextvars.ContextVar("hive_warning", default=False)


class Try(Protocol):
    """One try of a step, as the replayer needs it."""

    def launch(self) -> None:
        """Starts the try on another thread or on its event loop. The caller holds the lock."""

    def run(self) -> Chore:
        """Runs the try on this thread, without the lock. Returns what the thread is to do next."""

    def stop(self, *, is_withdrawal: bool) -> None:
        """Carries out :class:`StopStep`. The caller holds the lock."""


Chore = Try | Send | None
"""The try to run or the record to send next for a thread's own step. Doing that itself is faster than handing it to
another thread, and waiting."""


def _doomed_in(groups: Iterable[Any]) -> list[Call]:
    return [call for siblings in groups for call in siblings.doomed()]


class Replayer:
    """Drives the machine of one attempt, and carries out its actions. All threads and event loops share it.

    ``with replayer as machine:`` takes the lock, and afterwards carries out the machine's actions. ``lock`` alone is
    enough for reading. Methods take the lock themselves unless they say otherwise."""

    def __init__(
        self,
        context: Context,
        link: Link,
        page: Mapping[str, Any],
        rules: Rules,
        can_keep: Callable[[], bool] = lambda: False,
    ) -> None:
        """``can_keep``: see :attr:`Host.can_keep`."""
        self.context = context
        self.link = link
        self.groups: weakref.WeakSet[Any] = weakref.WeakSet()
        """The ``Siblings`` of each ``ctx.all``. Using them needs the lock."""
        doomed = functools.partial(_doomed_in, self.groups)
        self.host = Host(link.is_draining, link.is_full, lambda _: None, can_keep, doomed)  # no outside work
        self.key_prefix, self.foreseen, self.declared_retry = rules.key_prefix, rules.foreseen, rules.retry
        self.lock = threading.RLock()
        self.machine = Machine(page, rules.policy, time.monotonic())
        self.policy = rules.policy
        """The machine's policy. Reading it needs no lock."""
        self.name = name_of({"task_id": context.task_id, "attempt": context.attempt})
        self.stream_bytes = int(page.get("stream_bytes", 0))
        self.attempts_left = 0
        """How many more attempts may fail, as the node has last said; 0 if it has not."""
        self.running: dict[Call, Try] = {}
        self.warnings: list[str] = []
        self.restart: Restart | None = None
        self.failure: BaseException | None = None
        """An exception that has ended the attempt, although the function has not raised it."""
        self.is_alone: Callable[[], bool] = lambda: True
        """Whether the function has no other branch on an event loop. Calling it needs the lock."""
        self._warned: set[str] = set()
        self._wakers: dict[Callable[[], None], None] = {}
        self._steps: dict[Call, Callable[[int], Try]] = {}
        self._children: dict[Call, object] = {}
        self._is_performing = self._is_polling = self._was_interrupted = False

    @functools.cached_property
    def context(self) -> Context:
        """The function's ``ctx``. After :meth:`detach`, code that has outlived it gets an empty one."""
        return self._detached_context() or Context()

    def __enter__(self) -> Machine:
        self.lock.acquire()
        return self.machine

    def __exit__(self, *_: object) -> None:
        try:
            if self.machine.actions:
                self.perform()
        finally:
            self.lock.release()

    # ---- checks of the function's calls

    def refuse_in_fork(self) -> None:
        """Raises FailedPreconditionError in a forked process. Call before taking the lock.

        Such a process lacks the threads that would release the lock, and those that talk to the node. Without a node
        there is no error: the child goes on with its own copy of the journal."""
        if self.context._is_forked() and self.policy.has_node:
            raise FailedPreconditionError(
                "a durable call, such as ctx.step or ctx.sleep, was made in a forked process, which cannot reach the"
                " node",
                next_step="make the call in the parent process; to wait in the child, use time.sleep",
            )

    def check_call(self, what: str) -> None:
        """Raises if the attempt is over, or a restart unwinds the caller. Ends the attempt if a step makes the call."""
        step: Any = in_step.get()
        with self.lock:
            if getattr(step, "replayer", None) is self:
                problem = f"the step {str(step.key)!r} calls the {what}, but a step cannot use the journal"
                advice = "; nest one undo block for each step, or use ctx.undo(name, ctx.call, workflow)"
                self.note(USAGE, problem if step.call.undo_after is None else problem + advice)
            self.raise_if_over()
            if self.restart is not None and self.restart.stops_caller(shield_here(self.machine)):
                self.unwind(Restarted(self.restart.payload))

    def raise_if_over(self) -> None:
        """Unwinds the caller once the attempt has an ending."""
        if self.machine.ending is not None:
            self.unwind(self.unwinding())

    def unwind(self, failure: BaseException) -> NoReturn:
        """Raises ``failure`` in the function's code, and wakes the drivers, which unwind the other branches."""
        with self.lock:
            if self.machine.ending is not None and isinstance(task := branch_here(), Branch):
                task.note_unwound()
            self._wake()
        try:
            raise failure
        finally:
            del failure  # this frame is in its traceback

    def unwinding(self) -> BaseException:
        """A new exception to unwind the function with. Only a caller without a node gets an ordinary one."""
        ending = self.machine.ending
        assert ending is not None
        if ending.kind == "restarted" and self.restart is not None:
            return Restarted(self.restart.payload)
        if ending.is_bug and self.policy.mode is Mode.LOCAL:
            return TaskError(ending.body["message"], is_retryable=False)
        if isinstance(self.failure, KeyboardInterrupt):
            return KeyboardInterrupt()
        suspension = Suspended()
        suspension._outranks_cancel = ending.kind == "suspended"
        return suspension

    # ---- the objects behind the machine's values; all but add_step and add_child need the lock

    def add_step(self, call: Call, new_try: Callable[[int], Try]) -> None:
        """Registers how to run a step: ``new_try`` makes each try from its number."""
        self._steps[call] = new_try

    def remove_try(self, call: Call) -> None:
        """Removes the step's try from :attr:`running`, when its body has ended or is given up."""
        self.running.pop(call, None)

    def add_child(self, call: Call, target: object) -> None:
        """Names the function behind a child or a message, for a link that runs it itself."""
        self._children[call] = target

    def add_restart(self, restart: Restart) -> None:
        """Stores the restart that the machine has accepted."""
        self.restart = restart

    def add_stream_bytes(self, size: int) -> None:
        """Counts a value that a step has emitted towards the stream's limit."""
        self.stream_bytes += size

    def check_branches_with(self, is_alone: Callable[[], bool]) -> None:
        """Sets :attr:`is_alone`."""
        self.is_alone = is_alone

    def subscribe(self, wake: Callable[[], None]) -> None:
        """Registers ``wake``, to be called under the lock, on any thread, when a driver should ask the machine."""
        self._wakers[wake] = None

    def unsubscribe(self, wake: Callable[[], None]) -> None:
        """Ends :meth:`subscribe`."""
        self._wakers.pop(wake, None)

    # ---- driving the machine

    def at_rest(self, agenda: Agenda, host: Host) -> Verdict:
        """Asks the machine what happens next, and polls the node or skips time if it says so. Needs the lock, and
        :meth:`perform` must follow."""
        verdict = self.machine.at_rest(agenda, time.monotonic(), host)
        if type(verdict) is Idle:
            if self._was_interrupted and self.machine.phase > Phase.CLOSING and not self.running:
                return End()
            if verdict.polls and not self._is_polling and self.policy.has_node:
                self._is_polling = True
                in_background("hive-journal", self._poll_while_waiting)
        elif type(verdict) is Stuck:
            self._skip_time(verdict.keys)
            return Idle()
        return verdict

    def remember(self, subject: str, fields: Mapping[str, Any]) -> Mapping[str, Any]:
        """See :meth:`Memos.add`. In a journal without digests, this records nothing, and returns ``fields``."""
        if not self.policy.has_digests:
            return fields
        with self as machine:
            return machine.remember(subject, fields)

    def fingerprint(self, args: Sequence[Any], kwargs: Mapping[str, Any]) -> bytes:
        """Identifies a call's arguments in this run."""
        return fingerprint(args, kwargs, self.remember if self.policy.has_digests else None)

    def start_early(self) -> None:
        """Starts the queued work of a plain function that goes on without waiting. See :meth:`Machine.start_early`."""
        with self as machine:
            machine.start_early(time.monotonic(), self.host)
        self.log_warnings()

    def perform(self, own: Call | None = None) -> Chore:
        """Carries out the machine's actions. Needs the lock. If one runs or records the step ``own``, it is returned
        instead, for :meth:`carry_out`."""
        if self._is_performing:  # an answer has come at once, and its actions must not overtake the earlier ones
            return None
        self._is_performing = True
        try:
            return self._perform_in_order(own)
        finally:
            self._is_performing = False

    def _perform_in_order(self, own: Call | None) -> Chore:
        chore: Chore = None
        actions = self.machine.actions
        while actions:
            action = actions.popleft()
            if action is WAKE:
                self._wake()
            elif type(action) is Send:
                if own is not None and action.call is own and not action.held_number:
                    chore = action
                else:
                    self._send_soon(action)
            elif type(action) is RunStep:
                step = self.running[action.call] = self._steps[action.call](action.try_number)
                if action.call is own:
                    chore = step
                else:
                    self._launch(action.call, step)
            elif type(action) is StopStep and action.call in self.running:
                self.running[action.call].stop(is_withdrawal=action.is_withdrawal)
            elif type(action) is Warn:
                self.warnings.append(action.message)
            elif action is RELEASE:
                cast(HoldingLink, self.link).release()
        return chore

    def carry_out(self, chore: Chore, own: Call) -> None:
        """Opens, runs and records one try on this thread. Needs the lock to be free."""
        try:
            if self.warnings:
                self.log_warnings()
            while chore is not None:
                chore = self._answered(chore, self._ask(chore), own) if isinstance(chore, Send) else chore.run()
        except BaseException as failure:
            self._note_interruption(own, failure)

    def _wake(self) -> None:
        for wake in self._wakers:
            wake()

    def _launch(self, call: Call, step: Try) -> None:
        try:
            step.launch()
        except BaseException as failure:
            self._note_interruption(call, failure)

    def _note_interruption(self, call: Call | None, failure: BaseException) -> None:
        """Ends the attempt after an exception, such as that of a timeout, has interrupted a start or a record.
        Nobody knows then what the node has got, or whether it will answer."""
        with self as machine:
            self._was_interrupted = True
            if call is not None:
                self.remove_try(call)
            if not self.policy.has_node:
                raise failure
            self.refuse_timeout()
            message = f"{type_name(type(failure))} has interrupted a journal call"
            machine.end("failed", {"message": message, "is_retryable": True})
            self._wake()

    # ---- the node

    def _encode(self, send: Send) -> bytes:
        record = to_json(send.record)
        if send.details:
            record = record.replace(b'"step":{', b'"step":%b,' % send.details[:-1], 1)
        return encode_record(self.name, record, send.note, self.context._source_hash())

    def _ask(self, send: Send) -> Item:
        try:
            return self.link.ask(self._encode(send))
        except HiveError as failure:
            return refusal_of(failure)

    def _send_soon(self, send: Send) -> None:
        try:
            if send.call in self._children:
                self.link.introduce(send.call.key, self._children.pop(send.call))
            if send.held_number:
                mark = {"key": send.record["key"], "number": send.held_number}
                asked = cast(HoldingLink, self.link).hold(self._encode(send), mark)
                held_ends[id(send)] = functools.partial(self.await_answer, lambda: id(send) not in held_ends)
            else:
                asked = self.link.ask_soon(self._encode(send))
        except BaseException as failure:
            self._note_interruption(send.call, failure)
            return
        if send.id:
            asked.add_done_callback(lambda done: self._answered(send, done.item()))

    def _answered(self, send: Send, item: Item, own: Call | None = None) -> Chore:
        with self.lock:
            held_ends.pop(id(send), None)
            if "journal" in item:
                self.attempts_left = item["journal"].get("attempts_left") or self.attempts_left
            if "would_park" in item:  # only from a local link
                self.machine.note(USAGE, item["would_park"])
            self.machine.answered(send, item, time.monotonic())
            if "status" not in item and send.call is not None and self.machine.has_closed(send.call.key):
                self._steps.pop(send.call, None)  # frees its arguments
            return self.perform(own)

    def await_held_end(self) -> None:
        """Sends the held end, and blocks until the node has it. Unwinds the caller if the node has another result."""
        self.await_answer(lambda: not self.machine.has_held_end)
        if self.machine.has_false_result:
            raise Suspended

    def await_answer(self, is_there: Callable[[], bool], seconds: float | None = None) -> bool:
        """Sends the held end, and blocks until ``is_there`` or the time is over. Returns ``is_there()``. It needs
        nothing of the caller's event loop, and frees the lock meanwhile."""
        with self.lock:
            answered = threading.Condition(self.lock)
            self.subscribe(answered.notify)
            try:
                if not is_there():
                    cast(HoldingLink, self.link).release(is_blocking=True)
                return answered.wait_for(is_there, seconds)
            finally:
                self.unsubscribe(answered.notify)

    def _poll_while_waiting(self) -> None:
        query = {"wait_ms": 1000, "only_closed": True}
        while True:
            try:
                page = self.link.read({"after": self.machine.known_number, **query})
            except HiveError:  # the suspension, or the next record, finds out what is wrong
                page = {}
            with self as machine:
                known_number = machine.known_number
                machine.heard(page, time.monotonic())
                if machine.known_number > known_number or machine.phase > Phase.CLOSING or not machine.is_waiting:
                    self._is_polling = False
                    return
            if not page.get("entries"):  # otherwise it has only seen this attempt's own record
                time.sleep(_POLL_PAUSE_SECONDS)

    def _skip_time(self, awaited: Sequence[Key]) -> None:
        if (page := self.link.skip_time(awaited)) is not None:
            self.machine.heard(page, time.monotonic())
        else:
            what = f"the {named(awaited[0])}" if awaited else ""
            self.note(USAGE, f"the function waits for {what}, which cannot arrive without a node")

    # ---- warnings, bugs and endings

    @property
    def is_replaying(self) -> bool:
        """Whether the code that runs now has run before, so that its log is dropped. Needs no lock."""
        return self.machine.is_replaying and not _is_warning.get()

    @property
    def is_stopped(self) -> bool:
        """See :attr:`Ending.is_stopped`."""
        return self.machine.ending is not None and self.machine.ending.is_stopped

    def note(self, kind: str, message: str) -> None:
        """Reports a finding. The policy says whether it ends the attempt; ``USAGE`` always does."""
        with self as machine:
            machine.note(kind, message)

    def note_misreading(self, message: str) -> None:
        """Reports a wrong idea of a signal or a state, unless an earlier attempt has gone on with it. That is a bug,
        except after the task's cancel, so that the cleanup can run."""
        with self as machine:
            finding = machine.policy.finding(MISREAD, message)
            if machine.is_canceled or machine.is_cancel_pending:
                finding = finding._replace(is_bug=False)
            if machine.has_gone_further or (machine.policy.mode is Mode.DRY and not finding.is_bug):
                return
            if finding.is_bug:
                machine.note_serving()  # or a run that has recorded nothing would fail
            machine.found(finding)

    def refuse_timeout(self) -> bool:
        """Call when an exception has interrupted a blocking call. If that counts as a timeout under a strict policy,
        reports it as a bug, and returns True."""
        if is_bug := self.policy.is_strict and has_blocking_timeouts():
            self.note(USAGE, f"{BLOCKING_TIMEOUT} has interrupted a journal call, {TIMEOUT_ADVICE}")
        return is_bug

    def warn(self, message: str) -> None:
        """Keeps a line for :meth:`log_warnings`. Logging can block, so it must not happen under the lock."""
        self.warnings.append(message)

    def warn_once(self, message: str) -> None:
        """Logs a line now, unless this attempt has done so before. Needs the lock to be free."""
        if message not in self._warned:
            self._warned.add(message)
            self.warn(message)
            self.log_warnings()

    def log_warnings(self) -> None:
        """Writes the warnings to the task's log, also during a replay. Needs the lock to be free."""
        while self.warnings:
            with self.lock:
                messages, self.warnings = self.warnings, []
            token = _is_warning.set(True)
            try:
                for message in messages:
                    self.context.log(f"hive: {message}", "stderr")
            finally:
                _is_warning.reset(token)

    def end_by(self, failure: BaseException) -> None:
        """Ends the attempt as if the function had raised ``failure``, but without its cleanup."""
        with self as machine:
            if machine.ending is None:
                self.failure = failure
                machine.end(OWN_END.kind, {})

    def note_cancel(self, last_number: int) -> None:
        """Tells the machine that a cancel was pending when the node's journal ended at this number."""
        with self as machine:
            machine.heard({"is_cancel_pending": True, "last_number": last_number}, time.monotonic())

    def stop(self) -> None:
        """Ends the attempt as stopped, and stops its steps. Call when it is over for the node, or for the worker."""
        with self as machine:
            machine.end("stopped", {})

    def detach(self) -> None:
        """Drops the references back to the context and its drivers, so that the attempt is freed without the garbage
        collector. Call after :meth:`stop`. Code that the function has left behind can still use this object."""
        with self.lock:
            self._detached_context = weakref.ref(self.context)
            del self.context
            self.machine.detach()
            self.host = self.host._replace(can_keep=lambda: False)
            self.is_alone = lambda: True
            if self.restart is not None:
                self.restart.forget_branches()
            if self.machine.will_be_repeated:  # after a restart, a step that is being opened still runs
                self._steps.clear()

    def last_records(self) -> list[bytes]:
        """The reports of :attr:`Machine.last_records`."""
        return list(map(self._encode, self.machine.last_records))

    def resume(self, name: str, link: Link, page: Mapping[str, Any], *, is_memory_short: bool) -> None:
        """Continues the function of a kept entity, in the attempt with this name."""
        with self as machine:
            self.name, self.link, self.attempts_left = name, link, 0
            self._warned.clear()
            machine.resume(page, time.monotonic(), is_memory_short=is_memory_short)

    def reopen(self, rules: Rules) -> None:
        """Switches to the rules of the next direct call that uses this journal."""
        with self as machine:
            self.key_prefix, self.foreseen, self.declared_retry = rules.key_prefix, rules.foreseen, rules.retry
            self.policy = rules.policy
            machine.reopen(rules.policy)
            if machine.ending is None:
                self.restart = None
