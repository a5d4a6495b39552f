"""The part of a client that belongs to one event loop."""

from __future__ import annotations

from typing import Callable, TypeVar

from ..context.held_end import wait_for_held_end
from ..files.renewal import renewal_for
from ..messages.exchange import Request, Steps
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
        self.creator = AsyncCreator(self.connections.run)
        self.waiter = Waiter(self.connections.run)

    async def run(self, steps: Steps[T]) -> T:
        """The value of ``steps``."""
        return await self.connections.run(steps)
