"""``ctx.shield()``: keeps cancels away from the calls in a block."""

from __future__ import annotations

import asyncio
import contextvars
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Callable

if TYPE_CHECKING:
    from .journal import Journal

_in_shield: contextvars.ContextVar[Shield | None] = contextvars.ContextVar("hive_shield", default=None)


def shield_here(journal: Journal) -> Shield | None:
    """The innermost block of this journal around the calling code. Tasks inherit it from their creator."""
    shield = _in_shield.get()
    return shield if shield is not None and shield.journal is journal else None


class Shield:
    """One ``with ctx.shield():`` block."""

    def __init__(self, journal: Journal, guards: Guards | None) -> None:
        self.journal = journal
        self.outer: Shield | None = None
        self.is_cut = False
        """The block has called ``ctx.restart``, or began after that call, so it must make no more calls."""
        self._guards = guards
        self._guard: _Guard | None = None

    def __enter__(self) -> None:
        self.outer = shield_here(self.journal)
        self.is_cut = self.journal.restart is not None and (self.outer is None or self.outer.is_cut)
        self._token = _in_shield.set(self)
        if self._guards is not None:
            self._guard = self._guards.add(self)

    def __exit__(self, *_: object) -> None:
        if self._guard is not None:
            self._guard.leave(self)
        with suppress(ValueError):  # the garbage collector closes a coroutine in any context
            _in_shield.reset(self._token)

    def is_around_caller(self) -> bool:
        """Whether the calling code is inside this block."""
        shield = shield_here(self.journal)
        while shield is not None and shield is not self:
            shield = shield.outer
        return shield is self

    def cut(self) -> None:
        """Sets ``is_cut``, also for the blocks around this one."""
        self.is_cut = True
        if self.outer is not None:
            self.outer.cut()


class Guards:
    """Holds back asyncio's cancels from the tasks of one event loop while they are inside a shield."""

    def __init__(self, wake: Callable[[], None]) -> None:
        self.wake = wake
        self.by_task: dict[asyncio.Task[Any], _Guard] = {}
        self.released: dict[_Guard, None] = {}
        """Those that have left their shields, and still hold a cancel."""

    def add(self, shield: Shield) -> _Guard | None:
        """The current task enters ``shield``."""
        task = asyncio.current_task()
        if task is None:
            return None
        guard = self.by_task.get(task) or self.by_task.setdefault(task, _Guard(self, task))
        guard.shields.append(shield)
        self.released.pop(guard, None)
        return guard

    def adopt(self, task: asyncio.Task[Any], shield: Shield) -> None:
        """The current ``task`` is inside ``shield``. If it was created there, it never leaves it."""
        if task not in self.by_task:
            self.add(shield)

    def take_cancel(self) -> bool:
        """Whether the current task holds a cancel, which the caller must now raise."""
        task = asyncio.current_task()
        guard = None if task is None else self.by_task.get(task)
        if guard is None or guard not in self.released:
            return False
        guard.remove()
        return True

    def deliver(self) -> bool:
        """Cancels the tasks that have left their shields and wait for something. Returns whether there were any."""
        guards = list(self.released)
        for guard in guards:
            guard.remove()
            guard.task.cancel()
        return bool(guards)


class _Guard:
    """Replaces the ``cancel`` and ``uncancel`` of one task. asyncio looks both up by name.

    Refusing the cancel in the awaited future would not do: the task would raise it when that future is done, and skip
    the rest of the block."""

    def __init__(self, guards: Guards, task: asyncio.Task[Any]) -> None:
        self.task = task
        self.shields: list[Shield] = []
        self._guards = guards
        self._holds_cancel = False
        self._replaced: Any = task
        self._replaced.cancel, self._replaced.uncancel = self._cancel, self._uncancel

    def leave(self, shield: Shield) -> None:
        self.shields.remove(shield)
        if self.shields:
            return
        if self._holds_cancel:
            self._guards.released[self] = None
            self._guards.wake()
        else:
            self.remove()

    def remove(self) -> None:
        """Gives the task its own methods back."""
        self._guards.released.pop(self, None)
        del self._guards.by_task[self.task], self._replaced.cancel, self._replaced.uncancel

    def _cancel(self, msg: Any = None) -> bool:
        shield = self.shields[-1] if self.shields else None
        if shield is None or shield.journal.ending is not None or shield.is_around_caller() or self.task.done():
            return type(self.task).cancel(self.task, msg)
        self._holds_cancel = True
        return False  # a task that awaits this one then keeps its own cancel until this one has ended

    def _uncancel(self) -> int:
        """A ``TaskGroup`` takes back the cancel with which it has stopped its body."""
        kind: Any = type(self.task)
        if self.shields:
            return int(kind.uncancel(self.task))
        self.remove()
        return int(kind.cancelling(self.task))
