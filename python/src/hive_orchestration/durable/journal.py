"""One attempt of a durable function: replays what is recorded, records what is new, and decides when to suspend."""

from __future__ import annotations

import contextvars
import functools
import math
import threading
import time
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Callable

from ..context import TaskError
from ..errors import HiveError
from ..files.renewal import renew_for_journal
from ..messages.entries import CALL, SIGNAL, STEP, TIMEOUT, Key, check_name
from ..reports.advice import FAIL_STEP, STOP_ATTEMPT
from ..reports.encoding import Report, name_of
from .ledger import Ledger
from .link import Item, Link, answer_of, in_background, refusal_of
from .outcomes import Suspended
from .waits import Agenda, Single, Wait, Waits

if TYPE_CHECKING:
    from ..context import Context

_LINGER_SECONDS = 1.0  # how long a function may keep its slot while it only waits
_SIGNAL_LINGER_SECONDS = 0.25
_POLL_PAUSE_SECONDS = 0.02
_NAMES_TOLD = 20

in_step: contextvars.ContextVar[tuple[Journal | None, Key] | None] = contextvars.ContextVar("hive_step", default=None)
"""The step whose body runs here."""


class Work:
    """An entry that has to be opened, or a step that has to run."""

    def __init__(self, journal: Journal, key: Key, body: Mapping[str, Any], wait: Wait | None = None) -> None:
        """With ``wait``, the work is dropped once that has its result."""
        self.journal = journal
        self.wait = wait
        self.key = key
        self.body = body
        self.seen_number = journal.seen_number
        self.agenda: Agenda | None = None
        """Who starts it; None: whoever comes first."""
        self.is_new_work = True

    def start(self) -> None:
        """Called without the lock, after :meth:`Journal.take_work` has counted it as busy."""
        self.journal.send(self, self.body, is_quiet=True)

    def interrupt(self) -> None:
        """Asks a running step to stop."""

    def after_refusal(self, message: str) -> Mapping[str, Any] | None:  # noqa: ARG002 - steps use it
        """What to record instead when the node advises to fail the step; None: the task fails."""
        return None


class _Warning(Work):
    """A line for the task's log. Logging can block, so it must not happen under the lock."""

    def start(self) -> None:
        self.journal.context.log(self.body["text"], "stderr")
        self.journal.release(None)


