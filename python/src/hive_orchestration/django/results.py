"""Converts between hive's tasks and Django's ``TaskResult``.

The payload of a Django task has the optional fields ``args``, ``kwargs``, ``backend`` and ``enqueued_at``.
"""

import dataclasses
import json
import pkgutil
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any

from django.conf import settings
from django.utils import timezone

from ..errors import InvalidArgumentError
from ..messages.answers import result_of
from ..messages.exchange import encode
from .deferred import Unsent, result_id_of
from .tasks_api import Task, TaskError, TaskResult, TaskResultStatus, normalize_json

_DEFAULT = "default"  # the name of Django's default backend, and of the default queue in both systems
_PAYLOAD_FIELDS = {"args": list, "kwargs": dict, "backend": str, "enqueued_at": str}
_STATUS_BY_STATE = {
    "leased": TaskResultStatus.RUNNING,
    "running": TaskResultStatus.RUNNING,
    "completed": TaskResultStatus.SUCCESSFUL,
    "failed": TaskResultStatus.FAILED,
    "canceled": TaskResultStatus.FAILED,
    "skipped": TaskResultStatus.FAILED,
}


class _TaskError(TaskError):
    @property
    def exception_class(self) -> type[BaseException]:
        """Unlike Django's property, this also finds a nested class, such as a model's ``DoesNotExist``."""
        try:
            found = pkgutil.resolve_name(self.exception_class_path)
        except (AttributeError, ValueError) as failure:
            raise ImportError(f"cannot import {self.exception_class_path}") from failure
        if isinstance(found, type) and issubclass(found, BaseException):
            return found
        raise ValueError(f"{self.exception_class_path} is not an exception class")


def payload_of(task: Task, args: Sequence[Any], kwargs: Mapping[str, Any]) -> dict[str, Any]:
    """Raises TypeError for an argument that is not JSON, as Django's own backends do."""
    fields = {
        "args": normalize_json(args),
        "kwargs": normalize_json(kwargs),
        "backend": "" if task.backend == _DEFAULT else task.backend,
        "enqueued_at": aware(timezone.now()).isoformat(timespec="milliseconds"),  # an assignment does not have it
    }
    # Django accepts dict keys that JSON turns into strings, and a task function would refuse them.
    payload: dict[str, Any] = json.loads(encode({name: value for name, value in fields.items() if value}))
    return payload


def ready_result(declared: Task, task_id: str, spec: Mapping[str, Any]) -> TaskResult:
    """The result of a task that has not started. Raises InvalidArgumentError for a payload of another form."""
    payload = _checked_payload(spec.get("payload"))
    task = _copy_of(
        declared,
        priority=spec.get("priority", 0),
        queue_name=spec.get("queue") or _DEFAULT,
        run_after=_time_of(spec.get("not_before_at")),
        backend=payload.get("backend", _DEFAULT),
    )
    return TaskResult(
        task=task,
        id=str(task_id),
        status=TaskResultStatus.READY,
        enqueued_at=_time_of(payload.get("enqueued_at")) or timezone.now(),
        started_at=None,
        last_attempted_at=None,
        finished_at=None,
        args=payload.get("args", []),
        kwargs=payload.get("kwargs", {}),
        backend=task.backend,
        errors=[],
        worker_ids=[],
    )


def unsent_result(declared: Task, key: str, unsent: Unsent) -> TaskResult:
    """The result of a task that waits for a commit or a relay, or that the node has refused."""
    result = ready_result(declared, key, unsent.spec)
    if unsent.refusal:
        error = {"type": "hive_orchestration.outbox.SetAsideError", "traceback": f"SetAsideError: {unsent.refusal}\n"}
        set_fields(result, status=TaskResultStatus.FAILED, errors=[error_of(error)])
    return result


def stored_result(declared: Task, answer: Mapping[str, Any]) -> TaskResult:
    """The result for a task as the HTTP API returns it."""
    status = answer["status"]
    attempts = [*status.get("past_attempts", ()), status]
    workers = {one.get("attempt"): one["worker_id"] for one in attempts if one.get("worker_id")}
    starts = [_time_of(one["started_at"]) for one in attempts if one.get("started_at")] or [None]
    result = ready_result(declared, result_id_of(answer["id"], answer["spec"]), answer["spec"])
    set_fields(
        result,
        status=_STATUS_BY_STATE.get(status["state"], TaskResultStatus.READY),
        enqueued_at=_time_of(status.get("created_at")),
        started_at=starts[0],
        last_attempted_at=starts[-1],
        finished_at=_time_of(status.get("finished_at")),
        errors=_errors_of(status),
        worker_ids=[workers.get(number + 1, "") for number in range(status.get("attempt", 0))],
        _return_value=result_of(answer.get("result")),
    )
    return result


def error_of(reported: Mapping[str, Any]) -> TaskError:
    """Converts the ``error`` of a failure report, which names built-in exceptions without their module."""
    name = reported["type"]
    path = name if "." in name else f"builtins.{name}"
    return _TaskError(exception_class_path=path, traceback=reported.get("traceback", ""))


def set_fields(frozen: object, **fields: Any) -> None:
    """Changes one of Django's frozen dataclasses, as its own backends do."""
    for name, value in fields.items():
        object.__setattr__(frozen, name, value)


def aware(time: datetime) -> datetime:
    """Without ``USE_TZ``, Django's times are naive and in ``TIME_ZONE``."""
    return time if timezone.is_aware(time) else time.replace(tzinfo=timezone.get_default_timezone())


def _time_of(text: str | None) -> datetime | None:
    if not text:
        return None
    time = datetime.fromisoformat(text.replace("Z", "+00:00"))
    return time if settings.USE_TZ else time.astimezone(timezone.get_default_timezone()).replace(tzinfo=None)


def _copy_of(task: Task, **changes: Any) -> Task:
    """Skips validation, so that a waiting task survives the removal of its queue or backend from the settings."""
    copy = object.__new__(type(task))
    set_fields(copy, **{field.name: getattr(task, field.name) for field in dataclasses.fields(task)} | changes)
    return copy


def _checked_payload(payload: object) -> dict[str, Any]:
    next_step = 'a Django task takes {"args": [...], "kwargs": {...}}'
    if payload is None:
        return {}
    if not isinstance(payload, dict):
        raise InvalidArgumentError("must be an object", field="payload", next_step=next_step)
    for name, value in payload.items():
        kind = _PAYLOAD_FIELDS.get(name)
        if kind is None or not isinstance(value, kind):
            problem = f"must be a {kind.__name__}" if kind else "is not a known field"
            raise InvalidArgumentError(problem, field=f"payload.{name}", next_step=next_step)
    return payload


def _errors_of(status: Mapping[str, Any]) -> list[TaskError]:
    """The node keeps only the last exception. An end without one, such as a timeout, gets an error of hive."""
    reported = status.get("error") or {}
    errors = [error_of(reported)] if reported.get("type") else []
    has_failed = _STATUS_BY_STATE.get(status["state"]) == TaskResultStatus.FAILED
    is_from_last_attempt = bool(errors) and reported.get("attempt") in (None, status.get("attempt"))
    if has_failed and not (is_from_last_attempt and status["state"] == "failed"):
        name = "TaskFailedError" if status["state"] == "failed" else "TaskCanceledError"
        why = status.get("reason_text") or status.get("reason", "")
        errors.append(error_of({"type": f"hive_orchestration.{name}", "traceback": f"{name}: {why}\n"}))
    return errors
