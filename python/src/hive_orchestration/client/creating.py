"""Batches creates that happen at the same time: while one request is on its way, the next gathers. No timer, so that a
lone create waits for nobody."""

from __future__ import annotations

import asyncio
import copy
import threading
from collections import deque
from typing import Any, Awaitable, Callable, Deque, Iterator, List, Mapping, Optional, Sequence, Union

from ..errors import HiveError, InvalidArgumentError, UnavailableError, error_of
from ..messages.answers import TaskChange
from ..messages.exchange import API, Reply, Request, Steps, encode
from ..messages.specs import Spec

_BATCH_MAX = 1000
_BATCH_BYTES_MAX = 1024 * 1024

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
        """What wakes the caller: a semaphore or a future."""


def _locate(failure: InvalidArgumentError, payload: Any) -> None:
    """Adds to the message which field of the payload JSON cannot hold."""
    for name, value in payload.items() if isinstance(payload, dict) else ():
        try:
            encode(value)
        except InvalidArgumentError:
            failure.message = f"payload.{name} {failure.message}"
            failure.next_step += ", or annotate the task function's parameter with a type that is imported at run time"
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


def send_batch(batch: Sequence[Creation]) -> Steps[None]:
    """Creates the tasks of ``batch`` and sets their outcomes. Does not raise."""
    body = b"[" + b",".join([creation.spec for creation in batch]) + b"]"
    try:
        # Repeatable, for every spec has an idempotency key.
        reply = yield Request("POST", API + "/tasks", body, is_repeatable=True)
        for creation, outcome in zip(batch, _outcomes(reply)):
            creation.outcome = outcome
    except InvalidArgumentError as failure:
        if len(batch) == 1:
            if failure.field.startswith("[0]."):  # of the list that only this module knows of
                failure.field = failure.field[len("[0].") :]
            batch[0].outcome = failure
            return
        for creation in batch:  # one of them spoilt the request as a whole: ask for each alone
            yield from send_batch([creation])
    except HiveError as failure:
        for creation in batch:
            creation.outcome = copy.copy(failure)  # each is raised somewhere else


def _outcomes(reply: Reply) -> Iterator[Outcome]:
    items: Sequence[Mapping[str, Any]] = reply.json()["items"]
    for item in items:
        refusal = item.get("status")
        yield error_of(refusal) if refusal else TaskChange.of(item)


def _value_of(creation: Creation) -> TaskChange:
    outcome = creation.outcome or UnavailableError("the request that carried this create was interrupted")
    if isinstance(outcome, HiveError):
        raise outcome
    return outcome


class BlockingCreator:
    """Of the threads that create at the same time one sends for all; then the next one does."""

    def __init__(self, run: Callable[[Steps[None]], None]) -> None:
        self._run = run
        self._lock = threading.Lock()
        self._is_busy = False
        self._line: Deque[Creation] = deque()

    def create(self, spec: Spec) -> TaskChange:
        """Blocks until the task is on disk. Raises what the node refuses it for."""
        creation = Creation(spec)
        with self._lock:
            if self._is_busy:
                creation.told = threading.Semaphore(0)
                self._line.append(creation)
            else:
                self._is_busy = True
        if creation.told is None:
            self._send([creation])
        else:
            try:
                creation.told.acquire()
            except BaseException:
                self._give_up(creation)
                raise
            if creation.outcome is None:  # not told an outcome, but that it is our turn to send
                with self._lock:
                    batch = take_batch(self._line)
                self._send(batch)
        return _value_of(creation)

    def _send(self, batch: Sequence[Creation]) -> None:
        try:
            self._run(send_batch(batch))
        finally:  # also when this thread is interrupted: the others must not wait for ever
            for creation in batch[1:]:
                creation.outcome = creation.outcome or UnavailableError(
                    "the thread that sent this create was interrupted"
                )
                creation.told.release()
            with self._lock:
                self._pass_turn_on()

    def _pass_turn_on(self) -> None:
        self._is_busy = bool(self._line)
        if self._line:
            self._line[0].told.release()

    def _give_up(self, creation: Creation) -> None:
        """Its thread was interrupted while it waited. If its turn had come, somebody else must have it."""
        with self._lock:
            if creation in self._line:
                self._line.remove(creation)
                if creation.told.acquire(blocking=False):
                    self._pass_turn_on()


class AsyncCreator:
    """The same for the coroutines of an event loop."""

    def __init__(self, run: Callable[[Steps[None]], Awaitable[None]]) -> None:
        self._run = run
        self._line: Deque[Creation] = deque()
        self._sender: Optional[asyncio.Task[None]] = None

    async def create(self, spec: Spec) -> TaskChange:
        """Returns when the task is on disk. Raises what the node refuses it for."""
        creation = Creation(spec)
        creation.told = asyncio.get_running_loop().create_future()
        self._line.append(creation)
        if self._sender is None:
            self._sender = asyncio.get_running_loop().create_task(self._send_line())
        await creation.told
        return _value_of(creation)

    async def _send_line(self) -> None:
        """Sends what gathers until nothing more does. A task of its own, so that no caller's end ends the others."""
        try:
            while self._line:
                batch = take_batch(self._line)
                try:
                    await self._run(send_batch(batch))
                finally:
                    for creation in batch:
                        if not creation.told.done():
                            creation.told.set_result(None)
        finally:
            self._sender = None
