"""Handles: tasks whose results somebody wants."""

from __future__ import annotations

import asyncio
import math
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Generator, Generic, Iterable, List, Optional, Sequence, Tuple, TypeVar, cast

from ..base.time_limit import time_limit
from ..errors import DeadlineExceededError, HiveError, InvalidArgumentError
from ..messages.answers import Task, TaskChange
from ..messages.celery_hints import HANDLE_ATTRIBUTES, missing_attribute
from ..messages.durations import Duration, seconds_of
from ..messages.exchange import Steps, get, in_path, once
from ..messages.records import EAGER_PREFIX, Id, Items, Record
from ..messages.specs import Spec
from ..messages.task_tokens import TaskToken
from . import Client, client_at
from .creating import create_all
from .journal_calls import NO_RESULT, rerun_of
from .messaging import Messaging
from .nested_waits import check_wait, counted_wait, guarded
from .progress import Progress, progress_of
from .results import add_items, lacks_items, result_of
from .submit_timeout import checked_timeout, or_default
from .targets import LATE_SECONDS, Target
from .waiting import Deadline, any_end_of, end_of, next_ends

if TYPE_CHECKING:
    from ..values.codec import Codec

T = TypeVar("T")


class Handle(Messaging, Generic[T]):
    """A task, and its result when there is one: ``handle.result()``, or ``await handle`` in ``async def``.

    A handle can be pickled. The pickle has the nodes' URLs, but no token."""

    client: Client

    def __init__(self, task_id: str, client: Client, codec: Optional[Codec] = None) -> None:
        """``codec`` rebuilds a typed result; :meth:`TaskFunction.handle` passes it."""
        self.task_id = Id(task_id)
        """Store it to get the handle back later, in any process, with :meth:`TaskFunction.handle`."""
        self.client = client
        self._codec = codec
        self.ended: Optional[Task] = None
        """The task as it ended, once this process has seen that."""

    def result(self, timeout: Optional[Duration] = None) -> T:
        """Blocks until the task has ended and returns what its function returned. The result of an array is a list
        with the result of each item, or None for an item that did not complete.

        Raises :class:`TaskFailedError` or :class:`TaskCanceledError` if there is no result, and
        :class:`DeadlineExceededError` after ``timeout`` seconds; the task goes on then. In a task, waiting for one that
        the same worker could run raises :class:`TaskError`; use ``ctx.call`` in a workflow.
        """
        if self._may_be_retried():
            self.client.blocking.run(self._notice_retry())
        if (task := self.ended) is None:  # read once, because other callers may replace it
            task_id, settings = self._hive_id(), self.client.settings
            task = self.client.blocking.run(guarded(end_of(task_id, timeout), settings, [task_id], timeout))
            self.ended = task
        if lacks_items(task):
            self.client.blocking.run(add_items(task, self._codec))
        with self.client._with_files():
            return cast(T, result_of(task, self._codec))

    async def result_async(self, timeout: Optional[Duration] = None) -> T:
        """The same for ``async def``; ``await handle`` is short for it."""
        timeout = seconds_of(timeout)
        if self._may_be_retried():
            await self.client.here().run(self._notice_retry())
        if (task := self.ended) is None:
            task_id, part = self._hive_id(), self.client.here()
            await part.run(check_wait(self.client.settings, [task_id], timeout))
            try:
                with counted_wait(self.client.settings, [task_id]):
                    # wait_for() would give up on a timeout of 0 before the node is asked.
                    look = part.run(end_of(task_id, 0)) if timeout == 0 else None
                    task = self.ended = await (look or asyncio.wait_for(part.end_of(task_id), timeout))
            except asyncio.TimeoutError:
                raise DeadlineExceededError(f"{self.task_id} did not finish within {timeout:g} s") from None
        if lacks_items(task):
            await self.client.here().run(add_items(task, self._codec))
        with self.client._with_files():
            return cast(T, result_of(task, self._codec))

    def __await__(self) -> Generator[Any, None, T]:
        return self.result_async().__await__()

    def is_done(self) -> bool:
        """Whether the task has ended. Blocks to ask the node."""
        if self._may_be_retried():
            self.client.blocking.run(self._notice_retry())
        if self.ended is not None:
            return True
        path = f"/tasks/{in_path(self._hive_id(), 'task_id')}"
        task = Task.of(self.client.blocking.run(once(get(path, {"with_payload": "false"}))))
        if task.is_final:
            self.ended = task
        return task.is_final

    def status(self, timeout: Optional[Duration] = None) -> str:
        """One of pending, queued, running, completed, failed and canceled. Blocks to ask the node.

        Raises :class:`NotFoundError` for an unknown task, and :class:`UnavailableError` if no node answers within
        ``timeout``. The default is that of :func:`set_submit_timeout`, or else the client's timeout.
        """
        return self._current(timeout).status

    async def status_async(self, timeout: Optional[Duration] = None) -> str:
        """The same for ``async def``."""
        return (await self._current_async(timeout)).status

    def progress(self, timeout: Optional[Duration] = None) -> Progress:
        """The fraction and message that the task last passed to ``ctx.progress``. Blocks and raises like
        :meth:`status`. The fraction is 1 for a completed task, and for an array the share of items that have ended."""
        return progress_of(self._current(timeout))

    async def progress_async(self, timeout: Optional[Duration] = None) -> Progress:
        """The same for ``async def``."""
        return progress_of(await self._current_async(timeout))

    def cancel(self) -> TaskChange:
        """Asks the task to stop. Blocks until the node knows, or is awaited in ``async def``."""
        return self.client.cancel_task(self._hive_id())

    def purge(self) -> TaskChange:
        """Deletes the finished task, which frees its keys. The next message to an entity's key then starts it with its
        initial state. Blocks, or is awaited. Raises :class:`FailedPreconditionError` if the task has not ended."""
        self.ended = None
        return self.client.delete_task(self._hive_id())

    def journal(self) -> Items[Record]:
        """The task's journal; see :meth:`Client.get_journal`. Blocks, or is awaited."""
        return self.client.get_journal(self._hive_id())

    def wait_until_asked(self, name: Optional[str] = None, timeout: Optional[Duration] = None) -> Record:
        """Waits until the task asks for an approval or a signal; see :meth:`Client.wait_until_asked`."""
        return self.client.wait_until_asked(self._hive_id(), name, timeout)

    def signal(self, name: str, value: Any = None, *, idempotency_key: str = "") -> Record:
        """Sends the task a signal; see :meth:`Client.signal_task`."""
        return self.client.signal_task(self._hive_id(), name, value, idempotency_key=idempotency_key)

    def approve(self, name: str = "", *, reject: bool = False, data: Any = None, message: str = "") -> Record:
        """Answers an open approval. Pass the ``id`` of the question from :meth:`wait_until_asked`, so that a late or
        repeated answer cannot approve the next one; see :meth:`Client.approve_task`."""
        return self.client.approve_task(self._hive_id(), name, reject=reject, data=data, message=message)

    def resolve(self, step: str, *, result: Any = NO_RESULT, fail: str = "") -> Record:
        """Sets the outcome of a step that has failed or keeps trying; see :meth:`Client.resolve_step`. Blocks, or is
        awaited."""
        return self.client.resolve_step(self._hive_id(), step, result=result, fail=fail)

    def create_token(self, *, lifetime: Duration = 0.0) -> TaskToken:
        """A token for a browser that follows the task; see :meth:`Client.create_task_token`. Blocks, or is awaited."""
        return self.client.create_task_token(self._hive_id(), lifetime=lifetime)

    def rerun(self, start_at: str = "", *, keep_approvals: bool = False) -> Handle[T]:
        """Runs a finished task again from an entry, and returns the new task's handle; see :meth:`Client.rerun_task`.
        In ``async def`` use :meth:`rerun_async`."""
        created = self.client.blocking.run(rerun_of(self._hive_id(), start_at, keep_approvals=keep_approvals))
        return self._of_other_task(created["task_id"])

    async def rerun_async(self, start_at: str = "", *, keep_approvals: bool = False) -> Handle[T]:
        """The same for ``async def``."""
        created = await self.client.here().run(rerun_of(self._hive_id(), start_at, keep_approvals=keep_approvals))
        return self._of_other_task(created["task_id"])

    def __repr__(self) -> str:
        return f"Handle({self.task_id})"

    if not TYPE_CHECKING:  # A type checker would accept every attribute.

        def __getattr__(self, name: str) -> Any:
            raise missing_attribute(self, name, HANDLE_ATTRIBUTES)

    def __reduce__(self) -> Tuple[Any, ...]:
        """Pickles the id and the nodes' URLs, but no token."""
        return _unpickled, (str(self.task_id), self.client.settings.urls, self._codec), {"ended": self.ended}

    def _hive_id(self) -> str:
        """The id by which the node knows the task. A subclass may have to look it up."""
        return self.task_id

    def _of_other_task(self, task_id: str) -> Handle[T]:
        return Handle(task_id, self.client, self._codec)

    def _note_end(self, task: Task) -> None:
        self.ended = task

    def _may_be_retried(self) -> bool:
        ended = self.ended
        return ended is not None and ended.state != "completed" and not self.task_id.startswith(EAGER_PREFIX)

    def _notice_retry(self) -> Steps[None]:
        """Forgets an end that a retry has replaced. It stays if the task is purged, or no node answers soon."""
        with suppress(HiveError):
            task = yield from _without_data(self._hive_id(), Deadline(LATE_SECONDS).ends_at)
            if (ended := self.ended) is not None and (task.state, task.attempt) != (ended.state, ended.attempt):
                self.ended = None

    def _message_target(self) -> Target:
        return Target.of(self._hive_id())

    def _current(self, timeout: Optional[Duration]) -> Task:
        with time_limit(or_default(checked_timeout(timeout, "timeout"))):
            if self._may_be_retried():
                self.client.blocking.run(self._notice_retry())
            return self.ended or self.client.blocking.run(_without_data(self._hive_id()))

    async def _current_async(self, timeout: Optional[Duration]) -> Task:
        with time_limit(or_default(checked_timeout(timeout, "timeout"))):
            if self._may_be_retried():
                await self.client.here().run(self._notice_retry())
            if (ended := self.ended) is not None:
                return ended
            return await self.client.here().run(_without_data(self._hive_id()))


