"""Warns when a workflow creates a task outside a step, because each replay would create another."""

from __future__ import annotations

import logging
import traceback
from inspect import currentframe
from typing import TYPE_CHECKING

from ..durable.places import in_hook, in_step

if TYPE_CHECKING:
    from .run import Run

_log = logging.getLogger("hive_orchestration.worker")
_CALL_PREFIXES = ("submit", "map", "enqueue", "aenqueue")


def warn_if_replayed(run: Run, task_type: str) -> None:
    """Warns once per attempt for each kind of call and task type."""
    warned = run.warned_submits
    if warned is None or in_step.get() is not None or in_hook.get():
        return
    call = f"{_call_name()} for {task_type}"
    if call in warned:
        return
    warned.add(call)
    message = (
        f"the workflow calls {call} outside a step, so each replay creates another task; move the call into "
        "ctx.step (for a hive task function, you can also use ctx.call or set an idempotency_key)"
    )
    run.log(f"hive: {message}", "stderr")
    _log.warning("%s %s", message, run.describe())


def stop_warning(run: Run) -> None:
    """Call when the function has ended. Hooks may submit, and have no steps to do it in."""
    run.warned_submits = None


def _call_name() -> str:
    """The function of this package that the user's code has called."""
    name = "submit"
    for frame, _ in traceback.walk_stack(currentframe()):
        modules = frame.f_globals.get("__name__", "").split(".")
        if modules[0] != "hive_orchestration":
            break
        if frame.f_code.co_name.startswith(_CALL_PREFIXES):
            name = ("outbox." if "outbox" in modules else "") + frame.f_code.co_name
    return name
