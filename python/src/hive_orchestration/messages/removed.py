"""The names and options that release 2.0 has removed, each with its upgrade step."""

from collections.abc import Iterable

from ..errors import InvalidArgumentError

_PAGE = "docs/upgrade/2.0.md"
_TASK = "declare the function with @app.task(prefix=False), or with @app.workflow(prefix=False) if it has journal calls"
_WORKFLOW = "declare the function with @app.workflow(prefix=False)"
_MODEL_RECORDS = (
    *("Dependencies", "Explanation", "Id", "Plan", "PlanCreated", "Record", "Schedule", "ScheduleFiring", "Step"),
    *("TaskChange", "TaskCounts", "Token", "WorkerChange", "WorkerInfo"),
)

_PLAN_FLAGS = ("is_strict", "has_guarded_steps", "has_hermetic_cache", "has_guarded_inputs")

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
    "on_bug": "delete it, because a workflow always parks at a bug",
    "structured": "delete it, and put the cleanup after a cancel into ctx.undo or ctx.shield",
    'on_change="warn"': 'guard each change with ctx.changed, or write on_change="fail" to accept changed arguments',
    "strict": "delete it, because all functions and plans are strict",
    **dict.fromkeys(_PLAN_FLAGS, "delete it, because all plans have these checks"),
    "check_modules": "delete it, and give a function that has moved to another module its type by name",
    "app": "delete it, because a worker takes the name from the app of its functions",
}


def removal_of(name: str) -> str:
    """The message for a name that was removed; empty for any other."""
    return f"{name} was removed in release 2.0: {_STEPS[name]}; see {_PAGE}" if name in _STEPS else ""


def refuse_removed(options: Iterable[str]) -> None:
    """Raises InvalidArgumentError if one of these options was removed."""
    for name in options:
        if name in _STEPS:
            raise InvalidArgumentError(
                "was removed in release 2.0", field=name, next_step=f"{_STEPS[name]}; see {_PAGE}"
            )


def check_edition(edition: object) -> None:
    """Raises InvalidArgumentError unless ``edition`` is 2028, which the guides of release 1.4.0 pass."""
    if edition != 2028:
        raise InvalidArgumentError(
            f"must be 2028 or left out, got {edition!r:.200}",
            field="edition",
            next_step=f"release 2.0 has only the behavior of edition 2028, so follow {_PAGE} and delete the option",
        )


def missing_name(module: str, name: str) -> Exception:
    """The error for a name that a module lacks. ``from ... import`` would drop the text of an AttributeError."""
    if message := removal_of(f"{module}.{name}"):
        return ImportError(message, name=module)
    return AttributeError(f"module {module!r} has no attribute {name!r}")
