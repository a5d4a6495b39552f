"""What hive answers: tasks, workers, plans and their parts, as :class:`Record` s.

Times are texts in ISO 8601, UTC. What is not set is an empty text, 0 or None, so that every attribute is always there.
"""

from __future__ import annotations

import base64
from typing import Any, Dict, Iterable, List, Mapping, Optional

from .node_warnings import log_warnings
from .platform_fields import fields_of
from .records import Id, Record
from .states import FINAL_STATES, status_of

JSON_TYPE = "application/json"


class Task(Record):
    """One unit of work, done by one worker."""

    id: Id
    title: str
    description: str
    task_type: str
    payload: Any
    """None too where it was not asked for, as in lists."""
    priority: int
    status: str
    """pending, queued, running, completed, failed or canceled."""
    state: str
    """The same in hive's own, finer words: scheduled, blocked, queued, leased, running, completed, failed, canceled,
    skipped."""
    reason: str
    """Why it is in its state, in a word: waits_for_worker, handler_error, ..."""
    message: str
    """The same for a person; of a failed task the error message."""
    attempt: int
    """Which try this is, from 1; 0: none yet. Also the fencing token."""
    worker_id: str
    plan_id: str
    """Of a step: its plan, which is known by its parent task's id."""
    step_name: str
    progress: float
    """0 to 1."""
    progress_message: str
    required_capabilities: List[str]
    labels: Dict[str, str]
    result: Any
    created_at: str
    started_at: str
    finished_at: str
    updated_at: str
    stage: str
    """A word that clients set and lists filter by. The node never changes it."""
    annotations: Dict[str, str]
    """Small values that clients can change at any time."""
    max_retries: int
    """One less than the attempts that it may have."""
    current_phase: str
    assigned_worker: Optional[str]
    workflow: Any
    tags: List[str]
    """These four fields of the platform are read from the annotations."""
    due_date: None
    summary: None
    generated_artifacts: None
    related_document_ids: None
    knowledge_fragments: None
    """These five exist for the platform's programs. Nothing sets them."""
    revision: str
    """Another one after every change: with ``expected_revision`` a change is made only if there was no other."""
    item_counts: Dict[str, int]
    """Of an array: how many items there are (total), and what became of them: waiting, under_way, completed, failed,
    canceled, skipped. ``cached`` is a part of completed. Empty for all other tasks."""
    item: Any
    """Of an item: its value."""
    item_name: str
    """The name of an item, if its array has ``name_by``."""
    array_id: str
    """Of an item: its array."""
    error: Dict[str, Any]
    """The exception of the last failed attempt, with its ``type``, ``traceback`` and ``attempt``; else empty."""
    version: str
    """The worker version that a durable function is pinned to; else empty."""
    is_parked: bool
    """Whether a bug has parked it. This stays true while it is being retried."""
    parking: Dict[str, Any]
    """While it is parked: the bug's ``message``, the ``count`` of attempts that met it, and ``since_at``. The
    ``cause`` is ``step`` for a step that keeps failing, and ``attempts`` for a run that needs a retry or a cancel."""
    lost_work: Dict[str, Any]
    """If a cleanup or an entity's signal has failed for good: the ``count``, and the last ``reason`` and ``message``."""

    @property
    def is_final(self) -> bool:
        """Whether it has ended, one way or another."""
        return self.state in FINAL_STATES

    @classmethod
    def of(cls, answer: Mapping[str, Any]) -> Task:
        spec, status = answer.get("spec", {}), answer.get("status", {})
        state, annotations = status.get("state", ""), status.get("annotations", {})
        parking = status.get("journal", {}).get("parking", {})
        return cls(
            id=Id(answer.get("id", "")),
            title=spec.get("title", ""),
            task_type=spec.get("type", ""),
            payload=decoded(spec.get("payload"), spec.get("content_type", JSON_TYPE)),
            priority=spec.get("priority", 0),
            status=status_of(state),
            state=state,
            reason=status.get("reason", ""),
            message=status.get("reason_text", ""),
            attempt=status.get("attempt", 0),
            worker_id=status.get("worker_id", ""),
            plan_id=status.get("plan_id", ""),
            step_name=answer.get("step_name", ""),
            progress=status.get("progress_ppm", 0) / 1_000_000,
            progress_message=status.get("progress_message", ""),
            required_capabilities=spec.get("required_capabilities", []),
            labels=spec.get("labels", {}),
            result=result_of(answer.get("result")),
            created_at=status.get("created_at", ""),
            started_at=status.get("started_at", ""),
            finished_at=status.get("finished_at", ""),
            revision=answer.get("revision", ""),
            item_counts=answer.get("items", {}),
            item=answer.get("item"),
            item_name=answer.get("item_name", ""),
            array_id=answer.get("array_task_id", ""),
            error=status.get("error") or {},
            version=status.get("run", {}).get("version", ""),
            is_parked=bool(parking),
            parking=parking,
            lost_work=status.get("lost_work", {}),
            description=spec.get("description", ""),
            updated_at=status.get("updated_at") or status.get("finished_at") or status.get("created_at", ""),
            stage=status.get("stage", ""),
            annotations=annotations,
            max_retries=max(spec.get("retry", {}).get("max_attempts", 0) - 1, 0),
            **fields_of(annotations),
            due_date=None,
            summary=None,
            generated_artifacts=None,
            related_document_ids=None,
            knowledge_fragments=None,
        )


