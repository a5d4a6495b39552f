"""A task that waits for another keeps its slot meanwhile, so the two can deadlock.

From edition 2028, such a wait is an error if the worker could run the other task. Before, the worker only counts it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any, NamedTuple, TypeVar

from ..context import TaskError, current
from ..messages.durations import Duration, seconds_of
from ..messages.exchange import QueryValue, Steps, get, in_path, once
from ..messages.states import FINAL_STATES
from ..transport.settings import Settings
from .waiting import Deadline

T = TypeVar("T")

_PAGE = 1000


class Waits(NamedTuple):
    """What a worker provides for the waits of one attempt."""

    urls: frozenset[str]
    """A wait at one of these nodes is checked."""
    could_run: Callable[[Mapping[str, Any]], bool]
    """Whether the worker could run the task with this spec."""
    on_change: Callable[[bool], None]
    """Is told whether a wait begins or ends."""
    allowed: set[str]
    """The tasks that have passed the check."""


def guarded(wait: Steps[T], settings: Settings, task_ids: Iterable[str], timeout: Duration | None) -> Steps[T]:
    """Carries out a wait for these tasks or plans, after :func:`check_wait` and inside :func:`counted_wait`."""
    yield from check_wait(settings, task_ids, timeout)
    with counted_wait():
        return (yield from wait)


@contextmanager
def counted_wait() -> Iterator[None]:
    """Encloses a wait, so that the worker of the calling task knows of it."""
    if waits := _waits_here():
        waits.on_change(True)
    try:
        yield
    finally:
        if waits:
            waits.on_change(False)


def check_wait(settings: Settings, task_ids: Iterable[str], timeout: Duration | None) -> Steps[None]:
    """Raises TaskError if the calling task must not wait for one of these. Sends nothing outside such a task."""
    waits = _waits_here()
    if waits is None or waits.urls.isdisjoint(settings.urls) or seconds_of(timeout) == 0:
        return
    ends_at = Deadline(timeout).ends_at
    for task_id in task_ids:
        if task_id in waits.allowed:
            continue
        query: dict[str, QueryValue] = {"with_payload": "false", "with_result": "false"}
        task = yield from once(get(f"/tasks/{in_path(task_id, 'task_id')}", query, ends_at=ends_at))
        page = {"tasks": [task], "next_page_token": ""}
        has_steps = task["status"].get("is_plan_parent")
        while True:
            if has_steps:
                query = {"plan_id": task_id, "limit": _PAGE, "page_token": page["next_page_token"]}
                page = yield from once(get("/tasks", query, ends_at=ends_at))
            for one in page["tasks"]:
                if one["status"]["state"] not in FINAL_STATES:
                    check_spec(settings, one["spec"], one["id"])
            if not page.get("next_page_token"):
                break
        waits.allowed.add(task_id)


def check_spec(settings: Settings, spec: Mapping[str, Any], name: str) -> None:
    """The same for one unfinished task, which the message calls ``name``."""
    waits = _waits_here()
    if waits is not None and not waits.urls.isdisjoint(settings.urls) and waits.could_run(spec):
        problem = f"the task waits for {name} ({spec['type']}), which may need the slot that it holds"
        raise TaskError(f"{problem}; use ctx.call in a workflow", is_retryable=False)


def _waits_here() -> Waits | None:
    context = current.get(None)
    return None if context is None else context._hive_waits()
