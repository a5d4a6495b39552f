"""Events: those to publish and those that happened."""

from __future__ import annotations

from typing import Any, Dict, Mapping, Union

from .answers import JSON_TYPE, decoded
from .errors import InvalidArgumentError
from .records import Id, Record
from .states import status_of

_KINDS = ("task", "workflow", "worker", "token", "limit", "queue", "schedule", "hold", "webhook", "rule")


class TaskEvent(Record):
    """Something that a program tells of a task: ``TaskEvent(task_id=..., event_type="reviewed", payload={...})``."""

    task_id: str
    event_type: str
    payload: Any
    """A dict or a list, at most 64 KiB as JSON; anything else reaches subscribers as text."""

    def __init__(self, task_id: str, event_type: str, payload: Any = None, message: str = "") -> None:
        super().__init__(task_id=task_id, event_type=event_type, payload=payload, message=message)


class WorkflowEvent(Record):
    """The same of a plan; ``workflow_id`` is its parent task's id."""

    workflow_id: str
    event_type: str
    payload: Any

    def __init__(self, workflow_id: str, event_type: str, payload: Any = None, message: str = "") -> None:
        super().__init__(workflow_id=workflow_id, event_type=event_type, payload=payload, message=message)


class Event(Record):
    """Something that happened, to a task, a plan, a worker or a schedule. What does not concern it is empty."""

    cursor: str
    """Where it stands in the log of events: ``bus.subscribe(after=event.cursor)`` goes on behind it."""
    event_type: str
    """``task.completed``, ``worker.lost``, ...; of published events ``task.`` or ``workflow.`` and their own type."""
    task_id: Id
    workflow_id: Id
    """Of a plan, or of a step its plan."""
    worker_id: Id
    task_type: str
    status: str
    """Of the task, plan or worker, after it."""
    attempt: int
    payload: Any
    """Of events that programs published."""
    message: str
    is_published: bool
    created_at: str

    @classmethod
    def of(cls, answer: Mapping[str, Any]) -> Event:
        kind = next((kind for kind in _KINDS if kind in answer), "task")
        body = answer.get(kind, {})
        state = body.get("state", "")
        return cls(
            cursor=answer.get("cursor", ""),
            event_type=body.get("name", ""),
            task_id=Id(body.get("task_id", "")),
            workflow_id=Id(body.get("plan_id", "")),
            worker_id=Id(body.get("worker_id", "")),
            task_type=body.get("type", ""),
            status=status_of(state) if kind == "task" else state,
            attempt=body.get("attempt", 0),
            payload=decoded(body.get("data"), JSON_TYPE),
            message=body.get("message", ""),
            is_published=body.get("is_published", False),
            created_at=answer.get("time_at", ""),
        )


def published(event: Union[TaskEvent, WorkflowEvent]) -> Dict[str, Any]:
    """The item of a request that publishes ``event``."""
    if isinstance(event, TaskEvent):
        kind, subject = "task", {"task_id": event.task_id}
    elif isinstance(event, WorkflowEvent):
        kind, subject = "workflow", {"plan_id": event.workflow_id}
    else:
        raise InvalidArgumentError(
            "must be a TaskEvent or a WorkflowEvent",
            field="event",
            next_step='write TaskEvent(task_id, "started")',
        )
    if not event.event_type:
        raise InvalidArgumentError(
            "must not be empty", field="event_type", next_step="pass an event type, such as 'started'"
        )
    name = event.event_type if "." in event.event_type else f"{kind}.{event.event_type}"
    body: Dict[str, Any] = {"name": name, **subject}
    if event.payload is not None:
        body["data"] = event.payload
    if event.get("message"):
        body["message"] = event["message"]
    return {kind: body}
