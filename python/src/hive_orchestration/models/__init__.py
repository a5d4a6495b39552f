"""The platform's in-memory models, which need pydantic 2 (the extra ``models``), and the records of the client.

The models never talk to a node. ``Task`` names both a model and a record: here it is the model, or the record if
pydantic 2 is not installed. ``hive_orchestration.Task`` is always the record.
"""

from __future__ import annotations

import importlib
from typing import TYPE_CHECKING, Any

from ..client.plan_results import PlanCreated
from ..messages import answers
from ..messages.answers import (
    JSON_TYPE,
    Dependencies,
    Explanation,
    Plan,
    Schedule,
    ScheduleFiring,
    Step,
    TaskChange,
    TaskCounts,
    Token,
    WorkerChange,
    WorkerInfo,
    decoded,
    result_of,
)
from ..messages.records import Id, Record
from ..messages.states import FINAL_STATES, status_of
from ..messages.statuses import PlanStatus, RunStatus, TaskStatus, WorkerStatus

if TYPE_CHECKING:
    from .plan import ExecutionPlan, SubTask
    from .run import Run
    from .task import Task
    from .worker import Worker

__all__ = [
    "FINAL_STATES",
    "JSON_TYPE",
    "Dependencies",
    "ExecutionPlan",
    "Explanation",
    "Id",
    "Plan",
    "PlanCreated",
    "PlanStatus",
    "Record",
    "Run",
    "RunStatus",
    "Schedule",
    "ScheduleFiring",
    "Step",
    "SubTask",
    "Task",
    "TaskChange",
    "TaskCounts",
    "TaskStatus",
    "Token",
    "Worker",
    "WorkerChange",
    "WorkerInfo",
    "WorkerStatus",
    "decoded",
    "result_of",
    "status_of",
]

_MODULE_OF_MODEL = {"ExecutionPlan": "plan", "SubTask": "plan", "Run": "run", "Task": "task", "Worker": "worker"}

if not TYPE_CHECKING:

    def __getattr__(name: str) -> Any:
        """Imports a model, and with it pydantic, at its first use."""
        if name not in _MODULE_OF_MODEL:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        try:
            return getattr(importlib.import_module(f"{__name__}.{_MODULE_OF_MODEL[name]}"), name)
        except ImportError:
            if name == "Task":
                return answers.Task
            raise

    # A star import must work without pydantic.
    __all__ = [name for name in __all__ if name not in _MODULE_OF_MODEL or name == "Task"]
