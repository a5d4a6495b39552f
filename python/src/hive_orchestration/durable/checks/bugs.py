"""Tells a function's bugs from the failures that its author has foreseen."""

import asyncio

from ...context import TaskError, TaskStoppedError
from ...reports.failures import failure_report
from ..outcomes import Restarted
from ..results.values import failed_number, members_of, misfit_signal

Foreseen = tuple[type[BaseException], ...] | type[BaseException]
"""A function's ``no_retry_on``."""

STOPS = (TaskStoppedError, asyncio.CancelledError)
TIMEOUT_ADVICE = (
    "and a replay cannot repeat it: move it into the step, pass timeout= to the signal or approval, or use"
    " ctx.first(call, ctx.sleep(name, seconds))"
)
RUN_ON_TASK = "the run has a journal, but its function is a task; declare it with @app.workflow"
CALL_IN_TASK = "the task makes a journal call, but only a workflow can use the journal; declare it with @app.workflow"

_MISTAKES = (
    NameError,
    UnboundLocalError,
    AttributeError,
    TypeError,
    KeyError,
    IndexError,
    ZeroDivisionError,
    AssertionError,
)


def text_of(failure: BaseException) -> str:
    """An exception as a task's message shows it."""
    message: str = failure_report(failure, "", None)["message"]
    return message


def parking_line(message: str, failure: BaseException | None) -> tuple[str, str, BaseException | None]:
    """The template, message and exception for the worker's log. A signal that does not fit need not be a bug: the node
    rejects it and resumes the run, unless it was taken before, which only the node knows."""
    if failure is not None and misfit_signal(failure):
        return "a workflow cannot use a signal %s: %s", message, None
    return "a workflow has met a bug %s: %s", message, failure


def is_mistake(failure: BaseException, foreseen: Foreseen) -> bool:
    """Whether an exception is a plain programming mistake, which the function is unlikely to handle later."""
    if isinstance(failure, foreseen) or vars(failure).get("_entry_number"):
        return False
    return type(failure) in _MISTAKES or any(is_mistake(member, foreseen) for member in members_of(failure))


def is_bug(failure: BaseException, foreseen: Foreseen) -> bool:
    """Whether an uncaught exception is a bug."""
    if isinstance(failure, (TaskError, STOPS, Restarted, foreseen)):
        return False
    if members := members_of(failure):
        return any(is_bug(member, foreseen) for member in members)
    return not failed_number(failure)
