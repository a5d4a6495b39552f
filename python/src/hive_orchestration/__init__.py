"""Tasks, workers, plans and events of hive, from Python.

Every function here blocks and returns its value where no event loop runs, and returns an awaitable of that value inside
``async def``::

    task_id = create_task("analysis", {"script": "analyze.py"})
    task_id = await create_task("analysis", {"script": "analyze.py"})

The nodes are those of ``HIVE_URL`` (default ``http://127.0.0.1:7119``), the token that of ``HIVE_TOKEN``.
"""

import logging
from typing import TYPE_CHECKING, Any

from .authoring import tasks as _tasks
from .authoring.file import File
from .authoring.plan_builder import PlanBuilder
from .authoring.submission import Submission
from .authoring.tasks import TaskFunction
from .base import providers
from .client import Client, KeyedHandle, OrchestrationClient, client_at, get_client, set_client
from .client.definition_answers import Definition, DefinitionRun, PlanChecked, PlanStarted
from .client.events import EventBus, Subscription, get_async_event_bus, get_event_bus
from .client.functions import (
    cancel_task,
    check_subtask_dependencies,
    check_subtask_dependencies_batch,
    create_planned_subtasks_from_plan,
    create_task,
    create_tasks,
    delete_task,
    get_active_workers,
    get_execution_plan_status,
    get_next_planned_subtask,
    get_pending_tasks,
    get_queued_tasks,
    get_task,
    get_tasks_by_status,
    get_worker,
    register_worker,
    submit_plan,
    unregister_worker,
    update_task_status,
    update_worker_heartbeat,
)
from .client.handles import Handle, wait_all, wait_first, wait_first_async
from .client.plan_results import PlanCreated
from .client.progress import Progress
from .client.submit_timeout import set_submit_timeout
from .context import Context, TaskError, TaskStoppedError, current_context
from .durable.outcomes import Approval, DivergedError, Request, Restarted, StepFailed, Suspended
from .errors import (
    AlreadyExistsError,
    DataLossError,
    DeadlineExceededError,
    FailedPreconditionError,
    HiveError,
    InternalError,
    InvalidArgumentError,
    NotFoundError,
    NotLeaderError,
    PermissionDeniedError,
    RequestError,
    RequestRejectedError,
    RequestTimeoutError,
    RequestUnansweredError,
    ResourceExhaustedError,
    SignalTimeoutError,
    TaskCanceledError,
    TaskFailedError,
    UnavailableError,
)
from .messages.answers import (
    Dependencies,
    Explanation,
    Plan,
    Schedule,
    ScheduleFiring,
    Step,
    Task,
    TaskChange,
    TaskCounts,
    Token,
    WorkerChange,
    WorkerInfo,
    WorkerVersion,
)
from .messages.event_models import AgentEvent, Event, TaskEvent, WorkflowEvent
from .messages.forecasts import CacheForecast
from .messages.records import Id, Items, Record
from .messages.removed import missing_name
from .messages.statuses import PlanStatus, RunStatus, TaskStatus, WorkerStatus
from .messages.streams import PublishedState, StreamItem, StreamView
from .messages.task_tokens import TaskToken
from .operations import get_execution_plan_status_cached, mark_plan_execution_started
from .values.step_refs import StepRef, StepResult
from .version import __version__ as __version__  # noqa: PLC0414
from .worker import Worker
from .worker.app import Hive


def _new_local_calls(*arguments: Any) -> Any:
    from .worker.eager import local_calls  # most programs never need it

    return local_calls(*arguments)


providers.supply(
    clients=lambda urls: client_at(urls) if urls else get_client(),
    local_calls=_new_local_calls,
    eager_test=lambda: _tasks.submit_hook is not None,
)

logger = logging.getLogger(__name__)
"""The logger of the whole package."""

# The models need pydantic, so they are imported at their first use, and not by a star import.
if TYPE_CHECKING:
    from .models import ExecutionPlan as ExecutionPlan  # noqa: PLC0414
    from .models import Run as Run  # noqa: PLC0414
    from .models import SubTask as SubTask  # noqa: PLC0414
else:

    def __getattr__(name: str) -> Any:
        if name not in ("ExecutionPlan", "Run", "SubTask"):
            raise missing_name(__name__, name)
        from . import models

        return getattr(models, name)


__all__ = [
    "AgentEvent",
    "AlreadyExistsError",
    "Approval",
    "CacheForecast",
    "Client",
    "Context",
    "DataLossError",
    "DeadlineExceededError",
    "Definition",
    "DefinitionRun",
    "Dependencies",
    "DivergedError",
    "Event",
    "EventBus",
    "Explanation",
    "FailedPreconditionError",
    "File",
    "Handle",
    "Hive",
    "HiveError",
    "Id",
    "InternalError",
    "InvalidArgumentError",
    "Items",
    "KeyedHandle",
    "NotFoundError",
    "NotLeaderError",
    "OrchestrationClient",
    "PermissionDeniedError",
    "Plan",
    "PlanBuilder",
    "PlanChecked",
    "PlanCreated",
    "PlanStarted",
    "PlanStatus",
    "Progress",
    "PublishedState",
    "Record",
    "Request",
    "RequestError",
    "RequestRejectedError",
    "RequestTimeoutError",
    "RequestUnansweredError",
    "ResourceExhaustedError",
    "Restarted",
    "RunStatus",
    "Schedule",
    "ScheduleFiring",
    "Step",
    "SignalTimeoutError",
    "StepFailed",
    "StepRef",
    "StepResult",
    "StreamItem",
    "StreamView",
    "Submission",
    "Subscription",
    "Suspended",
    "Task",
    "TaskCanceledError",
    "TaskChange",
    "TaskCounts",
    "TaskError",
    "TaskEvent",
    "TaskFailedError",
    "TaskFunction",
    "TaskStatus",
    "TaskStoppedError",
    "TaskToken",
    "Token",
    "UnavailableError",
    "Worker",
    "WorkerChange",
    "WorkerInfo",
    "WorkerStatus",
    "WorkerVersion",
    "WorkflowEvent",
    "cancel_task",
    "check_subtask_dependencies",
    "check_subtask_dependencies_batch",
    "create_planned_subtasks_from_plan",
    "create_task",
    "create_tasks",
    "current_context",
    "delete_task",
    "get_active_workers",
    "get_async_event_bus",
    "get_client",
    "get_event_bus",
    "get_execution_plan_status",
    "get_execution_plan_status_cached",
    "get_next_planned_subtask",
    "get_pending_tasks",
    "get_queued_tasks",
    "get_task",
    "get_tasks_by_status",
    "get_worker",
    "mark_plan_execution_started",
    "register_worker",
    "set_client",
    "set_submit_timeout",
    "submit_plan",
    "unregister_worker",
    "update_task_status",
    "update_worker_heartbeat",
    "wait_all",
    "wait_first",
    "wait_first_async",
]
