"""Finds the tasks and plans that a durable function creates, and the signals that it sends, outside its steps."""

from __future__ import annotations

import sys
from typing import Any

from ...authoring.durable_options import DurableOptions
from ...context import Context
from ...context.creates import create_check
from ..drivers.replayer import Replayer
from ..machine.findings import UNWOUND, USAGE, Finding

_UNWINDING_ADVICE = "which it may have taken for a failure; move the call into ctx.step"


class FunctionCode:
    """Encloses the call of a task's function. A create or send outside steps is then a bug in a workflow. A plain
    task that has a journal only gets a warning, because release 1.1.0 allows such calls."""

    __slots__ = ("_context", "_options", "_outer")

    def __init__(self, context: Context, options: DurableOptions) -> None:
        self._context = context
        self._options = options

    def __enter__(self) -> None:
        self._outer = create_check.get()
        create_check.set(self._check)

    def __exit__(self, *_: object) -> None:
        create_check.set(self._outer)  # a token would fail if the garbage collector closes a coroutine

    def _check(self, act: str, repeat: str) -> None:
        is_bug = bool(repeat) and self._options.is_workflow
        if not is_bug and self._context._durable is None:
            return
        calls: Any = self._context._hive_calls()
        if calls.is_in_step():
            return
        replayer, mistake = calls.replayer, f"{act} outside a step, so each replay would {repeat}"
        if is_bug:
            replayer.note(USAGE, f"the workflow {mistake}")
        if _has_passed_unwinding(replayer) and not is_bug and not self._context._is_forked():
            replayer.warn_once(f"the function {act} after its suspension or restart, {_UNWINDING_ADVICE}")
        if is_bug or UNWOUND in replayer.policy.bugs:
            replayer.raise_if_over()
        if repeat:
            with replayer as machine:
                machine.found(Finding(f"the function {mistake}", is_bug=False, kind=USAGE))
            replayer.log_warnings()


def _has_passed_unwinding(replayer: Replayer) -> bool:
    """Whether the calling code goes on as usual, although the function is being unwound. Stopping that code could
    leave the run waiting for ever, because another thread's wait may depend on it."""
    is_unwinding = replayer.machine.ending is not None or replayer.restart is not None
    return is_unwinding and not replayer.is_stopped and sys.exc_info()[1] is None
