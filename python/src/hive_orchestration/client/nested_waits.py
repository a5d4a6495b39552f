"""A task that waits for another keeps its slot meanwhile, so the two can deadlock.

Such a wait is an error if the worker could run the other task. Otherwise the worker only counts it.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from itertools import islice
from typing import Any, NamedTuple

from ..context import TaskError, current
from ..messages.durations import Duration, seconds_of
from ..messages.exchange import QueryValue, Steps, get, in_path, once
from ..messages.specs import Spec
from ..messages.states import FINAL_STATES
from ..transport.settings import Settings
from .targets import Target, holder_of
from .waiting import Deadline

_PAGE = 1000
_COUNTED_MAX = 20


class Waits(NamedTuple):
    """What a worker provides for the waits of one attempt."""

    urls: frozenset[str]
    """Only a wait at one of these nodes can be for a task of this worker."""
    could_run: Callable[[Mapping[str, Any]], bool]
    """Whether the worker could run the task with this spec."""
    on_change: Callable[[tuple[str, ...], bool], None]
    """Is told the first tasks of a wait, and whether that begins or ends."""
    allowed: set[str]
    """The tasks that have passed the check."""


def guarded[T](wait: Steps[T], settings: Settings, task_ids: Iterable[str], timeout: Duration | None) -> Steps[T]:
    """Carries out a wait for these tasks or plans, after :func:`check_wait` and inside :func:`counted_wait`."""
    yield from check_wait(settings, task_ids, timeout)
    with counted_wait(settings, task_ids):
        return (yield from wait)


@contextmanager
def counted_wait(settings: Settings, task_ids: Iterable[str]) -> Iterator[None]:
    """Encloses a wait, so that the worker of the calling task knows of it."""
    if waits := _waits_at(settings):
        waits.on_change(first := tuple(map(str, islice(task_ids, _COUNTED_MAX))), True)
    try:
        yield
    finally:
        if waits:
            waits.on_change(first, False)


def check_wait(settings: Settings, task_ids: Iterable[str], timeout: Duration | None) -> Steps[None]:
    """Raises TaskError if the calling task must not wait for one of these. Sends nothing outside such a task."""
    if not (waits := _checked_waits(settings, timeout)):
        return
    ends_at = Deadline(timeout).ends_at
    for task_id in task_ids:
        if task_id in waits.allowed:
            continue
        for task in (yield from unfinished_of(task_id, ends_at)):
            check_spec(settings, task["spec"], task["id"])
        waits.allowed.add(task_id)


def check_request(settings: Settings, target: Target, start: Spec | None, timeout: Duration | None) -> Steps[None]:
    """Raises TaskError if a request's receiver may need the caller's slot. ``start`` is the task that the request
    creates if its key is free."""
    if not _checked_waits(settings, timeout):
        return
    if start is not None:
        check_spec(settings, start, str(target))
    elif target.task_id:
        yield from check_wait(settings, [target.task_id], timeout)
    elif holder := (yield from holder_of(target.unique_key)):
        yield from check_wait(settings, [holder.id], timeout)


def unfinished_of(task_id: str, ends_at: float) -> Steps[list[Mapping[str, Any]]]:
    """The task, or the steps of the plan, as far as they have not ended."""
    query: dict[str, QueryValue] = {"with_payload": "false", "with_result": "false"}
    tasks = [(yield from once(get(f"/tasks/{in_path(task_id, 'task_id')}", query, ends_at=ends_at)))]
    if tasks[0]["status"].get("is_plan_parent"):
        tasks, query = [], {"plan_id": task_id, "limit": _PAGE}
        while query.get("page_token") != "":
            page = yield from once(get("/tasks", query, ends_at=ends_at))
            tasks += page["tasks"]
            query = {**query, "page_token": page.get("next_page_token", "")}
    return [one for one in tasks if one["status"]["state"] not in FINAL_STATES]


def check_spec(settings: Settings, spec: Mapping[str, Any], name: str) -> None:
    """Raises TaskError if this unfinished task may need the caller's slot. The message calls it ``name``."""
    if (waits := _checked_waits(settings, None)) and waits.could_run(spec):
        problem = f"the task waits for {name} ({spec['type']}), which may need the slot that it holds"
        raise TaskError(f"{problem}; use ctx.call in a workflow", is_retryable=False)


def _checked_waits(settings: Settings, timeout: Duration | None) -> Waits | None:
    waits = _waits_at(settings)
    return waits if waits and seconds_of(timeout) != 0 else None


def _waits_at(settings: Settings) -> Waits | None:
    context = current.get(None)
    waits: Waits | None = None if context is None else context._hive_waits()
    return waits if waits and not waits.urls.isdisjoint(settings.urls) else None
