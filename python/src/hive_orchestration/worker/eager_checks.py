"""The checks that a node makes before it creates a task, for eager mode."""

from ..errors import AlreadyExistsError
from ..messages.answers import Task
from ..messages.specs import Spec
from .eager_store import EagerStore, unsupported
lazy from ..outbox.spec_check import check_request  # most direct calls never need the outbox


def check_fields(request: bytes) -> None:
    """Raises InvalidArgumentError for a field that a node with default limits refuses."""
    check_request(request)


def holder_for(spec: Spec, store: EagerStore, *, is_child: bool) -> Task | None:
    """The task that a submit gets because it holds the unique key; None if the key is free. Raises HiveError."""
    unique = spec.get("unique")
    if not unique or (found := store.holder_of(str(unique.get("key")))) is None:
        return None
    holder = Task.of(found)
    choice = (unique.get("on_conflict") or "return").lower()
    problem = f"task {holder.id} of the type {holder.task_type} has the key {unique['key']!r} and is {holder.state}"
    if holder.task_type == spec["type"] or not unique.get("is_type_checked"):
        if choice == "return" and not is_child:
            return holder
        if choice == "restart" and not holder.is_final:
            raise unsupported(f"{problem}, and eager mode cannot cancel it")
    raise AlreadyExistsError(problem, field="unique.key")
