"""Events: those to publish and those that happened."""

from __future__ import annotations

import uuid
from datetime import datetime, timezone
from typing import Any, ClassVar, Dict, Mapping, Optional, Type, TypeVar

from ..errors import InvalidArgumentError
from .answers import JSON_TYPE, decoded
from .records import Id, Record, is_task_id
from .states import status_of

Self = TypeVar("Self", bound="OwnEvent")

_KINDS = ("task", "workflow", "worker", "token", "limit", "queue", "schedule", "hold", "webhook", "rule")
_ENVELOPE = "_event"
"""The key in an event's metadata for its id, time, source and correlation id."""
_COMMON_FIELDS = ("event_id", "event_type", "source", "payload", "metadata", "correlation_id")


class OwnEvent(Record):
    """An event that a program publishes. Its subject is the id of a task or plan, or any other text."""

    KIND: ClassVar[str]
    """The prefix that an ``event_type`` without a dot gets when the event is published."""

    event_type: str
    """The name that subscribers filter by, such as ``reviewed``. Publishing raises InvalidArgumentError if it is
    empty."""
    payload: Any
    """A dict or a list, at most 64 KiB as JSON; anything else reaches subscribers as text."""
    message: str
    """Optional text for people, which subscribers get as :attr:`Event.message`."""

    def __init__(
        self,
        subject: str,
        event_type: str,
        payload: Any,
        message: str,
        *,
        event_id: str = "",
        timestamp: Optional[datetime] = None,
        source: str = "",
        metadata: Optional[Mapping[str, Any]] = None,
        correlation_id: Optional[str] = None,
    ) -> None:
        super().__init__({f"{self.KIND}_id": subject}, event_type=event_type, payload=payload, message=message)
        # Attributes and not keys, so that two events with the same content are equal.
        self.event_id = event_id or str(uuid.uuid4())
        """An id by which subscribers can recognize the event; default: a random UUID."""
        self.timestamp = timestamp or datetime.now(timezone.utc)
        """Reaches subscribers as :attr:`Event.sent_at`; default: when this object was made, in UTC."""
        self.source = source
        """Free text that tells subscribers which program sent the event. The node does not verify it."""
        self.metadata = dict(metadata or {})
        """JSON values about the event itself. They share 16 KiB with its id, time, source and correlation id."""
        self.correlation_id = correlation_id
        """Any text that ties related events together, such as the id of a web request; None if there is none."""

    def to_dict(self) -> Dict[str, Any]:
        """All fields, with the timestamp in ISO 8601."""
        return _as_dict(self)

    @classmethod
    def from_dict(cls: Type[Self], data: Mapping[str, Any]) -> Self:
        """The event that :meth:`to_dict` describes. The subject may also be in the payload."""
        key, payload = f"{cls.KIND}_id", data.get("payload")
        subject: Any = data.get(key) or (payload.get(key, "") if isinstance(payload, Mapping) else "")
        envelope = {name: data[name] for name in ("event_id", "source", "metadata", "correlation_id") if name in data}
        timestamp = _datetime_of(data["timestamp"]) if data.get("timestamp") else None
        return cls(
            subject, data.get("event_type", ""), payload, data.get("message", ""), timestamp=timestamp, **envelope
        )


class TaskEvent(OwnEvent):
    """Something that a program tells of a task: ``TaskEvent(task_id=..., event_type="reviewed", payload={...})``.

    ``envelope`` can have ``event_id``, ``timestamp``, ``source``, ``metadata`` and ``correlation_id``.
    """

    KIND = "task"
    task_id: str
    """The task that the event is about. A text that is no task's id is published as :attr:`Event.subject`."""

    def __init__(
        self, task_id: str = "", event_type: str = "", payload: Any = None, message: str = "", **envelope: Any
    ) -> None:
        super().__init__(task_id, event_type, payload, message, **envelope)


class WorkflowEvent(OwnEvent):
    """An event that a program publishes about a plan. For a run of ``@app.workflow``, use :class:`TaskEvent`."""

    KIND = "workflow"
    workflow_id: str
    """The plan that the event is about. A text that is no plan's id is published as :attr:`Event.subject`."""

    def __init__(
        self, workflow_id: str = "", event_type: str = "", payload: Any = None, message: str = "", **envelope: Any
    ) -> None:
        super().__init__(workflow_id, event_type, payload, message, **envelope)


class AgentEvent(OwnEvent):
    """An event about anything else, which ``agent_id`` names."""

    KIND = "agent"
    agent_id: str
    """Any text of up to 256 bytes that says what the event is about. It need not be known to the node."""

    def __init__(
        self, agent_id: str = "", event_type: str = "", payload: Any = None, message: str = "", **envelope: Any
    ) -> None:
        super().__init__(agent_id, event_type, payload, message, **envelope)


