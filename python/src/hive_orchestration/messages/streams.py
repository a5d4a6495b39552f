"""What a running function shows its clients: published state, and the items of its stream."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Literal

from .entries import Key
from .records import Awaited, Id

NO_TASK_REVISION = "0"
"""The revision of a key that no task has held."""


@dataclass(frozen=True)
class PublishedState(Awaited):
    """All values that a task has published, as of one moment."""

    values: dict[str, Any]
    """The latest value of each name that was passed to :meth:`Context.publish`, as plain JSON."""
    revision: str
    """Pass it as ``after`` to ``published_state`` to wait for a change."""
    stream_after: str
    """Pass it as ``after`` to ``stream`` to get what was emitted since a value last changed."""
    task_id: Id
    """Empty if no task has held the key."""
    state: str
    """The task's state, such as ``running``."""


@dataclass(frozen=True)
class StreamItem:
    """A value that a step has emitted, or a discard, which retracts all earlier values with its ``try_id``."""

    id: str
    """Pass it as ``after`` to continue behind this item."""
    kind: Literal["value", "discard"]
    """``value`` for an emitted value, or ``discard`` after a try that ended without a result. :class:`StreamView`
    applies the discards for you."""
    value: Any
    """None for a discard."""
    try_id: str
    """The same for all items of one try of a step, and different for every other try."""
    step: str
    """The step's name in the journal, such as ``answer#2``."""


class StreamView:
    """The values of a stream that have not been retracted. Give it every item, in order."""

    def __init__(self) -> None:
        self._items: list[StreamItem] = []

    def add(self, item: StreamItem) -> None:
        """Appends a value, or removes the values that a discard retracts."""
        if item.kind == "discard":
            self._items = [kept for kept in self._items if kept.try_id != item.try_id]
        else:
            self._items.append(item)

    @property
    def values(self) -> list[Any]:
        """A new list of the remaining values, oldest first."""
        return [item.value for item in self._items]


def published_state_of(answer: Mapping[str, Any]) -> PublishedState:
    """Reads a GetPublishedResponse."""
    return PublishedState(
        values={one["name"]: one.get("value") for one in answer.get("values", ())},
        revision=answer.get("revision") or NO_TASK_REVISION,
        stream_after=answer.get("stream_after") or "0",
        task_id=Id(answer.get("task_id", "")),
        state=answer.get("state", ""),
    )


def stream_item_of(fields: Mapping[str, Any], value: Any) -> StreamItem:
    """Reads a StreamItem of the API. ``value`` is its rebuilt value."""
    return StreamItem(fields["id"], fields["kind"], value, fields["try_id"], str(Key.of(fields["step"])))
