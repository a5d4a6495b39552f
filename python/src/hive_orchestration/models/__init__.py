"""The platform's in-memory models, which need pydantic 2 (the extra ``models``), and its status enums.

The models never talk to a node. ``Task`` names both a model and a record: here it is the model, or the record if
pydantic 2 is not installed. ``hive_orchestration.Task`` is always the record.
"""

import importlib
from typing import TYPE_CHECKING, Any

from ..messages import answers
from ..messages.removed import missing_name
from ..messages.statuses import PlanStatus, RunStatus, TaskStatus, WorkerStatus

if TYPE_CHECKING:
    from .plan import ExecutionPlan, SubTask
    from .run import Run
    from .task import Task
    from .worker import Worker

__all__ = ["ExecutionPlan", "PlanStatus", "Run", "RunStatus", "SubTask", "Task", "TaskStatus", "Worker", "WorkerStatus"]

_MODULE_OF_MODEL = {"ExecutionPlan": "plan", "SubTask": "plan", "Run": "run", "Task": "task", "Worker": "worker"}

if not TYPE_CHECKING:

    def __getattr__(name: str) -> Any:
        """Imports a model, and with it pydantic, at its first use."""
        if name not in _MODULE_OF_MODEL:
            raise missing_name(__name__, name)
        try:
            return getattr(importlib.import_module(f"{__name__}.{_MODULE_OF_MODEL[name]}"), name)
        except ImportError:
            if name == "Task":
                return answers.Task
            raise

    # A star import must work without pydantic.
    __all__ = [name for name in __all__ if name not in _MODULE_OF_MODEL or name == "Task"]
