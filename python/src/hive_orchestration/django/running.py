"""Runs a Django task as a task function of hive, and sends Django's signals."""

import functools
import importlib
import json
from collections.abc import Callable
from typing import Any

from asgiref.sync import iscoroutinefunction, sync_to_async
from django.utils import timezone

from ..authoring.tasks import TaskFunction
from ..client.worker_calls import own_name
from ..context import Context
from ..durable.checks.bugs import STOPS
from ..reports.encoding import to_json
from ..reports.failures import failure_report, traceback_of
from ..worker import sentry
from ..worker.run import TIMED_OUT, Run
from .connections import inner_scope
from .declared import tasks_to_run
from .deferred import result_id_of
from .results import error_of, ready_result, set_fields
from .tasks_api import Task, TaskContext, TaskResultStatus, normalize_json, signals, task_backends
from .transactions import open_transactions, raise_if_rolled_back, roll_back_since


class DjangoFunction(TaskFunction[Any, Any, Any]):
    """The task function for a Django task. Its type is the task's path, such as ``shop.tasks.send_receipt``."""

    def __init__(self, task: Task) -> None:
        def run(ctx: Context, payload: Any) -> Any:  # noqa: ARG001 - a parameter of this name accepts any payload
            return _Attempt(task, ctx).run()

        async def run_async(ctx: Context, payload: Any) -> Any:  # noqa: ARG001
            return await _Attempt(task, ctx).run_async()

        super().__init__(run_async if iscoroutinefunction(task.func) else run, task.module_path)
        self.task = task

    def __reduce__(self) -> tuple[Any, ...]:
        """For the worker's spawned children."""
        return _unpickled, (self.task.func.__module__, self.task_type)


def _unpickled(module: str, task_type: str) -> DjangoFunction:
    return DjangoFunction(tasks_to_run([importlib.import_module(module)])[task_type])


def signal_outside_failure(run: Context, failure: BaseException) -> None:
    """A failure hook that sends ``task_finished`` when the task itself could not: after a timeout or a crash."""
    if not isinstance(run, Run) or not isinstance(run.function, DjangoFunction):
        return
    if failure.__traceback__ is None and failure.__cause__ is None:  # it was not raised, here or in a child
        try:
            raise failure  # noqa: TRY301 - receivers read sys.exc_info()
        except BaseException:
            with sentry.without_events():  # Django logs the failure, which the worker has reported already
                _Attempt(run.function.task, run).finish_with(failure)


class _Attempt:
    """One attempt, with the ``TaskResult`` that the task and the signals' receivers see."""

    def __init__(self, task: Task, context: Context) -> None:
        self._context = context
        spec = context._assignment["spec"]
        self._result = ready_result(task, result_id_of(context.task_id, spec), spec)
        alias = self._result.backend if self._result.backend in task_backends else task.backend
        self._sender = type(task_backends[alias])
        now = timezone.now()
        workers = [*[""] * (context.attempt - 1), own_name()]  # Django counts the attempts by this list
        set_fields(
            self._result, status=TaskResultStatus.RUNNING, started_at=now, last_attempted_at=now, worker_ids=workers
        )

    def run(self) -> Any:
        call = self._bound_call()
        self._send(signals.task_started)
        try:
            with inner_scope():
                value = _as_json(call())
        except BaseException as failure:
            self._fail(failure)
            raise
        self._succeed(value)
        return value

    async def run_async(self) -> Any:
        """Receivers run on a thread, where they can use the ORM."""
        call = self._bound_call()
        await sync_to_async(self._send)(signals.task_started)
        before = await sync_to_async(open_transactions)()
        try:
            try:
                value = _as_json(await call())
            finally:
                aliases = await sync_to_async(roll_back_since)(before)
            raise_if_rolled_back(aliases)
        except BaseException as failure:
            await sync_to_async(self._fail)(failure)
            raise
        await sync_to_async(self._succeed)(value)
        return value

    def finish_with(self, failure: BaseException) -> None:
        """Signals that the task has failed for good."""
        error = error_of(failure_report(failure, traceback_of(failure), None)["error"])
        self._finish(status=TaskResultStatus.FAILED, errors=[error])

    def _bound_call(self) -> Callable[[], Any]:
        result = self._result
        context = [TaskContext(task_result=result)] if result.task.takes_context else []
        return functools.partial(result.task.func, *context, *result.args, **result.kwargs)

    def _succeed(self, value: Any) -> None:
        if self._is_timed_out() or self._context.seconds_over:
            self._context.raise_if_canceled()  # the node would not accept this late result
        if value is not None or not self._context._has_seen_stop():
            self._finish(status=TaskResultStatus.SUCCESSFUL, _return_value=value)

    def _fail(self, failure: BaseException) -> None:
        context = self._context
        if self._is_timed_out() or context._has_seen_stop() or (context._is_canceled and isinstance(failure, STOPS)):
            return  # the task was stopped, and only the node knows whether it runs again
        if context.is_last_attempt or not failure_report(failure, "", None)["is_retryable"]:
            self.finish_with(failure)

    def _is_timed_out(self) -> bool:
        return isinstance(self._context, Run) and self._context.stop_reason == TIMED_OUT

    def _finish(self, **fields: Any) -> None:
        set_fields(self._result, finished_at=timezone.now(), **fields)
        self._send(signals.task_finished)

    def _send(self, signal: Any) -> None:
        """Django logs a receiver's exception. It must not fail or repeat the task."""
        before = open_transactions()
        signal.send_robust(self._sender, task_result=self._result)
        roll_back_since(before)


def _as_json(value: Any) -> Any:
    """The value as it is stored, with strings as its keys. Raises for NaN, before receivers hear of a success."""
    return json.loads(to_json(normalize_json(value)))
