"""How far a task has come."""

from __future__ import annotations

from typing import NamedTuple

from ..messages.answers import Task
from ..messages.states import FINAL_STATES


class Progress(NamedTuple):
    """A ``fraction`` from 0 to 1, and the ``message`` that the task reported with it."""

    fraction: float
    message: str


def progress_of(task: Task) -> Progress:
    """An array reports nothing itself, so its fraction is the share of its items that have ended."""
    fraction = task.progress
    if task.state == "completed":
        fraction = 1.0
    elif total := task.item_counts.get("total"):
        fraction = sum(task.item_counts.get(state, 0) for state in FINAL_STATES) / total
    return Progress(fraction, task.progress_message)
