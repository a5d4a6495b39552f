"""Waits for the ends of tasks: one by a long poll of its own, many together."""

from __future__ import annotations

import asyncio
import dataclasses
import math
import time
from collections import deque
from typing import Any, Awaitable, Callable, Collection, Deque, Dict, List, Optional, Sequence, Set, TypeVar, Union

from ..context.held_end import confirm_held_end_async, is_shared_task
from ..errors import DeadlineExceededError, HiveError, InvalidArgumentError, NotFoundError, error_of
from ..messages.answers import Plan, Task
from ..messages.durations import Duration, seconds_of
from ..messages.exchange import API, QueryValue, Request, Steps, encode, get, in_path, milliseconds, once, seconds_text
from ..messages.node_warnings import log_cache_warnings

_Work = TypeVar("_Work", Task, Plan)

_WAIT_SECONDS = 10.0  # load balancers end a request after as little as 15 s
_PATIENCE_SECONDS = 30.0
_TASKS_MAX = 1000
_POLLS_MAX = 16
_LONG_POLLS_MAX = 8  # the others come back soon, so that what joins the line meanwhile is not forgotten


class Deadline:
    """Of a wait: ``timeout`` seconds from now; None: never."""

    def __init__(self, timeout: Optional[Duration]) -> None:
        self._timeout = seconds_of(timeout)
        self.ends_at = math.inf if self._timeout is None else time.monotonic() + self._timeout

    def seconds_left(self) -> float:
        """0 once it has passed."""
        return max(self.ends_at - time.monotonic(), 0.0)

    def next_wait(self) -> float:
        """How long the node may hold its next answer back."""
        return min(self.seconds_left(), _WAIT_SECONDS)

    def check(self) -> None:
        """Raises DeadlineExceededError once it has passed."""
        if self.seconds_left() == 0.0:
            raise DeadlineExceededError(f"not finished within {self._timeout:g} s; the work itself continues")


def as_poll(request: Request, patience: float = _PATIENCE_SECONDS) -> Request:
    """A wait that is split into short polls must outlast the same outage as one long request."""
    return request if request.wait < _WAIT_SECONDS else dataclasses.replace(request, patience=patience)


def end_of(task_id: str, timeout: Optional[Duration] = None) -> Steps[Task]:
    """The task, once it has ended. Raises DeadlineExceededError after ``timeout`` seconds."""
    path = f"/tasks/{in_path(task_id, 'task_id')}"
    deadline = Deadline(timeout)
    while True:
        wait = deadline.next_wait()
        query = {"with_payload": "false", "wait": seconds_text(wait, "wait")}
        answer = yield from once(as_poll(get(path, query, wait, deadline.ends_at)))
        task = Task.of(answer)
        if task.is_final:
            log_cache_warnings(answer)
            return task
        deadline.check()


def read_at_end(path: str, parse: Callable[[Any], _Work], wait: Duration) -> Steps[_Work]:
    """The task or plan at ``path`` once it has ended, or as it is after ``wait``. Checks ``wait`` at once."""
    seconds = milliseconds(wait or 0, "wait") / 1000

    def poll() -> Steps[_Work]:
        deadline, left = Deadline(seconds), seconds
        while True:
            part = min(left, _WAIT_SECONDS)
            request = get(path, {"wait": seconds_text(part, "wait") if part else ""}, part)
            answer = yield from once(as_poll(request, left))
            work = parse(answer)
            if work.is_final and seconds:
                log_cache_warnings(answer.get("plan", answer))
            left = deadline.seconds_left()
            if work.is_final or not left:
                return work

    return poll()


Ends = Dict[str, Union[Task, HiveError]]
"""What became of tasks, by their ids: an error for one that does not exist."""


def ends_of(task_ids: Sequence[str], wait: float, ends_at: float = math.inf) -> Steps[Ends]:
    """Those of ``task_ids``, 1 to 1,000, that have ended: some as soon as there is one, none after ``wait`` seconds."""
    try:
        return (yield from _ask_for_ends(task_ids, wait, ends_at))
    except InvalidArgumentError as failure:
        if len(task_ids) == 1:
            return {task_ids[0]: failure}
    # One of them spoilt the request as a whole: ask without waiting until it is found.
    middle = len(task_ids) // 2
    ends = yield from ends_of(task_ids[:middle], 0.0, ends_at)
    return {**ends, **(yield from ends_of(task_ids[middle:], 0.0, ends_at))}


