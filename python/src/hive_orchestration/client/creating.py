"""Batches creates that happen at the same time: while one request is on its way, the next gathers. No timer, so that a
lone create waits for nobody."""

from __future__ import annotations

import asyncio
import copy
import threading
from collections import deque
from contextlib import suppress
from typing import Any, Awaitable, Callable, Deque, Dict, Iterator, List, Optional, Sequence, Set, Union

from ..base.time_limit import current_deadline
from ..context.held_end import confirm_held_end, confirm_held_end_async, is_shared_task
from ..errors import HiveError, InvalidArgumentError, UnavailableError, error_of
from ..messages.answers import TaskChange
from ..messages.exchange import API, Reply, Request, Steps, encode, new_call_id
from ..messages.specs import Spec

_BATCH_MAX = 1000
_BATCH_BYTES_MAX = 1024 * 1024
_SAME_DEADLINE_SECONDS = 0.02
_WARNED_MAX = 1000

Outcome = Union[TaskChange, HiveError]


class Creation:
    """One create on its way. ``spec`` is encoded where it is asked for, so that nobody else hears of a mistake in
    it."""

    __slots__ = ("outcome", "spec", "told")

    def __init__(self, spec: Spec) -> None:
        try:
            self.spec = encode(spec)
        except InvalidArgumentError as failure:
            _locate(failure, spec.get("payload"))
            raise
        self.outcome: Union[Outcome, None] = None
        self.told: Any = None
        """What wakes the caller: a lock or a future."""


def _locate(failure: InvalidArgumentError, payload: Any) -> None:
    """Adds to the message which field of the payload JSON cannot hold."""
    for name, value in payload.items() if isinstance(payload, dict) else ():
        try:
            encode(value)
        except InvalidArgumentError:
            advice = "annotate the task function's parameter with a type that is imported at run time"
            failure._reword(message=f"payload.{name} {failure.message}", next_step=f"{failure.next_step}, or {advice}")
            return


def create_all(specs: Sequence[Spec]) -> Steps[List[Outcome]]:
    """Creates any number of tasks. Each has its own outcome, in order: a refused one does not spoil the others."""
    creations = [Creation(spec) for spec in specs]
    line = deque(creations)
    while line:
        yield from send_batch(take_batch(line))
    return [creation.outcome for creation in creations if creation.outcome is not None]


def create_alone(spec: Spec) -> Steps[TaskChange]:
    """Creates one task in a request of its own. Raises what the node refuses it for."""
    creation = Creation(spec)
    yield from send_batch([creation])
    return _value_of(creation)


def take_batch(line: Deque[Creation]) -> List[Creation]:
    """Takes what goes into one request from the front of ``line``, which is not empty."""
    batch = [line.popleft()]
    size = len(batch[0].spec)
    while line and len(batch) < _BATCH_MAX and size + len(line[0].spec) <= _BATCH_BYTES_MAX:
        batch.append(line.popleft())
        size += len(batch[-1].spec)
    return batch


def send_batch(batch: Sequence[Creation], warned: Optional[Set[str]] = None) -> Steps[None]:
    """Creates the tasks of ``batch`` and sets their outcomes. Does not raise. ``warned``: the node's warnings that
    were logged already. One about a limit would otherwise come with every task."""
    body = b"[" + b",".join([creation.spec for creation in batch]) + b"]"
    try:
        # Repeatable, for every spec has an idempotency key. Adding the call id later would copy the request.
        reply = yield Request("POST", API + "/tasks", body, is_repeatable=True, call_id=new_call_id())
        for creation, outcome in zip(batch, _outcomes(reply, set() if warned is None else warned)):
            creation.outcome = outcome
    except InvalidArgumentError as failure:
        if len(batch) == 1:
            if failure.field.startswith("[0]."):  # of the list that only this module knows of
                failure._reword(field=failure.field[len("[0].") :])
            batch[0].outcome = failure
            return
        for creation in batch:  # one of them spoilt the request as a whole: ask for each alone
            yield from send_batch([creation])
    except HiveError as failure:
        for creation in batch:
            creation.outcome = copy.copy(failure)  # each is raised somewhere else


def _outcomes(reply: Reply, warned: Set[str]) -> Iterator[Outcome]:
    items: Sequence[Dict[str, Any]] = reply.json()["items"]
    for item in items:
        if (warning := item.get("warning")) in warned:
            del item["warning"]
        elif warning:
            if len(warned) >= _WARNED_MAX:
                warned.clear()
            warned.add(warning)
        refusal = item.get("status")
        yield error_of(refusal) if refusal else TaskChange.of(item)


def _value_of(creation: Creation) -> TaskChange:
    outcome = creation.outcome or UnavailableError("the request that carried this create was interrupted")
    if isinstance(outcome, HiveError):
        raise outcome
    return outcome


