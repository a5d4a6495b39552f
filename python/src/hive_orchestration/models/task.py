"""The platform's in-memory model of a task."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime
from typing import Any, Optional

from ..messages import answers
from ..messages.records import is_task_id
from ..messages.statuses import TaskStatus
from .base import Field, TrackedEntity

__all__ = ["Task", "TaskStatus"]


class _AlsoRecords(type(TrackedEntity)):  # type: ignore[misc]
    """Keeps programs working that import the record from ``models``, to build one or for ``isinstance``."""

    def __call__(cls, *args: Any, **fields: Any) -> Any:
        if cls is Task and (args or is_task_id(fields.get("id"))):  # the model accepts neither
            return answers.Task(*args, **fields)
        return super().__call__(*args, **fields)

    def __instancecheck__(cls, instance: object) -> bool:
        return (cls is Task and isinstance(instance, answers.Task)) or bool(super().__instancecheck__(instance))


class Task(TrackedEntity, metaclass=_AlsoRecords):
    """A task in memory. Changing it changes nothing on a node."""

    title: str
    task_type: str
    description: str = ""
    priority: int = 1
    status: TaskStatus = TaskStatus.QUEUED
    current_phase: str = "start"
    workflow: Optional[dict[str, Any]] = None
    payload: Optional[dict[str, Any]] = None
    assigned_worker: Optional[str] = None
    due_date: Optional[datetime] = None
    max_retries: int = 3
    parent_task_id: Optional[str] = None
    plan_id: Optional[str] = None
    dependencies: list[str] = Field(default_factory=list)

    @staticmethod
    def of(answer: Mapping[str, Any]) -> answers.Task:
        """The record (not the model) for a task in the form of the HTTP API."""
        return answers.Task.of(answer)

    def is_ready(self) -> bool:
        """Whether the task is queued."""
        return self.status == "queued"

    def is_active(self) -> bool:
        """Whether a worker has the task."""
        return self.status in {"assigned", "in_progress"}

    def is_terminal(self) -> bool:
        """Whether the task has ended."""
        return self.status in {"completed", "failed", "cancelled"}

    def assign_to_worker(self, worker_id: str) -> None:
        """Records the worker, and sets the status to ``assigned``."""
        self.update_status("assigned")
        self.assigned_worker = worker_id

    def start_execution(self) -> None:
        """Sets the status to ``in_progress``."""
        self.update_status("in_progress")

    def complete(self) -> None:
        """Sets the status to ``completed``."""
        self.update_status("completed")

    def fail(self, error_message: Optional[str] = None) -> None:
        """Sets the status to ``failed``."""
        self.update_status("failed", error_message)

    def cancel(self, reason: Optional[str] = None) -> None:
        """Sets the status to ``cancelled``."""
        self.update_status("cancelled", reason)
