"""The checks that a node makes before it creates a task, for eager mode.

Before edition 2028, they only warn. A correct test may use data that its program never sends, or share one ``eager()``
block, and so its unique keys, with other tests.
"""

from __future__ import annotations

from ..errors import AlreadyExistsError, InvalidArgumentError
from ..messages.answers import Task
from ..messages.node_warnings import shows_advice, warn_once
from ..messages.specs import Spec
from .eager_store import EagerStore, unsupported


def follows_node(edition: int) -> bool:
    """Whether the checks refuse or merge tasks under this edition, instead of warning."""
    return edition >= 2028


def check_fields(task_type: str, request: bytes, edition: int) -> None:
    """Raises InvalidArgumentError for a field that a node with default limits refuses."""
    from ..outbox.spec_check import check_request, is_adjustable  # most direct calls never need the outbox

    try:
        check_request(request)
    except InvalidArgumentError as refusal:
        if follows_node(edition):
            raise
        if not is_adjustable(refusal):
            _warn(task_type, f"{refusal.field} {refusal.message}")


def holder_for(spec: Spec, store: EagerStore, edition: int, *, is_child: bool) -> Task | None:
    """The task that a submit gets because it holds the unique key; None if the key is free. Raises HiveError."""
    unique = spec.get("unique")
    if not unique or (found := store.holder_of(str(unique.get("key")))) is None:
        return None
    holder = Task.of(found)
    if not follows_node(edition):
        _warn(spec["type"], "another task holds its unique key")
        return None
    choice = (unique.get("on_conflict") or "return").lower()
    problem = f"task {holder.id} of the type {holder.task_type} has the key {unique['key']!r} and is {holder.state}"
    if holder.task_type == spec["type"] or not unique.get("is_type_checked"):
        if choice == "return" and not is_child:
            return holder
        if choice == "restart" and not holder.is_final:
            raise unsupported(f"{problem}, and eager mode cannot cancel it")
    raise AlreadyExistsError(problem, field="unique.key")


def _warn(task_type: str, reason: str) -> None:
    if shows_advice():
        warn_once(f"{task_type}: eager mode runs a task that a node might not create: {reason}")
