"""A journal in memory, for functions that run without a node."""

import contextvars
import json
import threading
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from typing import Any

from ...authoring.tasks import TaskFunction
from ...base.running_loop import separate_loop
from ...context import TaskError
from ...messages.answers import Task
from ...messages.entries import (
    APPROVAL,
    COMPLETED,
    DEFAULT_ATTEMPTS,
    FAILED,
    SIGNAL,
    STEP,
    TIMED_OUT,
    WITHDRAWN,
    Key,
    time_of,
)
from ...messages.exchange import QueryValue
from ...messages.specs import Spec
from ..drivers.places import in_step
from ..outcomes import Approval
from ..results.values import encoded
from .link import Answer, Item

_LAST_TIME = datetime(9000, 1, 1, tzinfo=UTC)
_KEPT_FIELDS = ("digest", "position", "is_marker", "is_memo", "is_inserted", "is_shielded", "undo")
_PERSISTENT_TRIES_MAX = 10


class WouldParkError(TaskError):
    """A step or child keeps failing in a run without a node, which must not try for ever."""

    @classmethod
    def of(cls, subject: str, tries: int, message: str) -> WouldParkError:
        """The error for the step or child ``subject``, whose last try has failed with ``message``."""
        problem = f"{subject} has failed {tries} times, so the run would park and keep trying: {message}"
        advice = "to give up instead, set max_attempts, or raise a TaskError that is not retryable"
        return cls(f"{problem}; {advice}", is_retryable=False)


