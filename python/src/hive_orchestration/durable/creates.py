"""Finds the tasks and plans that a durable function creates, and the signals that it sends, outside its steps."""

from __future__ import annotations

from typing import Any

from ..context import Context
from ..context.creates import create_check
from .machine.findings import USAGE, Finding


class FunctionCode:
    """Encloses the call of a task's function. A create or send outside steps is then a bug in a workflow. A plain
    task that has a journal only gets a warning, because release 1.1.0 allows such calls."""

    __slots__ = ("_context", "_is_workflow", "_outer")

    def __init__(self, context: Context, is_workflow: bool) -> None:
        self._context = context
        self._is_workflow = is_workflow

    def __enter__(self) -> None:
        self._outer = create_check.get()
        create_check.set(self._check)

    def __exit__(self, *_: object) -> None:
        create_check.set(self._outer)  # a token would fail if the garbage collector closes a coroutine

    def _check(self, mistake: str) -> None:
        if not self._is_workflow and self._context._durable is None:
            return
        front: Any = self._context._front()
        if front.is_in_step():
            return
        journal = front.journal
        if self._is_workflow:
            journal.note(USAGE, f"the workflow {mistake}")
            journal.raise_if_over()
        warning = Finding(f"the function {mistake}", is_bug=False, kind=USAGE)
        with journal as machine:
            if warning not in machine.findings:
                machine.found(warning)
        journal.log_warnings()
