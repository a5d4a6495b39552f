"""Workflows from outside: read a journal, signal, approve and rerun."""

import dataclasses
from collections.abc import Mapping
from typing import Any

from ..context.creates import check_create, check_send
from ..errors import DeadlineExceededError, FailedPreconditionError, InvalidArgumentError
from ..messages.answers import Task
from ..messages.durations import Duration, seconds_of
from ..messages.entries import APPROVAL, Key, SavedJournal, check_name, page_request, with_later_pages
from ..messages.exchange import Steps, change, get, in_path, milliseconds, once, text_of, texts_of
from ..messages.node_warnings import log_warnings
from ..messages.records import Id, Items, Record
from ..messages.specs import unique_key as new_key
from ..messages.states import FINAL_STATES
from ..transport.calls import Calls
from ..values.codec import encode_by_class
from .waiting import Deadline

NO_RESULT: Any = object()
"""The default of ``result``, for which None is a value."""

_WAIT_MS_MAX = 1000  # the node's limit for a journal
_ENTRY_DEFAULTS = {
    "outcome": "",
    "value": None,
    "digest": "",
    "is_marker": False,
    "is_shielded": False,
    "is_rejected": False,
}


class JournalCalls(Calls):
    """The part of :class:`Client` that deals with workflows."""

    def get_journal(self, task_id: str) -> Items[Record]:
        """A task's journal: closed entries in order, then open ones. Each has the fields of the HTTP API, and always
        ``kind``, ``name`` (such as ``plan#2``), ``outcome`` (empty while it is open), ``value``, ``digest``,
        ``is_marker``, ``is_shielded`` and ``is_rejected``."""
        in_path(task_id, "task_id")
        return self.run(journal_of(task_id))

    def wait_until_asked(self, task_id: str, name: str | None = None, timeout: Duration | None = None) -> Record:
        """Waits until a workflow has an open approval or is suspended for a signal, and returns that entry.
        With a ``name``, only an approval or signal of that name counts. An approval has a ``prompt``, and an ``id``
        with which :meth:`approve_task` answers exactly this question.

        Raises FailedPreconditionError if the task ends first, and DeadlineExceededError after ``timeout`` seconds."""
        in_path(task_id, "task_id")
        if name is not None:
            check_name(name)
        if timeout is not None:
            milliseconds(timeout, "timeout")
        return self.run(_question_of(task_id, name or "", seconds_of(timeout)))

    def signal_task(
        self, task_id: str | None, name: str, value: Any = None, *, unique_key: str = "", idempotency_key: str = ""
    ) -> Record:
        """Sends a signal to a task, or with ``task_id=None`` to the holder of ``unique_key``. The signal is kept until
        the function asks for it. Returns ``task_id``, ``count``, ``is_replay`` and ``warning``, which is also logged,
        and says that the idempotency key was first sent with another value.

        Raises FailedPreconditionError if the task has ended."""
        check_name(name)
        check_send(f"the signal {name!r}", idempotency_key)
        with self._with_files():
            body = {"value": plain_value(value, "value"), "idempotency_key": idempotency_key or new_key()}
        if task_id is None:
            path = "/signals"
            body.update(name=name, unique_key=text_of(unique_key, "unique_key"))
        else:
            path = f"/tasks/{in_path(task_id, 'task_id')}/signals/{in_path(name, 'name')}"
        return self.ask(change("POST", path, body, is_repeatable=True), signaled)

    def approve_task(
        self,
        task_id: str,
        name: str = "",
        *,
        reject: bool = False,
        data: Any = None,
        message: str = "",
        answered_as: str = "",
    ) -> Record:
        """Answers the open approval ``name``, or the task's only one. Returns its ``name`` and the task's ``state``.

        ``name`` should be a question's ``id``. Once the task has asked twice, a bare name could be meant for the
        earlier question. That logs a warning, and an app's workflow refuses it.

        Raises FailedPreconditionError if it is not open: an answer cannot come early, late or twice."""
        if name is not None and not isinstance(name, str):  # False would count as no name, and approve
            advice = "to reject, pass reject=True"
            raise InvalidArgumentError(f"must be a string, got {name!r}", field="name", next_step=advice)
        body = {"is_rejected": reject, **texts_of(name=name, message=message, answered_as=answered_as)}
        if data is not None:
            with self._with_files():
                body["data"] = plain_value(data, "data")
        return self.ask(
            change("POST", f"/tasks/{in_path(task_id, 'task_id')}/approve", body),
            lambda answer: _answered(task_id, answer),
        )

    def resolve_step(self, task_id: str, step: str, *, result: Any = NO_RESULT, fail: str = "") -> Record:
        """Sets the outcome of a step that has failed or keeps trying, and continues its workflow, entity or plan.
        ``step`` is a name such as ``pay`` or ``pay#2``. Pass either the ``result`` that completes it, or as ``fail``
        the message with which it fails. Returns the ``step``, the task's ``state``, and a ``warning``, which is also
        logged, and says why the run has not continued.

        Raises FailedPreconditionError while a try may be running, and once later work depends on the old outcome.

        A name without a count means the only step of that name that is open, failed, cut off or resolved. A run
        gives up its worker when it only waits, or when you drain that worker; a hold of its type keeps other workers
        from taking it. A run that has completed or was rerun is refused.

        With ``fail``, the function gets StepFailed with the ``error_type`` ``Resolved``. You can resolve a step again
        until the function has recorded later work."""
        if isinstance(result, (bytes, bytearray)):  # the step would get their base64 text
            raise InvalidArgumentError("must be JSON, got bytes", field="result", next_step="pass them as UTF-8 text")
        body: dict[str, Any] = texts_of(step=step, fail=fail)
        if result is not NO_RESULT:
            with self._with_files():
                body["result"] = plain_value(result, "result")
        return self.ask(
            change("POST", f"/tasks/{in_path(task_id, 'task_id')}/resolve", body),
            lambda answer: _resolved(task_id, answer),
        )

    def rerun_task(
        self,
        task_id: str,
        start_at: str = "",
        *,
        keep_approvals: bool = False,
        dry_run: bool = False,
        idempotency_key: str = "",
    ) -> Record:
        """Creates a new task with the entries that a finished one closed before ``start_at``, such as ``plan#3``.
        Returns its ``task_id``, ``kept_count``, and the first 1,000 names in ``kept``.

        Afterwards, you cannot retry the earlier run, or the children that the rerun starts again. A rerun cannot
        begin at a shielded step that follows a cancel, because the new task would not be canceled.

        A rerun warns if it repeats a step that has failed or was cut off in its only attempt, because that attempt may
        have had its effect. A dry run gives the same warning beforehand."""
        in_path(task_id, "task_id")
        return self.run(rerun_of(task_id, start_at, idempotency_key, keep_approvals=keep_approvals, dry_run=dry_run))


