"""``ctx.publish``: the named values of one attempt, on their way to the node."""

import json
from collections.abc import Mapping
from typing import Any, NamedTuple

from ...errors import InvalidArgumentError

BYTES_MAX = 1024 * 1024
_NAMES_MAX = 32
_NOTE_VALUES_MAX = 64
_NULL = b"null"


class Update(NamedTuple):
    """The values that the node may lack, as the function had them at rest."""

    values: Mapping[str, bytes]
    position: int
    may_be_ignored: bool
    """Whether the node may have values from a later position. These must then be sent again from there."""

    def notes(self) -> list[dict[str, Any]]:
        """The update as fields of JournalNotes. It needs several only if many names were removed; those go first."""
        ordered = sorted(self.values.items(), key=lambda item: item[1] != _NULL)
        values = [{"name": name, "value": json.loads(text)} for name, text in ordered]
        parts = [values[start : start + _NOTE_VALUES_MAX] for start in range(0, len(values), _NOTE_VALUES_MAX)]
        return [{"published": part, "published_position": self.position} for part in parts]


class Published:
    """The current values, and those of them that the node may lack."""

    def __init__(self) -> None:
        self.is_used = False
        self._values: dict[str, bytes] = {}
        self._bytes = 0
        self._changed: dict[str, bytes] = {}
        self._unconfirmed: Update | None = None

    def room_for(self, name: str) -> int:
        """How many bytes of JSON this name's value may have."""
        return BYTES_MAX - self._bytes + self._size_of(name) - len(name.encode())

    def set(self, name: str, text: bytes) -> None:
        """Sets a name's value as JSON; ``null`` removes the name. Raises InvalidArgumentError beyond the limits."""
        if self._values.get(name) == text:
            return
        if text != _NULL:
            self._check_room(name, text)
        self._bytes -= self._size_of(name)
        if text == _NULL:
            self._values.pop(name, None)
        else:
            self._values[name] = text
        self._bytes += self._size_of(name)
        self._changed[name] = text
        self.is_used = True

    def take(self, position: int, *, may_be_ignored: bool, is_last: bool = False) -> Update | None:
        """The update to send now that the function is at rest, or None. It repeats the values that are not confirmed,
        because the node would ignore an older update that arrives later."""
        earlier = self._unconfirmed
        is_due_again = earlier is not None and (is_last or (earlier.may_be_ignored and position > earlier.position))
        if not (self._changed or is_due_again):
            return None
        self._unconfirmed = Update({**(earlier.values if earlier else {}), **self._changed}, position, may_be_ignored)
        self._changed = {}
        return self._unconfirmed

    def confirm(self, update: Update) -> None:
        """Stops repeating this update, whose report the node has accepted, unless the node may have ignored it."""
        if self._unconfirmed is update and not update.may_be_ignored:
            self._unconfirmed = None

    def confirm_last(self) -> None:
        """Confirms the latest update. Call when the node has accepted the attempt's last report."""
        if self._unconfirmed is not None:
            self.confirm(self._unconfirmed)

    def give_up(self) -> None:
        """Drops the unconfirmed values after the node has refused them, or it might refuse the last report too."""
        self._changed, self._unconfirmed = {}, None

    def _size_of(self, name: str) -> int:
        return len(name.encode()) + len(self._values[name]) if name in self._values else 0

    def _check_room(self, name: str, text: bytes) -> None:
        if name not in self._values and len(self._values) >= _NAMES_MAX:
            raise InvalidArgumentError(
                f"a task can publish at most {_NAMES_MAX} names, and {name!r} would be one more",
                field="name",
                next_step="combine values in a dict, or publish None to remove a name",
            )
        if len(text) > self.room_for(name):
            raise InvalidArgumentError(
                f"a task can publish at most 1 MiB in all, and {name!r} has {len(text):,} bytes as JSON",
                field="value",
                next_step="publish a summary, and keep the rest in a file or a database",
            )
