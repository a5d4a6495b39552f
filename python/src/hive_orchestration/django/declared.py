"""The Django tasks that this process has declared. A task type is looked up here, and never imported."""

from collections.abc import Iterable
from types import ModuleType

from ..errors import InvalidArgumentError
from .discovery import import_task_modules
from .tasks_api import Task

TYPE_BYTES_MAX = 128

_tasks: dict[str, Task] = {}
_ambiguous: set[str] = set()


def declare(task: Task) -> None:
    """Records a task under its path. A copy from ``using()`` changes nothing."""
    known = _tasks.setdefault(task.module_path, task)
    if known.func is not task.func:  # no error yet, because a shell may reload a module
        _tasks[task.module_path] = task
        _ambiguous.add(task.module_path)


def find_task(task_type: str) -> Task | None:
    """The task with this path. Imports the apps' task modules if it is not known yet."""
    if task_type not in _tasks:
        _declare_all(import_task_modules())
    return _tasks.get(task_type)


def tasks_to_run(modules: Iterable[ModuleType]) -> dict[str, Task]:
    """All tasks of hive's backends and of these modules, by path. Raises InvalidArgumentError if paths collide."""
    _declare_all(modules)
    if _ambiguous:
        raise InvalidArgumentError(
            f"two task functions have the path {min(_ambiguous)}", field="tasks", next_step="rename one of them"
        )
    return dict(_tasks)


def _declare_all(modules: Iterable[ModuleType]) -> None:
    """Includes the tasks of other backends, because ``using(backend=...)`` can send them to hive."""
    for module in modules:
        for value in list(vars(module).values()):
            # isinstance() would evaluate Django's lazy objects.
            if issubclass(type(value), Task) and len(value.module_path.encode()) <= TYPE_BYTES_MAX:
                declare(value)
