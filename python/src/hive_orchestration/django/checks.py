"""The system check for the setting ``TASKS``."""

from __future__ import annotations

from django.conf import settings
from django.core import checks
from django.core.exceptions import ImproperlyConfigured

_SETTING = 'TASKS = {"default": {"BACKEND": "hive_orchestration.django.HiveBackend", "OPTIONS": {"edition": 2027}}}'


def check_tasks_setting(**_: object) -> list[checks.CheckMessage]:
    """Warns if the project has Django tasks that cannot reach hive. Needs no node."""
    try:
        from .backend import HiveBackend
        from .declared import has_tasks
        from .tasks_api import task_backends
    except ImportError as failure:
        if not settings.is_overridden("TASKS"):
            return []
        message = "Django's tasks API is not installed, so only hive's own task functions work."
        return [checks.Warning(message, hint=str(failure), id="hive.W002")]
    try:
        if any(isinstance(backend, HiveBackend) for backend in task_backends.all()):
            return []
    except ImproperlyConfigured as failure:
        return [checks.Error(str(failure), id="hive.E001")]
    message = "TASKS has no hive backend, so Django's tasks do not reach hive. By default, they run inside the request."
    try:
        if not has_tasks():
            return []
    except Exception as failure:  # it must not stop a command that needs no tasks, such as migrate
        message += f" The project may have none, but importing its tasks modules raised {failure!r}."
    return [checks.Warning(message, hint=f"Add to your settings: {_SETTING}", id="hive.W001")]