class Event(Record):
    """Something that happened, to a task, a plan, a worker or a schedule. What does not concern it is empty."""

    cursor: str
    """Where it stands in the log of events: ``bus.subscribe(after=event.cursor)`` goes on behind it."""
    event_type: str
    """``task.completed``, ``worker.lost``, ...; of published events ``task.`` or ``workflow.`` and their own type."""
    task_id: Id
    """The task that the event concerns, or the subject of a published :class:`TaskEvent`; else empty."""
    workflow_id: Id
    """Of a plan, or of a step its plan."""
    worker_id: Id
    """The worker that the event concerns, or the one that has the task's attempt; else empty."""
    task_type: str
    """In a task's event, the type of that task, such as ``shop.ship``."""
    status: str
    """Of the task, plan or worker, after it."""
    attempt: int
    """In a task's event, the number of the attempt, from 1. It is 0 before the first, and in other events."""
    payload: Any
    """Of events that programs published."""
    message: str
    """Text for people: an error, a progress message, or what the publisher wrote. It can be empty."""
    is_published: bool
    """True if a program sent it with :meth:`EventBus.publish`, and False for the node's own events."""
    created_at: str
    """When the node recorded the event, in ISO 8601 and UTC."""
    event_id: str
    """The publisher's id for it, or else the cursor."""
    subject: str
    """Of a published event that is not about a task or plan of hive. Also in ``task_id``, ``workflow_id`` or
    ``agent_id``."""
    agent_id: str
    """The subject of a published :class:`AgentEvent`; else empty."""
    source: str
    """The sender, as the publisher named it. The node does not verify this, and leaves it empty in its own events."""
    metadata: Dict[str, Any]
    """JSON values that the publisher attached beside the payload; empty in the node's own events."""
    correlation_id: Optional[str]
    """The text with which the publisher ties related events together; None if it gave none."""
    sent_at: str
    """The publisher's time, or else ``created_at``."""

    @property
    def timestamp(self) -> datetime:
        """``sent_at`` as a datetime."""
        return _datetime_of(self.sent_at)

    def to_dict(self) -> Dict[str, Any]:
        """All fields, with the timestamp in ISO 8601."""
        return _as_dict(self)

    @classmethod
    def from_dict(cls, data: Mapping[str, Any]) -> Event:
        """The event that ``to_dict`` describes."""
        fields = {key: value for key, value in data.items() if key != "timestamp"}
        return cls({**cls.of({}), "sent_at": data.get("timestamp", ""), **fields})

    @classmethod
    def of(cls, answer: Mapping[str, Any]) -> Event:
        kind = next((kind for kind in _KINDS if kind in answer), "task")
        body = answer.get(kind, {})
        state, subject = body.get("state", ""), body.get("subject", "")
        metadata = body.get("metadata")
        metadata = dict(metadata) if isinstance(metadata, dict) else {}
        envelope = metadata.pop(_ENVELOPE) if isinstance(metadata.get(_ENVELOPE), dict) else {}
        subjects = {"agent" if envelope.get("kind") == "agent" else kind: subject}
        return cls(
            cursor=answer.get("cursor", ""),
            event_type=body.get("name", ""),
            task_id=Id(body.get("task_id") or subjects.get("task", "")),
            workflow_id=Id(body.get("plan_id") or subjects.get("workflow", "")),
            worker_id=Id(body.get("worker_id", "")),
            task_type=body.get("type", ""),
            status=status_of(state) if kind == "task" else state,
            attempt=body.get("attempt", 0),
            payload=decoded(body.get("data"), JSON_TYPE),
            message=body.get("message", ""),
            is_published=body.get("is_published", False),
            created_at=answer.get("time_at", ""),
            event_id=envelope.get("id") or answer.get("cursor", ""),
            subject=subject,
            agent_id=subjects.get("agent", ""),
            source=envelope.get("source", ""),
            metadata=metadata,
            correlation_id=envelope.get("correlation_id"),
            sent_at=envelope.get("time") or answer.get("time_at", ""),
        )


def is_own_id(subject: object) -> bool:
    """Whether a subject names a task or plan of hive, as an id or as its number, which has at least 15 digits."""
    return is_task_id(str(subject).lower()) or (str(subject).isdigit() and 15 <= len(str(subject)) < 20)


def published(event: OwnEvent) -> Dict[str, Any]:
    """The item of a request that publishes ``event``."""
    if not isinstance(event, OwnEvent):
        raise InvalidArgumentError(
            "must be a TaskEvent, a WorkflowEvent or an AgentEvent",
            field="event",
            next_step='write TaskEvent(task_id, "started")',
        )
    if not event.event_type:
        raise InvalidArgumentError(
            "must not be empty", field="event_type", next_step="pass an event type, such as 'started'"
        )
    kind, subject = event.KIND, getattr(event, f"{event.KIND}_id")
    if hasattr(subject, "__await__") and not isinstance(subject, str):
        raise InvalidArgumentError("must be a string", field=f"{kind}_id", next_step="await the call that returned it")
    body: Dict[str, Any] = {"name": event.event_type if "." in event.event_type else f"{kind}.{event.event_type}"}
    if kind != "agent" and is_own_id(subject):
        body["task_id" if kind == "task" else "plan_id"] = subject
    elif subject:
        body["subject"] = str(subject)
    if event.payload is not None:
        body["data"] = event.payload
    if event.get("message"):
        body["message"] = event["message"]
    envelope = {
        "id": event.event_id,
        "time": event.timestamp.isoformat(),
        "kind": kind,
        "source": event.source,
        "correlation_id": event.correlation_id,
    }
    body["metadata"] = {**event.metadata, _ENVELOPE: {key: value for key, value in envelope.items() if value}}
    return {"workflow" if kind == "workflow" else "task": body}


def _as_dict(event: Any) -> Dict[str, Any]:
    common = {name: getattr(event, name) for name in _COMMON_FIELDS}
    return {**event, **common, "timestamp": event.timestamp.isoformat()}


def _datetime_of(time: Any) -> datetime:
    return time if isinstance(time, datetime) else datetime.fromisoformat(time.replace("Z", "+00:00"))
