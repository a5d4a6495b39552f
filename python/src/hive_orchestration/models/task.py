"""The platform's in-memory model of a task."""

from collections.abc import Mapping
from datetime import datetime
from typing import Any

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
    """A line for people. Unlike a node, the model requires one, and does not limit its length."""
    task_type: str
    """Names the function that should do the work, such as ``shop.ship``."""
    description: str = ""
    """Free text for people, which no method reads."""
    priority: int = 1
    """Higher values are more urgent. The default is that of ``operations.create_task``."""
    status: TaskStatus = TaskStatus.QUEUED
    current_phase: str = "start"
    """Your program's word for how far the work has come. It does not follow the status."""
    workflow: dict[str, Any] | None = None
    """Your program's own description of the phases, or None. It is only data, and is unrelated to ``@app.workflow``."""
    payload: dict[str, Any] | None = None
    """The input of the work, by name; None if it needs none."""
    assigned_worker: str | None = None
    """Set by :meth:`assign_to_worker`, and kept after the task has ended; None before that call."""
    due_date: datetime | None = None
    """A deadline for your program to check, or None. Nothing happens when it passes."""
    max_retries: int = 3
    """How many attempts may follow the first. The model neither counts nor starts them."""
    parent_task_id: str | None = None
    """The task that this one is a part of; None at the top level."""
    plan_id: str | None = None
    """The plan that has this task as a sub-task; None outside a plan."""
    dependencies: list[str] = Field(default_factory=list)
    """The ids of the tasks that should complete first. :meth:`is_ready` does not look at them."""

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

    def fail(self, error_message: str | None = None) -> None:
        """Sets the status to ``failed``."""
        self.update_status("failed", error_message)

    def cancel(self, reason: str | None = None) -> None:
        """Sets the status to ``cancelled``."""
        self.update_status("cancelled", reason)
