"""``ctx.shield()``: keeps cancels away from the calls in a block."""

import asyncio
import contextvars
from collections.abc import Callable
from typing import Any

from ..event_loop.tasks import Branch
from ..machine.core import Machine
from ..machine.findings import SHIELD

_in_shield: contextvars.ContextVar[Shield | None] = contextvars.ContextVar("hive_shield", default=None)


def shield_here(machine: Machine) -> Shield | None:
    """The innermost shield of this attempt around the calling code. Tasks inherit it from their creator."""
    shield = _in_shield.get()
    return shield if shield is not None and shield.machine is machine else None


def shields_here(machine: Machine) -> list[int]:
    """The ids of all shields around the calling code."""
    ids, shield = [], shield_here(machine)
    while shield is not None:
        ids.append(shield.id)
        shield = shield.outer
    return ids


class Shield:
    """One ``with ctx.shield():`` block."""

    def __init__(self, machine: Machine, cancels: HeldCancels | None, note: Callable[[str, str], None]) -> None:
        self.machine = machine
        self.id = machine.new_shield()
        self.outer: Shield | None = None
        self._cancels = cancels
        self._note = note
        self._hold: _Hold | None = None

    def __enter__(self) -> None:
        self.outer = shield_here(self.machine)
        self._token = _in_shield.set(self)
        if self._cancels is not None:
            self._hold = self._cancels.add(self)

    def __exit__(self, *_: object) -> None:
        if self._hold is not None:
            self._hold.leave(self)
        try:
            _in_shield.reset(self._token)
        except ValueError:  # the garbage collector closes a coroutine or a generator in any context
            if self.machine.ending is None:
                problem = "ctx.shield() has ended in another task, so its own task stays shielded"
                self._note(SHIELD, f"{problem}; do not yield inside it")


class HeldCancels:
    """Holds back asyncio's cancels from the tasks of one event loop while they are inside a shield."""

    def __init__(self, wake: Callable[[], None]) -> None:
        self.wake = wake
        self.by_task: dict[asyncio.Task[Any], _Hold] = {}
        self.released: dict[_Hold, None] = {}
        """The holds of the tasks that have left their shields, and have yet to get their cancel."""

    def add(self, shield: Shield) -> _Hold | None:
        """Holds back the cancels of the current task, if it is a workflow's, inside ``shield``. Returns its hold."""
        task = asyncio.current_task()
        if not isinstance(task, Branch):
            return None
        hold = self.by_task.get(task) or self.by_task.setdefault(task, _Hold(self, task))
        hold.shields.append(shield)
        self.released.pop(hold, None)
        return hold

    def adopt(self, task: asyncio.Task[Any], shield: Shield) -> None:
        """Holds back the cancels of the current ``task``, which is inside ``shield``, unless that is done already. A
        task that was created in a shield never leaves it."""
        if task not in self.by_task:
            self.add(shield)

    def has_shielded_tasks(self) -> bool:
        """Whether an unfinished task is inside a shield, or has just left one."""
        return not all(task.done() for task in self.by_task)

    def take(self) -> bool:
        """Takes the cancel that was held back from the current task, if it has left its shields. Returns whether there
        was one, which the caller must now raise."""
        task = asyncio.current_task()
        hold = None if task is None else self.by_task.get(task)
        if hold is None or hold not in self.released:
            return False
        hold.remove()
        return True

    def deliver(self) -> bool:
        """Cancels the tasks that have left their shields and wait for something. Returns whether there were any."""
        released = list(self.released)
        for hold in released:
            hold.remove()
            hold.task.cancel()
        return bool(released)

    def close(self) -> None:
        """Stops waking the driver. Call when the function has finished."""
        self.wake = lambda: None


class _Hold:
    """Holds back the cancels of one task. Refusing them in the awaited future would not do: the task would raise the
    cancel when that future is done, and skip the rest of the block."""

    def __init__(self, cancels: HeldCancels, task: Branch) -> None:
        self.task = task
        self.shields: list[Shield] = []
        self._cancels = cancels
        self._holds_cancel = False
        task.hold = self

    def leave(self, shield: Shield) -> None:
        self.shields.remove(shield)
        if self.shields:
            return
        if self._holds_cancel:
            self._cancels.released[self] = None
            self._cancels.wake()
        else:
            self.remove()

    def remove(self) -> None:
        """Lets cancels reach the task again."""
        self._cancels.released.pop(self, None)
        del self._cancels.by_task[self.task]
        self.task.hold = None

    def takes_cancel(self) -> bool:
        if not self.shields or self.task.done():
            return False
        shield = self.shields[-1]
        is_held = shield.machine.ending is None and shield.id not in shields_here(shield.machine)
        self._holds_cancel |= is_held
        return is_held

    def drops_cancel(self) -> bool:
        """True outside the shields, where a ``TaskGroup`` takes back the cancel with which it has stopped its body."""
        if self.shields:
            return False
        self.remove()
        return True
