"""Sends the records of one attempt, and takes in what the node answers."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, NoReturn

from ..errors import HiveError
from ..files.renewal import renew_for_journal
from ..messages.entries import SIGNAL, Key
from ..reports.advice import FAIL_STEP, STOP_ATTEMPT
from ..reports.encoding import Report, name_of
from ..reports.failures import type_name
from .link import Item, answer_of, in_background, refusal_of
from .outside import GEVENT_TIMEOUT_TEXT, has_gevent_timeouts
from .published import Update
from .work import Work

if TYPE_CHECKING:
    from .journal import Journal

_POLL_PAUSE_SECONDS = 0.02


class Recorder:
    """Methods take the journal's lock unless they say otherwise."""

    def __init__(self, journal: Journal) -> None:
        self.misfit: Key | None = None
        """A signal that did not fit its type, until the function makes another call. Records must not mark it as taken,
        or the node could no longer reject it."""
        self.has_had_misfit = False
        self.name = name_of({"task_id": journal.context.task_id, "attempt": journal.context.attempt})
        self._journal = journal
        self._told_signals: dict[str, int] = {}
        self._loud_records = 0
        self._is_polling = self._was_interrupted = False

    def start(self, taken: Sequence[Work]) -> None:
        """Logs the warnings, and starts what :meth:`Journal.take_work` has returned. Needs the lock to be free."""
        try:
            self._journal.log_warnings()
            for work in taken:
                work.start()
        except BaseException as failure:
            self._raise_interruption(taken, failure)

    def _raise_interruption(self, works: Sequence[Work], failure: BaseException) -> NoReturn:
        """Ends the attempt after an exception, such as that of a gevent timeout, has interrupted the start or the
        record of busy work. Nobody knows then what the node has got, or whether the work will ever be released."""
        journal = self._journal
        with journal.lock:
            self._was_interrupted = True
            journal.running.difference_update(works)
            if journal.link.is_local:
                raise failure
            if journal.rules.is_strict and has_gevent_timeouts():
                journal.misuse(GEVENT_TIMEOUT_TEXT)
            message = f"{type_name(type(failure))} has interrupted a journal call"
            journal.end("failed", {"message": message, "is_retryable": True})
        raise journal.unwinding() from failure

    def is_quiet(self) -> bool:
        """Whether the attempt's end has no more work to wait for. Needs the lock."""
        return not (self._journal.running if self._was_interrupted else self._journal.busy)

    def note_misfit(self, signal: Key) -> None:
        """Sets :attr:`misfit`."""
        self.misfit, self.has_had_misfit = signal, True

    def send(self, work: Work, body: Mapping[str, Any], *, is_quiet: bool = False, blocks: bool = False) -> None:
        """Records the opening or the end of busy work. Raises TypeError, ValueError or RecursionError for what JSON
        cannot hold; the work stays busy then."""
        journal = self._journal
        is_quiet = is_quiet or self._loud_records > 0  # or a thousand answers would each list the others
        record = self._record_of(work, body)
        if is_quiet:
            record["is_quiet"] = True
        else:
            record["known_number"] = journal.ledger.known_number
        untold = None
        if journal.waits.signals_taken:
            with journal.lock:
                untold = self._untold_signals()
        update, work.update = work.update, None
        note = _note(untold) if untold else None
        report = self._report(record, note if update is None else self._with_update(note, update))
        if "value" in body.get("step", ()):
            renew_for_journal(journal.context, report)
        with journal.lock:
            self._loud_records += not is_quiet
            if untold:
                self._told_signals.update(untold)
        if not blocks:
            self._ask_soon(work, report, is_quiet, update)
            return
        try:
            item = journal.link.ask(report)
        except HiveError as failure:
            item = refusal_of(failure)
        except BaseException as failure:
            self._raise_interruption([work], failure)
        self._answered(work, item, is_quiet, update)

    def tell_published(self, work: Work | None = None) -> None:
        """Sends the published values that have changed. They go with the record of ``work``, which is about to start,
        if nothing can overtake that. The function must be at rest, and this needs the lock."""
        journal = self._journal
        if journal.ending is not None or (update := self._take_update(is_last=False)) is None:
            return
        if work is not None and work.records_at_start() and not journal.is_threaded:
            work.update = update
            return
        note = self._with_update(_note(untold) if (untold := self._untold_signals()) else None, update)
        journal.busy += 1
        self._ask_soon(None, self._report({"is_quiet": True}, note), is_quiet=True, update=update)

    def tell_passed_by(self, names: list[str]) -> None:
        """Has the node emit ``task.diverged``."""
        record = {"known_number": self._journal.ledger.known_number, "passed_by": names}
        self._journal.link.ask_soon(self._report(record))

    def prepare_parking(self) -> None:
        """The node fails a run that has recorded nothing, instead of parking it. An entity would then give up its key,
        and later messages would overtake those that it has received."""
        if self._journal.has_requests and not self._journal.has_begun_work:
            self._journal.link.ask_soon(self._report({"is_quiet": True}))

    def last_note(self, failed_number: int, rejected: Key | None, *, publishes: bool) -> Mapping[str, Any] | None:
        """The JournalNote for the attempt's last report, if there is anything to note."""
        journal = self._journal
        with journal.lock:
            taken = journal.waits.signals_kept()
            # Any note tells the node that steps may have used their keys.
            may_have_used_keys = journal.rules.has_digests and journal.has_begun_work
            note = _note(taken, failed_number) if taken or failed_number or may_have_used_keys else None
            if rejected is not None and journal.rules.has_level:
                note = {**_note(taken, failed_number), "rejected_signal": rejected.json()}
            if journal.unasked and journal.ending is not None and journal.ending[0] == "parked":
                publishes = False  # code that has left the recorded path has wrong values
            update = self._take_update(is_last=True) if publishes else None
            return note if update is None else self._with_update(note, update)

    def catch_up(self) -> None:
        """Asks for the entries that the answers have left out, if there are any. Needs the lock."""
        journal = self._journal
        if journal.ledger.last_number > journal.ledger.known_number and not self._loud_records and self._is_wanted():
            journal.busy += 1
            self._loud_records += 1
            self._ask_soon(None, self._report({"known_number": journal.ledger.known_number}), is_quiet=False)

    def poll(self) -> None:
        """Watches for entries that others close, while the function waits. Needs the lock."""
        if not self._is_polling and not self._journal.link.is_local:
            self._is_polling = True
            in_background("hive-journal", self._poll_while_waiting)

    def _take_update(self, *, is_last: bool) -> Update | None:
        journal = self._journal
        if not journal.published.is_used or journal.is_dry:
            return None
        position = journal.progress.position if journal.rules.has_digests else journal.progress.seen_number
        is_behind = journal.changes.is_inserted(position + 1, is_marker=True)
        return journal.published.take(position, may_be_ignored=is_behind, is_last=is_last)

    def _with_update(self, note: Mapping[str, Any] | None, update: Update) -> Mapping[str, Any]:
        """Adds an update to a note, and sends ahead what does not fit."""
        *removals, last = update.notes()
        for removal in removals:
            self._journal.link.ask_soon(self._report({"is_quiet": True}, removal))
        return {**(note or {}), **last}

    def _record_of(self, work: Work, body: Mapping[str, Any]) -> dict[str, Any]:
        call = work.call
        record = {**body, "key": call.wait.key.json(), "seen_number": call.seen_number}
        if call.shield is not None:
            record["is_shielded"] = True
        if self._journal.rules.has_digests:
            record["position"] = call.position
            if call.digest and call.records_digest:
                record["digest"] = call.digest
            if call.is_marker:
                record["is_marker"] = True
            if work.is_inserted:
                record["is_inserted"] = True
        return record

    def _untold_signals(self) -> dict[str, int]:
        taken = self._journal.waits.signals_kept()
        hidden = None if self.misfit is None else self.misfit.name
        return {
            name: count for name, count in taken.items() if self._told_signals.get(name) != count and name != hidden
        }

    def _report(self, record: Mapping[str, Any], note: Mapping[str, Any] | None = None) -> bytes:
        report = Report("record", record)
        report.journal = note
        report.source_hash = self._journal.context._source_hash()
        return report.encode(self.name)

    def _ask_soon(self, work: Work | None, report: bytes, is_quiet: bool, update: Update | None = None) -> None:
        asked = self._journal.link.ask_soon(report)
        asked.add_done_callback(lambda done: self._answered(work, answer_of(done), is_quiet, update))

    def _answered(self, work: Work | None, item: Item, is_quiet: bool, update: Update | None) -> None:
        journal = self._journal
        if "status" not in item:
            with journal.lock:
                self._loud_records -= not is_quiet
                if update is not None:
                    journal.published.confirm(update)
                journal.heed(journal.ledger.add_answer(item.get("journal", {}), is_quiet=is_quiet), wakes=False)
                if work is None or not work.go_on():
                    journal.release(work)
                elif journal.ledger.last_number > journal.ledger.known_number:
                    self.catch_up()
            return
        with journal.lock:
            self._loud_records -= not is_quiet
            self._told_signals.clear()  # the node has ignored the record's note too
        advice = item["advice"]
        if work and advice["action"] == FAIL_STEP and (instead := work.after_refusal(advice.get("message", ""))):
            self.send(work, instead)
            return
        if advice["action"] == STOP_ATTEMPT:
            journal.stop()
        else:
            what = f"the {work.key.kind} {work.key}" if work else "the journal"
            message = f"the node refused {what}: {item['status'].get('message', '')}"
            with journal.lock:
                journal.end("failed", {"message": message, "is_retryable": bool(advice.get("is_retryable"))})
                if update is not None:
                    journal.published.give_up()
        journal.release(None)

    def _is_wanted(self) -> bool:
        """Whether the function can still receive results."""
        return self._journal.ending is None and not self._journal.is_finishing

    def _poll_while_waiting(self) -> None:
        journal = self._journal
        while True:
            try:
                page = journal.link.read({"after": journal.ledger.known_number, "wait_ms": 1000, "only_closed": True})
            except HiveError:  # the suspension, or the next record, finds out what is wrong
                page = {}
            with journal.lock:
                closed = journal.ledger.add_page(page)
                is_polling = self._is_polling = self._is_wanted() and not closed and bool(journal.roots)
                journal.heed(closed)
            if not is_polling:
                return
            if not page.get("entries"):  # otherwise it has only seen this attempt's own record
                time.sleep(_POLL_PAUSE_SECONDS)


def _note(taken: Mapping[str, int], failed_number: int = 0) -> Mapping[str, Any]:
    """A JournalNote, from the number of signals that the function has taken of each name."""
    keys = [Key(SIGNAL, name, count).json() for name, count in taken.items()]
    return {"taken_signals": keys, "failed_number": failed_number}
