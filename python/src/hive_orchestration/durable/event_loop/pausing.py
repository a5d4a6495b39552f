"""Lets a coroutine leave the code that awaits it, and go on later from the same place."""

from __future__ import annotations

import types
from collections.abc import Coroutine, Generator
from typing import Any

from ...base.interpreter import callers, has_handler_at
from ..outcomes import Suspended

_PAUSE = object()
_OWN_MODULES = __name__.rpartition("durable.")[0]


def can_pause_here() -> bool:
    """Whether the caller runs in a :class:`Pausable`, and in no ``with`` or ``try`` block of the program. Such a block
    may hold a lock or a connection, which only unwinding releases."""
    for module, code, offset in callers():
        if module == __name__:
            return True
        if not module.startswith(_OWN_MODULES) and has_handler_at(code, offset):
            return False
    return False


@types.coroutine
def pause_here() -> Generator[Any]:
    """Returns when the :class:`Pausable` around the caller is awaited again."""
    yield _PAUSE


class Pausable(Generator[Any, Any, Any]):
    """Awaiting it runs the coroutine to its end, or raises Suspended at its next :func:`pause_here`."""

    def __init__(self, coroutine: Coroutine[Any, Any, Any]) -> None:
        self.is_paused = False
        self._coroutine = coroutine

    def __await__(self) -> Generator[Any, Any, Any]:
        self.is_paused = False
        return self

    def __getattr__(self, name: str) -> Any:
        """Forwards to the coroutine, so that code that follows a chain of awaits still finds where it waits."""
        return getattr(self._coroutine, name)

    def send(self, value: Any) -> Any:
        """Part of the generator protocol."""
        return self._passed_on(self._coroutine.send(value))

    def throw(self, *failure: Any) -> Any:
        """Part of the generator protocol."""
        return self._passed_on(self._coroutine.throw(*failure))

    def _passed_on(self, awaited: Any) -> Any:
        if awaited is _PAUSE:
            self.is_paused = True
            raise Suspended
        return awaited
