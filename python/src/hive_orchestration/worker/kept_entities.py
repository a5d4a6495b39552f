"""Keeps suspended entities in memory, so that their next messages need no replay."""

import asyncio
import gc
from collections.abc import Awaitable, Callable
from concurrent import futures
from contextlib import suppress
from typing import Any
from weakref import WeakKeyDictionary

from ..durable.drivers.places import unowned_variables
from ..reports.encoding import Report
from .entity import KeptEntity
from .run import Run

ENTITIES_MAX = 2000
BYTES_MAX = 160 * 1024 * 1024
SHORT_SHARE = 0.85
"""Above this share of the bytes, entities restart early. That is cheaper than the replay of a dropped one."""
_GARBAGE_SHARE = 0.25
KEPT_SECONDS = 30.0
"""Nobody tells a worker that a suspended task was purged, or has moved to another worker."""
_CLOSE_SECONDS = 5.0  # a hung function may be blocking the loop


class KeptEntities:
    """The entities that wait on one worker's event loop. Call it there, unless a method says otherwise."""

    def __init__(self, attempt: Callable[[Run], Awaitable[None]], start: Callable[[Run], None]) -> None:
        """``attempt`` runs an attempt in the calling task, and ``start`` in a new one."""
        self._attempt = attempt
        self._start = start
        self._waiting: dict[str, asyncio.Future[Run | None]] = {}  # by task id, the oldest first
        self._sizes: dict[str, int] = {}
        self._bytes = 0
        self._garbage: WeakKeyDictionary[object, int] = WeakKeyDictionary()  # sizes of ended ones, until they are freed
        self._next_runs: dict[KeptEntity, asyncio.Future[Run | None]] = {}
        self._tasks: set[Any] = set()  # those in serve
        self._loop: asyncio.AbstractEventLoop | None = None
        self._variables = unowned_variables()

    def add(self, entity: KeptEntity, suspension: Report) -> None:
        """The entity has paused. Call this before the node can assign it again."""
        self._loop, task_id = asyncio.get_running_loop(), entity.first.task_id
        self._wake(task_id)
        self._waiting[task_id] = self._next_runs[entity] = self._loop.create_future()
        entity.measure(suspension)
        self._sizes[task_id] = entity.size
        self._bytes += entity.size
        if entity.size > BYTES_MAX:  # dropping the others would not help
            self._wake(task_id)
        while len(self._waiting) > ENTITIES_MAX or self._bytes > BYTES_MAX:
            self._wake(next(iter(self._waiting)))

    def hand_over(self, run: Run) -> bool:
        """Returns whether a kept entity takes care of this attempt."""
        return bool(self._waiting) and self._wake(run.task_id, run)

    async def serve(self, entity: KeptEntity) -> None:
        """Call in the entity's task after its first attempt. Runs the later ones, until the function has ended."""
        self._tasks.add(task := asyncio.current_task())
        try:
            while (run := await self._next_run(entity)) is not None and entity.can_resume(run):
                entity.is_memory_short = self._should_shrink(entity)
                run.continue_entity(entity)
                await self._attempt(run)
            if entity.calls.caller.is_kept:
                await entity.unwind()
            elif not entity.latest.stop_reason:  # the watchdog finds a stopped attempt's leftovers through its entity
                entity.first.forget_entity()
                entity.latest.forget_entity()
            if run is not None:  # only now, because its replay may need what the function was holding
                self._start(run)
            self._note_garbage(entity)
        finally:
            self._tasks.discard(task)

    def evict(self, task_id: str) -> None:
        """Unwinds the task's entity, if it is kept. Any thread may call it."""
        if self._loop is not None and task_id in self._waiting:
            self._loop.call_soon_threadsafe(self._wake, task_id, context=self._variables)

    def close(self) -> None:
        """Unwinds all entities, and waits for that. Call it on another thread, when no more attempts begin."""
        if self._loop is not None:
            futures.wait([asyncio.run_coroutine_threadsafe(self._unwind_all(), self._loop)], _CLOSE_SECONDS)

    def _should_shrink(self, entity: KeptEntity) -> bool:
        """Only large entities do, or the same few would restart again and again while the others grow."""
        is_large = entity.size * len(self._waiting) >= SHORT_SHARE * BYTES_MAX
        return is_large and self._bytes >= SHORT_SHARE * BYTES_MAX

    def _note_garbage(self, entity: KeptEntity) -> None:
        """An ended entity can be an old reference cycle. Python collects those by their count, not by their size."""
        if not (entity.size and gc.isenabled()):
            return
        self._garbage[entity.calls.replayer] = entity.size
        if sum(self._garbage.values()) > _GARBAGE_SHARE * BYTES_MAX:
            self._garbage.clear()
            gc.collect()

    async def _unwind_all(self) -> None:
        for task_id in list(self._waiting):
            self._wake(task_id)
        if self._tasks:
            await asyncio.wait(self._tasks)

    async def _next_run(self, entity: KeptEntity) -> Run | None:
        """None if the entity is not kept any longer."""
        if (next_run := self._next_runs.pop(entity, None)) is None:
            return None
        timer = next_run.get_loop().call_later(KEPT_SECONDS, self._wake, entity.first.task_id, context=self._variables)
        with suppress(asyncio.CancelledError):
            await next_run
        timer.cancel()
        return None if next_run.cancelled() else next_run.result()

    def _wake(self, task_id: str, run: Run | None = None) -> bool:
        next_run = self._waiting.pop(task_id, None)
        self._bytes -= self._sizes.pop(task_id, 0)
        if next_run is None or next_run.cancelled():
            return False
        next_run.set_result(run)
        return True
