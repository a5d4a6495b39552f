"""The standard library's way to run functions elsewhere, over hive."""

from __future__ import annotations

import asyncio
import concurrent.futures
import concurrent.futures.thread
import contextlib
import threading
from typing import TYPE_CHECKING, Any, Callable, Iterable, Iterator, Optional, Set, TypeVar, overload

from ..base.forks import renew_in_children
from ..base.loop_thread import LoopThread
from ..client import Client, get_client
from ..client.nested_waits import check_spec
from ..client.submit_timeout import SubmitClock
from ..errors import HiveError
from ..messages.answers import TaskChange
from ..messages.durations import Duration, seconds_of
from ..messages.specs import Spec
from .edition import check_map
from .tasks import TaskFunction

if TYPE_CHECKING:
    from typing import ParamSpec

    P = ParamSpec("P")
T = TypeVar("T")


class HiveExecutor(concurrent.futures.Executor):
    """A ``concurrent.futures.Executor`` whose workers are hive's.

    ``submit`` takes a task function, or a plain function that the workers have under its name. Arguments and results
    travel as JSON. Canceling a future cancels its task. As with the standard library's executors, a program ends only
    when all of its calls have.
    """

    def __init__(self, client: Optional[Client] = None) -> None:
        self._client = client or get_client()
        self._has_own_client = client is not None
        self._is_shut_down = False
        self.renew()
        renew_in_children(self)

    def renew(self) -> None:
        """In a forked process: what was submitted before is the parent's."""
        self._lock = threading.Lock()
        self._futures: Set[concurrent.futures.Future[Any]] = set()
        self._calls: Set[asyncio.Task[Any]] = set()
        self._thread: Optional[LoopThread] = None
        _working.discard(self)

    @overload
    def submit(
        self, fn: TaskFunction[P, Any, T], /, *args: P.args, **kwargs: P.kwargs
    ) -> concurrent.futures.Future[T]: ...
    @overload
    def submit(self, fn: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> concurrent.futures.Future[T]: ...
    def submit(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> concurrent.futures.Future[Any]:
        """Creates a task of the call; returns at once. Arguments that do not fit are a TypeError here and now."""
        function: TaskFunction[..., Any, Any] = fn if isinstance(fn, TaskFunction) else TaskFunction(fn)
        clock = SubmitClock(function.submit_timeout)
        with clock:
            spec = function.spec_of(args, kwargs)
        check_spec(self._client_of(function).settings, spec, "a call of an executor")
        with self._lock:
            if self._is_shut_down:
                raise RuntimeError("cannot schedule new futures after shutdown")
            if self._thread is None:
                self._thread = LoopThread("hive-executor")
                _working.add(self)
            future = asyncio.run_coroutine_threadsafe(self._call(function, spec, clock), self._thread.loop)
            self._futures.add(future)
        future.add_done_callback(self._futures.discard)
        return future

    def map(
        self, fn: Callable[..., T], *iterables: Iterable[Any], timeout: Optional[Duration] = None, **options: Any
    ) -> Iterator[T]:
        """As in the standard library, but ``timeout`` can also be a ``timedelta``, or a text such as "30s"."""
        if isinstance(fn, TaskFunction) and fn.durable.has_edition:
            check_map(fn.options)
        return super().map(fn, *iterables, timeout=seconds_of(timeout), **options)

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Takes no more calls. ``wait``: returns when all that were taken have their results. ``cancel_futures``:
        cancels them, also those that run."""
        with self._lock:
            is_first, self._is_shut_down = not self._is_shut_down, True
        if self._thread is None:
            return
        if cancel_futures:
            for future in list(self._futures):
                future.cancel()
        if is_first:
            asyncio.run_coroutine_threadsafe(self._end(self._thread), self._thread.loop)
        if wait:
            self._thread.join()

    async def _create(self, function: TaskFunction[..., Any, Any], spec: Spec, clock: SubmitClock) -> TaskChange:
        with clock:
            return await self._client_of(function).here().creator.create(spec)

    def _client_of(self, function: TaskFunction[..., Any, Any]) -> Client:
        return self._client if self._has_own_client or function._app is None else function._sender()

    async def _call(self, function: TaskFunction[..., Any, Any], spec: Spec, clock: SubmitClock) -> Any:
        call = asyncio.current_task()
        assert call is not None
        self._calls.add(call)
        creating = asyncio.ensure_future(self._create(function, spec, clock))
        try:
            created = await asyncio.shield(creating)
            return await function.handle(created.task_id, self._client_of(function))
        except asyncio.CancelledError:
            with contextlib.suppress(HiveError):  # there is none, or it has ended
                await self._client_of(function).cancel_task((await creating).task_id)
            raise
        finally:
            self._calls.discard(call)

    async def _end(self, thread: LoopThread) -> None:
        """A future is canceled at once, its task on the node a little later."""
        while self._calls:
            await asyncio.wait(list(self._calls))
        _working.discard(self)
        thread.close()


_working: Set[HiveExecutor] = set()


def _end_all() -> None:
    for executor in list(_working):
        executor.shutdown()


# Not by atexit: by then asyncio can look up no names of hosts. What is registered last is called first, so it comes
# after concurrent.futures.thread, which does that.
threading._register_atexit(_end_all)  # type: ignore[attr-defined]