def _unpickled(task_id: str, urls: Sequence[str], codec: Optional[Codec]) -> Handle[Any]:
    return Handle(task_id, client_at(urls), codec)


def _without_data(task_id: str, ends_at: float = math.inf) -> Steps[Task]:
    query = {"with_payload": "false", "with_result": "false"}
    return Task.of((yield from once(get(f"/tasks/{in_path(task_id, 'task_id')}", query, ends_at=ends_at))))


def handles_of(specs: Sequence[Spec], handle_of: Callable[[str], Handle[Any]]) -> Steps[List[Handle[Any]]]:
    """Creates tasks together. Raises the first refusal."""
    handles: List[Handle[Any]] = []
    for outcome in (yield from create_all(specs)):
        if isinstance(outcome, HiveError):
            raise outcome
        handles.append(handle_of(outcome["task_id"]))
    return handles


def wait_first(handles: Iterable[Handle[T]], timeout: Optional[Duration] = None) -> Handle[T]:
    """Blocks until one of ``handles`` has ended, well or not, and returns it.

    Raises :class:`DeadlineExceededError` after ``timeout`` seconds.
    """
    waiting = list(handles)
    return _client_of(waiting).blocking.run(_first(waiting, timeout))


async def wait_first_async(handles: Iterable[Handle[T]], timeout: Optional[Duration] = None) -> Handle[T]:
    """The same for ``async def``."""
    waiting = list(handles)
    return await _client_of(waiting).here().run(_first(waiting, timeout))


