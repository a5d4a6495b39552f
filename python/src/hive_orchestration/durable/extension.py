"""All that entities, batches and adapters may use of the runtime, beyond the public methods of ``Context``.

An extension serves plain and async functions with one *script*: a generator that yields what each journal call has
returned, and is sent the call's result.
"""

import asyncio
import functools
import inspect
import time
from collections.abc import Callable, Generator, Mapping, Sequence
from typing import Any

from ..base.running_loop import running_loop
from ..context import Context, current_context
from ..messages.entries import COMPLETED, STEP, Entry, Key
from ..values.defaults import with_first_defaults
from .api.caller import Caller
from .api.handles import Handle, winner_of
from .checks.bugs import Foreseen, is_bug, text_of
from .digests import DEPTH_MAX, VALUES_MAX, digest, fingerprint
from .drivers.blocking import Started
from .drivers.places import Scope, cancel_count, in_scope
from .drivers.shields import shields_here
from .drivers.steps import step_here
from .event_loop.pending import Pending
from .event_loop.tasks import Branch
from .machine.calls import Call
from .machine.findings import described
from .machine.policy import Mode
from .machine.protocol import Pause, Phase
from .machine.signals import Claim
from .machine.state import MachineState
from .outcomes import Approval, DivergedError, Request, Suspended, entry_of
from .results.values import (
    OTHER_ANSWER,
    REPLY_BYTES_MAX,
    UNCHECKED,
    Encoded,
    failed_number,
    flaw_of,
    json_of,
    members_of,
    misfit_signal,
    plain_outcome,
    result_of,
    slots_of,
)

__all__ = [
    "DEPTH_MAX",
    "REPLY_BYTES_MAX",
    "UNCHECKED",
    "VALUES_MAX",
    "Approval",
    "Branch",
    "Call",
    "Claim",
    "DivergedError",
    "Encoded",
    "Foreseen",
    "Request",
    "Runtime",
    "Scope",
    "Script",
    "Suspended",
    "current_runtime",
    "described",
    "digest",
    "entry_of",
    "failed_number",
    "fingerprint",
    "flaw_of",
    "in_scope",
    "is_bug",
    "json_of",
    "members_of",
    "misfit_signal",
    "run_script",
    "slots_of",
    "text_of",
]

Script = Generator[Any, Any, Any]


