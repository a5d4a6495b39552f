"""The platform's in-memory model of a worker."""

from datetime import datetime

from ..messages.statuses import WorkerStatus
from .base import Field, TrackedEntity, now

__all__ = ["Worker", "WorkerStatus"]


class Worker(TrackedEntity):
    """A worker in memory. To execute tasks, use :class:`hive_orchestration.Worker`."""

    role: str
    """Free text for the kind of work that it does, such as ``reviewer``. It grants no rights."""
    status: WorkerStatus = WorkerStatus.ACTIVE
    capabilities: list[str] = Field(default_factory=list)
    """The words that :meth:`has_capability` looks for. :meth:`assign_task` does not check them."""
    current_task_id: str | None = None
    """Set by :meth:`assign_task`; None before that, and after :meth:`complete_task`."""
    last_heartbeat: datetime = Field(default_factory=now)
    """The latest sign of life, in UTC without a time zone. An old one does not make the model ``offline``."""
    registered_at: datetime = Field(default_factory=now)
    """By default, when the object was made, in UTC without a time zone. Making it registers nothing on a node."""

    def is_active(self) -> bool:
        """Whether the status is ``active``."""
        return self.status == "active"

    def is_available(self) -> bool:
        """Whether the worker is active or idle, and has no task."""
        return self.current_task_id is None and self.status in {"active", "idle"}

    def has_capability(self, capability: str) -> bool:
        """Whether ``capabilities`` contains it."""
        return capability in self.capabilities

    def update_heartbeat(self) -> None:
        """Sets ``last_heartbeat`` to now."""
        self.last_heartbeat = now()

    def assign_task(self, task_id: str) -> None:
        """Gives the worker a task, which makes it active and counts as a heartbeat."""
        self._work_on(task_id, "active")

    def complete_task(self) -> None:
        """Takes the task away, which makes the worker idle and counts as a heartbeat."""
        self._work_on(None, "idle")

    def mark_offline(self, reason: str | None = None) -> None:
        """Sets the status to ``offline``."""
        self.update_status("offline", reason)

    def mark_error(self, error_message: str | None = None) -> None:
        """Sets the status to ``error``."""
        self.update_status("error", error_message)

    def _work_on(self, task_id: str | None, status: str) -> None:
        self.update_status(status)
        self.current_task_id, self.last_heartbeat = task_id, now()
