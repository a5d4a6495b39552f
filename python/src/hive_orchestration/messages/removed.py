"""The names and options that release 2.0 has removed, each with its upgrade step."""

_PAGE = "docs/upgrade/2.0.md"
_TASK = "declare the function with @app.task(prefix=False), or with @app.workflow(prefix=False) if it has journal calls"
_WORKFLOW = "declare the function with @app.workflow(prefix=False)"
_MODEL_RECORDS = (
    *("Dependencies", "Explanation", "Id", "Plan", "PlanCreated", "Record", "Schedule", "ScheduleFiring", "Step"),
    *("TaskChange", "TaskCounts", "Token", "WorkerChange", "WorkerInfo"),
)

_STEPS = {
    "hive_orchestration.task": _TASK,
    "hive_orchestration.workflow": _WORKFLOW,
    "hive_orchestration.HiveExecutor": "call the function's submit or map",
    **{f"hive_orchestration.models.{name}": "import it from hive_orchestration" for name in _MODEL_RECORDS},
    "hive_orchestration.models.FINAL_STATES": "read a task's is_final",
    "hive_orchestration.models.JSON_TYPE": 'write "application/json"',
    "hive_orchestration.models.decoded": "read a task's payload",
    "hive_orchestration.models.result_of": "read a task's result",
    "hive_orchestration.models.status_of": "read a task's status",
    "Worker.task": _TASK,
    "Worker.workflow": _WORKFLOW,
    "Worker.add(plain function)": _TASK,
}


def removal_of(name: str) -> str:
    """The message for a name that was removed; empty for any other."""
    return f"{name} was removed in release 2.0: {_STEPS[name]}; see {_PAGE}" if name in _STEPS else ""


def missing_name(module: str, name: str) -> Exception:
    """The error for a name that a module lacks. ``from ... import`` would drop the text of an AttributeError."""
    if message := removal_of(f"{module}.{name}"):
        return ImportError(message, name=module)
    return AttributeError(f"module {module!r} has no attribute {name!r}")
