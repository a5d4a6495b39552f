"""Builds the worker of a Django project."""

from collections.abc import Sequence
from types import ModuleType

import django
from django.conf import settings

from ..commands.loading import _import, functions_of, worker_of_modules
from ..development import MissingModuleError
from ..errors import InvalidArgumentError
from ..worker import Worker
from .discovery import import_task_modules
from .timeouts import use_worker_timeout


def project_worker(more_modules: Sequence[str] = ()) -> Worker:
    """A worker with the tasks of all apps and of these modules. If one of them has a Worker, it is that one."""
    modules = [*import_task_modules(), *map(_import, more_modules)]
    worker = worker_of_modules(modules, [function for module in modules for function in functions_of(module)])
    _add_django_tasks(worker, modules)
    if not worker._functions:
        kind = InvalidArgumentError if modules else MissingModuleError  # --dev can only wait for a file that exists
        raise kind(
            "the project has no tasks", next_step="add a function with @task to tasks.py in an app of INSTALLED_APPS"
        )
    if settings.SETTINGS_MODULE:
        worker._override(project=" ".join([settings.SETTINGS_MODULE, *sorted(more_modules)]))
    worker._before_import(django.setup)
    worker.on_start(use_worker_timeout)
    return worker


def _add_django_tasks(worker: Worker, modules: Sequence[ModuleType]) -> None:
    try:
        from .declared import tasks_to_run
    except ImportError:  # Django's tasks API is not installed, and the system check says so
        return
    from .running import DjangoFunction, signal_outside_failure

    worker.add(*map(DjangoFunction, tasks_to_run(modules).values()))
    worker._on_failure_first(signal_outside_failure)  # before another hook can raise the failure
