"""Tells where code runs: in the function, a step, a hook or a scope. All use copies of the task's variables."""

from __future__ import annotations

import asyncio
import contextvars
import threading
from typing import Any

from ..base.running_loop import running_loop
from .machine.calls import Call

in_step: contextvars.ContextVar[object] = contextvars.ContextVar("hive_step", default=None)
"""The try of the step whose body runs here. The SDK's own callbacks set some other object."""

step_jobs: contextvars.ContextVar[set[object] | None] = contextvars.ContextVar("hive_step_jobs", default=None)
"""In a step on an event loop: its unfinished jobs in the worker's default executor."""

in_hook: contextvars.ContextVar[bool] = contextvars.ContextVar("hive_hook", default=False)
"""True for what an ``around_task`` hook starts."""

in_scope: contextvars.ContextVar[Scope | None] = contextvars.ContextVar("hive_scope", default=None)


class Scope:
    """Collects the tasks and journal calls of a part of a function, such as one call of an entity's handler."""

    def __init__(self, context: object) -> None:
        self.context = context
        self.tasks: dict[asyncio.Task[Any], None] = {}
        self.calls: list[Call] = []
        self.earlier_cancels = cancel_count()

    def add_call(self, call: Call, context: object) -> None:
        """An eager child of the scope's code has another ``context``, and its calls do not count."""
        if context is self.context:
            self.calls.append(call)

    def forget_ended(self) -> None:
        """Keeps only unfinished calls, and unfinished tasks other than the caller's."""
        here = branch_here()
        self.tasks = {task: None for task in self.tasks if not task.done() and task is not here}
        self.calls = [call for call in self.calls if not call.number]


def note_task(task: asyncio.Task[Any], context: object) -> None:
    """Call where the task is created, or in the task."""
    if (scope := in_scope.get()) is not None and scope.context is context:
        scope.tasks[task] = None


def branch_here() -> object:
    """The calling asyncio task, or else the id of the calling thread."""
    return threading.get_ident() if running_loop() is None else asyncio.current_task()


def cancel_count() -> int | None:
    """How often the current task has been canceled. None without a task, and before Python 3.11."""
    cancelling = getattr(branch_here(), "cancelling", None)
    return None if cancelling is None else int(cancelling())