def by_priority(tasks: Iterable[Task]) -> List[Task]:
    """The tasks with the highest priority first, then the oldest."""
    return sorted(tasks, key=lambda task: (-task.priority, task.id))


class TaskCounts(Record):
    """How many tasks match a filter."""

    total: int
    by_state: Dict[str, int]
    is_at_least: bool
    """The node does not look at more than 100,000 tasks for this: there may be more. Counts by status, type or plan
    alone are always exact."""


class TaskChange(Record):
    """What became of a task in a change. True, as everything that succeeded."""

    task_id: Id
    status: str
    state: str
    attempt: int
    is_replay: bool
    """An earlier call did it: the idempotency key was known, say."""

    @classmethod
    def of(cls, answer: Mapping[str, Any]) -> TaskChange:
        if "warning" in answer:
            log_warnings(answer.get("task_id", ""), answer)
        state = answer.get("state", "")
        return cls(
            task_id=Id(answer.get("task_id", "")),
            status=status_of(state),
            state=state,
            attempt=answer.get("attempt", 0),
            is_replay=answer.get("is_replay", False),
        )


class Explanation(Record):
    """Why a task is in its state."""

    state: str
    reason: str
    summary: str
    """One sentence."""
    details: List[str]
    """What would have to change, most important first."""
    tasks_ahead: int
    """Of a queued task: those that go first; counted up to 10,000."""
    expressions: List[Mapping[str, Any]]
    """Of a step: each with its ``field``, its ``names`` and its ``value`` by what is known now."""

    @classmethod
    def of(cls, answer: Mapping[str, Any]) -> Explanation:
        return cls(
            state=answer.get("state", ""),
            reason=answer.get("reason", ""),
            summary=answer.get("summary", ""),
            details=answer.get("details", []),
            tasks_ahead=answer.get("tasks_ahead", 0),
            expressions=answer.get("expressions", []),
        )


class WorkerInfo(Record):
    """A process that registered and executes tasks, as the node sees it."""

    id: Id
    name: str
    role: str
    capabilities: List[str]
    task_types: List[str]
    """What it has handlers for; empty: any type."""
    labels: Dict[str, str]
    metadata: Dict[str, Any]
    slots: int
    slots_used: int
    status: str
    """active, draining, lost or gone."""
    version: str
    """Of its code; empty if it has none."""
    last_heartbeat_at: str
    registered_at: str
    revision: str
    """As :attr:`Task.revision`; heartbeats do not change it."""

    @classmethod
    def of(cls, answer: Mapping[str, Any]) -> WorkerInfo:
        spec = answer.get("spec", {})
        return cls(
            id=Id(answer.get("id", "")),
            name=spec.get("name", ""),
            role=spec.get("role", ""),
            capabilities=spec.get("capabilities", []),
            task_types=spec.get("task_types", []),
            labels=spec.get("labels", {}),
            metadata=spec.get("metadata") or {},
            slots=spec.get("slots", 0),
            slots_used=answer.get("slots_used", 0),
            status=answer.get("state", ""),
            version=spec.get("version", ""),
            last_heartbeat_at=answer.get("last_heartbeat_at", ""),
            registered_at=answer.get("registered_at", ""),
            revision=answer.get("revision", ""),
        )


