"""Tells a schedule that was removed from this program's code from one that belongs to other code."""

import importlib.util
import itertools
import sys
from collections.abc import Mapping

from ...authoring.tasks import TaskFunction
from ..options import WorkerOptions
from .declarations import Function, Mark, full_name, module_name, schedule_name


def is_removed(mark: Mark, functions: Mapping[str, Function], options: WorkerOptions) -> bool:
    """Whether this program should declare the schedule, but does not. Imports nothing."""
    app, own = options.app, functions.get(mark.task_type)
    if mark.project and (mark.app, mark.project) == (app, options.project):  # this worker has all of its functions
        return own is None or schedule_name(own, app) != mark.name
    if mark.app and mark.app != app:
        return False
    if options.queues and (mark.queue or "default") not in options.queues and not mark.app:
        return False
    if own is not None and module_name(own.__module__) == mark.module:
        return schedule_name(own, app) != mark.name  # also finds the name from before the worker had an app
    return mark.app == app and _has_left_module(mark, is_known=bool(app) or own is not None)


def _has_left_module(mark: Mark, *, is_known: bool) -> bool:
    """``is_known``: the schedule is this program's, even if its whole package is gone."""
    module = sys.modules.get("__main__" if mark.module == module_name("__main__") else mark.module)
    if module is None:
        return (is_known or mark.module.partition(".")[0] in sys.modules) and _is_missing(mark.module)
    # Another worker may run some of the module's functions.
    declared = (one for one in list(vars(module).values()) if issubclass(type(one), TaskFunction))
    return all(schedule_name(one, mark.app) != mark.name for one in declared)


def switched_off_names(functions: Mapping[str, Function], app: str) -> list[str]:
    """The names of the schedules that ``cron=None`` or ``every=None`` has switched off."""
    names = []
    for function in filter(_is_switched_off, functions.values()):
        settings = function._own_options.get("schedule")  # unchecked while the schedule is off
        names.append(full_name(function, settings.get("name") if isinstance(settings, Mapping) else None, app))
    return names


def _is_switched_off(function: Function) -> bool:
    return function.schedule is None and bool(function._own_options.keys() & {"cron", "every"})


def _is_missing(module: str) -> bool:
    """Looks only below packages that are imported already, because ``find_spec`` would import the others."""
    for name in itertools.accumulate(module.split("."), lambda package, part: f"{package}.{part}"):
        if name not in sys.modules:
            try:
                return importlib.util.find_spec(name) is None
            except ImportError, ValueError:
                return True
    return False
