"""The work that calls need, from the queue to the node's answer.

A job is queued, and then sends one record. The job of a step may first open its entry, then runs, and then sends its
outcome. It is queued again if the entry stays open for another try.
"""

from collections import deque
from collections.abc import Mapping
from typing import Any

from ...messages.entries import ASK, CALL, CANCELED, COMPLETED, FAILED, STEP, Key
from .calls import Call
from .changes import Changes
from .journal_copy import JournalCopy
from .policy import Owner
from .protocol import Action, RunStep, StopStep
from .published import Update
from .records import Records
from .waits import Agenda

RUN: Mapping[str, Any] = {"step": "run"}
"""The body of a step whose function the driver runs."""
MARK: Mapping[str, Any] = {"step": "mark"}
"""The body of a marker. Its value is decided when the job starts."""
_WAIT_SECONDS_MAX = 86_400.0  # a step that waits for an operator is due later than a timer can be set
_OPEN: Mapping[str, Any] = {"open": {}}
_WITHDRAW: Mapping[str, Any] = {"withdraw": {}}
_OUTCOME_UNKNOWN: Mapping[str, Any] = {
    "error": {"type": "OutcomeUnknown"},
    "message": (
        "OutcomeUnknown: an earlier attempt began this step, which has only one try, and did not record its end; if it"
        " had its effect, record that with hivectl task resolve --result, and retry the task only if it had none"
    ),
}


class Job:
    """One record about a call, or one try of a step."""

    is_inserted = False
    sent: Mapping[str, Any] | None = None
    """The body of its latest record."""
    began_at = 0.0
    is_interrupted = False
    was_refused = False

    def __init__(self, call: Call, body: Mapping[str, Any], agenda: Agenda | None, *, is_quiet: bool) -> None:
        self.call = call
        self.body = body
        self.agenda = agenda
        """The agenda at whose rest it starts; None: any."""
        self.is_quiet = is_quiet


