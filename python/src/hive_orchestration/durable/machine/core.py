"""One attempt of a durable function: replays what is recorded, starts what is new, and decides how the attempt ends."""

import math
from collections.abc import Callable, Container, Iterable, Mapping
from functools import partial
from typing import Any

from ...messages.entries import APPROVAL, CANCELED, COMPLETED, STEP, WITHDRAWN, Key
from ...reports.advice import FAIL_STEP, STOP_ATTEMPT
from .calls import Call, CancelReached, Group, Wait
from .closing import Closing
from .findings import THREADS, USAGE, Finding, kind_text, named
from .memos import Memos
from .policy import Mode, Policy
from .protocol import (
    RELEASE,
    WAKE,
    Decision,
    End,
    Ending,
    Fate,
    Host,
    Idle,
    Keep,
    Pause,
    Phase,
    Send,
    Settled,
    Stuck,
    Verdict,
    Warn,
)
from .published import Update
from .state import MachineState
from .suspension import LINGER_SECONDS, SIGNAL_LINGER_SECONDS, Suspension
from .threads import ThreadOrder
from .undo_blocks import Block, UndoBlocks
from .waits import Agenda
from .work import Job

WARNINGS_MAX = 20
TURN_SECONDS = 1.0
_TURN_OVER = -1  # a horizon below all entries
_REFUSED_CALLS_MAX = 1000  # after a final cancel
_RECORDS_OF_REPLY = 2  # an entity's state, and the reply itself
_MISSED_CANCEL = (
    "the cancel has reached only work that the function was not awaiting, so the function has run no cleanup for it; "
    "await that work inside the try block"
)
_UNTIL_WOKEN = Idle()


