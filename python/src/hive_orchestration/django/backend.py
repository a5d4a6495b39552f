"""The backend for ``django.tasks``."""

import difflib
from collections.abc import Mapping, Sequence
from typing import Any

from asgiref.sync import sync_to_async
from django.core.exceptions import ImproperlyConfigured

from ..authoring import tasks
from ..authoring.tasks import TaskFunction
from ..base.time_limit import time_limit
from ..client import get_client
from ..client.submit_timeout import or_default
from ..errors import InvalidArgumentError, NotFoundError, PermissionDeniedError
from ..messages.durations import seconds_of
from ..messages.exchange import Steps, get, in_path, once
from ..messages.removed import check_edition
from ..messages.specs import Spec
from ..outbox.finding import task_of_key
from .declared import TYPE_BYTES_MAX, declare, find_task
from .deferred import defer, find_unsent, is_key
from .results import aware, payload_of, ready_result, set_fields, stored_result, unsent_result
from .running import DjangoFunction
from .tasks_api import BaseTaskBackend, InvalidTask, Task, TaskResult, TaskResultDoesNotExist, signals, task_backends
from .transactions import atomic_aliases, check_enclosing_transaction, check_outer_transaction

_OPTIONS = (
    *("max_attempts", "backoff", "backoff_multiplier", "backoff_max", "backoff_jitter"),
    *("run_timeout", "queue_timeout", "total_timeout", "submit_timeout", "retention"),
    *("labels", "limits", "resources", "required_capabilities", "worker_selector"),
)


