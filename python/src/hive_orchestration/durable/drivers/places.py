"""Tells where code runs: in the function, a step or a scope. Each copies the task's context variables."""

import asyncio
import contextvars
import threading
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from ...base.running_loop import running_loop
from ..machine.calls import Call

in_step: contextvars.ContextVar[object] = contextvars.ContextVar("hive_step", default=None)
"""The try of the step whose body runs here. The SDK's own callbacks set some other object."""

step_jobs: contextvars.ContextVar[set[object] | None] = contextvars.ContextVar("hive_step_jobs", default=None)
"""In a step on an event loop: its unfinished jobs in the worker's default executor."""

in_scope: contextvars.ContextVar[Scope | None] = contextvars.ContextVar("hive_scope", default=None)


class Scope:
    """Collects the tasks and journal calls of a part of a function, such as an undo block or one call of an entity's
    handler. Make it where it is entered: the scopes around it collect them too."""

    def __init__(
        self,
        context: object,
        *,
        persists: bool = False,
        is_message: bool = False,
        is_undoable: bool = False,
        undo_after: int | None = None,
        expects: Callable[[BaseException], bool] = lambda _: False,
    ) -> None:
        """``persists``: its steps retry without a limit. ``undo_after``: its calls are those of an undo.
        ``expects``: whether its owner handles an exception as an expected failure, although it looks like a bug."""
        self.context = context
        self.outer: Scope | None = scope_here(context)
        self.persists: bool = persists or (self.outer is not None and self.outer.persists)
        self.is_undoable: bool = is_undoable or (self.outer is not None and self.outer.is_undoable)
        """Whether the scope is an undo block, or lies in one."""
        self.message: object = object() if is_message else self.outer and self.outer.message
        """Identifies the call of an entity's handler that this scope is, or lies in; otherwise None."""
        self.expects = expects
        self._undo_after = undo_after
        self.tasks: dict[asyncio.Task[Any], None] = {}
        self.calls: list[Call] = []
        self.canceled_from_outside: set[Call] = set()
        self.earlier_cancels = cancel_count()

    def add_call(self, call: Call, context: object) -> None:
        """Adds the call to this scope and those around it. It ignores the calls of an eager child, which runs inside
        the scope's code but has another ``context``."""
        if context is self.context:
            if self._undo_after is not None:
                call.mark_as_undo(self._undo_after)
            for scope in self.outwards():
                scope.calls.append(call)

    def note_cancel(self, calls: Iterable[Call], canceler: Scope | None) -> None:
        """Notes that code in ``canceler`` has canceled these calls, in each of their scopes that it lies outside of."""
        shared, canceled = set(canceler.outwards() if canceler else ()), list(calls)
        for scope in set(self.outwards()) - shared:
            scope.canceled_from_outside.update(canceled)

    def outwards(self) -> Iterator[Scope]:
        """This scope, and those around it."""
        scope: Scope | None = self
        while scope is not None:
            yield scope
            scope = scope.outer

    def forget_ended(self) -> None:
        """Keeps only unfinished calls, and unfinished tasks other than the caller's."""
        here = branch_here()
        self.tasks = {task: None for task in self.tasks if not task.done() and task is not here}
        self.calls = [call for call in self.calls if not call.number]


def unowned_variables() -> contextvars.Context:
    """Context variables for a callback of the runtime itself, so that it counts as no function's code."""
    variables = contextvars.Context()
    variables.run(in_step.set, object())
    return variables


def scope_here(context: object) -> Scope | None:
    """The innermost scope of this task around the calling code."""
    scope = in_scope.get()
    return scope if scope is not None and scope.context is context else None


def note_task(task: asyncio.Task[Any], context: object) -> None:
    """Adds the task to the scopes around the calling code. Call where the task is created, or in the task."""
    if (innermost := scope_here(context)) is not None:
        for scope in innermost.outwards():
            scope.tasks[task] = None


def branch_here() -> object:
    """The calling asyncio task, or else the id of the calling thread."""
    return threading.get_ident() if running_loop() is None else asyncio.current_task()


def cancel_count() -> int:
    """How often the current task has been canceled; 0 without a task."""
    return task.cancelling() if isinstance(task := branch_here(), asyncio.Task) else 0