class LocalLink:
    """Stands in for the node. It retries steps without a pause, runs children in place, and skips time when nothing
    else can happen."""

    def __init__(
        self,
        signals: Mapping[str, Iterable[Any]] | None = None,
        approvals: Mapping[str, Iterable[bool | Approval]] | None = None,
        max_attempts: int = 0,
        *,
        run_in_place: Callable[[TaskFunction[Any, Any, Any], Spec], Task] | None,
    ) -> None:
        """``run_in_place`` runs a child to its end. The spec has ``is_persistent`` if a node would keep retrying that
        child. It is None for a replay, which starts no work."""
        self.output = LocalOutput()
        self.parking: WouldParkError | None = None
        """Why the attempt has ended, if a node would have parked the run."""
        self._run_in_place = run_in_place
        self._lock = threading.RLock()
        self._approvals = {name: list(answers) for name, answers in (approvals or {}).items()}
        self._tries_max = max_attempts or DEFAULT_ATTEMPTS
        self._closed: list[dict[str, Any]] = []
        self._entries: dict[Key, dict[str, Any]] = {}
        self._timers: dict[Key, int] = {}
        self._now_ms = 0
        self._due: dict[Key, datetime] = {}
        self._skipped = timedelta()
        self._generation = 0
        self._children: dict[Key, Any] = {}
        self._executor: ThreadPoolExecutor | None = None
        for name, sent in (signals or {}).items():
            for ordinal, value in enumerate(sent, 1):
                self._close(Key(SIGNAL, name, ordinal), outcome=COMPLETED, **encoded(value, None))

    def page(self) -> Mapping[str, Any]:
        """The journal for the next attempt."""
        return {"entries": json.loads(json.dumps(self._closed)), "generation": self._generation}

    def restart(self) -> None:
        """Empties the journal."""
        self._closed, self._entries, self._timers = [], {}, {}
        self._generation += 1
        self.output.restart()

    def introduce(self, key: Key, child: Any) -> None:
        self._children[key] = child

    def ask(self, report: bytes) -> Item:
        try:
            return self._take(report)
        except WouldParkError as parking:  # also that of a child, or of an entity that was asked
            self.parking = parking
            return {"would_park": str(parking)}

    def _take(self, report: bytes) -> Item:
        sent = json.loads(report)
        with self._lock:
            self.output.add(sent)
        if (record := sent.get("record")) is None:
            return {}
        key = Key.of(record["key"]) if "key" in record else None
        child = self._run_child(key, record["call"]) if key is not None and "call" in record else {}
        if key is not None and "deliver" in record:
            child = self._children.pop(key)(key.kind, record["deliver"])
        with self._lock:
            if key is not None and key not in self._entries:
                self._entries[key] = {name: record[name] for name in _KEPT_FIELDS if name in record}
            entry = {} if key is None else {"entry": self._close(key, **child) if child else self._apply(key, record)}
            closed = [] if record.get("is_quiet") else self._closed[record.get("known_number", 0) :]
            last = len(self._closed)
            return {"journal": {**entry, "closed": closed, "known_number": last, "last_number": last}}

    def ask_soon(self, report: bytes) -> Answer:
        """Answers on a thread, because a child blocks, and a plain one must not run where an event loop does."""
        with self._lock:
            self._executor = self._executor or ThreadPoolExecutor(1, "hive-local", separate_loop)
        variables = contextvars.copy_context()
        variables.run(in_step.set, None)
        answer = Answer()
        self._executor.submit(lambda: variables.run(self._answer, report, answer))
        return answer

    def skip_time(self, awaited: Sequence[Key]) -> Mapping[str, Any] | None:
        with self._lock:
            key = min((key for key in awaited if key in self._timers), key=self._timers.__getitem__, default=None)
            if key is None:
                return None
            self._now_ms = max(self._now_ms, self._timers.pop(key))
            self._skipped += max(self._due.pop(key) - self._now(), timedelta())
            self._close(key, outcome=TIMED_OUT if key.kind == APPROVAL else COMPLETED)
            return {"last_number": len(self._closed)}

    def read(self, query: Mapping[str, QueryValue]) -> Mapping[str, Any]:  # noqa: ARG002 - part of Link
        return self.page()

    def is_draining(self) -> bool:
        return False

    def is_full(self) -> bool:
        return True

    def _answer(self, report: bytes, answer: Answer) -> None:
        try:
            answer.set_result(self.ask(report))
        except Exception as failure:
            answer.set_exception(failure)

    def _now(self) -> datetime:
        return datetime.now(UTC) + self._skipped

    def _close(self, key: Key, **fields: Any) -> dict[str, Any]:
        flags = self._entries.get(key) or {}
        entry = {**flags, **fields, "key": key.json(), "number": len(self._closed) + 1}
        entry["closed_at"] = self._now().isoformat(timespec="milliseconds").replace("+00:00", "Z")
        self._closed.append(entry)
        self._entries[key] = entry
        self._timers.pop(key, None)
        return entry

    def _apply(self, key: Key, record: Mapping[str, Any]) -> Mapping[str, Any]:
        if "number" in self._entries[key]:
            return self._entries[key]
        if "withdraw" in record:
            return self._close(key, outcome=WITHDRAWN)
        if "send" in record:
            return self._close(key, **self._sent(record["send"]))
        return self._apply_step(key, record.get("step")) if key.kind == STEP else self._apply_wait(key, record)

    def _sent(self, send: Mapping[str, Any]) -> Mapping[str, Any]:
        child = self._entries[Key.of(send["call"])].get("child_task_id")
        if child and not send.get("signal"):
            return {"outcome": COMPLETED, "value": child}
        why = "has ended: without a node, it runs to its end when it is started" if child else "was never started"
        return {"outcome": FAILED, "message": f"the child {why}"}

    def _apply_step(self, key: Key, step: Mapping[str, Any] | None) -> Mapping[str, Any]:
        if step is None:
            return {"key": key.json()}
        own_max = step.get("retry", {}).get("max_attempts")
        is_endless = step.get("is_persistent") and not own_max
        tries_max = _PERSISTENT_TRIES_MAX if is_endless else own_max or self._tries_max
        if step.get("is_retryable") and step["try_number"] < tries_max:
            return {"key": key.json(), "tries": step["try_number"]}
        if step.get("is_retryable") and is_endless:
            raise WouldParkError.of(f"the step {key}", step["try_number"], step["message"])
        return self._close(key, **step)

    def _apply_wait(self, key: Key, record: Mapping[str, Any]) -> Mapping[str, Any]:
        if key.kind == APPROVAL and key.ordinal <= len(self._approvals.get(key.name, ())):
            answer = self._approvals[key.name][key.ordinal - 1]
            value = vars(answer) if isinstance(answer, Approval) else {"approved": answer}
            if isinstance(answer, Mapping) and "approved" in answer:  # as the journal shows an answer
                value = dict(answer)
            return self._close(key, outcome=COMPLETED, value=value, prompt=record["wait"]["prompt"])
        if key.kind != APPROVAL or "duration_ms" in record["wait"]:
            self._timers.setdefault(key, self._now_ms + record["wait"].get("duration_ms", 0))
            self._due.setdefault(key, self._end_of(record["wait"]))
        return {"key": key.json()}

    def _end_of(self, wait: Mapping[str, Any]) -> datetime:
        """When a wait ends. The time is capped, so that many endless waits cannot overflow the clock."""
        now = self._now()
        if "until_at" in wait:
            return min(time_of(wait["until_at"]), _LAST_TIME)
        return now + timedelta(seconds=min(wait.get("duration_ms", 0) / 1000, (_LAST_TIME - now).total_seconds()))

    def _run_child(self, key: Key, call: Mapping[str, Any]) -> dict[str, Any]:
        function = self._children.pop(key)
        if self._run_in_place is None or not isinstance(function, TaskFunction):
            return {"outcome": FAILED, "message": "only a task function can be called without a node"}
        spec = call["task"]
        if call.get("is_persistent") and not (
            spec.get("retry", {}).get("max_attempts") or function.durable.is_workflow
        ):
            spec = {**spec, "is_persistent": True}
        task = self._run_in_place(function, spec)
        fields = {"child_task_id": task.id, "child_state": task.state, "child_reason": task.reason}
        if task.state != COMPLETED:
            return {**fields, "outcome": FAILED, "message": task.message, "error": task.error}
        value = {"items": task.item_counts} if task.item_counts else encoded(task.result, None)
        return {**fields, "outcome": COMPLETED, **value}


