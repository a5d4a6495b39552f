"""The system check for the setting ``TASKS``."""

import re
from pathlib import Path

from django.apps import apps
from django.conf import settings
from django.core import checks
from django.core.exceptions import ImproperlyConfigured

_SETTING = 'TASKS = {"default": {"BACKEND": "hive_orchestration.django.HiveBackend"}}'
_TASKS_API = re.compile(rb"\bdjango(\.|_| import )tasks\b")


def check_tasks_setting(**_: object) -> list[checks.CheckMessage]:
    """Warns if the project has Django tasks that cannot reach hive. Needs no node."""
    try:
        from .backend import HiveBackend
        from .tasks_api import task_backends
    except ImportError as failure:
        if not settings.is_overridden("TASKS"):
            return []
        message = "Django's tasks API is not installed, so only hive's own task functions work."
        return [checks.Warning(message, hint=str(failure), id="hive.W002")]
    try:
        if any(isinstance(backend, HiveBackend) for backend in task_backends.all()) or not _uses_tasks_api():
            return []
    except ImproperlyConfigured as failure:
        return [checks.Error(str(failure), id="hive.E001")]
    message = "TASKS has no hive backend, so Django's tasks do not reach hive. By default, they run inside the request."
    return [checks.Warning(message, hint=f"Add to your settings: {_SETTING}", id="hive.W001")]


def _uses_tasks_api() -> bool:
    """Reads the apps' task modules. Importing them would run their code in every command, even before ``migrate``."""
    folders = [Path(app.path) for app in apps.get_app_configs()]
    files = (file for folder in folders for file in (folder / "tasks.py", *folder.glob("tasks/**/*.py")))
    return any(file.is_file() and _TASKS_API.search(file.read_bytes()) for file in files)