class HiveBackend(BaseTaskBackend):
    """Sends Django's tasks to the default client's node. ``OPTIONS`` has hive's options for all of these tasks.

    A task that is enqueued inside ``atomic`` starts only after the commit.
    """

    supports_defer = True
    """Tells Django that ``run_after`` works. It becomes the task's ``start_at``."""
    supports_async_task = True
    """Tells Django that a task can be an ``async def``."""
    supports_get_result = True
    """Tells Django that any process can fetch a result by its id. That works until the node purges the task."""
    supports_priority = True
    """Tells Django that ``priority`` works. The number is passed on unchanged, and higher ones run first."""

    def __init__(self, alias: str, params: Mapping[str, Any]) -> None:
        super().__init__(alias, params)
        try:
            _check_options(self.options)
        except (InvalidArgumentError, TypeError) as failure:
            raise ImproperlyConfigured(f"TASKS[{alias!r}]['OPTIONS']: {failure}") from None

    def validate_task(self, task: Task) -> None:
        """Django calls this for each ``@task``, which is how the worker learns of it."""
        super().validate_task(task)
        if len(task.module_path.encode()) > TYPE_BYTES_MAX:
            raise InvalidTask(f"The path {task.module_path} has more than {TYPE_BYTES_MAX} bytes. Use a shorter name.")
        declare(task)

    def enqueue(self, task: Task, args: Sequence[Any], kwargs: Mapping[str, Any]) -> TaskResult:
        """Returns when the task is on disk. Raises UnavailableError if the submit timeout passes first.

        A call inside ``atomic`` needs no node: the task is committed or rolled back with the block. Its payload is then
        limited to 1 MiB. A read-only PostgreSQL transaction, as on a replica, has no outbox, and does not count if a
        writable one is open too.

        On a database without an outbox, such as MySQL, the task is sent after the commit. Rolling back an ``atomic``
        block drops it, but ``savepoint_rollback`` does not. If sending fails, the error is raised at the end of the
        block, and Django skips the later ``on_commit`` callbacks.
        """
        spec = self.spec_of(task, args, kwargs)
        return self._join_transaction(task, spec) or self.enqueue_spec(task, spec)

    async def aenqueue(self, task: Task, args: Sequence[Any], kwargs: Mapping[str, Any]) -> TaskResult:
        """Like :meth:`enqueue`. Concurrent calls are sent in batches."""
        spec = self.spec_of(task, args, kwargs)
        if tasks.submit_hook is None:
            check_enclosing_transaction(spec["type"], "aenqueue")
        if result := await sync_to_async(self._join_transaction)(task, spec):
            return result
        handle = await self._function_of(task).submit_spec_async(spec)
        return await sync_to_async(self._enqueued)(task, spec, handle)

    def spec_of(self, task: Task, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Spec:
        """The request for a call. Needs no node."""
        self.validate_task(task)
        return self._function_of(task).spec_of((payload_of(task, args, kwargs),), {})

    def enqueue_spec(self, task: Task, spec: Spec) -> TaskResult:
        """Sends a request from :meth:`spec_of`."""
        return self._enqueued(task, spec, self._function_of(task).submit_spec(spec))

    def get_result(self, result_id: str) -> TaskResult:
        """Raises TaskResultDoesNotExist unless the id belongs to a Django task that this project declares, and that
        lies in the scope of its token. So it does for a task that was rolled back or purged, or that another connection
        has not committed yet. The result has these fields:

        - ``id`` is hive's task id. For a task that was enqueued inside ``atomic``, it is its idempotency key: 48
          characters that begin with ``django-``. For a task of ``outbox.submit``, pass its handle's ``task_id``.
        - ``status`` is ``READY`` while the task is delayed, is in the outbox or waits for a retry. A canceled task is
          ``FAILED``, and so is one whose outbox row was set aside as invalid.
        - ``errors`` has only the last exception. A timeout or a crash appears as ``TaskFailedError``, and a cancel as
          ``TaskCanceledError``.
        - ``worker_ids`` has one entry for each attempt, which is empty if the node no longer lists that attempt.
        """
        if is_key(result_id) and (unsent := find_unsent(result_id)):
            result = unsent_result(_declared_task(result_id, unsent.spec), result_id, unsent)
        else:
            answer = self._fetch(result_id)
            result = stored_result(_declared_task(result_id, answer.get("spec", {})), answer)
        if result.backend not in task_backends or not isinstance(task_backends[result.backend], HiveBackend):
            for part in (result, result.task):  # refresh() must come back to hive
                set_fields(part, backend=self.alias)
        return result

    def _fetch(self, result_id: str) -> Any:
        connections = get_client().blocking
        try:
            with time_limit(or_default(seconds_of(self.options.get("submit_timeout")))):
                return connections.run(_read_task(result_id))
        except (NotFoundError, InvalidArgumentError) as failure:
            raise TaskResultDoesNotExist(result_id) from failure
        except PermissionDeniedError as failure:
            if failure.field != "task_id":  # a revoked token or a wrong role has the same code
                raise
            raise TaskResultDoesNotExist(result_id) from failure

    def _join_transaction(self, task: Task, spec: Spec) -> TaskResult | None:
        """Returns None if the task is to be sent at once."""
        if tasks.submit_hook is not None:
            return None
        check_outer_transaction(spec["type"], "aenqueue")
        if not (aliases := atomic_aliases()):
            return None
        return self._announce(task, spec, defer(spec, aliases, self._function_of(task).submit_spec))

    def _function_of(self, task: Task) -> TaskFunction[Any, Any, Any]:
        options: dict[str, Any] = {"max_attempts": 1, **_task_options(self.options)}
        return DjangoFunction(task).with_options(
            **options,
            priority=int(task.priority),
            queue=task.queue_name,
            start_at=task.run_after and aware(task.run_after),
        )

    def _enqueued(self, task: Task, spec: Spec, handle: Any) -> TaskResult:
        result = self._announce(task, spec, handle.task_id)
        if handle.ended is not None:  # eager mode
            result.refresh()
        return result

    def _announce(self, task: Task, spec: Spec, result_id: str) -> TaskResult:
        result = ready_result(task, result_id, spec)
        set_fields(result, task=task)
        signals.task_enqueued.send_robust(type(self), task_result=result)  # the task exists, whatever a receiver raises
        return result


def _read_task(result_id: str) -> Steps[Any]:
    if is_key(result_id):
        return task_of_key(result_id, with_values=True)
    return once(get(f"/tasks/{in_path(result_id, 'result_id')}"))


def _declared_task(result_id: str, spec: Spec) -> Task:
    task = find_task(spec.get("type", ""))
    if task is None:
        raise TaskResultDoesNotExist(f"{result_id} is not one of this project's Django tasks")
    return task


def _task_options(options: Mapping[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in options.items() if name != "edition"}


def _check_options(options: Mapping[str, Any]) -> None:
    check_edition(options.get("edition", 2028))
    for name in _task_options(options):
        if name in _OPTIONS:
            continue
        similar = difflib.get_close_matches(name.lower(), _OPTIONS, n=1)
        hint = f"did you mean {similar[0]}?" if similar else f"use one of {', '.join(_OPTIONS)}"
        if name.lower() in ("url", "token"):
            hint = f"set the environment variable HIVE_{name.upper()}"
        raise InvalidArgumentError("unknown option", field=name, next_step=hint)
    if task_options := _task_options(options):
        TaskFunction(lambda: None, idempotency_key="never sent", **task_options).spec_of((), {})