class BlockingCreator:
    """Of the threads that create at the same time, the first in line sends for all; then the next one does.

    A signal handler or gevent can raise in a caller at any point. So the line is the only shared state, each change to
    it is one atomic list operation, and leaving it can be repeated. A create stays in line until it has an outcome: if
    its sender is interrupted, the next one sends it again, which its idempotency key makes safe.

    A create under a time limit is sent alone. In the line, the caller with the least time left would send for all, so
    after an outage every request could be cut off before its answer.
    """

    def __init__(self, run: Callable[[Steps[None]], None]) -> None:
        self._run = run
        self._warned: Set[str] = set()
        self._line: List[Creation] = []
        self._threads: Set[int] = set()

    def create(self, spec: Spec) -> TaskChange:
        """Blocks until the task is on disk. Raises what the node refuses it for."""
        confirm_held_end()  # here, because another caller may send the request
        creation, thread = Creation(spec), threading.get_ident()
        # A signal handler must not wait behind the call that it has interrupted.
        if thread in self._threads or current_deadline() is not None:
            self._run(send_batch([creation], self._warned))
            return _value_of(creation)
        creation.told = threading.Lock()  # A semaphore is Python code, which an exception can leave locked.
        creation.told.acquire()
        batch: List[Creation] = []
        try:
            self._threads.add(thread)
            self._line.append(creation)
            while creation.outcome is None and self._line[:1] != [creation]:
                creation.told.acquire()
            if creation.outcome is None:
                batch = [creation] if len(self._line) == 1 else take_batch(deque(self._line[:_BATCH_MAX]))
                self._run(send_batch(batch, self._warned))
                self._leave(creation, batch)
            self._threads.discard(thread)
        except BaseException:  # not `finally`, because the exception may come from within the first _leave
            self._leave(creation, batch)
            self._threads.discard(thread)
            raise
        return _value_of(creation)

    def _leave(self, creation: Creation, batch: Sequence[Creation]) -> None:
        """Wakes the callers in ``batch`` that have their outcome, and passes the turn on."""
        for other in batch[1:]:
            if other.outcome is not None:
                self._remove(other)
                _wake(other)
        self._remove(creation)
        for first in self._line[:1]:
            _wake(first)

    def _remove(self, creation: Creation) -> None:
        try:  # noqa: SIM105 - every create comes here, and suppress() is slow
            self._line.remove(creation)
        except ValueError:  # it has left already
            pass


def _wake(creation: Creation) -> None:
    with suppress(RuntimeError):  # it was woken already
        creation.told.release()


class AsyncCreator:
    """The same for the coroutines of an event loop.

    Creates under a time limit stay out of the line. Those that start together with nearly the same deadline have a
    sender of their own, which inherits the limit of the first. One such create at a time is sent by its caller. That
    saves a task and two rounds of the loop, but a cancel of the caller also ends the request. It would also split a
    group into two requests, so it is not done while creates come in groups.
    """

    def __init__(self, run: Callable[[Steps[None]], Awaitable[None]]) -> None:
        self._may_send_inline = True
        self._last_group_size = 1
        self._run = run
        self._warned: Set[str] = set()
        self._line: Deque[Creation] = deque()
        self._sender: Optional[asyncio.Task[None]] = None
        self._groups: Dict[float, List[Creation]] = {}
        self._group_senders: Set[asyncio.Task[None]] = set()  # a loop holds its tasks only weakly

    async def create(self, spec: Spec) -> TaskChange:
        """Returns when the task is on disk. Raises what the node refuses it for."""
        await confirm_held_end_async()
        creation, deadline = Creation(spec), current_deadline()
        if self._may_send_inline and deadline is not None and not self._group_senders and self._last_group_size == 1:
            self._may_send_inline = False
            try:
                await self._run(send_batch([creation], self._warned))
            finally:
                self._may_send_inline = True
            return _value_of(creation)
        creation.told = asyncio.get_running_loop().create_future()
        if deadline is None:
            self._line.append(creation)
            self._start_sender()
        else:
            self._group_at(deadline // _SAME_DEADLINE_SECONDS).append(creation)
        await creation.told
        return _value_of(creation)

    def _group_at(self, slot: float) -> List[Creation]:
        """The group that gathers for this slot of deadlines until the loop's next round."""
        if slot in self._groups:
            return self._groups[slot]
        group: List[Creation] = []

        async def send() -> None:
            self._last_group_size = len(group)
            await self._send_line(deque(group))

        def end(sender: asyncio.Task[None]) -> None:
            self._group_senders.discard(sender)
            _tell(group)  # in case the sender was canceled

        self._groups[slot] = group
        asyncio.get_running_loop().call_soon(self._groups.pop, slot)
        sender = asyncio.Task(send())  # create_task may have an eager factory, which would send an empty group
        self._group_senders.add(sender)
        sender.add_done_callback(end)
        return group

    def _start_sender(self) -> None:
        if self._sender is None or self._sender.done():
            self._sender = asyncio.get_running_loop().create_task(self._send_line(self._line))
            self._sender.add_done_callback(self._replace_sender)

    def _replace_sender(self, _ended: asyncio.Task[None]) -> None:
        """A sender that was canceled or interrupted, even before it began, leaves callers in line."""
        if any(not creation.told.done() for creation in self._line):
            self._start_sender()

    async def _send_line(self, line: Deque[Creation]) -> None:
        """Sends what gathers until nothing more does. A task of its own, so that no caller's end ends the others."""
        is_shared_task.set(True)
        while line:
            batch = take_batch(line)
            try:
                await self._run(send_batch(batch, self._warned))
            finally:
                _tell(batch)


def _tell(creations: Sequence[Creation]) -> None:
    for creation in creations:
        if not creation.told.done():
            creation.told.set_result(None)