def _ask_for_ends(task_ids: Sequence[str], wait: float, ends_at: float) -> Steps[Ends]:
    body = encode({"task_ids": task_ids, "with_result": True})
    path = f"{API}/tasks/wait?wait=" + seconds_text(wait, "wait")
    request = Request("POST", path, body, is_repeatable=True, wait=wait, ends_at=ends_at, is_read=True)
    answer = yield from once(as_poll(request))
    ends: Ends = {}
    for item in answer["items"]:
        if "task" in item:
            ends[item["task"]["id"]] = Task.of(item["task"])
            log_cache_warnings(item["task"])
        else:
            ends[item["task_id"]] = error_of(item["status"])
    if not ends.keys() <= set(task_ids):
        raise InvalidArgumentError("must be a full task id: 'task-' and 13 base32 digits", field="task_id")
    return ends


def any_end_of(task_ids: Collection[str], timeout: Optional[Duration] = None) -> Steps[List[Task]]:
    """Those of any number of tasks that have ended, as soon as there is one.

    Raises DeadlineExceededError after ``timeout`` seconds, and NotFoundError for a task that does not exist.
    """
    return next_ends(deque(task_ids), Deadline(timeout))


def next_ends(line: Deque[str], deadline: Deadline) -> Steps[List[Task]]:
    """:func:`any_end_of` for repeated calls. Ended tasks leave ``line``, and the others take turns, so that busy ones
    at the front cannot keep a result unread until it is purged."""
    while True:
        wait = deadline.next_wait() if len(line) <= _TASKS_MAX else 0.1
        asked = [line.popleft() for _ in range(min(len(line), _TASKS_MAX))]
        ends = yield from ends_of(asked, wait, deadline.ends_at)
        line.extend(task_id for task_id in asked if task_id not in ends)
        for end in ends.values():
            if isinstance(end, HiveError):
                raise end
        if ends:
            return [end for end in ends.values() if isinstance(end, Task)]
        deadline.check()


def item_results(array: Task, empty: Any = None) -> Steps[List[Any]]:
    """The results of the items of an array that has ended, in order. An item that did not complete has None, and one
    that completed without a result has ``empty``."""
    results: List[Any] = [None] * array.item_counts.get("total", 0)
    token, unread = "", array.item_counts.get("completed", 0)
    while True:
        query: Dict[str, QueryValue] = {"array_id": array.id, "state": "completed", "limit": _TASKS_MAX}
        page = yield from once(get("/tasks", {**query, "page_token": token}))
        places = {item["id"]: item.get("item_index", 0) for item in page["tasks"]}
        unread -= len(places)
        while places:  # an answer ends early when it has become large
            for item in (yield from any_end_of(places)):
                results[places.pop(item.id)] = empty if item.result is None else item.result
        token = page.get("next_page_token", "")
        if not token:
            break
    if unread > 0:  # the node purges a large array in parts
        raise NotFoundError(
            f"{array.id} was purged before all of its results were read", next_step="give it a longer retention"
        )
    return results


def first_failed_item(array: Task) -> Steps[Optional[Task]]:
    """An item that failed, with its error; None if there is none."""
    page = yield from once(get("/tasks", {"array_id": array.id, "state": "failed", "limit": 1}))
    return (yield from end_of(page["tasks"][0]["id"])) if page["tasks"] else None


class Waiter:
    """For the many coroutines of an event loop that each wait for a task: they share a few long polls."""

    def __init__(self, run: Callable[[Steps[Ends]], Awaitable[Ends]]) -> None:
        self._run = run
        self._line: Deque[str] = deque()
        self._futures: Dict[str, asyncio.Future[Task]] = {}
        self._polls: Set[asyncio.Task[None]] = set()

    async def end_of(self, task_id: str) -> Task:
        """The task, once it has ended."""
        # Each caller waits for its own held end here, because the shared poll waits for none.
        await confirm_held_end_async()
        future = self._futures.get(task_id)
        if future is None:
            future = self._futures[task_id] = asyncio.get_running_loop().create_future()
            self._line.append(task_id)
            if len(self._polls) < _POLLS_MAX:
                poll = asyncio.get_running_loop().create_task(self._poll())
                self._polls.add(poll)
                poll.add_done_callback(self._polls.discard)
        return await asyncio.shield(future)  # others may wait for the same task

    async def _poll(self) -> None:
        """Asks for whatever stands in line until nothing does."""
        is_shared_task.set(True)
        while self._line:
            asked = [self._line.popleft() for _ in range(min(len(self._line), _TASKS_MAX))]
            wait = _WAIT_SECONDS if len(self._polls) <= _LONG_POLLS_MAX else 1.0
            try:
                ends = await self._run(ends_of(asked, wait))
            except HiveError as failure:
                ends = dict.fromkeys(asked, failure)
            for task_id, end in ends.items():
                future = self._futures.pop(task_id)
                if isinstance(end, HiveError):
                    future.set_exception(end)
                else:
                    future.set_result(end)
            self._line.extend(task_id for task_id in asked if task_id in self._futures)
