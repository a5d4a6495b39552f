"""Code that runs when a worker starts and stops, and around each task."""

from __future__ import annotations

import asyncio
import inspect
import logging
from dataclasses import dataclass, field
from typing import Any, Awaitable, Callable, ContextManager, List, Optional

from .context import Context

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
    around: List[Around] = field(default_factory=list)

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


def _call(hook: Callable[[], Any], loop: LoopSource, timeout: Optional[float] = None) -> None:
    returned = hook()
    if inspect.isawaitable(returned):
        asyncio.run_coroutine_threadsafe(_awaited(returned), loop()).result(timeout)


async def _awaited(awaitable: Awaitable[Any]) -> None:
    await awaitable
