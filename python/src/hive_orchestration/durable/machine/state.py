"""The parts of a machine, and the questions that drivers and extensions may ask of it."""

from collections import deque
from collections.abc import Callable, Collection, Mapping
from typing import Any

from ...messages.entries import ASK, CALL, CANCELED, FAILED, STEP, Entry, Key
from .calls import Call
from .changes import Changes
from .closing import Closing
from .findings import Finding, described
from .held_end import HeldEnd
from .journal_copy import JournalCopy
from .matching import Matcher
from .policy import Mode, Owner, Policy
from .progress import Progress
from .protocol import Action, Ending, Phase
from .published import Published
from .records import Records
from .signals import Signals
from .waits import Waits
from .work import Work


class MachineState:
    """Holds the machine's parts, which only :class:`Machine` uses, and answers questions without changing them."""

    def __init__(self, page: Mapping[str, Any], policy: Policy, now: float, found: Callable[[Finding], None]) -> None:
        self.policy = policy
        self.phase = Phase.RUNNING
        self.restart_report: Mapping[str, Any] | None = None
        """The body of the report ``restarted``. Set from RESTARTING on, unless a failure replaces the restart."""
        self.ending: Ending | None = None
        """How the attempt ends. Set exactly in ENDED."""
        self.actions: deque[Action] = deque()
        self.active_at = now
        self.is_withholding = False
        """Whether a result or a step is held back for the next attempt. The function then suspends at once."""
        self.is_resumed = False
        """Whether the function was kept in memory from an earlier attempt."""
        self.is_memory_short = False
        """Whether the worker that has kept the function will soon have to drop entities."""

        owner = self._owner = Owner(policy, found)
        journal = self._journal = JournalCopy(page, now)
        matcher = self._matcher = Matcher(journal, owner)
        self._changes = Changes(journal, matcher.unasked, page, owner)
        progress = self._progress = Progress(journal, matcher.unasked, page.get("first_new_number", 0))
        self._signals = Signals(journal.closed)
        waits = self._waits = Waits(journal.closed, self._signals, progress, self.actions)
        self._published = Published()
        self._records = Records(journal, self._signals, self.actions)
        work = self._work = Work(owner, journal, self._changes, self._records, self.actions)
        self._held_end = HeldEnd(
            owner, journal, self._records, self.actions, matcher=matcher, progress=progress, waits=waits, work=work
        )
        self._closing: Closing | None = None  # set from CLOSING on

        self.generation: int = page.get("generation", 0)
        self.closed: Mapping[Key, Entry] = journal.closed
        """The closed entries. They can be ahead of what the function has received, so a replay may see more."""
        self.open: Mapping[Key, Entry] = journal.open
        self.queued: Collection[Key] = work.queue
        """The keys of the calls whose work has not started."""
        self.unasked: Mapping[Key, Entry] = matcher.unasked
        # Each of these questions concerns only one part, which describes it.
        self.has_closed, self.passed_by = journal.has_closed, self._changes.passed_by
        self.is_parked, self.awaits_stray = journal.is_parked, work.awaits_stray
        self.is_watched, self.is_unawaited, self.is_barred = waits.is_watched, waits.is_unawaited, waits.is_barred
        self.is_repeated, self.should_restart = matcher.is_repeated, progress.should_restart
        self.untaken_signals, self.room_to_publish = self._signals.untaken, self._published.room_for
        self.has_shared_retries, self.seconds_to_retry = work.has_shared_retries, work.seconds_to_retry

    def detach(self) -> None:
        """Drops the parts' references to the machine. Call when the attempt has ended, and has got its last note."""
        self._owner.detach()
        self._closing = None

    # ---- the journal

    @property
    def known_number(self) -> int:
        """The number of the last closed entry."""
        return self._journal.known_number

    def next_signal(self, name: str) -> Entry | None:
        """The signal that the next wait for this name takes, if it has arrived."""
        return self.closed.get(self._signals.next(name))

    # ---- the function

    @property
    def call_count(self) -> int:
        """How many journal calls the function has made."""
        return self._matcher.call_count

    @property
    def seen_number(self) -> int:
        """The highest number of a result that the function has received."""
        return self._progress.seen_number

    @property
    def is_threaded(self) -> bool:
        """Whether a call has come from another thread than the function's own."""
        return self._matcher.is_threaded

    @property
    def is_waiting(self) -> bool:
        """Whether any code of the function awaits a journal call."""
        return bool(self._waits.roots)

    @property
    def has_concurrent_work(self) -> bool:
        """Whether any code awaits a call, a step is running, or another thread has made calls."""
        return bool(self._waits.roots or self._work.running or self._matcher.is_threaded)

    @property
    def has_had_misfit(self) -> bool:
        """Whether a signal has not fitted its type in this attempt."""
        return self._signals.has_had_misfit

    def shielded_signals(self) -> list[Key]:
        """The signals for which only shielded code waits."""
        return self._waits.shielded_signals()

    def was_watched(self, call: Call) -> bool:
        """Whether the function has ever waited for this unfinished call."""
        return call in self._waits.ever_watched

    # ---- the replay

    @property
    def is_replaying(self) -> bool:
        """Whether the code that runs now has run before."""
        return self._progress.is_replaying

    @property
    def has_entries_ahead(self) -> bool:
        """Whether the function is expected to ask for more recorded entries."""
        return self._progress.has_entries_ahead

    @property
    def has_seen_all(self) -> bool:
        """Whether the function has got all that there is: this is no dry run, and nothing is withheld or unasked."""
        return self.policy.mode is not Mode.DRY and not (self.is_withholding or self.has_entries_ahead)

    @property
    def has_gone_further(self) -> bool:
        """Whether an earlier attempt has gone on from where the function stands."""
        return self._changes.is_inserted(self._progress.position, is_marker=False)

    @property
    def is_at_last_suspension(self) -> bool:
        """Whether the replay stands where the function was last suspended."""
        return self._progress.position == self._changes.suspended_position and not self._progress.has_begun_work

    # ---- cancels

    @property
    def is_canceled(self) -> bool:
        """Whether the task's cancel has closed an entry. The function may not have received that entry."""
        return self._journal.canceled_number > 0

    @property
    def is_cancel_pending(self) -> bool:
        """Whether the task was canceled, and no entry says so yet."""
        return self._journal.is_cancel_pending

    @property
    def has_met_cancel(self) -> bool:
        """Whether the function has received the task's cancel."""
        return self._progress.has_met_cancel

    @property
    def has_met_final_cancel(self) -> bool:
        """Whether the function has received a cancel after which only shielded calls start."""
        return self._progress.has_met_cancel and self.policy.has_final_cancel

    def cut_cleanup(self) -> str:
        """Names work that the cancel has ended, and that may have been cleanup: it came right after a failure, or came
        later and was being retried. Work in an undo block that began after the failure does not count."""
        entries = self.closed.values()
        undone = max((one.fields["undo"].get("after_number", 0) for one in entries if "undo" in one.fields), default=0)
        failures = [one for one in entries if one.outcome == FAILED and one.number > undone]
        for cut in (one for one in entries if one.outcome == CANCELED and one.key.kind in (STEP, CALL, ASK)):
            for failed in reversed(failures):
                if failed.number == cut.position or (failed.number < cut.position and cut.fields.get("tries")):
                    problem = f"the cancel has ended {described(cut.key)}, which began after {failed.key} had failed"
                    return f"{problem}; if that was cleanup, do it by hand, because it needs ctx.undo or ctx.shield"
        return ""

    @property
    def last_withdrawn(self) -> Entry | None:
        """The latest result that the function has received of a call that it had canceled."""
        return self._progress.last_withdrawn

    # ---- held ends

    @property
    def has_held_end(self) -> bool:
        """Whether the function can have the value of a step whose end the node has yet to answer."""
        return self._held_end.send is not None

    @property
    def is_order_unknown(self) -> bool:
        """See :attr:`HeldEnd.is_order_unknown`. False once the function has ended."""
        return self._held_end.is_order_unknown and self.phase <= Phase.CLOSING

    @property
    def has_false_result(self) -> bool:
        """Whether the node has not stored a held end's value. Nothing that the function does then counts."""
        return self._held_end.is_false

    # ---- the end

    @property
    def must_go_on(self) -> bool:
        """Whether a result is withheld, or a cancel has yet to reach its cleanup, so the run must not be parked."""
        return self.is_withholding or self._journal.has_cancel

    @property
    def will_be_repeated(self) -> bool:
        """Whether the attempt has ended without a restart, so that what the function does now has no effect."""
        return self.ending is not None and self.ending.kind != "restarted"

    @property
    def will_reset_failures(self) -> bool:
        """Whether work is under way whose record resets the task's count of failures."""
        return self._work.will_reset_failures

    def ends_by_cancel(self, *, was_stopped: bool) -> bool:
        """Whether a cancel makes the function's failure final. That is the task's cancel, or else a withdrawal if the
        function ``was_stopped``, that is, has raised CancelledError or TaskStoppedError."""
        return self.is_canceled or (was_stopped and self.last_withdrawn is not None)

    def awaits_more_calls(self, *, has_failed: bool) -> bool:
        """Whether the function's end should wait for branches that could still ask for recorded entries."""
        if self.policy.is_strict:
            return not has_failed and bool(self.passed_by())
        return bool(self.unasked and self._matcher.deferred)

    def unwanted_numbers(self) -> set[int]:
        """See :meth:`Closing.unwanted_numbers`."""
        return self._closing.unwanted_numbers() if self._closing else set()

    def failed_step(self) -> Call | None:
        """See :meth:`Closing.failed_step`."""
        return self._closing.failed_step() if self._closing else None