class Runtime:
    """One attempt, as an extension sees it. Any thread may call it."""

    def __init__(self, caller: Caller) -> None:
        self.machine: MachineState = caller.replayer.machine
        """Answers the questions that need no lock. The others are methods of this class."""
        self._caller = caller
        self._replayer = caller.replayer

    @property
    def context(self) -> Context:
        """The function's ``ctx``."""
        return self._replayer.context

    # ---- the journal; it can be ahead of what the function has received, so a replay may see more

    def closed_entries(self) -> list[Entry]:
        """The closed entries, in the order in which they became known."""
        with self._replayer as machine:
            return list(machine.closed.values())

    def open_keys(self, *, with_queued: bool = False) -> list[Key]:
        """The keys of the open entries. ``with_queued``: also those of the calls whose work has not started."""
        with self._replayer as machine:
            return [*machine.open, *(machine.queued if with_queued else ())]

    def unasked_entries(self) -> list[Entry]:
        """The entries of earlier attempts that the function has not asked for."""
        with self._replayer as machine:
            return list(machine.unasked.values())

    def has_called_since(self, number: int) -> bool:
        """Whether the function has made a call after it received the result with this number."""
        return self._caller.worked_after_number >= number

    def remember(self, subject: str, fields: Mapping[str, Any]) -> Mapping[str, Any]:
        """Records the fields that this memo lacks, and returns all that it has. Only an app's workflow has memos."""
        return self._replayer.remember(subject, fields)

    def as_first_seen(self, entry: Entry, rebuild: Callable[[Any], Any]) -> Any:
        """Calls ``rebuild`` with the entry's JSON value, so that its result has the same defaults in every replay."""
        data, remember = entry.fields.get("value"), functools.partial(self.remember, str(entry.number))
        if not self._replayer.policy.has_digests:
            return rebuild(data)
        return with_first_defaults(data, rebuild, remember)

    def allow_unasked_copies(self) -> None:
        """Lets the entries that a rerun has copied stay unasked, as they may after a new approval."""
        with self._replayer as machine:
            machine.note_repeatable()

    @property
    def stream_bytes(self) -> int:
        """How many bytes this generation has emitted."""
        return self._replayer.stream_bytes

    def room_to_publish(self, name: str) -> int:
        """How many bytes of JSON this name's value may have."""
        with self._replayer as machine:
            return machine.room_to_publish(name)

    # ---- the attempt

    @property
    def foreseen(self) -> Foreseen:
        """The function's ``no_retry_on``."""
        return self._replayer.foreseen

    @property
    def is_version_draining(self) -> bool:
        """Whether the run keeps a worker version alive that is to be retired."""
        return bool(self.context._assignment.get("is_version_draining"))

    @property
    def has_inputs(self) -> bool:
        """Whether the task has got an item, or the results of other steps. Asking does not count as reading them."""
        return bool(self.context._assignment.get("item_count") or self.context._assignment.get("inputs"))

    @property
    def are_replays_costly(self) -> bool:
        """Whether replays are worth avoiding. False without a node, and in the test mode that always replays."""
        return self._replayer.policy.mode is Mode.WORKER

    def has_step_seen_stop(self) -> bool:
        """Whether the calling step was asked to stop, and its code has noticed."""
        step = step_here(self._replayer)
        return step is not None and step.has_seen_stop()

    def forget_step_interrupt(self) -> None:
        """Call in a step that has kept its cancel from the code that does its work, so that the value still counts."""
        if (step := step_here(self._replayer)) is not None:
            step.forget_interrupt()

    def warn(self, message: str) -> None:
        """Writes to the task's log, also during a replay."""
        self._replayer.warn(message)
        self._replayer.log_warnings()

    def note_misreading(self, message: str) -> None:
        """See :meth:`Replayer.note_misreading`. A warning is logged at once."""
        self._replayer.note_misreading(message)
        self._replayer.log_warnings()

    def raise_if_over(self) -> None:
        """Unwinds the caller once the attempt has an ending."""
        self._replayer.raise_if_over()

    def has_lost_race(self) -> bool:
        """Whether somebody has awaited the calling asyncio task, and nobody does any more."""
        driver = self._caller.driver()
        return driver is not None and driver.branches.has_lost_race(asyncio.current_task())

    def has_moved_on(self, signal: str) -> bool:
        """Whether an async function has ended, or awaits a signal of this name. Call in a review at rest."""
        driver = next(one for one in self._caller.drivers.values() if one.loop is asyncio.get_running_loop())
        calls = (call for wait in driver.listeners.awaited for call in wait.calls())
        return driver.branches.main is None or any(call.is_signal and call.key.name == signal for call in calls)

    def review_at_rest(self, review: Callable[[], bool]) -> None:
        """In an async function, calls ``review`` whenever the code is at rest, until it returns False."""
        if (driver := self._caller.driver()) is not None:
            driver.review_at_rest(review)

    @property
    def main_task(self) -> asyncio.Task[Any] | None:
        """The task that runs an async function."""
        return self._caller.main

    # ---- signals

    def untaken_signals(self) -> list[Entry]:
        """The signals that have arrived, and were not delivered."""
        with self._replayer as machine:
            return list(machine.untaken_signals())

    def expect_requests(self) -> None:
        """Marks the run as one that serves requests. A bug then parks it even if it has recorded nothing, so that it
        keeps its key."""
        with self._replayer as machine:
            machine.note_serving()

    def claim(self, signal: Handle, claim: Claim) -> None:
        """Adds the signal that this wait takes to the claim. For the node it stays untaken until :meth:`keep`, and
        :meth:`give_back` can return it."""
        with self._replayer as machine:
            machine.claim(next(signal.wait.calls()), claim)

    def keep(self, claim: Claim, needless: Handle | None) -> None:
        """Takes the claim's signals for good, and withdraws a ``needless`` wait. Raises if the attempt is over."""
        with self._replayer as machine:
            self._replayer.raise_if_over()
            machine.keep(claim)
            if needless is not None:
                needless.withdraw()

    def give_back(self, claim: Claim) -> None:
        """Gives the claim's signals back, so that the next waits for their name get them again."""
        with self._replayer as machine:
            machine.give_back(claim)

    # ---- calls

    def step(self, name: str, function: Callable[..., Any], argument: Any, options: dict[str, Any], advice: str) -> Any:
        """``ctx.step``, with the ``advice`` to give if unchanged code passes another argument in a replay."""
        calls: Any = self.context._hive_calls()
        mismatch = f"was recorded with other arguments; if the code has not changed, {advice}"
        return calls.step(name, function, (argument,), options, waits=True, mismatch=mismatch)

    def restart_entity(self, payload: Mapping[str, Any]) -> None:
        """``ctx.restart`` on behalf of ``ctx.serve``, with a payload in its JSON form. Always raises."""
        calls: Any = self.context._hive_calls()
        calls.restart(payload, {}, is_of_entity=True)

    def record(self, name: str, fields: Callable[[], Mapping[str, Any]], *, is_rejection: bool, is_quiet: bool) -> Call:
        """Queues a completed step, which shares a commit with the next call. ``fields`` is not called in a replay.

        ``is_rejection`` must be the same in every replay. ``is_quiet``: a later record will bring the news."""
        caller, driver = self._caller, self._caller.driver()
        call = Call(STEP, name, caller.own_fingerprint(is_rejection), mismatch=OTHER_ANSWER)
        if caller.begin(driver, call):
            body = {"step": {"outcome": COMPLETED, **fields()}}
            with self._replayer as machine:
                machine.submit(call, body, driver.agenda if driver else None, is_quiet=is_quiet, is_loose=False)
        return call

    def wait_for_record(self, call: Call) -> Any:
        """Waits until the node has a step of :meth:`record`."""
        self._replayer.check_call("result of another entry")
        driver = self._caller.driver()
        if driver is not None and driver.deliver_at_once(call):
            return result_of(call, plain_outcome)
        return self._caller.give(driver, call, None, plain_outcome, waits=True)

    def take_recorded(self, given: Any) -> bool:
        """Delivers the result of what a journal call has ``given`` at once, if it can. Returns whether yielding that
        will need no round of the event loop. Call right before the yield."""
        if not isinstance(given, Pending):
            return True
        driver = self._caller.drivers.get(given.get_loop())
        if driver is None or not driver.deliver_at_once(given.wait):
            return False
        given.resolve()
        return True

    def offer_slot(self) -> None:
        """Lets an entity give up its slot on a full worker: its next wait may then suspend even if it has a result.
        Call after each message."""
        with self._replayer as machine:
            machine.offer_slot(time.monotonic(), self._replayer.host.is_full)

    def between_messages(
        self, given: Any, on_pause: Callable[[], None], request: Key | None = None, names: Sequence[str] = ()
    ) -> Any:
        """Returns what a journal call has ``given``, and lets an async function stay in memory if it is suspended
        there. It then gets a call of ``on_pause`` instead of Suspended. See :class:`Pause` for the other arguments."""
        if self.machine.policy.mode is Mode.WORKER and (driver := self._caller.driver()) is not None:
            driver.offer_pause(Pause(given.wait, request, names), on_pause)
        return given

    def first(self, handles: Sequence[Handle], calls: Sequence[Call]) -> Any:
        """``ctx.first`` over the handles, and over calls that other code has made."""
        return self._caller.group([*handles, *self._handles_of(calls)], winner_of, is_all=False)

    def all(self, calls: Sequence[Call]) -> Any:
        """Waits until these calls of other code have ended, however they do."""
        return self._caller.group(self._handles_of(calls), lambda *_: None, is_all=True)

    def delivered_entry(self, handle: Handle) -> Entry:
        """The entry that has ended a single call."""
        entry = next(handle.wait.calls()).entry
        assert entry is not None
        return entry

    def withdraw(self, handle: Handle) -> None:
        """Cancels a wait. Unlike the handle's ``cancel``, this first unwinds a function whose attempt is over."""
        with self._replayer.lock:
            self._replayer.raise_if_over()
            handle.withdraw()

    def _handles_of(self, calls: Sequence[Call]) -> list[Handle]:
        return [Started(self._replayer, call, lambda: None) for call in calls]

    # ---- scopes

    def stop(self, scope: Scope) -> Script:
        """Cancels all but the scope's detached and shielded work, and waits until its tasks have ended."""
        while True:
            tasks = [task for task in scope.tasks if not task.done() and task is not asyncio.current_task()]
            for task in tasks:
                task.cancel()
            with self._replayer as machine:
                self._replayer.raise_if_over()
                for call in scope.calls:
                    if not call.is_detached:
                        machine.cancel(call, shields_here(machine))
            if not tasks:
                return
            yield asyncio.wait(tasks)

    def abandon(self, scope: Scope) -> None:
        """Stops delivering results to the scope's tasks. Their calls stay open, so a replay continues them."""
        if (driver := self._caller.driver()) is not None:
            for pending in list(driver.listeners.awaited.values()):
                if pending.listener in scope.tasks:
                    driver.listeners.remove(pending)

    def owns_cancel(self, scope: Scope) -> bool:
        """Whether the CancelledError that ends a scope comes from work that it has canceled itself, and is not meant
        for the code around it. Call in the scope's task."""
        driver = self._caller.driver()
        if driver is None or self.machine.phase is not Phase.RUNNING or self.machine.has_met_cancel:
            return False
        return cancel_count() == scope.earlier_cancels


def current_runtime() -> Runtime:
    """The runtime of the calling function or step. It is one object until the function ends, and can be a weak key."""
    calls: Any = current_context()._hive_calls()
    runtime: Runtime = calls.runtime
    return runtime


def run_script(script: Script) -> Any:
    """Runs a script, and returns its result. On an event loop, it returns a coroutine that does so."""
    if running_loop() is not None:
        return _run_async(script)
    value = None
    try:
        while True:
            value = script.send(value)
    except StopIteration as end:
        return end.value


async def _run_async(script: Script) -> Any:
    advance: Any = script.send
    value: Any = None
    while True:
        try:
            value = advance(value)
        except StopIteration as end:
            return end.value
        advance = script.send
        if value is not None and inspect.isawaitable(value):
            try:
                value = await value
            except BaseException as failure:
                advance, value = script.throw, failure
