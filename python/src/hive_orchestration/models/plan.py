"""The platform's in-memory models of a plan and its sub-tasks."""

from typing import Any

from ..messages.statuses import PlanStatus
from .base import Field, Model, TrackedEntity

__all__ = ["ExecutionPlan", "PlanStatus", "SubTask"]


class SubTask(Model):
    """A planned task in memory. ``submit_plan`` accepts a list of these."""

    id: str
    """Becomes the step's name, so it must be unique in the plan."""
    title: str
    """A line for people, which the step's task gets."""
    task_type: str
    """Selects the function that runs the step, such as ``shop.ship``."""
    description: str = ""
    """Free text that is stored with the step's task. It does not affect how the step runs."""
    priority: int = 1
    """Among tasks that are ready, higher values run first."""
    payload: dict[str, Any] | None = None
    """The function's arguments by name, as JSON values; None for no arguments."""
    dependencies: list[str] = Field(default_factory=list)
    """The :attr:`id` of each sub-task that must complete before this one starts."""
    estimated_duration: int | None = None
    """A planner's estimate, in a unit of your choice. It is no timeout. Unless it is None, it is added to the payload,
    and every step of the plan gets ``subtask_id`` in its payload."""

    def has_dependencies(self) -> bool:
        """Whether the sub-task waits for others."""
        return bool(self.dependencies)


class ExecutionPlan(TrackedEntity):
    """A plan's progress in memory. Changing it changes nothing on a node."""

    title: str
    """A line for people. It is the only field without a default."""
    description: str = ""
    """Free text for people, which no method reads."""
    parent_task_id: str | None = None
    """The task that the plan breaks down into sub-tasks; None if it stands alone."""
    status: PlanStatus = PlanStatus.PENDING
    total_subtasks: int = 0
    """The count that :meth:`get_progress_percentage` takes as 100%. Set it yourself: it does not follow the ids."""
    completed_subtasks: int = 0
    """Counted by :meth:`increment_completed`. Reaching the total does not change the status."""
    failed_subtasks: int = 0
    """Counted by :meth:`increment_failed`. Failures neither add to the progress nor change the status."""
    subtask_ids: list[str] = Field(default_factory=list)
    """The plan's members, as your program lists them. :meth:`add_dependency` does not add to this list."""
    dependency_graph: dict[str, list[str]] = Field(default_factory=dict)
    """For each sub-task's id, the ids that it needs. The model does not check for cycles."""

    def get_progress_percentage(self) -> float:
        """The completed sub-tasks, from 0 to 100; 0 for an empty plan."""
        return 100 * self.completed_subtasks / self.total_subtasks if self.total_subtasks else 0.0

    def increment_completed(self) -> None:
        """Counts one more completed sub-task."""
        self.update_timestamp()
        self.completed_subtasks += 1

    def increment_failed(self) -> None:
        """Counts one more failed sub-task."""
        self.update_timestamp()
        self.failed_subtasks += 1

    def add_dependency(self, subtask_id: str, depends_on: str) -> None:
        """Records that a sub-task needs another one. Adding it again changes nothing."""
        needs = self.dependency_graph.setdefault(subtask_id, [])
        if depends_on not in needs:
            needs.append(depends_on)

    def get_dependencies(self, subtask_id: str) -> list[str]:
        """The ids that a sub-task needs."""
        return list(self.dependency_graph.get(subtask_id, ()))

    def start_execution(self) -> None:
        """Sets the status to ``in_progress``."""
        self.update_status("in_progress")

    def complete(self) -> None:
        """Sets the status to ``completed``."""
        self.update_status("completed")

    def fail(self, reason: str | None = None) -> None:
        """Sets the status to ``failed``."""
        self.update_status("failed", reason)

    def cancel(self, reason: str | None = None) -> None:
        """Sets the status to ``cancelled``."""
        self.update_status("cancelled", reason)

    def is_in_progress(self) -> bool:
        """Whether the status is ``in_progress``."""
        return self.status == "in_progress"

    def is_complete(self) -> bool:
        """Whether the status is ``completed``."""
        return self.status == "completed"

    def is_failed(self) -> bool:
        """Whether the status is ``failed``."""
        return self.status == "failed"
