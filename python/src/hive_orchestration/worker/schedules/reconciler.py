"""Brings the node's schedules in line with a worker's declarations.

Every update is conditional on what was read, so any number of workers can do this at once. Two versions of the code run
side by side during a deployment. The newer declaration replaces the older one at once, and the older one returns only
when no running worker has the newer. So an old worker that restarts undoes nothing, and a rollback still takes effect.

A schedule that has left the code gets an automatic pause, which the node keeps apart from an operator's.
"""

import logging
import shlex
import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Any

from ...client import Client
from ...client.schedule_calls import set_schedule_request
from ...errors import (
    AlreadyExistsError,
    FailedPreconditionError,
    InvalidArgumentError,
    NotFoundError,
    PermissionDeniedError,
)
from ...messages.answers import Schedule
from ...messages.exchange import change, get, in_path
from .declarations import ANNOTATION, APPLY_SET, Declaration, Mark, workers_by_digest

_log = logging.getLogger("hive_orchestration.worker")

_INCIDENTAL = ("apply_set", "type_module", "trace_parent", "trace_state", ANNOTATION)  # can change without an edit


class Reconciler:
    """Remembers what one run of a worker has stored and logged. Its methods raise the client's errors."""

    def __init__(self, client: Client, is_removed: Callable[[Mark], bool], may_pause: Callable[[Mark], bool]) -> None:
        self._client = client
        self._is_removed = is_removed
        self._may_pause = may_pause
        self._settled: set[str] = set()  # the schedules that have matched the code at some time
        self._logged: dict[str, str] = {}  # the last problem of each schedule
        self._removed: list[Mark] | None = None  # still watched; None until the schedules have been listed
        self._running: dict[str, str] | None = None

    def may(self, operation: str) -> bool:
        """Whether the token has this right. Unlike a refused request, asking leaves no denial in the node's log."""
        return self._client.ask(get("/whoami"), lambda answer: operation in answer["operations"])

    def find_stranded(self, declarations: Sequence[Declaration]) -> list[str]:
        """The names of the declarations that lie in the token's scope, while their stored schedules do not."""
        if not declarations or not self._client.ask(get("/whoami"), _may_set_within_scope):
            return []
        names = []
        for declaration in declarations:
            try:
                self._read(declaration.mark.name)
            except PermissionDeniedError:
                trial = change("POST", "/schedules", {"spec": declaration.spec, "is_dry_run": True}, is_repeatable=True)
                with suppress(PermissionDeniedError):  # a worker with another token looks after it
                    self._client.ask(trial, dict)
                    names.append(declaration.mark.name)
        return names

    def begin_round(self) -> None:
        """Forgets which workers run."""
        self._running = None

    def as_stored(self, declaration: Declaration) -> Declaration:
        """A function that has moved into an app keeps its schedule, because a second one would double its runs."""
        if not declaration.earlier_name:
            return declaration
        with suppress(PermissionDeniedError):  # a schedule outside the token's scope is another application's
            if self._read(declaration.mark.name) is None and (earlier := self._read(declaration.earlier_name)):
                return declaration.continuing(Mark.of(earlier.spec))
        return declaration

    def reconcile(self, declaration: Declaration) -> None:
        """Creates or updates one schedule, or logs why not. Call it again later, in case another write came first."""
        name = declaration.mark.name
        try:
            self._reconcile(declaration)
        except AlreadyExistsError, NotFoundError:
            return
        except (InvalidArgumentError, FailedPreconditionError, PermissionDeniedError) as refusal:
            if isinstance(refusal, PermissionDeniedError) and not self.may("SetSchedule"):
                raise  # otherwise only this schedule lies outside the token's scope
            if refusal.field != "expected_revision":
                details = f"{refusal}; it is declared by {declaration.mark.origin}"
                if isinstance(refusal, PermissionDeniedError):
                    details += "; the submitter token must cover its type and queue, and after a move also the old ones"
                self._log_once(logging.ERROR, "the node refuses a declared schedule", name, details)

    def retire_removed(self, declarations: Sequence[Declaration], switched_off: Sequence[str]) -> bool:
        """Pauses schedules that have left the code, or warns of them. Returns whether some need another look later."""
        if self._removed is None:
            names = {one.mark.name for one in declarations}
            marks = (Mark.of(one.spec) for one in self._client.list_schedules(limit=sys.maxsize))
            for name in switched_off:
                self._warn_if_outside_scope(name)
            self._removed = [mark for mark in marks if mark and mark.name not in names and self._is_removed(mark)]
        self._removed = [mark for mark in self._removed if self._retire(mark.name)]
        return bool(self._removed)

    def _warn_if_outside_scope(self, name: str) -> None:
        """The list leaves out such a schedule."""
        try:
            with suppress(InvalidArgumentError):  # not every task type is a valid name
                self._read(name)
        except PermissionDeniedError:
            details = f"the token's scope lacks it; if it is yours, run: hivectl schedule delete {shlex.quote(name)}"
            self._log_once(logging.WARNING, "a switched-off schedule may still be active", name, details)

    def _retire(self, name: str) -> bool:
        """Returns whether to look again, because an old worker may resume the schedule."""
        stored = self._read(name)
        if stored is None or (mark := Mark.of(stored.spec)) is None or not self._is_removed(mark):
            return False
        may_pause = self._may_pause(mark)
        if (may_pause and stored.is_paused) or self._worker_with(mark):
            return True
        command = f"hivectl schedule delete {shlex.quote(name)}"
        may_pause = may_pause and self.may("PauseSchedule")
        paused = self._switch(name, "pause", message="no running worker declares it") if may_pause else None
        if paused is None:
            details = f"{mark.origin} declared it, and it stays until you run: {command}"
            self._log_once(logging.WARNING, "a declared schedule is no longer in the code", name, details)
        elif paused.is_paused_automatically:
            details = f"{mark.origin} no longer declares it; to remove it, run: {command}"
            _log.warning("a declared schedule was paused name=%s: %s", name, details)
        return may_pause

    def _reconcile(self, declaration: Declaration) -> None:
        name = declaration.mark.name
        stored = self._read(name)
        if stored is None and name in self._settled:  # it may have been deleted ahead of a deployment that drops it
            details = "the next worker that starts with this declaration creates it again"
            self._log_once(logging.WARNING, "a declared schedule was deleted", name, details)
        elif stored is None:
            self._store(declaration, [declaration.mark.digest], None)
            _log.info("a declared schedule was created name=%s", name)
        elif (mark := Mark.of(stored.spec)) is None:
            details = 'one of this name was made by hand; delete that, or choose a name with schedule={"name": ...}'
            self._settled.discard(name)
            self._log_once(logging.WARNING, "a declared schedule is not applied", name, details)
        elif mark.digest != declaration.mark.digest:
            self._replace(declaration, stored, mark)
        elif name not in self._settled:
            self._restore(declaration, stored, mark)
        else:
            self._resume(stored)

    def _replace(self, declaration: Declaration, stored: Schedule, other: Mark) -> None:
        own = declaration.mark
        history = other.history_with(own.digest, is_newest=own.name not in self._settled)
        is_same_code = own.origin == other.origin and other.app in (own.app, "")
        is_newer = is_same_code and other.digest in history[: history.index(own.digest)]
        advice = 'if that is another function, give each its own name with schedule={"name": ...}'
        worker = "" if is_newer else self._worker_with(other)
        if worker:
            if is_same_code:
                advice = f"this is expected during a deployment or a rollback; {advice}"
            details = f"{worker} still runs with another declaration, from {other.origin}; {advice}"
            self._log_once(logging.WARNING, "a declared schedule is not in effect", own.name, details)
            return
        self._store(declaration, history, stored)
        if is_same_code or (own.app and (other.app, other.task_type) == (own.app, own.task_type)):  # or it has moved
            _log.info("a declared schedule was updated name=%s", own.name)
        else:
            _log.warning("a declared schedule was taken over name=%s: from %s; %s", own.name, other.origin, advice)

    def _restore(self, declaration: Declaration, stored: Schedule, mark: Mark) -> None:
        """The node changes nothing if the schedule is still as declared."""
        if self._store(declaration, mark.history, stored).revision != stored.revision:
            restored = self._read(mark.name)
            if restored is not None and _essentials(restored.spec) != _essentials(stored.spec):
                _log.warning("a declared schedule had been edited, and follows the code again name=%s", mark.name)
        if stored.is_paused and not stored.is_paused_automatically:
            _log.info("a declared schedule stays paused name=%s", mark.name)

    def _resume(self, stored: Schedule) -> None:
        """Ends a pause that a worker has made, and leaves an operator's alone."""
        resumed = self._switch(stored.name, "resume") if stored.is_paused_automatically else None
        if resumed is not None and not resumed.is_paused:
            _log.info("a declared schedule was resumed name=%s", stored.name)

    def _switch(self, name: str, action: str, **fields: str) -> Schedule | None:
        """Begins or ends an automatic pause. None if the schedule is gone."""
        path = f"/schedules/{in_path(name, 'name')}/{action}"
        request = change("POST", path, {**fields, "is_automatic": True}, is_repeatable=True)
        with suppress(NotFoundError):
            return self._client.ask(request, Schedule.of)
        return None

    def _store(self, declaration: Declaration, history: Sequence[str], stored: Schedule | None) -> Schedule:
        spec = {**declaration.marked_spec(history), "apply_set": APPLY_SET}
        revision = "" if stored is None else stored.revision
        request = set_schedule_request(spec, is_new=stored is None, expected_revision=revision)
        schedule = self._client.ask(request, Schedule.of)
        self._settled.add(schedule.name)
        self._logged.pop(schedule.name, None)
        self._resume(schedule)
        return schedule

    def _read(self, name: str) -> Schedule | None:
        with suppress(NotFoundError):
            return self._client.get_schedule(name, next_count=0)
        return None

    def _worker_with(self, mark: Mark) -> str:
        """A running worker with this declaration as the log names it, or "". A list from before the schedule was
        read can lack the worker that wrote it, so only a hit is taken from there."""
        if self._running is None or mark.digest not in self._running:
            if not self.may("ListWorkers"):
                return self._unlisted_worker_with(mark)
            self._running = workers_by_digest(self._client.get_active_workers())
        return f"the worker {self._running[mark.digest]}" if mark.digest in self._running else ""

    def _unlisted_worker_with(self, mark: Mark) -> str:
        """As :meth:`_worker_with`, for a token with a scope, which learns no worker's name."""
        request = get(f"/schedules/{in_path(mark.name, 'name')}", {"declaration": mark.digest})
        try:
            return self._client.ask(request, lambda answer: "a worker" if answer["is_declared"] else "")
        except NotFoundError:
            return ""

    def _log_once(self, level: int, problem: str, name: str, details: str) -> None:
        if self._logged.get(name) != problem:
            self._logged[name] = problem
            _log.log(level, "%s name=%s: %s", problem, name, details)


def _may_set_within_scope(identity: Mapping[str, Any]) -> bool:
    return "queues" in identity and "SetSchedule" in identity["operations"]


def _essentials(spec: Mapping[str, Any]) -> dict[str, Any]:
    return {
        key: _essentials(value) if key in ("task", "annotations") else value
        for key, value in spec.items()
        if key not in _INCIDENTAL
    }
