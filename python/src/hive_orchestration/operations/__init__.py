"""The platform's functions with the platform's behaviour.

They always block, also inside ``async def``, and return plain bools, strings, counts and dicts. A missing task, worker
or plan, or an id of any other form, gives False or None. Each takes ``client=`` to use another than the default client.
"""

from .plans import (
    check_subtask_dependencies,
    check_subtask_dependencies_batch,
    create_planned_subtasks_from_plan,
    get_execution_plan_status,
    get_execution_plan_status_cached,
    get_next_planned_subtask,
    mark_plan_execution_started,
)
from .tasks import create_task, delete_task, get_queued_tasks, get_task, get_tasks_by_status, update_task_status
from .workers import get_active_workers, get_worker, register_worker, unregister_worker, update_worker_heartbeat

__all__ = [
    "check_subtask_dependencies",
    "check_subtask_dependencies_batch",
    "create_planned_subtasks_from_plan",
    "create_task",
    "delete_task",
    "get_active_workers",
    "get_execution_plan_status",
    "get_execution_plan_status_cached",
    "get_next_planned_subtask",
    "get_queued_tasks",
    "get_task",
    "get_tasks_by_status",
    "get_worker",
    "mark_plan_execution_started",
    "register_worker",
    "unregister_worker",
    "update_task_status",
    "update_worker_heartbeat",
]
