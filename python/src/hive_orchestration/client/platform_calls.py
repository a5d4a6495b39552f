"""The methods of the platform's client, with the platform's behaviour. See :mod:`hive_orchestration.operations`."""

from collections.abc import Mapping, Sequence
from typing import Any

from .. import operations
from .api import ApiClient


class PlatformCalls:
    """The methods that only the platform's client has. :class:`Client` has them too. They always block."""

    def _connection(self) -> ApiClient | None:
        """The client to use; None for the default one."""
        raise NotImplementedError

    def get_available_workers(self, role: str | None = None) -> list[dict[str, Any]]:
        """The workers whose status is ``active``, as dicts."""
        return operations.get_active_workers(role, client=self._connection())

    def start_plan_execution(self, plan_id: str) -> bool:
        """Whether the plan exists. A plan starts when it is submitted."""
        return operations.mark_plan_execution_started(plan_id, client=self._connection())

    def get_plan_status(self, plan_id: str) -> str | None:
        """A word of :class:`PlanStatus`, or None."""
        return operations.get_execution_plan_status(plan_id, client=self._connection())

    def get_next_subtask(self, plan_id: str) -> dict[str, Any] | None:
        """The plan's ready sub-task with the highest priority, or None."""
        return operations.get_next_planned_subtask(plan_id, client=self._connection())

    def check_dependencies(self, subtask_id: str) -> bool:
        """Whether all that the task needs has completed."""
        return operations.check_subtask_dependencies(subtask_id, client=self._connection())

    def create_subtasks_from_plan(self, plan_id: str) -> int:
        """The number of the plan's sub-tasks."""
        return operations.create_planned_subtasks_from_plan(plan_id, client=self._connection())


class OrchestrationClient(PlatformCalls):
    """The platform's client. Each method calls a function of :mod:`hive_orchestration.operations`."""

    def __init__(self, client: ApiClient | None = None) -> None:
        """``client``: another one than the default client."""
        self._client = client

    def _connection(self) -> ApiClient | None:
        return self._client

    def create_task(
        self, title: str, task_type: str, description: str = "", payload: Any = None, priority: int = 1, **others: Any
    ) -> str:
        """Creates a task and returns its id. ``others`` can have ``workflow``, ``tags``, ``max_retries`` and
        ``current_phase``."""
        others["client"] = self._client
        return operations.create_task(title, task_type, description, payload=payload, priority=priority, **others)

    def get_task(self, task_id: str) -> dict[str, Any] | None:
        """The task as a dict, or None."""
        return operations.get_task(task_id, client=self._client)

    def update_task_status(self, task_id: str, status: str, metadata: Mapping[str, Any] | None = None) -> bool:
        """Sets any status from any other."""
        return operations.update_task_status(task_id, status, metadata, client=self._client)

    def get_pending_tasks(self, task_type: str | None = None) -> list[dict[str, Any]]:
        """The first 10 queued tasks, highest priority first."""
        return operations.get_queued_tasks(task_type=task_type, client=self._client)

    def get_tasks_by_status(self, status: str) -> list[dict[str, Any]]:
        """All tasks with this status, highest priority first."""
        return operations.get_tasks_by_status(status, client=self._client)

    def register_worker(
        self,
        worker_id: str,
        role: str,
        capabilities: Sequence[str] | None = None,
        metadata: Mapping[str, Any] | None = None,
    ) -> bool:
        """Registers a worker under the caller's id."""
        return operations.register_worker(worker_id, role, capabilities, metadata, client=self._client)

    def heartbeat(self, worker_id: str, status: str | None = None) -> bool:
        """Records a heartbeat and any status word."""
        return operations.update_worker_heartbeat(worker_id, status, client=self._client)