class LocalOutput:
    """The published state and the stream. It follows a task's reports as a node would."""

    def __init__(self) -> None:
        self.published: dict[str, Any] = {}
        self.items: list[dict[str, Any]] = []
        """The StreamItems of the last two generations."""
        self._count = self._generation_start = 0
        self._open_tries: dict[Key, dict[str, Any]] = {}  # with the last item of each

    def add(self, report: Mapping[str, Any]) -> None:
        """Applies a report of any kind: its published values, its emitted values, and the end of a try."""
        for one in report.get("journal", {}).get("published", ()):
            self.published[one["name"]] = one["value"]
            if one["value"] is None:
                del self.published[one["name"]]
        if "emit" in report:
            self._emit(report["emit"], report["attempt"])
        elif "record" not in report:
            for key in list(self._open_tries):
                self._end_try(key, has_result=False)
        elif "key" in (record := report["record"]):
            self._end_try(Key.of(record["key"]), has_result=record.get("step", {}).get("outcome") == COMPLETED)

    def restart(self) -> None:
        """Drops the items of the generation before the one that has ended."""
        if self._count > self._generation_start:
            self.items = [item for item in self.items if int(item["id"]) > self._generation_start]
            self._generation_start = self._count

    def _emit(self, emit: Mapping[str, Any], attempt: int) -> None:
        key = Key.of(emit["step"])
        first = {"step": emit["step"], "attempt": attempt, "try_number": emit["try_number"]}
        earlier = self._open_tries.get(key) or {**first, "try_id": str(self._count + 1)}
        for index, value in enumerate(emit["values"], emit["first_index"]):
            self._open_tries[key] = self._append({**earlier, "kind": "value", "value": value, "index": index})

    def _end_try(self, key: Key, *, has_result: bool) -> None:
        if (last := self._open_tries.pop(key, None)) is not None and not has_result:
            self._append({**last, "kind": "discard", "value": None, "index": last["index"] + 1})

    def _append(self, item: dict[str, Any]) -> dict[str, Any]:
        self._count += 1
        self.items.append({**item, "id": str(self._count)})
        return item
