"""The asyncio tasks that run a workflow's code."""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, NoReturn, Protocol

from ..machine.state import MachineState
from ..outcomes import Suspended


class Owner(Protocol):
    """What a task needs of its event loop."""

    machine: MachineState
    unwinding: Callable[[], BaseException]

    def note_wait(self, coroutine: object, future: asyncio.Future[Any]) -> None:
        """The coroutine has begun to wait for a plain future."""


class Hold(Protocol):
    """Keeps cancels away from a task that is inside a shield."""

    def takes_cancel(self) -> bool:
        """Whether it holds back the cancel that the calling code makes."""

    def drops_cancel(self) -> bool:
        """Whether an ``uncancel`` takes back a cancel that it has held."""


class _Unwindable(Coroutine[Any, Any, Any]):
    """Raises the attempt's ending at the coroutine's next wake-up, so that no join can return it as a value. It does so
    only once, and not in a task that cleanup has started, so cleanup runs to its end."""

    def __init__(self, coroutine: Any, owner: Owner) -> None:
        self.coroutine = coroutine
        self.owner = owner
        self.is_unwound = owner.machine.ending is not None
        self.has_early_cancel = False

    def send(self, value: Any) -> Any:
        if self.owner.machine.ending is not None and not self.is_unwound:
            return self.throw(None)
        awaited = self.coroutine.send(value)
        if type(awaited) is asyncio.Future:
            self.owner.note_wait(self.coroutine, awaited)
        return awaited

    def throw(self, failure: Any, *_: Any) -> Any:
        if self.owner.machine.ending is not None and not self.is_unwound:
            self.is_unwound, failure = True, self._in_place_of(failure)
        self.has_early_cancel = False
        try:
            awaited = self.coroutine.throw(failure)
        finally:
            del failure  # this frame is in its traceback
        if type(awaited) is asyncio.Future:
            self.owner.note_wait(self.coroutine, awaited)
        return awaited

    def close(self) -> None:
        self.coroutine.close()

    def __await__(self) -> NoReturn:
        raise TypeError("only its task can run this coroutine")

    def __getattr__(self, name: str) -> Any:
        return getattr(self.coroutine, name)  # for the task's repr and stack

    def _in_place_of(self, failure: BaseException | None) -> BaseException:
        """A cancel passes, because a ``TaskGroup`` needs the one that it has made. A cancel from before a suspension
        does not: the canceled work has not ended, so the code that handles it must run only in a later attempt."""
        ending = self.owner.unwinding()
        if not isinstance(failure, asyncio.CancelledError):
            return ending
        return ending if self.has_early_cancel and getattr(ending, "_outranks_cancel", False) else failure


class Branch(asyncio.Task[Any]):
    """A task of a workflow."""

    hold: Hold | None = None
    read_count = 0
    """How often code has read its result, or has begun to wait for it."""

    def __init__(self, coroutine: Any, loop: Any, **options: Any) -> None:
        self._body = _Unwindable(coroutine, loop)
        super().__init__(self._body, loop=loop, **options)

    @property
    def is_unwound(self) -> bool:
        """Whether the attempt's ending has reached the task."""
        return self._body.is_unwound

    def note_unwound(self) -> None:
        """Call in the task, before raising the attempt's ending there."""
        self._body.is_unwound = True

    def get_coro(self) -> Any:
        return self._body.coroutine

    def cancel(self, msg: Any = None) -> bool:
        if self.hold is not None and self.hold.takes_cancel():
            return False  # a task that awaits this one then keeps its own cancel until this one has ended
        self._body.has_early_cancel |= self._body.owner.machine.ending is None
        return super().cancel(msg)

    def uncancel(self) -> int:
        return self.cancelling() if self.hold is not None and self.hold.drops_cancel() else super().uncancel()

    def result(self) -> Any:
        self.read_count += 1
        return super().result()

    def add_done_callback(self, callback: Callable[[Any], object], /, **options: Any) -> None:
        self.read_count += 1
        super().add_done_callback(callback, **options)


class Root(Branch):
    """The task that runs a workflow's function, for a caller on another loop. Make it in the caller's task. Both share
    their context variables, as if the caller awaited the function itself."""

    def __init__(self, function: Callable[[], Awaitable[Any]], loop: Any) -> None:
        caller = asyncio.current_task()
        assert caller is not None
        self._failures: list[BaseException] = []  # a task's own exception would form a cycle with the caller's frames
        self._waiter: _Waiter | None = None
        super().__init__(_call(function, self._failures), loop, context=caller.get_context())

    async def join(self) -> Any:
        """Waits for :meth:`release`, and passes cancels on. Gives the function's outcome, or raises Suspended if the
        function has not ended."""
        self._waiter = _Waiter(self)
        try:
            await self._waiter
        finally:
            self._waiter = None
        if self._failures:
            raise self._failures.pop()
        if not self.done():
            raise Suspended
        return self.result()

    def release(self) -> None:
        """Lets the caller go on."""
        if self._waiter is not None and not self._waiter.done():
            self._waiter.set_result(None)


class _Waiter(asyncio.Future[None]):
    def __init__(self, root: Root) -> None:
        super().__init__()
        self.root = root

    def cancel(self, msg: Any = None) -> bool:
        return not self.done() and self.root.cancel(msg)


def function_task_of(waiter: object) -> Root | None:
    """The task of the workflow for which a caller awaits this future, if any."""
    return waiter.root if isinstance(waiter, _Waiter) else None


async def _call(function: Callable[[], Awaitable[Any]], failures: list[BaseException]) -> Any:
    try:
        return await function()
    except BaseException as failure:
        failures.append(failure)