class WorkerVersion(Record):
    """A version of the workers' code. Its workers can stop once it is draining, and both counts of work are 0."""

    version: str
    is_draining: bool
    runs: int
    """The unfinished runs that are pinned to it, including suspended and parked ones."""
    held_tasks: int
    """The other tasks that its workers hold."""
    workers: int

    @classmethod
    def of(cls, answer: Mapping[str, Any]) -> WorkerVersion:
        counts = {name: int(answer.get(name, 0)) for name in ("runs", "held_tasks", "workers")}
        return cls(version=answer["version"], is_draining=answer.get("is_draining", False), **counts)


class WorkerChange(Record):
    """What became of a worker in a change."""

    status: str


class Token(Record):
    """What opens the HTTP API to whoever shows its secret."""

    name: str
    role: str
    """reader, submitter, worker, operator or admin."""
    secret: str
    """Only in the answer that made it."""
    created_by: str
    created_at: str
    expires_at: str
    """Empty: never."""
    task_types: List[str]
    """With ``queues``, the token's scope. Both are empty if it has none."""
    queues: List[str]

    @classmethod
    def of(cls, answer: Mapping[str, Any], secret: str = "") -> Token:
        return cls(
            name=answer.get("name", ""),
            role=answer.get("role", ""),
            secret=secret,
            created_by=answer.get("created_by", ""),
            created_at=answer.get("created_at", ""),
            expires_at=answer.get("expires_at", ""),
            task_types=answer.get("task_types", []),
            queues=answer.get("queues", []),
        )


class ScheduleFiring(Record):
    """What became of one of a schedule's times, or of several in a row that were skipped for the same reason."""

    fire_time: str
    task_id: Id
    """What it made: a task, or a plan; empty: nothing."""
    state: str
    """Of that task, as :attr:`Task.state`."""
    skipped: int
    message: str
    """Why it was skipped."""

    @classmethod
    def of(cls, answer: Mapping[str, Any]) -> ScheduleFiring:
        return cls(
            fire_time=answer.get("fire_time", "") or answer.get("fire_at", ""),
            task_id=Id(answer.get("task_id", "")),
            state=answer.get("state", ""),
            skipped=answer.get("skipped", 0),
            message=answer.get("message", ""),
        )


class Schedule(Record):
    """What makes tasks or plans by the clock."""

    name: str
    cron: List[str]
    time_zone: str
    every: float
    """Seconds; 0: it goes by its cron lines."""
    is_paused: bool
    pause_text: str
    """Why it is paused."""
    paused_by: str
    is_paused_automatically: bool
    """A worker has paused it because its declaration left the code, so a rollback resumes it."""
    next_fire_at: str
    """Empty: it is paused, or has ended."""
    next_times: List[str]
    """In its time zone, where they were asked for."""
    firings: int
    skipped: int
    under_way: int
    """How much of what it made has not ended."""
    recent: List[ScheduleFiring]
    """The last ten, the newest last."""
    last_finished: Optional[ScheduleFiring]
    """The newest of those that has ended."""
    notes: List[str]
    """What will surprise: hours of the next year that do not exist, or come twice."""
    spec: Dict[str, Any]
    """As the API has it."""
    revision: str
    """Another one whenever it is set, for ``expected_revision``."""

    @classmethod
    def of(cls, answer: Mapping[str, Any]) -> Schedule:
        schedule = answer["schedule"]
        spec, status = schedule.get("spec", {}), schedule.get("status", {})
        log_warnings(f"schedule {spec.get('name', '')}", answer)
        return cls(
            name=spec.get("name", ""),
            cron=spec.get("cron", []),
            time_zone=spec.get("time_zone", ""),
            every=spec.get("every_ms", 0) / 1000,
            is_paused=status.get("is_paused", False),
            pause_text=status.get("pause_text", ""),
            paused_by=status.get("paused_by", ""),
            is_paused_automatically=status.get("is_paused_automatically", False),
            next_fire_at=status.get("next_fire_at", ""),
            next_times=[time["local"] for time in answer.get("next", [])],
            firings=status.get("firings", 0),
            skipped=status.get("skipped", 0),
            under_way=status.get("under_way", 0),
            recent=[ScheduleFiring.of(one) for one in status.get("recent", [])],
            last_finished=ScheduleFiring.of(status["last_finished"]) if "last_finished" in status else None,
            notes=answer.get("notes", []),
            spec=spec,
            revision=schedule.get("revision", ""),
        )


