"""What the handles of plain and async functions have in common."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Any

from ..errors import InvalidArgumentError
from ..messages.entries import CALL
from .waits import Wait
from .work import Call

if TYPE_CHECKING:
    from .journal import Journal


class Handle:
    """Stands for one call, or for the ``members`` of ``ctx.all`` or ``ctx.first``."""

    journal: Journal
    wait: Wait
    call: Call | None = None
    members: Sequence[Handle] = ()

    def id(self) -> Any:
        """The id of the child. This is recorded as a step, which an ``async def`` awaits."""
        return self._front().send(self._child("id"), None, None)

    def signal(self, name: str, value: Any = None) -> Any:
        """Sends a signal to the child, exactly once. This is recorded as a step, which an ``async def`` awaits. Raises
        StepFailed if the child has ended."""
        return self._front().send(self._child("signal"), name, value)

    def _front(self) -> Any:
        return self.journal.context._front()

    def _child(self, method: str) -> Call:
        if self.call is None or self.call.wait.key.kind != CALL:
            raise InvalidArgumentError(f"must be the handle of a child to have {method}()", field="handle")
        return self.call

    def _calls(self) -> Iterator[Call]:
        if self.call is not None:
            yield self.call
        for member in self.members:
            yield from member._calls()

    def _withdraw(self) -> None:
        """Cancels the calls, except those whose shield the caller is outside of. Needs the journal's lock."""
        for call in self._calls():
            if not call.is_marker and (call.shield is None or call.shield.is_around_caller()):
                self.journal.withdraw(call)
