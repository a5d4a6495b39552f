"""Finds the tasks and plans that a durable function creates, and the signals that it sends, outside its steps."""

import sys
from typing import Any

from ...authoring.durable_options import DurableOptions
from ...context import Context
from ...context.creates import create_check
from ..drivers.replayer import Replayer
from ..machine.findings import USAGE

_UNWINDING_ADVICE = "which it may have taken for a failure; move the call into ctx.step"


class FunctionCode:
    """Encloses the call of a task's function. In a workflow, a create or send outside steps is then a bug."""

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
        if not self._options.is_workflow:
            return
        calls: Any = self._context._hive_calls()
        if calls.is_in_step():
            return
        replayer = calls.replayer
        if repeat:
            replayer.note(USAGE, f"the workflow {act} outside a step, so each replay would {repeat}")
        elif _has_passed_unwinding(replayer) and not self._context._is_forked():
            replayer.warn_once(f"the function {act} after its suspension or restart, {_UNWINDING_ADVICE}")
        replayer.raise_if_over()


def _has_passed_unwinding(replayer: Replayer) -> bool:
    """Whether the calling code goes on as usual, although the function is being unwound. Stopping that code could
    leave the run waiting for ever, because another thread's wait may depend on it."""
    is_unwinding = replayer.machine.ending is not None or replayer.restart is not None
    return is_unwinding and not replayer.is_stopped and sys.exc_info()[1] is None
