"""Serial unique keys in eager mode: a task that is submitted while the key's previous holder runs waits for its end."""

from typing import Any, NamedTuple

from ..errors import AlreadyExistsError
from ..messages.specs import Spec


class Waiting(NamedTuple):
    """A task that has been created, with its request and the items of its array."""

    task: dict[str, Any]
    sent: bytes
    items: list[Any]


class Line:
    """The task that waits behind a running one. The store's lock protects it."""

    def __init__(self, task_type: str) -> None:
        self._task_type = task_type
        self.waiting: Waiting | None = None

    def holder_for(self, spec: Spec, *, is_child: bool) -> dict[str, Any] | None:
        """The waiting task, if a submit gets that one; None if the new task takes its place.

        Raises AlreadyExistsError. A child runs in place, so it cannot wait."""
        choice = (spec["unique"].get("on_conflict") or "return").lower()
        if is_child or spec["type"] != self._task_type or (self.waiting and choice == "reject"):
            problem = f"an unfinished task of the type {self._task_type} has the key {spec['unique']['key']!r}"
            raise AlreadyExistsError(problem, field="unique.key")
        return self.waiting.task if self.waiting and choice == "return" else None


def serial_key_of(spec: Spec) -> str:
    """The task's unique key if that is serial; otherwise empty."""
    unique = spec.get("unique") or {}
    return str(unique.get("key", "")) if unique.get("is_serial") else ""