class Machine(MachineState):
    """Makes the decisions of one attempt.

    A driver tells it what the function, the steps and the node have done, and then carries out :attr:`actions`.
    Whenever the function's code cannot go on, the driver asks :meth:`at_rest` what happens next.

    ``now`` is in seconds, on any clock that never goes back. Calls must not overlap."""

    def __init__(self, page: Mapping[str, Any], policy: Policy, now: float) -> None:
        super().__init__(page, policy, now, self.found)
        self.findings: list[Finding] = []
        self._memos = Memos(self._journal, self._records)
        # A repeated undo lies before the recorded blocks, and its success may lead past them.
        self._blocks = UndoBlocks(self._journal, are_compared=not page.get("repeated_undo_number"))
        self._threads = ThreadOrder(self._journal.known_number, partial(self._owner.note, THREADS))
        self.shield_count = 0
        self._has_requests = self._has_result = False
        self._horizon = self._journal.known_number if policy.mode is Mode.REPLAY_ALWAYS else math.inf
        self._first_known_number, self._turn_began_at = self._journal.known_number, now
        self._loose: list[Call] = []  # the calls that the function's end may have to await or cancel
        self._refused_calls = 0
        self._pause: Pause | None = None
        self.last_records: list[Send] = []
        """The records to send right before the suspension. Their answers do not matter."""

        # Each of these inputs concerns only one part, which describes it.
        self.watch, self.unwatch, self.give_back = self._waits.watch, self._waits.unwatch, self._waits.give_back
        self.claim, self.keep, self.note_misfit = self._signals.claim, self._signals.keep, self._signals.note_misfit
        self.note_repeatable = self._changes.note_repeatable
        self.remember, self.enter_block = self._memos.add, self._blocks.enter

    # ---- what the function does

    def call(self, call: Call, shield: int = 0, thread: int = 0, spellings: Iterable[bytes] = ()) -> bool:
        """Finds the entry of a new call. Returns whether :meth:`submit` needs its body.

        ``thread``: 0 for the function's own. Raises CancelReached if the call comes too late, or InvalidArgumentError
        for a bad name. ``spellings``: see :meth:`Matcher.match`."""
        progress, key = self._progress, call.key
        is_own_name = self._matcher.claim_name(key, thread)
        if not shield and (self.phase >= Phase.CLOSING or progress.has_met_cancel):
            self._admit(named(key))
        if not is_own_name and not call.is_marker:  # all threads get the same answer from a guard
            name = f"{kind_text(key.kind)} name {key.name!r}"
            self.note(USAGE, f"two threads use the {name}, so a replay could swap their results")
        if self.ending is not None:
            return False
        if self._signals.misfit is not None:
            self._signals.note_misfit(None)
        # In a replay, one thread can meet the cancel before another has reached the wait at which it was canceled.
        lags_behind = call.is_signal and self._signals.note_wait(call) and self._matcher.is_threaded
        passed_number = 0 if self.policy.has_final_cancel or lags_behind else progress.passed_number
        call.place(shield, progress.position, progress.seen_by_call(), passed_number)
        self._matcher.match(call, spellings)
        if call.is_marker:
            self._changes.note_guard(call)
        if key.kind == APPROVAL or call.child is not None:
            self._changes.note_repeatable(call.key)
        if key.kind == APPROVAL and (finding := self._changes.judge_prompt(call.key, call.prompt)):
            self.found(finding)
        return not self._journal.is_recorded(call.key)

    def submit(
        self,
        call: Call,
        body: Mapping[str, Any] | None,
        agenda: Agenda | None,
        *,
        is_quiet: bool = False,
        is_loose: bool = True,
    ) -> None:
        """Queues the call's work, which starts when ``agenda`` has no recorded result left to receive.

        ``body``: the fields of its record, ``RUN`` or ``MARK``. ``is_quiet``: the answer need not bring news.
        ``is_loose``: the function can end without having awaited the call."""
        if is_loose:
            self._loose.append(call)
        if body is not None:
            self._work.add(Job(call, body, agenda, is_quiet=is_quiet or call.key.kind != STEP))

    def cancel(self, wait: Wait, shields: Container[int] = ()) -> None:
        """Withdraws the calls of ``wait``, except markers and calls whose shield is not among the caller's ``shields``.
        An entry closes when its work has ended, so the result may still be a value."""
        for call in wait.calls():
            if not call.is_marker and (not call.shield or call.shield in shields):
                self._withdraw(call)

    def peek(self, wait: Wait) -> bool:
        """Delivers an unwatched result if the function has received a later one. Returns whether it was delivered."""
        return not self._waits.is_watched(wait) and self._waits.peek(wait)

    def cut_short(self, wait: Wait) -> list[Call]:
        """See :meth:`Closing.cut_short`."""
        assert self._closing is not None
        return self._closing.cut_short(wait)

    def excuse(self, call: Call) -> bool:
        """See :meth:`Closing.excuse`."""
        return self._closing is not None and self._closing.excuse(call)

    def new_shield(self) -> int:
        """The id for one ``ctx.shield()``."""
        self.shield_count += 1
        return self.shield_count

    def leave_block(self, block: Block) -> None:
        """Notes that an undo block has ended, with its undo if that was due."""
        self._blocks.leave(block, is_past=self.has_gone_further)

    def publish(self, name: str, text: bytes) -> None:
        """Sets a published value's JSON, to be sent at the next rest. Raises InvalidArgumentError beyond the limits."""
        if self.phase <= Phase.CLOSING:  # a suspension runs the finally blocks too
            self._published.set(name, text)
            if self._waits.roots:
                self.actions.append(WAKE)

    def note_serving(self, call: Call | None = None) -> None:
        """Notes that the function serves requests, and withdraws the timeout of the ``call`` that has taken one."""
        self._has_requests = True
        if call is not None:
            self._withdraw_timeout(call)

    def offer_pause(self, pause: Pause) -> None:
        """Lets :meth:`at_rest` suspend an entity at this wait between two messages, without unwinding it."""
        self._pause = pause

    def offer_slot(self, now: float, is_full: Callable[[], bool]) -> None:
        """Call when an entity has finished a message. If it has had its slot for ``TURN_SECONDS`` and the worker is
        full, all further results are withheld, so that it suspends and frees the slot."""
        if self._progress.position <= self._first_known_number:  # a replay does not count
            self._turn_began_at = now
        elif now - self._turn_began_at >= TURN_SECONDS and not (self._work.running or self._journal.has_cancel):
            self._turn_began_at = now
            if self.policy.mode is Mode.WORKER and is_full():
                self._horizon = _TURN_OVER

    def restart(
        self, report: Mapping[str, Any], shield: int, agenda: Agenda | None, now: float, host: Host, *, can_close: bool
    ) -> None:
        """Begins the restart that the function asks for. The first one counts. Raises CancelReached if it is too late.

        ``can_close``: the driver will call :meth:`function_ended`."""
        if not shield:
            self._admit("restart")
        if not can_close:
            self._work.forget_markers()
            self._start_work(agenda, now, host)  # such as a detached child
            self.end("restarted", report)
        elif self.restart_report is None:
            self.restart_report = report
            self._waits.bar_signals(is_barred=True)
            self._enter(Phase.RESTARTING)
        self.actions.append(WAKE)

    def function_ended(self, fate: Fate, agenda: Agenda, failed_number: int = 0) -> None:
        """Begins the closing, or the parking after a bug. Call at rest. Unfinished work is then awaited on ``agenda``.

        ``failed_number``: the entry whose failure has ended a function that has other branches."""
        assert self.phase < Phase.CLOSING
        self._closing = Closing(self.policy, fate, agenda, self._withdraw, has_met_cancel=self._progress.has_met_cancel)
        if fate is Fate.PARKED:
            self.restart_report = None
            self._enter(Phase.PARKING)
            return
        if self._matcher.is_threaded and fate is not Fate.RETRIED:
            self._threads.note_end([*self._changes.passed_by(), *self._signals.unasked_names()])
        if failed_number and self.policy.is_strict:
            self._matcher.excuse_branches(min(failed_number, self._progress.position))
        self._enter(Phase.CLOSING)
        self._take_over_loose_calls(self._closing)

    def conclude(self, act: str = "", *, has_failed: bool) -> None:
        """Ends the closing: after :class:`Settled`, or when the driver cannot wait any longer.

        ``act``: how the code itself ends the run, such as ``returns``; empty if it does not."""
        if act and (finding := self._changes.before_end(act)):
            self.found(finding)
        if self.phase is Phase.CLOSING:
            self._judge_blocks()
        has_returned = self._closing is not None and self._closing.returns_uncanceled
        if has_returned and self.phase is Phase.CLOSING:
            self._warn_of_losses(has_failed=has_failed)
        if has_failed:
            self.restart_report = None
        if self.phase is Phase.CLOSING:
            self._has_result = has_returned and not has_failed
        self._send_memos()
        self._enter(Phase.FINISHING)

    def reopen(self, policy: Policy) -> None:
        """Prepares for the next function, with this policy. Without a node, several can use one journal in turn. An
        attempt that has an ending stays ended."""
        assert not self.policy.has_node
        self.policy = policy
        self._owner.switch_to(policy)
        self.restart_report = self._closing = None
        self._waits.bar_signals(is_barred=False)
        if self.ending is None:
            self.phase = Phase.RUNNING

    # ---- what the steps, the node and the worker do

    def step_ended(self, call: Call, outcome: str, details: bytes, now: float, *, is_alone: bool = False) -> None:
        """Records a try as completed, failed, or canceled because it was asked to stop. ``is_alone``: the function has
        no other branch, so the end may be held. Only then are ``details`` read.

        Once the attempt has an ending, only a completed try is still recorded, because its effect has happened."""
        if self.ending is None or outcome == COMPLETED:
            self._work.record_try(call, outcome, details, now)
            is_entity = self._has_requests  # it reads its waiting messages, which must be known
            if is_alone and outcome == COMPLETED and self.phase is Phase.RUNNING and not is_entity:
                self._held_end.try_hold(call, details)
        else:
            self._work.drop_try(call)
            self.actions.append(WAKE)

    def note_stray(self, call: Call, *, is_running: bool) -> None:
        """A try in an undo block runs on beyond its record, or has ended at last. Meanwhile the step is retried, but no
        undo starts, and the function is not suspended, because only this worker learns of that end."""
        self._work.add_stray(call) if is_running else self._work.strays.remove(call)
        self.actions.append(WAKE)

    def answered(self, send: Send, item: Mapping[str, Any], now: float) -> None:
        """Takes the node's answer to a record: ``journal``, or ``status`` and ``advice`` if it was refused."""
        self.active_at = now
        is_refused = "status" in item
        is_quiet, update = self._records.answered(send.id, is_refused=is_refused)
        if self._held_end.answered(send, item):
            self._suspend(Suspension())  # for a replay; the worker follows the advice for a refused end
            self.actions.append(WAKE)
            return
        if is_refused:
            self._heed_refusal(send, item, update, now)
            return
        if "warning" in item:
            self.actions.append(Warn(item["warning"]))
        if update is not None:
            self._published.confirm(update)
        self._heed(self._journal.add_answer(item.get("journal", {}), now, is_quiet=is_quiet))
        if send.held_number and self._signals.dropped is not None:  # the function has returned before this answer
            self.actions.extend(map(Warn, self._signals.drop(has_restarted=self.generation > 0)))
        has_restarted = self.ending is not None and self.ending.kind == "restarted"  # no replay would run the step
        has_opened_step = self._work.accepted(send.id, now, may_run=self.phase < Phase.PARKING or has_restarted)
        if not has_opened_step or self._matcher.has_waits:  # code that waits beside a step must now watch the node
            self.actions.append(WAKE)

    def heard(self, page: Mapping[str, Any], now: float) -> None:
        """Takes news that no record has asked for: a JournalPage, which may only say that a cancel is pending."""
        self._heed(self._journal.add_page(page, now))
        self.actions.append(WAKE)

    def found(self, finding: Finding) -> None:
        """Ends the attempt for a bug, and otherwise warns, once for each text."""
        if self.ending is not None or finding in self.findings[:WARNINGS_MAX]:
            return
        self.findings.append(finding)
        if finding.is_bug:
            body = {"message": finding.message, "is_retryable": False}
            self.end("parked" if self.policy.has_node else "failed", body, is_bug=True)
        elif len(self.findings) <= WARNINGS_MAX:
            self.actions.append(Warn(finding.message))

    def note(self, kind: str, message: str) -> None:
        """Reports a finding to :meth:`found`. The policy decides by its ``kind`` whether it is a bug."""
        self.found(self.policy.finding(kind, message))

    def end(self, kind: str, body: Mapping[str, Any], *, is_bug: bool = False) -> None:
        """Decides how the attempt ends; the first decision counts. Only ``stopped`` stops the running steps, even
        shielded ones: the attempt is over for the node, or for the worker."""
        if self.ending is None:
            self.phase, self.ending = Phase.ENDED, Ending(kind, body, is_bug)
            self.actions.append(WAKE)
        if kind == "stopped":
            self.ending = self.ending._replace(is_stopped=True)
            self._work.interrupt(spares_shields=False)

    def last_note(self, kind: str, failed_number: int = 0, rejected: Key | None = None) -> Mapping[str, Any] | None:
        """The JournalNote for the attempt's last report, which has this ``kind``. ``rejected``: a signal that has
        caused the failure."""
        policy, has_begun_work = self.policy, self._progress.has_begun_work
        # The node fails a run that has recorded nothing, instead of parking it. An entity would then give up its key.
        if kind == "parked" and self._has_requests and not has_begun_work:
            self._records.tell({"is_quiet": True})
        if kind not in ("failed", "parked"):
            rejected = None
        # Code that has left the recorded path has wrong values.
        has_diverged = self._matcher.unasked and self.ending is not None and self.ending.kind == "parked"
        update = None if has_diverged or kind == "returned" else self._take_update(is_last=True)
        has_used_keys = policy.has_digests and has_begun_work
        return self._records.last_note(failed_number, rejected, update, has_used_keys=has_used_keys)

    def can_resume(self, page: Mapping[str, Any]) -> bool:
        """After :class:`Keep`: whether the function can go on with this page of the very next attempt."""
        if (
            self._journal.has_cancel
            or page.get("is_cancel_pending")
            or page["cached_number"] > self._journal.known_number
        ):
            return False
        outcomes = {Key.of(entry["key"]): entry.get("outcome") for entry in page.get("entries", ())}
        has_records = all(outcomes.get(Key.of(send.record["key"])) == COMPLETED for send in self.last_records)
        return has_records and CANCELED not in outcomes.values()

    def resume(self, page: Mapping[str, Any], now: float, *, is_memory_short: bool) -> None:
        """Begins the next attempt of a kept entity, with a page that :meth:`can_resume` has accepted."""
        assert self.ending is not None
        assert not self.ending.is_stopped
        self.phase, self.ending, self.is_resumed = Phase.RUNNING, None, True
        self.findings, self.last_records, self.active_at = [], [], now
        self.is_memory_short = is_memory_short
        self._changes.note_suspension(page.get("suspended_position", -1))
        self._published.confirm_last()
        self.heard(page, now)
        self.is_withholding, self._horizon = False, math.inf
        self._first_known_number, self._turn_began_at = self._journal.known_number, now

    # ---- what happens next

    def at_rest(self, agenda: Agenda, now: float, host: Host) -> Verdict:
        """Call when no code of ``agenda`` can run. Delivers one result, or starts new work and waits or suspends."""
        if agenda.delivered:
            return agenda.take_delivered()
        gets_results = self.phase <= Phase.CLOSING or (agenda.is_blocking and self.ending is None)
        if gets_results and (verdict := self._before_work(agenda, now, host)) is not None:
            return verdict
        self._start_work(agenda, now, host)
        if self._pause is not None and (keep := self._suspend_at(self._pause, now, host)):
            return keep
        is_busy = self._work.is_busy
        if self._held_end.is_only_work:
            if self.phase is Phase.FINISHING and self._has_result:
                is_busy = False  # the end goes with the result
            else:
                self.actions.append(RELEASE)
        if is_busy or (self._work.strays and self.phase <= Phase.CLOSING and self.awaits_stray()):
            return self._wait_in_place(now)
        if self.phase > Phase.CLOSING:
            return self._finish()
        return self._linger_or_suspend(now, host) if self._waits.roots else self._wait_in_place(now)

    def deliver_at_once(self, wait: Wait, now: float) -> bool:
        """A shortcut for :meth:`at_rest`, when the function's only branch is about to wait. Delivers the result if
        ``at_rest`` would do just that, with no question to the driver. Returns whether it was delivered."""
        waits, matcher = self._waits, self._matcher
        if self.phase is not Phase.RUNNING or waits.roots or self._journal.has_cancel or self.is_order_unknown:
            return False
        if matcher.deferred or matcher.is_threaded or self._work.new_markers:
            return False
        first = waits.first_result(wait.members if isinstance(wait, Group) and not wait.is_all else (wait,))
        if first is None:
            return False
        call, entry = first
        is_early = self._progress.has_entries_ahead and self._changes.is_overtaking(entry.number)
        if is_early or entry.outcome == WITHDRAWN or entry.number > self._horizon:
            return False
        self.active_at = now
        waits.deliver_unwatched(wait, call, entry)
        return True

    def start_early(self, now: float, host: Host) -> None:
        """Starts the queued work of a plain function that goes on without waiting. It starts nothing while entries are
        unasked, or while a recorded result may yet make the function cancel a step that is open."""
        progress = self._progress
        has_results_ahead = not progress.has_begun_work and progress.seen_number < self._journal.known_number
        may_cancel_step = has_results_ahead and self._journal.open
        if not (progress.has_entries_ahead or may_cancel_step or self._blocks.missing()):
            self._start_work(None, now, host)

    def match_now(self, call: Call) -> bool:
        """Matches the deferred calls now, instead of at rest. Returns whether ``call`` still needs its body."""
        self._match_deferred()
        return not self._journal.is_recorded(call.key)

    def has_result(self, agenda: Agenda) -> bool:
        """Whether a wait of ``agenda`` has a result that is not delivered yet."""
        return bool(agenda.ready and (self._waits.is_guard_next(agenda) or self._waits.next_number(agenda)))

    def is_passing_guard(self, agenda: Agenda) -> bool:
        """Whether a false guard holds up a branch. The code that wrote the journal was not at rest here."""
        return bool(self._work.new_markers and self._work.false_markers(agenda)) or self._waits.is_guard_next(agenda)

    # ---- delivering

    def _before_work(self, agenda: Agenda, now: float, host: Host) -> Verdict | None:
        """Does what must precede new work: false guards, deferred calls and recorded results. Returns the verdict, or
        None if the work can start."""
        waits, matcher = self._waits, self._matcher
        if self._work.new_markers and (markers := self._work.false_markers(agenda)):
            may_become_true = matcher.unasked and not all(marker.is_inserted for marker in markers)
            return self._put_off(Decision.GUARD, host) if may_become_true else None
        if agenda.ready and waits.is_guard_next(agenda):
            self.active_at = now
            return waits.deliver(agenda)
        if matcher.deferred:
            if matcher.unasked and (pause := self._put_off(Decision.MATCH, host)):
                return pause
            if not (self.policy.is_strict and waits.next_number(agenda)):
                self._match_deferred()
        if self._closing and self._closing.agenda is agenda:
            self._take_over_loose_calls(self._closing)
            if self.phase is Phase.CLOSING and not agenda.watched:
                return Settled()
        if agenda.ready and self.ending is None and (number := waits.next_number(agenda)):
            # A running step prevents a suspension, and the function may need this result to cancel that step.
            if number <= self._horizon or self._work.running:
                return self._deliver(agenda, number, now, host)
            self.is_withholding = True
        return self._put_off_work(host)

    def _match_deferred(self) -> None:
        for call, interim_key in self._matcher.decide():
            self._waits.review(interim_key)
            self._work.note_matched(call)
            self.actions.append(WAKE)

    def _deliver(self, agenda: Agenda, number: int, now: float, host: Host) -> Verdict | None:
        if self.is_order_unknown:
            self.actions.append(RELEASE)
            return _UNTIL_WOKEN
        stale = self._waits.stale_withdrawal(agenda, number) if self.phase < Phase.CLOSING else None
        is_early = stale or (self._progress.has_entries_ahead and self._changes.is_overtaking(number))
        if is_early and (pause := self._put_off(Decision.DELIVER, host)):
            return pause
        if stale and (finding := self._changes.judge_withdrawal(stale, is_threaded=self._matcher.is_threaded)):
            self.found(finding)
            if finding.is_bug:
                return None
        self.active_at = now
        if self._matcher.is_threaded and isinstance(call := agenda.ready[0][2], Call) and not call.number:
            self._threads.note_result(self._matcher.thread_of(call), number, self._progress.seen_number)
        return self._waits.deliver(agenda)

    def _put_off_work(self, host: Host) -> Idle | None:
        if pause := self._put_off(Decision.PROCEED, host):
            return pause
        queued = self._work.queue.values()
        if self._matcher.unasked and any(job.call.is_marker or not self._changes.is_judged for job in queued):
            return self._put_off(Decision.JUDGE, host)
        return self._put_off(Decision.JUDGE, host) if queued and self._blocks.missing() else None

    def _put_off(self, decision: Decision, host: Host) -> Idle | None:
        if self.ending is not None or (objection := host.objection(decision)) is None:
            return None
        for finding in objection.findings:
            self.found(finding)
        return Idle(objection.seconds) if objection.seconds and self.ending is None else None

    # ---- starting work

    def _start_work(self, agenda: Agenda | None, now: float, host: Host) -> None:
        work = self._work
        markers = work.false_markers(agenda) if work.new_markers and self.phase <= Phase.CLOSING else None
        if self._matcher.deferred and not markers:
            self._match_deferred()
        if self._memos.unsent and not self._matcher.deferred:
            self._send_memos()
        if self._journal.has_parked:
            for call in host.doomed():
                work.give_up(call)
        if not work.queue or self.phase >= Phase.PARKING:
            return
        jobs = [job for job in markers if job.call.key in work.queue] if markers else self._due_jobs(agenda, now, host)
        if self._matcher.unasked and not self._changes.is_judged:
            jobs = self._judge(jobs)
        if self._blocks.unsent and not all(job.call.is_marker for job in jobs):
            self._record_blocks(awaits_answers=True)
        if self.policy.mode is Mode.DRY:
            jobs = self._end_dry_run(jobs)
        if not jobs or self.ending is not None:
            return
        if len(jobs) > 1 and self.policy.has_digests:  # or a lost attempt could leave an entry that makes a guard false
            jobs.sort(key=lambda job: not job.call.is_marker)
        update = self._send_published(jobs[0]) if self._published.is_used else None
        for job in jobs:
            work.start(job, now, update)
            self._progress.note_start(is_marker=job.call.is_marker, is_inserted=job.is_inserted)
            update = None

    def _send_memos(self) -> None:
        if self.policy.mode is not Mode.DRY and self.phase <= Phase.CLOSING:
            self._memos.send()

    def _judge_blocks(self) -> None:
        if (finding := self._blocks.judge(self.policy)) and not self._matcher.is_threaded:
            self.found(finding)

    def _record_blocks(self, *, awaits_answers: bool) -> None:
        """Judges the open undo blocks, and records them. Call right before work or a suspension is sent, so that the
        memos share its commit, and the journal never goes on without them."""
        self._judge_blocks()
        policy, is_threaded = self.policy, self._matcher.is_threaded
        is_behind = self._changes.is_inserted(self._progress.position + 1, is_marker=False)
        if self.ending is not None or is_behind or not policy.has_node:
            return
        for record in self._blocks.take_records(is_threaded=is_threaded):
            if awaits_answers:
                self._records.send(record, None, None, is_quiet=True)
            else:
                self._records.tell({**record, "is_quiet": True})

    def _due_jobs(self, agenda: Agenda | None, now: float, host: Host) -> list[Job]:
        """The jobs to start now. A worker that wants to stop leaves new steps to the next attempt."""
        due = self._work.due(agenda, now)
        if self._work.strays and self.phase <= Phase.CLOSING and self.awaits_stray():
            due = [job for job in due if job.call.undo_after is None]
        if not host.is_draining() or self.phase > Phase.CLOSING or self._journal.is_cancel_pending:
            return due
        brief = [job for job in due if job.call.key.kind != STEP or job.call.is_marker or job.call.is_withdrawn]
        self.is_withholding |= len(brief) < len(due)
        return brief

    def _judge(self, due: list[Job]) -> list[Job]:
        """Compares the code with its journal, and returns the jobs that may start although entries are unasked. Markers
        start first and alone, because the branch behind one may still ask for those entries."""
        markers = [job for job in due if job.call.is_marker]
        can_go_on = self.policy.has_digests and self._waits.roots and self.phase <= Phase.CLOSING
        if can_go_on and (self._changes.awaits_markers(job.call.key for job in markers) or self.is_withholding):
            return markers
        calls = [job.call for job in due if not job.call.is_marker]
        if self._changes.are_repeated_undos(calls):
            return due
        if calls and (divergence := self._changes.judge(calls, is_threaded=self._matcher.is_threaded)):
            finding, passed_by = divergence
            self._records.tell({"known_number": self._journal.known_number, "passed_by": passed_by})
            self.found(finding)
        return due

    def _end_dry_run(self, jobs: list[Job]) -> list[Job]:
        """Ends the attempt at new work. Returns the jobs if they are only markers."""
        unknown = [job.call.key.json() for job in jobs if not job.call.is_marker]
        if unknown and self.phase <= Phase.CLOSING:
            self.end("suspended", {"awaited": unknown})
        return [] if unknown else jobs

    def _send_published(self, job: Job | None = None) -> Update | None:
        """Sends the published values that have changed. Returns them instead if they can go with the record of ``job``,
        which is about to start, and nothing can overtake that."""
        if self.ending is not None or (update := self._take_update(is_last=False)) is None:
            return None
        if job is not None and self._work.records_at_start(job) and not self._matcher.is_threaded:
            return update
        self._records.send({}, None, update, is_quiet=True)
        return None

    def _take_update(self, *, is_last: bool) -> Update | None:
        if not self._published.is_used or self.policy.mode is Mode.DRY:
            return None
        position = self._progress.position if self.policy.has_digests else self._progress.seen_number
        is_behind = self._changes.is_inserted(position + 1, is_marker=True)
        return self._published.take(position, may_be_ignored=is_behind, is_last=is_last)

    # ---- waiting

    def _wait_in_place(self, now: float) -> Idle:
        """The verdict to wait without suspending, because work is under way, or the function awaits no journal call."""
        work, roots = self._work, self._waits.roots
        if self._published.is_used and roots:
            self._send_published()
        polls = bool(self._matcher.has_waits and (work.running or work.strays)) and any(map(_needs_news, roots))
        if not (polls or work.queue) or self.ending is not None:
            return _UNTIL_WOKEN
        return Idle(self.seconds_to_retry(now), polls)

    def _linger_or_suspend(self, now: float, host: Host) -> Verdict:
        """Waits for a moment and then suspends, when the function only awaits entries that others close."""
        if self.is_withholding:
            suspension, left = Suspension(), 0.0
        else:
            keys = list(self._work.queue)
            if any(map(self._journal.is_parked, keys)):  # any sibling's failure may end it
                keys += [key for key in self._waits.watched_keys() if key in self._journal.open]
            suspension = Suspension.of(self._waits, self._journal, keys)
            left = self.active_at + self._patience(suspension, host) - now
        if left <= 0 and (pause := self._put_off(Decision.SUSPEND, host)):
            left = pause.seconds or 0.0
        if left > 0:
            self._send_published()
            if self._has_requests:
                left = min(left, SIGNAL_LINGER_SECONDS)
            return Idle(min(left, self.seconds_to_retry(now) or left), polls=True)
        if self.ending is None and self.policy.mode is Mode.LOCAL:
            return Stuck(suspension.keys)
        self._suspend(suspension)
        return End()

    def _suspend(self, suspension: Suspension) -> None:
        if self._blocks.unsent and suspension.keys:
            self._record_blocks(awaits_answers=False)
        report = suspension.report(self._waits, self._progress, has_digests=self.policy.has_digests)
        if self.is_withholding and self._horizon == _TURN_OVER:
            report["seen_number"] -= 1  # a replay must end at the last result, because the next message may be older
        self.end("suspended", report)

    def _suspend_at(self, pause: Pause, now: float, host: Host) -> Keep | None:
        """Suspends an entity at once if it can be kept, because its next message then needs no replay."""
        if not self._waits_only_for(pause.wait):
            return None
        records = self._records_of_reply(pause)
        if len(records) < len(self._records.unanswered) or host.is_draining() or not host.can_keep():
            return None
        if pause.request is not None and records:  # the request wakes the function if the node refuses its reply
            suspension = Suspension([*map(self._signals.next, pause.names), pause.request])
        else:
            suspension = Suspension() if self.is_withholding else Suspension.of(self._waits, self._journal, ())
        self._suspend(suspension)
        self.last_records = records
        for send in records:
            self.actions.remove(send)
            self.answered(send, {}, now)  # can_resume checks that the node has it
        return Keep(pause.wait)

    def _waits_only_for(self, wait: Wait) -> bool:
        if self.phase is not Phase.RUNNING or wait not in self._waits.roots or len(self._waits.roots) > 1:
            return False
        has_work = self._work.running or self._work.queue or self._blocks.missing() or self.awaits_stray()
        return not (has_work or self._matcher.unasked or self._matcher.is_threaded or self._journal.has_cancel)

    def _records_of_reply(self, pause: Pause) -> list[Send]:
        """The unsent memos, state and reply of an entity, if the suspension can go with them; otherwise none.

        If the node refuses one, the entity is replayed. That replay must wait for the answers to learn of the refusal,
        so only a resumed entity gets any."""
        if pause.request is None or not self.is_resumed or not self.policy.is_guarded:
            return []
        if any(self._signals.next(name) in self._journal.closed for name in pause.names):
            return []
        records = [action for action in self.actions if type(action) is Send and action.id and "key" in action.record]
        return records if sum(send.call is not None for send in records) == _RECORDS_OF_REPLY else []

    def _patience(self, suspension: Suspension, host: Host) -> float:
        if self._journal.is_cancel_pending:
            return 0.0
        if self._matcher.is_threaded:  # another thread may be between two steps
            return LINGER_SECONDS
        if not (self.policy.mode is Mode.WORKER and self.policy.lingers):
            return 0.0
        seconds = suspension.patience(self._journal, self.active_at, has_requests=self._has_requests)
        return 0.0 if not seconds or host.is_full() or host.is_draining() else seconds

    # ---- news and cancels

    def _heed(self, closed: list[Key]) -> None:
        """Reacts to news in the journal's copy: a cancel, the newly ``closed`` entries, and entries that it lacks."""
        journal = self._journal
        if journal.has_cancel and journal.take_cancel():
            self._work.interrupt(spares_shields=True)
        for key in closed:
            self._waits.review(key)
        if journal.last_number > journal.known_number and self.phase <= Phase.CLOSING:
            self._records.catch_up()

    def _heed_refusal(self, send: Send, item: Mapping[str, Any], update: Update | None, now: float) -> None:
        advice = item["advice"]
        if self._work.refused(send.id, now, advice.get("message", "") if advice["action"] == FAIL_STEP else None):
            return
        if advice["action"] == STOP_ATTEMPT:
            self.end("stopped", {})
        else:
            what = f"the {send.call.key.kind} {send.call.key}" if send.call else "the journal"
            message = f"the node refused {what}: {item['status'].get('message', '')}"
            self.end("failed", {"message": message, "is_retryable": bool(advice.get("is_retryable"))})
            if update is not None:
                self._published.give_up()
        self.actions.append(WAKE)

    def _admit(self, what: str) -> None:
        """Raises CancelReached if unshielded code may start nothing more."""
        if self.phase >= Phase.CLOSING:
            raise CancelReached
        if self.has_met_final_cancel:
            self._refused_calls += 1
            if self._refused_calls == 1 and not self._progress.is_replaying:
                advice = "put cleanup inside ctx.shield()"
                self.actions.append(Warn(f"the task is canceled, so the {what} does not start; {advice}"))
            elif self._refused_calls >= _REFUSED_CALLS_MAX:
                self.end("canceled", {})
            raise CancelReached

    def _withdraw(self, call: Call) -> None:
        if call.is_withdrawn or call.number:
            return
        call.withdraw(self._progress.position)
        if call.is_signal:
            self._waits.note_withdrawn(call)
        self._work.withdraw(call)
        self.actions.append(WAKE)

    def _withdraw_timeout(self, call: Call) -> None:
        """Withdraws the timeout of a wait that has got its request. A loop would otherwise pile up open timeouts, which
        every later attempt would have to load."""
        if not call.is_withdrawn and (call.key in self._journal.open or self._work.is_recording(call)):
            call.withdraw(call.position)
            timeout = Call(call.key.kind, call.key.name)
            timeout.place(call.shield, call.position, call.seen_number)
            timeout.match(call.key.ordinal, "")
            self._withdraw(timeout)

    # ---- the end

    def _enter(self, phase: Phase) -> None:
        self.phase = max(self.phase, phase)
        if phase > Phase.CLOSING:
            self._progress.end_replay()

    def _take_over_loose_calls(self, closing: Closing) -> None:
        self._match_deferred()
        calls, self._loose = [call for call in self._loose if not call.number], []
        if not calls:
            return
        duties = closing.take_over(calls, self._waits.is_unawaited, self._journal.closed)
        if duties.members:
            self._waits.watch(duties, closing.agenda)

    def _warn_of_losses(self, *, has_failed: bool) -> None:
        """Warns if the function has returned without meeting the task's cancel, or has left signals to be dropped."""
        if self.is_canceled:
            self.actions.append(Warn(_MISSED_CANCEL))
        elif not has_failed and self.restart_report is None:
            self.actions.extend(map(Warn, self._signals.drop(has_restarted=self.generation > 0)))

    def _finish(self) -> End:
        if self._changes.has_lost_call and self._journal.is_cancel_pending:
            self.end("canceled", {})  # only the cancel has let the function skip that call
        elif self.restart_report is not None and not (self.policy.has_final_cancel and self.is_canceled):
            self.end("restarted", self.restart_report)
        return End()


def _needs_news(wait: Wait) -> bool:
    """Whether someone other than this worker may end the wait, so that the driver must poll the node."""
    return not isinstance(wait, Call) or wait.key.kind != STEP
