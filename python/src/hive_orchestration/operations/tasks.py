"""The platform's task functions.

A status word that hive lacks is stored as the task's stage, while its state is running.
"""

import logging
import sys
from collections.abc import Mapping, Sequence
from typing import Any

from ..errors import FailedPreconditionError, NotFoundError
from ..messages.answers import Task, by_priority
from ..messages.planner_document import cut
from ..messages.platform_fields import FIRST_PHASE
from ..messages.records import is_task_id
from ..messages.statuses import word_of
from ..transport.calls import Calls
from .lookup import blocking, each_task, find_task
lazy from ..client.api import ApiClient

__all__ = ["create_task", "delete_task", "get_queued_tasks", "get_task", "get_tasks_by_status", "update_task_status"]

_log = logging.getLogger("hive_orchestration")

_TITLE_BYTES_MAX = 256
_FULL_TITLE = "full_title"
_CANCEL_SECONDS = 30.0
_KEPT_METADATA = ("assigned_worker", "current_phase")
_KEYS = (
    *("id", "title", "description", "task_type", "priority", "status", "current_phase", "workflow", "payload"),
    *("created_at", "updated_at", "assigned_worker", "due_date", "max_retries", "tags", "summary"),
    *("generated_artifacts", "related_document_ids", "knowledge_fragments"),
)
# Task.status for each word; any other word means running.
_STATUS_OF_WORD = {
    "queued": "queued",
    "completed": "completed",
    "failed": "failed",
    "cancelled": "canceled",
    "canceled": "canceled",
}
# The word for a task that has no word of its own, where it differs from Task.status.
_DEFAULT_WORD = {"running": "in_progress", "canceled": "cancelled"}


def create_task(  # noqa: PLR0917 - the platform's signature
    title: str,
    task_type: str,
    description: str = "",
    workflow: Mapping[str, Any] | None = None,
    payload: Any = None,
    priority: int = 1,
    tags: Sequence[str] | None = None,
    **others: Any,
) -> str:
    """Creates a task and returns its id. Of ``others``, only ``max_retries`` (3) and ``current_phase`` count."""
    client = others["client"] if isinstance(others.get("client"), Calls) else None
    short_title = cut(title, _TITLE_BYTES_MAX)
    task_id = blocking(client).create_task(
        task_type,
        payload,
        title=short_title,
        description=description,
        workflow=workflow,
        priority=priority,
        tags=tags,
        max_retries=others.get("max_retries", 3),
        current_phase=others.get("current_phase", FIRST_PHASE),
        annotations=None if short_title == title else {_FULL_TITLE: title},
    )
    return str(task_id)


def get_task(task_id: str, *, client: ApiClient | None = None) -> dict[str, Any] | None:
    """The task as a dict, or None."""
    task = find_task(blocking(client), task_id)
    return None if task is None else as_dict(task)


def update_task_status(
    task_id: str, status: str, metadata: Mapping[str, Any] | None = None, *, client: ApiClient | None = None
) -> bool:
    """Sets any status from any other, and keeps ``assigned_worker`` and ``current_phase`` of ``metadata``.

    ``queued`` puts the task back. ``completed``, ``failed`` and ``cancelled`` end it. Any other word holds it as
    running. Returns False for a missing task, and with a logged warning if the node cannot make the jump: for a plan,
    an array, a step that is blocked or has ended, or a task whose limits have no room.
    """
    if not is_task_id(task_id):
        return False
    word = word_of(status)
    target = _STATUS_OF_WORD.get(word, "running")
    kept = {key: metadata[key] for key in _KEPT_METADATA if metadata and key in metadata}
    stage = "" if word == _DEFAULT_WORD.get(target, target) else word
    try:
        blocking(client).update_task_status(task_id, target, force=True, stage=stage, annotations=kept)
    except NotFoundError:
        return False
    except FailedPreconditionError as refusal:
        _log.warning("cannot set %s to %s: %s", task_id, word, refusal.message)
        return False
    return True


def get_tasks_by_status(status: str, *, client: ApiClient | None = None) -> list[dict[str, Any]]:
    """All tasks with this status, highest priority first, then oldest."""
    client, word = blocking(client), word_of(status)
    target = _STATUS_OF_WORD.get(word, "running")
    is_default = word == _DEFAULT_WORD.get(target, target)
    tasks = list(each_task(client, status=target, stage="" if is_default else word))
    if word == "pending":
        tasks += [*each_task(client, status="scheduled"), *each_task(client, status="blocked")]
    return [as_dict(task) for task in by_priority(tasks) if _word_of(task) == word]


def get_queued_tasks(
    limit: int | None = 10, task_type: str | None = None, *, client: ApiClient | None = None
) -> list[dict[str, Any]]:
    """The first queued tasks, highest priority first, then oldest. A ``limit`` of None or below 0 gives all."""
    if limit == 0:
        return []
    count = sys.maxsize if limit is None or limit < 0 else limit
    tasks = blocking(client).list_tasks(status="queued", task_type=task_type or "", limit=count, with_payload=True)
    return [as_dict(task) for task in tasks]


def delete_task(task_id: str, *, client: ApiClient | None = None) -> bool:
    """Cancels the task if it has not ended, and deletes it. False for a missing task, and for a step or an item, which
    is deleted only with its plan or array."""
    client = blocking(client)
    task = find_task(client, task_id)
    if task is None or task.plan_id or task.array_id:
        return False
    try:
        if not task.is_final:
            _cancel_now(client, task.id)
        client.delete_task(task.id)
    except NotFoundError as failure:
        return failure.follows_lost_answer
    return True


def as_dict(task: Task) -> dict[str, Any]:
    """A task in the platform's form."""
    title = task.annotations.get(_FULL_TITLE, task.title)
    return {**{key: task[key] for key in _KEYS}, "id": str(task.id), "title": title, "status": _word_of(task)}


def _word_of(task: Task) -> str:
    """The stage is the status only while it fits the state, which workers and timeouts change too."""
    if task.stage and _STATUS_OF_WORD.get(task.stage, "running") == task.status:
        return task.stage
    return _DEFAULT_WORD.get(task.status, task.status)


def _cancel_now(client: ApiClient, task_id: str) -> None:
    try:
        client.update_task_status(task_id, "canceled", force=True)
    except FailedPreconditionError:  # A plan or an array ends only after its parts.
        client.cancel_task(task_id)
        client.get_task(task_id, wait=_CANCEL_SECONDS)
