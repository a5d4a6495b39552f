"""The backend for ``django.tasks``."""

from __future__ import annotations

import difflib
from collections.abc import Mapping, Sequence
from typing import Any

from asgiref.sync import sync_to_async
from django.core.exceptions import ImproperlyConfigured

from ..authoring.tasks import TaskFunction
from ..base.time_limit import time_limit
from ..client import get_client
from ..client.submit_timeout import or_default
from ..errors import InvalidArgumentError, NotFoundError
from ..messages.durations import seconds_of
from ..messages.exchange import get, in_path, once
from ..messages.specs import Spec
from .declared import TYPE_BYTES_MAX, declare, find_task
from .results import aware, payload_of, ready_result, set_fields, stored_result
from .running import DjangoFunction
from .tasks_api import BaseTaskBackend, InvalidTask, Task, TaskResult, TaskResultDoesNotExist, signals, task_backends

_OPTIONS = (
    *("max_attempts", "backoff", "backoff_multiplier", "backoff_max", "backoff_jitter"),
    *("run_timeout", "queue_timeout", "total_timeout", "submit_timeout"),
    *("labels", "limits", "resources", "required_capabilities", "worker_selector"),
)


class HiveBackend(BaseTaskBackend):
    """Sends Django's tasks to the default client's node. ``OPTIONS`` has hive's options for all of these tasks."""

    supports_defer = True
    supports_async_task = True
    supports_get_result = True
    supports_priority = True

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
        """Returns when the task is on disk. Raises UnavailableError if the submit timeout passes first."""
        return self.enqueue_spec(task, self.spec_of(task, args, kwargs))

    async def aenqueue(self, task: Task, args: Sequence[Any], kwargs: Mapping[str, Any]) -> TaskResult:
        """Like :meth:`enqueue`. Concurrent calls are sent in batches."""
        spec = self.spec_of(task, args, kwargs)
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
        """Raises TaskResultDoesNotExist unless the id belongs to a Django task that this project declares."""
        connections = get_client().blocking
        try:
            with time_limit(or_default(seconds_of(self.options.get("submit_timeout")))):
                answer = connections.run(once(get(f"/tasks/{in_path(result_id, 'result_id')}")))
        except (NotFoundError, InvalidArgumentError) as failure:
            raise TaskResultDoesNotExist(result_id) from failure
        task = find_task(answer.get("spec", {}).get("type", ""))
        if task is None:
            raise TaskResultDoesNotExist(f"{result_id} is not one of this project's Django tasks")
        result = stored_result(task, answer)
        if result.backend not in task_backends or not isinstance(task_backends[result.backend], HiveBackend):
            for part in (result, result.task):  # refresh() must come back to hive
                set_fields(part, backend=self.alias)
        return result

    def _function_of(self, task: Task) -> TaskFunction[Any, Any, Any]:
        options: dict[str, Any] = {"max_attempts": 1, **self.options}
        return DjangoFunction(task).with_options(
            **options,
            priority=int(task.priority),
            queue=task.queue_name,
            start_at=task.run_after and aware(task.run_after),
        )

    def _enqueued(self, task: Task, spec: Spec, handle: Any) -> TaskResult:
        result = ready_result(task, handle.task_id, spec)
        set_fields(result, task=task)
        signals.task_enqueued.send_robust(type(self), task_result=result)  # the task exists, whatever a receiver raises
        if handle.ended is not None:  # eager mode
            result.refresh()
        return result


def _check_options(options: Mapping[str, Any]) -> None:
    for name in options:
        if name in _OPTIONS:
            continue
        similar = difflib.get_close_matches(name.lower(), _OPTIONS, n=1)
        hint = f"did you mean {similar[0]}?" if similar else f"use one of {', '.join(_OPTIONS)}"
        if name.lower() in ("url", "token"):
            hint = f"set the environment variable HIVE_{name.upper()}"
        raise InvalidArgumentError("unknown option", field=name, next_step=hint)
    if options:
        TaskFunction(lambda: None, idempotency_key="never sent", **options).spec_of((), {})