class Journal:
    """Shared by all threads and event loops of one attempt. Methods need ``lock`` unless they say otherwise."""

    def __init__(self, context: Context, link: Link, page: Mapping[str, Any], *, fails_on_change: bool = False) -> None:
        self.context = context
        self.link = link
        self.lock = threading.RLock()
        self.ledger = Ledger(page)
        self.waits = Waits(self.ledger.closed)
        self.generation: int = page.get("generation", 0)
        self.unasked = self.ledger.recorded()
        self.seen_number = 0
        self.roots: dict[Wait, int] = {}
        """What the function is waiting for now, and how many of its parts wait for each."""
        self.agendas: set[Agenda] = set()
        self.running: set[Work] = set()
        self.busy = 0
        """Running steps and unanswered records."""
        self.ending: tuple[str, Mapping[str, Any]] | None = None
        """The kind and body of the report that ends the attempt, whatever the function does from now on."""
        self.is_finishing = False
        self.is_dry = False
        """New work ends the attempt instead of starting."""
        self.is_threaded = False
        self.has_waits = False
        self.has_begun_work = False
        self._name = name_of({"task_id": context.task_id, "attempt": context.attempt})
        self._fails_on_change = fails_on_change
        self._unwinding: Callable[[], BaseException] = Suspended
        self._counts: dict[tuple[str, str], list[int]] = {}  # the count, and the thread that uses the name
        self._queue: dict[Key, Work] = {}
        self._horizon = self.ledger.known_number if link.replays_always else math.inf
        self._first_new_number: int = page.get("first_new_number", 0)  # 0 once the replay has passed the suspension
        self._told_signals: dict[str, int] = {}
        self._active_at = time.monotonic()
        self._loud_records = 0
        self._is_polling = False
        self._is_withholding = False
        self._has_met_cancel = self.ledger.canceled_number > 0
        self._has_taken_work = False

    # ---- for the function's calls

    @property
    def is_replaying(self) -> bool:
        """Whether the code that runs now has run before. Needs no lock."""
        return self.has_entries_ahead or (self._first_new_number > 0 and not self.is_finishing)

    @property
    def has_entries_ahead(self) -> bool:
        """Whether the function is expected to ask for more recorded entries. Needs no lock."""
        return bool(self.unasked) and not self.has_begun_work and not self.is_finishing

    def will_reset_failures(self) -> bool:
        """Whether work is under way whose record resets the task's count of failures. Takes the lock."""
        with self.lock:
            ledger = self.ledger
            if self.link.is_local or ledger.is_cancel_pending or ledger.canceled_number:
                return False
            return (self.busy > 0 and self._has_taken_work) or not all(map(self._is_obsolete, self._queue.values()))

    def _is_obsolete(self, work: Work) -> bool:
        return work.key in self.ledger.closed or (work.wait is not None and work.wait.number > 0)

    def next_key(self, kind: str, name: str) -> Key:
        """Counts a call. Raises if the attempt is over, or if the call is not allowed here."""
        counted = self._counts.get((kind, name)) if type(name) is str else None
        if counted is None:
            check_name(name)
            counted = self._counts.setdefault((kind, name), [0, threading.get_ident()])
        self.check_call(f"{_kind_text(kind)} {name!r}")
        if counted[1] != threading.get_ident():
            self.fail(f"two threads use the {_kind_text(kind)} name {name!r}, so a replay could swap their results")
            self.raise_if_over()
        counted[0] += 1
        key = Key(kind, name, counted[0])
        self.unasked.discard(key)
        return key

    def check_call(self, what: str) -> None:
        """Raises if the attempt is over, and ends it if a step's body makes this call."""
        step = in_step.get()
        if step is not None and step[0] is self:
            self.fail(f"the step {str(step[1])!r} calls the {what}, but a step cannot use the journal")
        self.raise_if_over()

    def raise_if_over(self) -> None:
        """Unwinds the function once the attempt has an ending."""
        if self.ending is not None:
            raise self.unwinding()

    def unwinding(self) -> BaseException:
        """A new exception to unwind the function with."""
        return self._unwinding()

    def add_work(self, work: Work) -> None:
        """Queues work. It starts when the function has nothing recorded left to receive."""
        self._queue[work.key] = work

    def add_root(self, wait: Wait, listener: Callable[[Wait], None], agenda: Agenda) -> None:
        """The function begins to wait."""
        self.roots[wait] = self.roots.get(wait, 0) + 1
        self.waits.listen(wait, listener, agenda)

    def remove_root(self, wait: Wait, listener: Callable[[Wait], None]) -> None:
        """The function has its result, or no longer wants it."""
        if (others := self.roots.pop(wait) - 1) > 0:
            self.roots[wait] = others
        self.waits.withdraw(wait, listener)

    # ---- for whoever drives an agenda: hand over, else start work, else idle

    def hand_over(self, agenda: Agenda) -> bool:
        """Gives the function its next result, if there is one."""
        number = self.waits.next_number(agenda)
        if not number:
            return False
        if number > self._horizon:
            self._is_withholding = True
            return False
        self.seen_number = max(self.seen_number, number)
        if number >= self._first_new_number:
            self._first_new_number = 0
        self._active_at = time.monotonic()
        self.waits.hand_over(agenda)
        return True

    def take_work(self, agenda: Agenda | None) -> list[Work]:
        """The work that may start now. The caller starts each, without the lock."""
        if not self._queue:
            return []
        ledger, now = self.ledger, time.monotonic()
        is_canceled = ledger.is_cancel_pending
        is_draining = not (self.is_finishing or is_canceled) and self.link.is_draining()
        taken = []
        for key, work in list(self._queue.items()):
            if self._is_obsolete(work):
                del self._queue[key]
            elif work.agenda not in (None, agenda) or (ledger.due.get(key, 0.0) > now and not is_canceled):
                continue
            elif is_draining and key.kind == STEP:
                self._is_withholding = True
            else:
                taken.append(self._queue.pop(key))
        if taken:
            self._first_new_number = 0
        if not self.has_begun_work and any(work.is_new_work for work in taken):
            taken[:0] = self._begin_work()
        if self.is_dry and taken:
            self.end("suspended", {"awaited": [work.key.json() for work in taken]})
        if self.ending is not None:
            return []
        self.busy += len(taken)
        self._has_taken_work |= bool(taken)
        return taken

    def idle(self) -> float | None:
        """Nothing can be handed over or started. Suspends the function, or returns the seconds after which to look
        again; None: only when woken."""
        now = time.monotonic()
        retries = [self.ledger.due[key] - now for key in self._queue if self.ledger.due.get(key, 0.0) > now]
        if self.busy or not self.roots or self.is_finishing:
            if self.running and self.has_waits and any(_needs_news(wait) for wait in self.roots):
                self._poll()
            return min(retries, default=None)
        if self._is_withholding:
            self.end("suspended", {})
            return None
        if self.link.is_local and self.is_threaded and self._active_at + _LINGER_SECONDS > now:
            return self._active_at + _LINGER_SECONDS - now
        keys, needs_all = self.waits.awaited(list(self.roots), list(self._queue))
        keys = [key for key in keys if key.kind != TIMEOUT or key in self.ledger.open or key in self.ledger.closed]
        if not self.is_dry and (page := self.link.skip_time(keys)) is not None:
            self._heed(self.ledger.add_page(page))
            return None
        left = self._active_at + self._patience(keys, needs_all) - now
        if left <= 0:
            self.end("suspended", {"awaited": [key.json() for key in keys], "needs_all": needs_all})
            return None
        self._poll()
        return min([left, *retries])

    def _patience(self, keys: list[Key], needs_all: bool) -> float:
        """How long waiting in place is worth a slot."""
        if self.link.is_local or self.ledger.is_cancel_pending:
            return 0.0
        if self.is_threaded:  # another thread may be between two steps
            return _LINGER_SECONDS
        if self.link.replays_always or self.context._assignment["spec"].get("limits"):
            return 0.0
        seconds = (min if needs_all else max)(map(self._patience_for, keys), default=0.0)
        return 0.0 if not seconds or self.link.is_full() or self.link.is_draining() else seconds

    def _patience_for(self, key: Key) -> float:
        if key.kind == SIGNAL:
            return _SIGNAL_LINGER_SECONDS
        ends_soon = key.kind == CALL or self.ledger.due.get(key, math.inf) < self._active_at + _LINGER_SECONDS
        return _LINGER_SECONDS if ends_soon else 0.0

    def _begin_work(self) -> list[Work]:
        self.has_begun_work = True
        if not self.unasked or self.is_threaded or self.is_dry:
            return []
        names = self.passed_by()
        message = f"the code has changed: it starts new work, but has not asked for {', '.join(names)}"
        self.link.ask_soon(self.report({"known_number": self.ledger.known_number, "passed_by": names}))
        if self._fails_on_change:
            self.fail(message)
        return [_Warning(self, Key(STEP, "", 0), {"text": f"hive: {message}"})]

    def passed_by(self) -> list[str]:
        """The first recorded entries that the function has not asked for."""
        closed = self.ledger.closed
        keys = sorted(self.unasked, key=lambda key: (closed[key].number if key in closed else math.inf, key))
        return [str(key) for key in keys[:_NAMES_TOLD]]

    # ---- endings; these take the lock

    def end(self, kind: str, body: Mapping[str, Any], unwinding: Callable[[], BaseException] = Suspended) -> None:
        """Decides how the attempt ends. The first decision counts."""
        with self.lock:
            if self.ending is not None:
                return
            if self.link.is_local and kind == "suspended" and not self.is_dry:
                names = ", ".join(f"the {key['kind']} {key['name']!r}" for key in body["awaited"][:1])
                self.fail(f"the function waits for {names}, which cannot arrive without a node")
                return
            if kind == "suspended":
                body = {**body, "seen_number": self.seen_number}
            self.ending, self._unwinding = (kind, body), unwinding
            self._wake()

    def fail(self, message: str) -> None:
        """Fails the task for good. Only a caller without a node gets an ordinary exception."""
        unwinding: Callable[[], BaseException] = Suspended
        if self.link.is_local:
            unwinding = functools.partial(TaskError, message, is_retryable=False)
        self.end("failed", {"message": message, "is_retryable": False}, unwinding)

    def stop(self) -> None:
        """The attempt is over for the node, or for the worker."""
        with self.lock:
            self.end("stopped", {})
            self._interrupt()

    def note_cancel(self, last_number: int) -> None:
        """The node has said that a cancel is pending."""
        with self.lock:
            self.ledger.note_cancel(last_number)
            self._heed([])

    # ---- records; these take the lock

    def report(self, record: Mapping[str, Any], note: Mapping[str, Any] | None = None) -> bytes:
        """A record as a report. Raises TypeError, ValueError or RecursionError for what JSON cannot hold."""
        report = Report("record", record)
        report.journal = note
        return report.encode(self._name)

    def send(self, work: Work, body: Mapping[str, Any], *, is_quiet: bool = False, blocks: bool = False) -> None:
        """Records the opening or the end of busy work. Raises as :meth:`report`; the work stays busy then."""
        is_quiet = is_quiet or self._loud_records > 0  # or a thousand answers would each list the others
        record: dict[str, Any] = {**body, "key": work.key.json(), "seen_number": work.seen_number}
        if is_quiet:
            record["is_quiet"] = True
        else:
            record["known_number"] = self.ledger.known_number
        with self.lock:
            taken = self.waits.signals_taken.items()
            untold = {name: count for name, count in taken if self._told_signals.get(name) != count} if taken else None
        report = self.report(record, _note(untold) if untold else None)
        if "value" in body.get("step", ()):
            renew_for_journal(self.context, report)
        with self.lock:
            self._loud_records += not is_quiet
            if untold:
                self._told_signals.update(untold)
        if not blocks:
            self._ask_soon(work, report, is_quiet)
            return
        try:
            item = self.link.ask(report)
        except HiveError as failure:
            item = refusal_of(failure)
        self._answered(work, item, is_quiet)

    def last_note(self, failed_number: int) -> Mapping[str, Any] | None:
        """The JournalNote for the attempt's last report, if there is anything to note."""
        with self.lock:
            taken = self.waits.signals_taken
            return _note(taken, failed_number) if taken or failed_number else None

    def release(self, work: Work | None) -> None:
        """Busy work has ended."""
        with self.lock:
            self.busy -= 1
            self._active_at = time.monotonic()
            if work is not None and work.key.kind == STEP and work.key in self.ledger.open:
                self._queue[work.key] = work  # for its next try
            self._heed([])

    def _ask_soon(self, work: Work | None, report: bytes, is_quiet: bool) -> None:
        asked = self.link.ask_soon(report)
        asked.add_done_callback(lambda done: self._answered(work, answer_of(done), is_quiet))

    def _answered(self, work: Work | None, item: Item, is_quiet: bool) -> None:
        if "status" not in item:
            with self.lock:
                self._loud_records -= not is_quiet
                self._heed(self.ledger.add_answer(item.get("journal", {}), is_quiet=is_quiet), wakes=False)
                self.release(work)
            return
        with self.lock:
            self._loud_records -= not is_quiet
            self._told_signals.clear()  # the node has ignored the record's note too
        advice = item["advice"]
        if work and advice["action"] == FAIL_STEP and (instead := work.after_refusal(advice.get("message", ""))):
            self.send(work, instead)
            return
        if advice["action"] == STOP_ATTEMPT:
            self.stop()
        else:
            what = f"the {work.key.kind} {work.key}" if work else "the journal"
            message = f"the node refused {what}: {item['status'].get('message', '')}"
            self.end("failed", {"message": message, "is_retryable": bool(advice.get("is_retryable"))})
        self.release(None)

    def _heed(self, closed: list[Key], *, wakes: bool = True) -> None:
        ledger = self.ledger
        if ledger.is_cancel_pending or (ledger.canceled_number and not self._has_met_cancel):
            self._has_met_cancel = ledger.canceled_number > 0
            self._interrupt()
        for key in closed:
            self.waits.note_closed(key)
        if not wakes:
            return
        if ledger.last_number > ledger.known_number and not self._loud_records and self._may_catch_up():
            self.busy += 1
            self._loud_records += 1
            self._ask_soon(None, self.report({"known_number": ledger.known_number}), is_quiet=False)
        self._wake()

    def _may_catch_up(self) -> bool:
        return self.ending is None and not self.is_finishing and not self.is_dry

    def _interrupt(self) -> None:
        for work in list(self.running):
            work.interrupt()

    def _wake(self) -> None:
        for agenda in self.agendas:
            agenda.wake()

    # ---- entries that others close

    def _poll(self) -> None:
        if not self._is_polling and not self.link.is_local:
            self._is_polling = True
            in_background("hive-journal", self._poll_while_waiting)

    def _poll_while_waiting(self) -> None:
        while True:
            try:
                page = self.link.read({"after": self.ledger.known_number, "wait_ms": 1000, "only_closed": True})
            except HiveError:  # the suspension, or the next record, finds out what is wrong
                page = {}
            with self.lock:
                closed = self.ledger.add_page(page)
                self._is_polling = self._may_catch_up() and not closed and bool(self.roots)
                is_polling = self._is_polling
                self._heed(closed)
            if not is_polling:
                return
            time.sleep(_POLL_PAUSE_SECONDS)


def _note(taken: Mapping[str, int], failed_number: int = 0) -> Mapping[str, Any]:
    """A JournalNote, from the number of signals that the function has taken of each name."""
    keys = [Key(SIGNAL, name, count).json() for name, count in taken.items()]
    return {"taken_signals": keys, "failed_number": failed_number}


def _kind_text(kind: str) -> str:
    """A wait for a signal is counted by its timeout."""
    return SIGNAL if kind == TIMEOUT else kind


def _needs_news(wait: Wait) -> bool:
    return not isinstance(wait, Single) or wait.key.kind != STEP