def _answered(task_id: str, answer: Mapping[str, Any]) -> Record:
    log_warnings(task_id, answer)
    return Record(name=str(Key.of(answer["key"])), state=answer.get("state", ""))


def _resolved(task_id: str, answer: Mapping[str, Any]) -> Record:
    log_warnings(task_id, answer)
    return Record(step=answer["step"], state=answer.get("state", ""), warning=answer.get("warning", ""))


def rerun_of(task_id: str, start_at: str, idempotency_key: str = "", **flags: bool) -> Steps[Record]:
    """The operation behind :meth:`JournalCalls.rerun_task`."""
    if not flags.get("dry_run"):
        check_create("a rerun", idempotency_key)
    return _rerun(task_id, {"from": start_at, "idempotency_key": idempotency_key or new_key(), **flags})


def _rerun(task_id: str, body: dict[str, Any]) -> Steps[Record]:
    answer = yield from once(change("POST", f"/tasks/{in_path(task_id, 'task_id')}/rerun", body, is_repeatable=True))
    log_warnings(answer.get("task_id", ""), answer)
    kept = [str(Key.of(key)) for key in answer.get("kept", ())]
    return Record(task_id=Id(answer.get("task_id", "")), kept=kept, kept_count=answer.get("kept_count", 0))


def journal_of(task_id: str) -> Steps[SavedJournal]:
    """The operation behind :meth:`JournalCalls.get_journal`."""
    first = (yield from once(page_request(task_id, {}))).get("journal", {})
    page = dict((yield from with_later_pages(task_id, first)))
    entries = page.pop("entries")
    return SavedJournal.of(map(_entry_of, entries), page)


def _entry_of(fields: Mapping[str, Any]) -> Record:
    return Record({**_ENTRY_DEFAULTS, **fields}, kind=fields["key"]["kind"], name=str(Key.of(fields["key"])))


def _question_of(task_id: str, name: str, timeout: float | None) -> Steps[Record]:
    deadline = Deadline(timeout)
    what = repr(name) if name else "an approval or a signal"
    while True:
        wait_ms = min(milliseconds(deadline.next_wait(), "timeout"), _WAIT_MS_MAX)
        request = page_request(task_id, {"only_asked": True, "name": name, "wait_ms": wait_ms})
        answer = yield from once(dataclasses.replace(request, ends_at=deadline.ends_at))
        if answer["state"] in FINAL_STATES:
            task = Task.of((yield from once(get(f"/tasks/{in_path(task_id, 'task_id')}", {"with_payload": "false"}))))
            why = f": {task.message}" if task.message else ""
            raise FailedPreconditionError(f"{task_id} has ended as {answer['state']}, and does not ask for {what}{why}")
        for entry in answer.get("journal", {}).get("entries", ()):
            return Record(_entry_of(entry), id=entry.get("id") or _default_id(Key.of(entry["key"])))
        if not deadline.seconds_left():
            raise DeadlineExceededError(
                f"{task_id} did not ask for {what} within {timeout:g} s", next_step="explain_task says what it is doing"
            )


def _default_id(key: Key) -> str:
    """The id of an entry that the node gives none. A signal is sent by its name."""
    return f"{key.name}#{key.ordinal}" if key.kind == APPROVAL else key.name


def plain_value(value: Any, field: str) -> Any:
    """Dataclasses, dates and the like as JSON values, also within lists and dicts."""
    if isinstance(value, (list, tuple)):
        return [plain_value(one, field) for one in value]
    if isinstance(value, dict):
        return {key: plain_value(one, field) for key, one in value.items()}
    return encode_by_class(value, field)


def signaled(answer: Mapping[str, Any]) -> Record:
    """Reads a SignalTaskResponse, and logs its warning."""
    log_warnings(answer["task_id"], answer)
    is_replay, warning = answer.get("is_replay", False), answer.get("warning", "")
    return Record(task_id=Id(answer["task_id"]), count=answer["count"], is_replay=is_replay, warning=warning)
