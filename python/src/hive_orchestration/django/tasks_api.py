"""Django's tasks API under one set of names: ``django.tasks`` from Django 6 on, and its backport before that.

Importing this module raises ImportError if neither is installed.
"""

import django

if django.VERSION >= (6,):
    from django.tasks import signals, task_backends
    from django.tasks.backends.base import BaseTaskBackend
    from django.tasks.base import Task, TaskContext, TaskError, TaskResult, TaskResultStatus
    from django.tasks.exceptions import InvalidTask, TaskResultDoesNotExist
    from django.utils.json import normalize_json
else:
    _MISSING = "before Django 6, the tasks API needs its backport: pip install 'django-tasks>=0.12'"
    try:
        from django_tasks import signals, task_backends
        from django_tasks.backends.base import BaseTaskBackend
        from django_tasks.base import Task, TaskContext, TaskError, TaskResult, TaskResultStatus
        from django_tasks.exceptions import InvalidTaskError as InvalidTask
        from django_tasks.exceptions import TaskResultDoesNotExist
        from django_tasks.utils import normalize_json
    except ImportError as failure:
        raise ImportError(_MISSING) from failure
    if not hasattr(TaskResultStatus, "SUCCESSFUL"):  # an older backport
        raise ImportError(_MISSING)

__all__ = [
    "BaseTaskBackend",
    "InvalidTask",
    "Task",
    "TaskContext",
    "TaskError",
    "TaskResult",
    "TaskResultDoesNotExist",
    "TaskResultStatus",
    "normalize_json",
    "signals",
    "task_backends",
]
