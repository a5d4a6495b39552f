"""The part of a client that belongs to one event loop."""

from __future__ import annotations

from typing import Callable, TypeVar

from ..base.running_loop import on_host
from ..context.held_end import wait_for_held_end
from ..files.renewal import renewal_for
from ..messages.answers import Task, TaskChange
from ..messages.exchange import Request, Steps
from ..messages.specs import Spec
from ..transport.asynchronous import AsyncConnections
from ..transport.retries import Nodes
from ..transport.settings import Settings
from .creating import AsyncCreator
from .waiting import Waiter

T = TypeVar("T")


def preparation_for(settings: Settings, request: Request) -> Callable[[], None] | None:
    """The blocking work that must precede a client's request, if there is any."""
    is_change = request.method != "GET" and not request.is_read
    wait = wait_for_held_end(is_change=is_change, seconds=settings.timeout)
    renew = renewal_for(settings, request)
    if wait is None or renew is None:
        return wait or renew
    works = wait, renew

    def prepare() -> None:
        for work in works:
            work()

    return prepare


class LoopPart:
    """What a client has on one event loop: connections, creates and waits that travel together."""

    def __init__(self, settings: Settings, nodes: Nodes, closed: Callable[[], object]) -> None:
        self.connections = AsyncConnections(settings, nodes, closed, preparation=preparation_for)
        self._creator = AsyncCreator(self.connections.run)
        self._waiter = Waiter(self.connections.run)

    async def run(self, steps: Steps[T]) -> T:
        """The value of ``steps``."""
        return await on_host(self.connections.run(steps))

    async def create(self, spec: Spec) -> TaskChange:
        """Creates a task, in one request with those that others create meanwhile."""
        return await on_host(self._creator.create(spec))

    async def end_of(self, task_id: str) -> Task:
        """The task, once it has ended."""
        return await on_host(self._waiter.end_of(task_id))
