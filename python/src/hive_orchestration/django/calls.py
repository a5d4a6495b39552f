"""Calls that are checked now and submitted later, for both hive's task functions and Django's tasks."""

import copy
import json
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from django.db import DEFAULT_DB_ALIAS, transaction

from ..authoring.tasks import TaskFunction
from ..base.time_limit import time_limit
from ..client.submit_timeout import or_default
from ..errors import InvalidArgumentError
from ..messages.exchange import encode
from ..messages.specs import Spec
from .transactions import check_default_is_meant


class PreparedCall(NamedTuple):
    """A finished request, and the function that sends it to the node."""

    spec: Spec
    submit: Callable[[], object]


def prepare_call(task: Any, args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> PreparedCall:
    """Checks and copies the arguments. Raises InvalidArgumentError if hive cannot run ``task``."""
    if isinstance(task, TaskFunction):
        with time_limit(or_default(task.submit_timeout)):  # for the upload of File arguments
            spec = snapshot(task.spec_of(args, kwargs))
        return PreparedCall(spec, lambda: task.submit_spec(spec))
    if not hasattr(task, "get_backend"):
        raise InvalidArgumentError(
            f"must be a task, got {task!r}", field="task", next_step="pass a function with @task, then its arguments"
        )
    if _has_other_backend(task):
        raise InvalidArgumentError(
            f"{task.module_path} uses the backend {task.backend!r}, which is not hive's",
            field="task",
            next_step='set its BACKEND in TASKS to "hive_orchestration.django.HiveBackend"',
        )
    backend = task.get_backend()
    spec = snapshot(backend.spec_of(task, args, kwargs))
    return PreparedCall(spec, lambda: backend.enqueue_spec(task, spec))


def submit_on_commit(task: Any, /, *args: Any, **kwargs: Any) -> None:
    """Submits the call when the default database's transaction commits, or at once outside a transaction.

    ``task`` is a hive task function or a Django task. Arguments that cannot be sent raise here, before the commit.
    If the node is down, the error comes after the commit and the task may be missing; the outbox closes that gap.

    The call copies the arguments, and works on any database and with Django's immediate and dummy backends. In a
    ``TestCase``, wrap it in ``self.captureOnCommitCallbacks(execute=True)``.
    """
    check_default_is_meant("submit_on_commit_of({}, ...)")
    submit_on_commit_of(DEFAULT_DB_ALIAS, task, *args, **kwargs)


def submit_on_commit_of(database: str, task: Any, /, *args: Any, **kwargs: Any) -> None:
    """Like :func:`submit_on_commit`, for the database with this alias."""
    if _has_other_backend(task):  # such as the immediate backend in a project's tests
        args, kwargs = copy.deepcopy((args, kwargs))
        transaction.on_commit(lambda: task.enqueue(*args, **kwargs), using=database)
    else:
        transaction.on_commit(prepare_call(task, args, kwargs).submit, using=database)


def _has_other_backend(task: Any) -> bool:
    return hasattr(task, "get_backend") and not hasattr(task.get_backend(), "enqueue_spec")


def snapshot(spec: Spec) -> Spec:
    """A copy that later changes to the arguments or the language do not reach. Raises for what JSON cannot hold."""
    copied: Spec = json.loads(encode(spec))
    return copied
