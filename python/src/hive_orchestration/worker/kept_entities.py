"""Keeps suspended entities in memory, so that their next messages need no replay.

All attempts of a kept entity run in one asyncio task, because task groups and the tokens of context variables belong to
a task. Each attempt enters and leaves the hooks, and between them continues the function where it has paused.
"""

from __future__ import annotations

import asyncio
import contextvars
import inspect
from collections.abc import Awaitable, Coroutine
from concurrent import futures
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Callable

from ..base.awaiters import variables_of
from ..context import current
from ..durable.activity import unowned_variables
from ..durable.machine.protocol import Fate
from ..durable.pausing import Pausable
from ..reports.encoding import Report

if TYPE_CHECKING:
    from ..durable.front import Front
    from .run import Run

ENTITIES_MAX = 2000
KEPT_SECONDS = 30.0
"""Nobody tells a worker that a suspended task was purged, or has moved to another worker."""
_CLOSE_SECONDS = 5.0  # a hung function may be blocking the loop


class KeptEntity:
    """One call of an async function that may turn out to be an entity. Use it on the function's event loop."""

    def __init__(self, run: Run, coroutine: Coroutine[Any, Any, Any]) -> None:
        """Make it in the function's task, inside the hooks."""
        self.function = Pausable(coroutine)
        self.first = run
        """The function's ``ctx``."""
        self.latest = run
        self._task = asyncio.current_task()
        self._hooks_variables = dict(contextvars.copy_context())

    @staticmethod
    def may_be(run: Run, called: object) -> bool:
        """Whether the function, whose call has returned ``called``, could serve messages and be kept between them."""
        can_serve = run.function.is_async and inspect.iscoroutine(called) and run.function.signature.accepts("state")
        return can_serve and run.policy().keeps_entities and run.can_keep_function()

    @property
    def _front(self) -> Front:
        assert self.first._durable is not None
        return self.first._durable

    def can_pause(self) -> bool:
        """Call while the function waits. If it has replaced a hook's variable, such as the current span, then only a
        replay can derive that value from the next attempt's."""
        variables = variables_of(self._task)
        if variables is None or self.first._is_canceled or not self.latest.can_keep_function():
            return False
        return all(variables.get(variable) is value for variable, value in self._hooks_variables.items())

    def has_paused(self, run: Run) -> bool:
        """Whether this attempt has ended with the function still in memory."""
        return self.function.is_paused and run is self.latest

    def suspension(self) -> Report:
        """The last report of such an attempt."""
        journal = self._front.journal
        with journal as machine:
            assert machine.ending is not None
            records = journal.last_records()
            note = None if records else machine.last_note("suspended")  # the records have their own notes
            return Report("suspended", machine.ending.body, journal=note, records=records)

    def can_resume(self, run: Run) -> bool:
        """Whether nothing but new entries lies between the latest attempt and this one. The journal cache checks the
        generation and the attempt, and the node checks the session."""
        page = run._assignment.get("journal", {})
        if self.latest.stop_reason or run.attempt != self.latest.attempt + 1 or not page.get("cached_number"):
            return False
        if not run.can_keep_function() or run._needs_downloads():
            return False
        with self._front.journal as machine:
            return run.policy() == machine.policy and machine.can_resume(page)

    def resume(self, run: Run) -> Front:
        """Moves the journal to a new attempt. Call it inside that attempt's hooks, and then await :attr:`function`."""
        self.latest = run
        current.set(self.first)
        self._hooks_variables = {variable: variable.get(None) for variable in self._hooks_variables}
        link, page = run.node_link(), run._assignment["journal"]
        link.resume(page)
        self._front.journal.resume(run.name, link, page)
        return self._front

    async def unwind(self) -> None:
        """Raises Suspended in the function. As after any suspension, nothing that it does then changes the run."""
        current.set(self.first)
        with suppress(BaseException), self.first._function_code():
            await self.function
        with suppress(asyncio.CancelledError):
            await self._front.caller.finish_async(None, lambda _: Fate.RETRIED)
        self._front.journal.stop()


class KeptEntities:
    """The entities that wait on one worker's event loop. Call it there, unless a method says otherwise."""

    def __init__(self, attempt: Callable[[Run], Awaitable[None]], start: Callable[[Run], None]) -> None:
        """``attempt`` runs an attempt in the calling task, and ``start`` in a new one."""
        self._attempt = attempt
        self._start = start
        self._waiting: dict[str, asyncio.Future[Run | None]] = {}  # by task id, the oldest first
        self._next_runs: dict[KeptEntity, asyncio.Future[Run | None]] = {}
        self._tasks: set[Any] = set()  # those in serve
        self._loop: asyncio.AbstractEventLoop | None = None
        self._variables = unowned_variables()

    def add(self, entity: KeptEntity) -> None:
        """The entity has paused. Call this before the node can assign it again."""
        self._loop, task_id = asyncio.get_running_loop(), entity.first.task_id
        self._wake(task_id)
        self._waiting[task_id] = self._next_runs[entity] = self._loop.create_future()
        if len(self._waiting) > ENTITIES_MAX:
            self._wake(next(iter(self._waiting)))

    def hand_over(self, run: Run) -> bool:
        """Returns whether a kept entity takes care of this attempt."""
        return bool(self._waiting) and self._wake(run.task_id, run)

    async def serve(self, entity: KeptEntity) -> None:
        """Call in the entity's task after its first attempt. Runs the later ones, until the function has ended."""
        self._tasks.add(task := asyncio.current_task())
        try:
            while (run := await self._next_run(entity)) is not None and entity.can_resume(run):
                run.continue_entity(entity)
                await self._attempt(run)
            if entity.function.is_paused:
                await entity.unwind()
            if run is not None:  # only now, because its replay may need what the function was holding
                self._start(run)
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
        if next_run is None or next_run.cancelled():
            return False
        next_run.set_result(run)
        return True
