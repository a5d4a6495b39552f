"""A client's connections, and how it carries out an operation: blocking, or on the caller's event loop."""

import asyncio
import contextvars
import copy
from collections.abc import Callable
from contextlib import AbstractContextManager, suppress
from functools import partial
from typing import Any, TypeVar, cast
from weakref import WeakValueDictionary

from ..base.forks import renew_in_children
from ..base.lazy_call import LazyCall
from ..base.running_loop import host_loop, running_loop
from ..messages.answers import TaskChange
from ..messages.exchange import Request, Steps, once
from ..messages.specs import Spec
from ..transport.blocking import BlockingConnections
from ..transport.calls import Calls
from ..transport.retries import Nodes
from ..transport.settings import Settings
from .creating import BlockingCreator, create_alone
from .loop_part import LoopPart, preparation_for

T = TypeVar("T")
Self = TypeVar("Self", bound="ClientCore")


class ClientCore(Calls):
    """The part of :class:`Client` that has state. Streams and submitted plans keep it for their later requests."""

    def __init__(self, settings: Settings, *, is_blocking: bool) -> None:
        self.settings = settings
        self.is_blocking = is_blocking
        """If true, calls block and return their values also inside ``async def``. The event loop stands still
        meanwhile."""
        self._nodes = Nodes(self.settings.urls)
        self._loops: dict[asyncio.AbstractEventLoop, LoopPart] = {}
        self._handed_over: WeakValueDictionary[int, LoopPart] = WeakValueDictionary()  # by the loop's id
        self._begin()
        renew_in_children(self)

    def renew(self) -> None:
        """In a forked process: gives up the parent's connections, and the creates that wait for its threads."""
        self._inherited = list(self._handed_over.values())  # collecting a loop here would empty the parent's selector
        self.blocking.close()
        self._begin()

    def close(self) -> None:
        """Closes the connections of blocking calls. Those of an event loop close when it ends."""
        self.blocking.close()

    def here(self) -> LoopPart:
        """The part of this client that belongs to the running event loop, or to its host in a workflow's code."""
        loop = host_loop() or asyncio.get_running_loop()
        part = self._loops.get(loop)
        if part is None:
            part = self._loops[loop] = self._handed_over.get(id(loop)) or self._new_part(loop)
        return part

    def _new_part(self, loop: asyncio.AbstractEventLoop) -> LoopPart:
        """A part keeps its loop alive. So each stopped loop now holds its own, and gives it back if it runs again."""
        for known, part in self._loops.copy().items():
            if not known.is_running():
                self._handed_over[id(known)] = part
                self._loops.pop(known, None)
                with suppress(RuntimeError):  # it was closed without having closed its connections
                    known.call_soon_threadsafe(self._loops.setdefault, known, part, context=contextvars.Context())

        def forget() -> None:
            self._loops.pop(loop, None)
            self._handed_over.pop(id(loop), None)

        return LoopPart(self.settings, self._nodes, forget)

    def run(self, steps: Steps[T]) -> T:
        if self._blocks():
            return self.blocking.run(steps)
        call = LazyCall(self.here().run(steps), lambda: self._change_of(steps))
        return cast(T, call)  # records.py says why this is no lie

    def ask(self, request: Request, parse: Callable[[Any], T]) -> T:
        return self.run(_parsed(request, parse))

    def _run_limited(
        self,
        limit: AbstractContextManager[None],
        steps: Steps[Any],
        then: Callable[[Any], Steps[Any]] | None = None,
        if_dropped: Steps[Any] | None = None,
    ) -> Any:
        """Like :meth:`run`, with ``steps`` inside a time limit. ``then`` continues with their value, outside it.

        ``if_dropped`` is the change to make if a caller in ``async def`` does not await the call.
        """

        def run_blocking(limited: Steps[Any]) -> Any:
            with limit:
                return self.blocking.run(limited)

        async def run_here() -> Any:
            part = self.here()
            with limit:
                value = await part.run(steps)
            return value if then is None else await part.run(then(value))

        if not self._blocks():
            return LazyCall(run_here(), lambda: None if if_dropped is None else partial(run_blocking, if_dropped))
        value = run_blocking(steps)
        return value if then is None else self.blocking.run(then(value))

    def _create(self, spec: Spec, parse: Callable[[TaskChange], T]) -> T:
        if self._blocks():
            return parse(self.blocking_creator.create(spec))
        return cast(T, LazyCall(self._create_here(spec, parse), lambda: self._change_of(create_alone(spec))))

    async def _create_here(self, spec: Spec, parse: Callable[[TaskChange], T]) -> T:
        return parse(await self.here().create(spec))

    def _change_of(self, steps: Steps[Any]) -> Callable[[], object] | None:
        """The blocking form of an operation, or None for a read. Takes no lock, so a finalizer can run it."""
        first = next(steps, None)
        if first is None or first.method == "GET":
            return None
        return partial(self.blocking.run, steps, first)

    def _blocking_view(self: Self) -> Self:
        """A client with the same connections that blocks even while an event loop runs."""
        view = copy.copy(self)
        view.is_blocking = True
        return view

    def _reconnect(self, settings: Settings) -> None:
        """Takes other settings for the same nodes. Call it before the first request."""
        self.settings = settings
        self.renew()

    def _begin(self) -> None:
        self.blocking = BlockingConnections(self.settings, self._nodes, preparation=preparation_for)
        self.blocking_creator = BlockingCreator(self.blocking.run)

    def _blocks(self) -> bool:
        return self.is_blocking or not is_loop_running()


def is_loop_running() -> bool:
    """Whether this code runs in an event loop."""
    return running_loop() is not None


def _parsed[T](request: Request, parse: Callable[[Any], T]) -> Steps[T]:
    return parse((yield from once(request)))
