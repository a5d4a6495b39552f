"""The status words of the platform's API. Each member is also a string."""

from __future__ import annotations

from enum import Enum


class TaskStatus(str, Enum):
    """The usual statuses of a task in :mod:`hive_orchestration.operations`, which accepts any other word too."""

    QUEUED = "queued"
    ASSIGNED = "assigned"
    IN_PROGRESS = "in_progress"
    REVIEW_PENDING = "review_pending"
    APPROVED = "approved"
    REJECTED = "rejected"
    REWORK_NEEDED = "rework_needed"
    ESCALATED = "escalated"
    COMPLETED = "completed"
    FAILED = "failed"
    CANCELLED = "cancelled"


class WorkerStatus(str, Enum):
    """The usual statuses of a worker."""

    ACTIVE = "active"
    IDLE = "idle"
    OFFLINE = "offline"
    ERROR = "error"


class PlanStatus(str, Enum):
    """The status of a plan."""

    PENDING = "pending"
    IN_PROGRESS = "in_progress"
    COMPLETED = "completed"
    FAILED = "failed"
    CANCELLED = "cancelled"


class RunStatus(str, Enum):
    """The status of one attempt."""

    PENDING = "pending"
    RUNNING = "running"
    SUCCESS = "success"
    FAILURE = "failure"
    TIMEOUT = "timeout"
    CANCELLED = "cancelled"


def word_of(status: str) -> str:
    """The plain string of a status, which may be a member of any string enum."""
    return str(status.value) if isinstance(status, Enum) else status
