"""Code that runs when a worker starts and stops, and around each task."""

from __future__ import annotations

import asyncio
import functools
import inspect
import logging
import os
from concurrent import futures
from dataclasses import dataclass, field
from types import TracebackType
from typing import Any, AsyncContextManager, Awaitable, Callable, ContextManager, List, Optional

from ..context import Context

_log = logging.getLogger("hive_orchestration.worker")

_ASYNC_STOP_SECONDS = 10.0  # a hung function may be blocking the loop

Around = Callable[[Context], ContextManager[Any]]
"""Makes the context manager that one task runs in."""

LoopSource = Callable[[], asyncio.AbstractEventLoop]
"""Returns the event loop of the async task functions, which runs on another thread."""


@dataclass
class Hooks:
    """The hooks of one worker, in the order of their registration."""

    start: List[Callable[[], Any]] = field(default_factory=list)
    stop: List[Callable[[], Any]] = field(default_factory=list)
    around: List[Callable[[Context], Any]] = field(default_factory=list)
    """Each makes a context manager, plain or async."""

    def around_on(self, loop: LoopSource) -> List[Around]:
        """The hooks around tasks, with the async ones bound to the loop."""
        return [functools.partial(_make_manager, hook, loop) for hook in self.around]

    def run_start(self, loop: LoopSource) -> None:
        """Raises the exception of the first hook that fails."""
        for hook in self.start:
            _call(hook, loop)

    def run_stop(self, loop: LoopSource) -> None:
        """Runs the last hook first. A failure is logged, and the other hooks still run."""
        for hook in reversed(self.stop):
            try:
                _call(hook, loop, _ASYNC_STOP_SECONDS)
            except BaseException:
                _log.exception("a stop hook failed")


class OnLoop:
    """Lets a plain function run inside an async context manager. One asyncio task enters and leaves ``manager``, as
    cancel scopes and context variables require."""

    def __init__(self, manager: AsyncContextManager[Any], loop: LoopSource) -> None:
        self.manager = manager
        self._loop = loop

    def __enter__(self) -> None:
        entered: futures.Future[Any] = futures.Future()
        self._process = os.getpid()
        self._ended: futures.Future[Optional[BaseException]] = futures.Future()
        self._left = asyncio.run_coroutine_threadsafe(self._hold(entered), self._loop())
        futures.wait([entered, self._left], return_when=futures.FIRST_COMPLETED)
        if not entered.done():
            raise self._left.result() or RuntimeError("the hook did not start")

    def __exit__(self, _kind: object, failure: Optional[BaseException], where: Optional[TracebackType]) -> bool:
        if self._process != os.getpid():  # the function forked, and this child has no loop
            return False
        self._ended.set_result(failure)
        raised = self._left.result()
        if raised is None:
            return True
        if raised is not failure:
            raise raised
        raised.__traceback__ = where
        return False

    async def _hold(self, entered: futures.Future[Any]) -> Optional[BaseException]:
        """Returns the exception that leaves the manager, because a SystemExit must not reach the loop."""
        try:
            async with self.manager:
                entered.set_result(None)
                failure = await asyncio.wrap_future(self._ended)
                if failure is not None:
                    raise failure  # noqa: TRY301 - for the manager to see
        except BaseException as raised:
            return raised
        return None


def _make_manager(hook: Callable[[Context], Any], loop: LoopSource, context: Context) -> ContextManager[Any]:
    made = hook(context)
    manager: ContextManager[Any] = OnLoop(made, loop) if hasattr(made, "__aenter__") else made
    return manager


def _call(hook: Callable[[], Any], loop: LoopSource, timeout: Optional[float] = None) -> None:
    returned = hook()
    if inspect.isawaitable(returned):
        asyncio.run_coroutine_threadsafe(_awaited(returned), loop()).result(timeout)


async def _awaited(awaitable: Awaitable[Any]) -> None:
    await awaitable
