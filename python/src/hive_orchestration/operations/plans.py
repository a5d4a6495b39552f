"""The platform's plan functions. A plan is known by hive's id, or by the ``plan_id`` of the planner's document."""

from collections.abc import Iterable, Mapping
from functools import cached_property
from typing import Any

from ..errors import InvalidArgumentError, NotFoundError
from ..messages.answers import Plan, Task
from ..messages.planner_document import PLAN_ID_LABEL
from ..messages.records import is_task_id
from .lookup import blocking, each_task, find_task
from .tasks import as_dict
lazy from ..client.api import ApiClient

__all__ = [
    "check_subtask_dependencies",
    "check_subtask_dependencies_batch",
    "create_planned_subtasks_from_plan",
    "get_execution_plan_status",
    "get_execution_plan_status_cached",
    "get_next_planned_subtask",
    "mark_plan_execution_started",
]

_WORD_OF_STATE = {"waiting": "pending", "completed": "completed", "failed": "failed", "canceled": "cancelled"}


def create_planned_subtasks_from_plan(plan_id: str, *, client: ApiClient | None = None) -> int:
    """The number of the plan's sub-tasks, which were created when it was submitted; 0 if there is no such plan."""
    plan = _find_plan(blocking(client), plan_id)
    return 0 if plan is None else plan.step_count


def get_execution_plan_status(plan_id: str, *, client: ApiClient | None = None) -> str | None:
    """A word of :class:`PlanStatus`, or None."""
    plan = _find_plan(blocking(client), plan_id)
    return None if plan is None else _WORD_OF_STATE.get(plan.status, "in_progress")


def get_execution_plan_status_cached(plan_id: str, *, client: ApiClient | None = None) -> str | None:
    """The same as :func:`get_execution_plan_status`: nothing is cached."""
    return get_execution_plan_status(plan_id, client=client)


def mark_plan_execution_started(plan_id: str, *, client: ApiClient | None = None) -> bool:
    """Whether the plan exists. A plan starts when it is submitted."""
    return _find_plan(blocking(client), plan_id) is not None


def check_subtask_dependencies(task_id: str, *, client: ApiClient | None = None) -> bool:
    """Whether all that the task needs has completed.

    For a task that is no step, each entry of ``payload["dependencies"]`` must name a completed task, by its id or by
    its ``payload["subtask_id"]``. The second form reads all completed tasks.
    """
    return check_subtask_dependencies_batch([task_id], client=client)[task_id]


def check_subtask_dependencies_batch(task_ids: Iterable[str], *, client: ApiClient | None = None) -> dict[str, bool]:
    """The same for many tasks, by their ids."""
    client = blocking(client)
    dependencies = _Dependencies(client)
    return {task_id: dependencies.are_met(find_task(client, task_id)) for task_id in task_ids}


def get_next_planned_subtask(plan_id: str, *, client: ApiClient | None = None) -> dict[str, Any] | None:
    """The ready sub-task with the highest priority, or None. A queued task with this ``payload["plan_id"]`` counts."""
    client = blocking(client)
    plan = _find_plan(client, plan_id)
    step = None if plan is None else client.get_next_planned_subtask(plan.id)
    task = None if step is None else find_task(client, step.id)
    if task is None and plan_id:
        dependencies = _Dependencies(client)
        planned = (one for one in each_task(client, status="queued") if _field(one, "plan_id") == str(plan_id))
        task = next(filter(dependencies.are_met, planned), None)
    return None if task is None else as_dict(task)


class _Dependencies:
    """Checks tasks, and reads the completed ones at most once."""

    def __init__(self, client: ApiClient) -> None:
        self._client = client

    def are_met(self, task: Task | None) -> bool:
        if task is None:
            return False
        if task.plan_id and not task.array_id:
            return self._client.check_subtask_dependencies(task.id).is_satisfied
        needs = _field(task, "dependencies") or []
        return all(map(self._is_completed, needs if isinstance(needs, list) else [needs]))

    def _is_completed(self, need: Any) -> bool:
        task = find_task(self._client, need)
        return str(need) in self._completed_subtasks if task is None else task.state == "completed"

    @cached_property
    def _completed_subtasks(self) -> set[str]:
        ids = (_field(task, "subtask_id") for task in each_task(self._client, status="completed"))
        return {str(one) for one in ids if one is not None}


def _field(task: Task, name: str) -> Any:
    return task.payload.get(name) if isinstance(task.payload, Mapping) else None


def _find_plan(client: ApiClient, plan_id: object) -> Plan | None:
    if plan_id in (None, ""):
        return None
    try:
        if is_task_id(plan_id):
            return client.get_execution_plan_status(str(plan_id))
        steps = client.list_tasks(labels={PLAN_ID_LABEL: str(plan_id)}, newest_first=True, limit=1)
        return client.get_execution_plan_status(steps[0].plan_id) if steps else None
    except NotFoundError, InvalidArgumentError:  # the second: a text that no label can hold
        return None
