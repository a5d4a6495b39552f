"""How far a task has come."""

from typing import NamedTuple

from ..messages.answers import Task
from ..messages.states import FINAL_STATES


class Progress(NamedTuple):
    """A ``fraction`` from 0 to 1, and the ``message`` that the task reported with it."""

    fraction: float
    """From 0 to 1. It is 1 for a completed task, and for an array the share of its items that have ended."""
    message: str
    """The text that the task last passed to :meth:`Context.progress`; empty if there was none."""


def progress_of(task: Task) -> Progress:
    """An array reports nothing itself, so its fraction is the share of its items that have ended."""
    fraction = task.progress
    if task.state == "completed":
        fraction = 1.0
    elif total := task.item_counts.get("total"):
        fraction = sum(task.item_counts.get(state, 0) for state in FINAL_STATES) / total
    return Progress(fraction, task.progress_message)