class Work:
    """The jobs of one attempt. The machine decides when they start."""

    def __init__(self, owner: Owner, journal: JournalCopy, changes: Changes, records: Records, actions: deque[Action]):
        self.queue: dict[Key, Job] = {}
        self.running: dict[Call, Job] = {}
        self.strays: list[Call] = []
        """The step of each try in an undo block that was recorded as timed out, but still runs."""
        self.new_markers: list[Job] = []
        """The queued or unanswered markers that may be false."""
        self._has_started = False
        self._owner = owner
        self._journal = journal
        self._changes = changes
        self._records = records
        self._actions = actions
        self._deferred: dict[Call, Job] = {}
        self._recording: dict[int, Job] = {}  # by the id of the Send

    @property
    def is_busy(self) -> bool:
        """Whether a step is running, or a record is unanswered."""
        return bool(self._records.unanswered or self.running)

    @property
    def will_reset_failures(self) -> bool:
        """Whether work is under way whose record resets the task's count of failures."""
        if not self._owner.policy.has_node or self._journal.has_cancel:
            return False
        return (self.is_busy and self._has_started) or not all(map(self._is_obsolete, self.queue.values()))

    def awaits_stray(self, step: Call | None = None) -> bool:
        """Whether a stray try, of ``step`` or of any, could overtake an undo. Once a later try has completed, it can
        only repeat that effect."""
        ends = (self._journal.closed.get(call.key) for call in self.strays if step in (None, call))
        return any(entry is None or entry.outcome != COMPLETED for entry in ends)

    # ---- the queue

    def add(self, job: Job) -> None:
        """Queues a job, unless its entry needs none."""
        call = job.call
        if call.is_deferred:
            self._deferred[call] = job
        elif not self._journal.is_recorded(call.key):
            self.queue[call.key] = job
            if call.is_marker and self._owner.policy.has_digests:
                self.new_markers.append(job)

    def note_matched(self, call: Call) -> None:
        """Queues the job or the withdrawal of a deferred call, which now has its key."""
        if (job := self._deferred.pop(call, None)) is not None:
            self.add(job)
        if call.is_withdrawn:
            self.withdraw(call)

    def withdraw(self, call: Call) -> None:
        """Stops a canceled call's running try, or queues the record that withdraws it. A step that is not running needs
        neither: it is withdrawn when it would start."""
        key = call.key
        if call in self.running:
            self._actions.append(StopStep(call, is_withdrawal=True))
        elif key.kind != STEP and not call.is_deferred and key not in self._journal.closed:
            entry = self._journal.open.get(key)
            if entry is None or not entry.fields.get("is_withdrawing"):
                self.queue[key] = Job(call, _WITHDRAW, None, is_quiet=True)

    def give_up(self, call: Call) -> None:
        """Ends the tries of a call if it is parked, and no try is under way here. A step fails with its last error. A
        child or an ask is withdrawn, and the function gets that as a failure."""
        key, journal = call.key, self._journal
        if call.is_given_up or call.is_withdrawn or not journal.is_parked(key):
            return
        if key.kind == CALL or key in self.queue:
            call.is_given_up = True
            journal.due.pop(key, None)
            error = {name: value for name, value in journal.open[key].fields.items() if name in ("message", "error")}
            failure = {"step": {**error, "outcome": FAILED, "try_number": journal.next_try(key)}}
            self.queue[key] = Job(call, failure if key.kind == STEP else _WITHDRAW, None, is_quiet=False)

    def due(self, agenda: Agenda | None, now: float) -> list[Job]:
        """The jobs that could start now. A cancel does not wait for a step's backoff."""
        journal, due = self._journal, []
        for key, job in list(self.queue.items()):
            call = job.call
            if self._is_obsolete(job):
                del self.queue[key]
            elif job.agenda in (None, agenda) and (
                journal.due.get(key, now) <= now or call.is_withdrawn or (journal.is_cancel_pending and not call.shield)
            ):
                due.append(job)
        return due

    def _is_obsolete(self, job: Job) -> bool:
        """Whether the call has ended without the job, as when a signal makes its timeout needless."""
        return job.call.number > 0 or self._journal.has_closed(job.call.key)

    def is_recording(self, call: Call) -> bool:
        """Whether a record about the call is on its way."""
        return any(job.call is call for job in self._recording.values())

    def has_shared_retries(self) -> bool:
        """Whether an open step is queued that any agenda may start."""
        return any(
            job.agenda is None and job.body is RUN and key in self._journal.open for key, job in self.queue.items()
        )

    def seconds_to_retry(self, now: float) -> float | None:
        """How long until the next queued step is due; None if no step has to wait."""
        due = self._journal.due
        waits = (min(due[key] - now, _WAIT_SECONDS_MAX) for key in self.queue if due.get(key, now) > now)
        return min(waits, default=None)

    def false_markers(self, agenda: Agenda | None) -> list[Job]:
        """The new markers that are false and have not closed. Nothing on their agenda may overtake them."""
        unclosed = (job for job in self.new_markers if job.call.key not in self._journal.closed)
        self.new_markers = [
            job for job in unclosed if job.is_inserted or self._changes.is_inserted(job.call.position, is_marker=True)
        ]
        return [job for job in self.new_markers if job.agenda is agenda]

    def forget_markers(self) -> None:
        """Stops false markers from holding back other work. Call when no later turn could start that work."""
        self.new_markers = []

    # ---- starting

    def records_at_start(self, job: Job) -> bool:
        """Whether the job begins by sending a record. With a node, a step does, so that changed code cannot
        overlook a lost one, and so that the node knows of its shield before a cancel comes."""
        return job.body is not RUN or (self._owner.policy.has_node and job.call.key not in self._journal.open)

    def start(self, job: Job, now: float, update: Update | None) -> None:
        """Starts a queued job: sends its record, or begins its try. ``update`` goes with its first record."""
        call, body = job.call, job.body
        del self.queue[call.key]
        self._has_started = True
        job.is_inserted = self._changes.is_inserted(call.position, is_marker=call.is_marker)
        if body is RUN:
            self._begin_try(job, now, update)
            return
        if body is MARK:
            body = {"step": {"outcome": COMPLETED, "value": self._changes.answer(call, is_inserted=job.is_inserted)}}
        elif call.is_withdrawn:
            body = _WITHDRAW
        elif call.child is not None:
            body = {"send": {**body["send"], "call": call.child.key.json()}}
        elif "deliver" in body and call.key.kind == ASK and self._journal.is_parked(call.key):  # also after a rollback
            body = {"deliver": {**body["deliver"], "is_persistent": True}}
        self._send(job, body, update)

    def _begin_try(self, job: Job, now: float, update: Update | None = None) -> None:
        call, job.began_at = job.call, now
        if call.is_withdrawn or (self._journal.has_cancel and self._is_reached_by_cancel(call)):
            self._send(job, self._end_of_try(job, CANCELED, now), update)
        elif self.records_at_start(job):
            self._send(job, _OPEN, update)
        elif job.sent is not _OPEN and call.key in self._journal.open and call.tries_max == 1:  # it may have run
            self._fail(job, _OUTCOME_UNKNOWN, now)
        else:
            self.running[call] = job
            self._actions.append(RunStep(call, self._journal.next_try(call.key)))

    def _is_reached_by_cancel(self, call: Call) -> bool:
        """Whether the task's cancel keeps this step from running. It spares shielded steps. Unless the cancel is final,
        it also spares cleanup: the steps that the function has called after it met the cancel."""
        if call.shield:
            return False
        is_cleanup = call.seen_number >= self._journal.first_canceled_number and not self._owner.policy.has_final_cancel
        return self._journal.is_cancel_pending or not is_cleanup

    # ---- ending

    def interrupt(self, *, spares_shields: bool) -> None:
        """Asks the running steps to stop, each only once."""
        for call, job in self.running.items():
            if not job.is_interrupted and not (spares_shields and call.shield):
                job.is_interrupted = True
                self._actions.append(StopStep(call, is_withdrawal=False))

    def record_try(self, call: Call, outcome: str, details: bytes, now: float) -> None:
        """Sends the outcome of a try that has ended."""
        job = self.running.pop(call)
        self._send(job, self._end_of_try(job, outcome, now), None, details)

    def add_stray(self, call: Call) -> None:
        """Notes that the running try will outlive its record. It may keep its thread, so any agenda starts the next."""
        self.strays.append(call)
        self.running[call].agenda = None

    def drop_try(self, call: Call) -> None:
        """Forgets a try that has ended, without a record, so that the next attempt repeats it."""
        del self.running[call]

    def accepted(self, send_id: int, now: float, *, may_run: bool) -> bool:
        """Continues a job after the node has accepted its record: begins the step that it has opened, or queues the
        next try. Returns whether an opened step has gone on. The journal's copy must have the answer already."""
        job = self._recording.pop(send_id, None)
        if job is None or self._journal.has_closed(job.call.key):
            return False
        if job.sent is _OPEN and may_run:
            self._begin_try(job, now)
            return True
        if self._journal.needs_try(job.call.key):
            self.queue[job.call.key] = Job(job.call, job.body, job.agenda, is_quiet=job.is_quiet)
        return False

    def refused(self, send_id: int, now: float, failure: str | None) -> bool:
        """Handles a refused record: a step records the message ``failure`` instead, once. Returns whether it does."""
        job = self._recording.pop(send_id, None)
        if job is None or failure is None or job.body is not RUN or job.was_refused:
            return False
        job.was_refused = True
        self._fail(job, {"message": failure}, now)
        return True

    def _fail(self, job: Job, fields: Mapping[str, Any], now: float) -> None:
        step = self._end_of_try(job, FAILED, now)["step"]
        self._send(job, {"step": {**step, **fields, "is_retryable": False}}, None)

    def _end_of_try(self, job: Job, outcome: str, now: float) -> Mapping[str, Any]:
        if outcome == CANCELED and job.call.is_withdrawn:
            return _WITHDRAW
        ran_ms = int((now - job.began_at) * 1000)
        return {"step": {"outcome": outcome, "try_number": self._journal.next_try(job.call.key), "ran_ms": ran_ms}}

    def _send(self, job: Job, body: Mapping[str, Any], update: Update | None, details: bytes = b"") -> None:
        call, job.sent = job.call, body
        record = {**body, "key": call.key.json(), "seen_number": call.seen_number}
        if call.shield:
            record["is_shielded"] = True
        if call.undo_after is not None:
            record["undo"] = {"after_number": call.undo_after}
        if self._owner.policy.has_digests:
            record["position"] = call.position
            if call.digest:
                record["digest"] = call.digest
            if call.is_marker:
                record["is_marker"] = True
            if job.is_inserted:
                record["is_inserted"] = True
        is_quiet = job.is_quiet or body is _OPEN
        self._recording[self._records.send(record, call, update, is_quiet=is_quiet, details=details)] = job