def wait_all(handles: Iterable[Handle[T]], timeout: Optional[Duration] = None) -> List[T]:
    """Blocks until all have ended and returns their results, in order. They are fetched together, which is faster than
    ``result()`` for each. Raises as that does; in ``async def`` use ``asyncio.gather(*handles)``."""
    waiting = list(handles)
    if waiting:
        _client_of(waiting).blocking.run(_all(waiting, timeout))
    return [handle.result(timeout) for handle in waiting]


def _client_of(handles: Sequence[Handle[Any]]) -> Client:
    if not handles:
        raise InvalidArgumentError("must not be empty", field="handles")
    return handles[0].client


def _first(handles: Sequence[Handle[T]], timeout: Optional[Duration]) -> Steps[Handle[T]]:
    for handle in handles:
        if handle._may_be_retried():
            yield from handle._notice_retry()
        if handle.ended is not None:
            return handle
    by_id = {handle._hive_id(): handle for handle in handles}
    ended = yield from guarded(any_end_of(by_id, timeout), handles[0].client.settings, by_id, timeout)
    for task in ended:
        by_id[task.id]._note_end(task)
    winners = [by_id[task.id] for task in ended]
    return next(handle for handle in handles if handle in winners)


def _all(handles: Sequence[Handle[Any]], timeout: Optional[Duration]) -> Steps[None]:
    """Reads each result when its task ends, because it may be purged before the last one has ended."""
    by_id: dict[str, List[Handle[Any]]] = {}
    for handle in handles:
        if handle.ended is None:
            by_id.setdefault(handle._hive_id(), []).append(handle)
    line, deadline = deque(by_id), Deadline(timeout)
    yield from check_wait(handles[0].client.settings, by_id, timeout)
    while line:
        with counted_wait(handles[0].client.settings, line):
            ended = yield from next_ends(line, deadline)
        for task in ended:
            for handle in by_id[task.id]:
                handle._note_end(task)
                if lacks_items(task):
                    yield from add_items(task, handle._codec)