class Plan(Record):
    """How far a plan has come."""

    id: Id
    """Its parent task's id."""
    name: str
    status: str
    """running, paused, failing, canceling, completed, failed or canceled."""
    message: str
    step_count: int
    steps_final: int
    steps_completed: int
    steps_failed: int
    steps_by_state: Dict[str, int]
    progress: float
    """0 to 1: the part of the steps that has ended."""
    critical_path: List[str]
    created_at: str
    finished_at: str
    revision: str
    """As :attr:`Task.revision`."""

    @property
    def is_final(self) -> bool:
        """Whether it has ended, one way or another."""
        return self.status in FINAL_STATES

    @classmethod
    def of(cls, answer: Mapping[str, Any]) -> Plan:
        spec, status = answer.get("spec", {}), answer.get("status", {})
        count, final = spec.get("step_count", 0), status.get("steps_final", 0)
        return cls(
            id=Id(answer.get("id", "")),
            name=spec.get("name", ""),
            status=status.get("state", ""),
            message=status.get("reason_text", ""),
            step_count=count,
            steps_final=final,
            steps_completed=status.get("steps_completed", 0),
            steps_failed=status.get("steps_failed", 0),
            steps_by_state=answer.get("steps_by_state", {}),
            progress=final / count if count else 0.0,
            critical_path=answer.get("critical_path", []),
            created_at=status.get("created_at", ""),
            finished_at=status.get("finished_at", ""),
            revision=answer.get("revision", ""),
        )


class Step(Record):
    """A task of a plan."""

    id: Id
    """Its task's id."""
    name: str
    title: str
    task_type: str
    payload: Any
    """None in the lists of :class:`Dependencies`."""
    needs: List[str]
    """Names of the steps that must complete first."""
    status: str
    state: str
    message: str
    attempt: int

    @classmethod
    def of(cls, answer: Mapping[str, Any]) -> Step:
        state = answer.get("state", "")
        return cls(
            id=Id(answer.get("task_id", "")),
            name=answer.get("name", ""),
            title=answer.get("title", ""),
            task_type=answer.get("type", ""),
            payload=None,
            needs=answer.get("needs", []),
            status=status_of(state),
            state=state,
            message=answer.get("reason_text", ""),
            attempt=answer.get("attempt", 0),
        )


class Dependencies(Record):
    """Whether all that a step needs has completed; that is also its truth: ``if check_subtask_dependencies(step):``."""

    is_satisfied: bool
    unmet: List[Step]
    """At most 1,000 of those that have not."""
    unmet_count: int

    def __bool__(self) -> bool:
        return self.is_satisfied

    @classmethod
    def of(cls, answer: Mapping[str, Any]) -> Dependencies:
        return cls(
            is_satisfied=answer.get("is_satisfied", False),
            unmet=[Step.of(step) for step in answer.get("unmet", [])],
            unmet_count=answer.get("unmet_count", 0),
        )


def decoded(value: Any, content_type: str) -> Any:
    """A payload or result as Python has it: JSON values as they are, other content as text, or bytes if it is no
    text."""
    if "json" not in content_type and isinstance(value, dict) and value.keys() == {"base64"}:
        return base64.b64decode(value["base64"])
    return value


def result_of(answer: Optional[Mapping[str, Any]]) -> Any:
    """The value in the ``result`` part of an answer; None if there is none."""
    return None if answer is None else decoded(answer.get("payload"), answer.get("content_type", JSON_TYPE))
