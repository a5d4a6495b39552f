"""Code that runs when a worker starts and stops, around each task, and after a task has failed for good."""

import asyncio
import functools
import inspect
import logging
import os
from collections.abc import Awaitable, Callable, Sequence
from concurrent import futures
from contextlib import (
    AbstractAsyncContextManager,
    AbstractContextManager,
    AsyncExitStack,
    ExitStack,
    asynccontextmanager,
    contextmanager,
)
from dataclasses import dataclass, field
from types import TracebackType
from typing import Any

from ..base import framework
from ..context import Context
from ..context.tracing import continuing_trace, has_opentelemetry
from .capture import capturing, capturing_all_threads
from .options import WorkerOptions

_log = logging.getLogger("hive_orchestration.worker")

_ASYNC_STOP_SECONDS = 10.0  # a hung function may be blocking the loop

Around = Callable[[Context], AbstractContextManager[Any]]
"""Makes the context manager that one task runs in."""

OnFailure = Callable[[Context, BaseException], None]
"""Calls the failure hooks, and waits for them. Does not raise."""

LoopSource = Callable[[], asyncio.AbstractEventLoop]
"""Returns the event loop of the async task functions, which runs on another thread."""


@dataclass
class Hooks:
    """The hooks of one worker, in the order of their registration."""

    start: list[Callable[[], Any]] = field(default_factory=list)
    stop: list[Callable[[], Any]] = field(default_factory=list)
    around: list[Callable[[Context], Any]] = field(default_factory=list)
    """Each is a generator function or makes a context manager, plain or async."""
    failure: list[Callable[[Context, Any], Any]] = field(default_factory=list)
    before_import: list[Callable[[], Any]] = field(default_factory=list)
    """A spawned child calls these before it imports the modules with the task functions."""
    has_program_hooks: bool = False
    """After :meth:`with_builtins`: whether the program has added to ``around``."""

    def with_builtins(self, options: WorkerOptions) -> Hooks:
        """A copy with the package's own hooks around tasks."""
        around: list[Around] = [continuing_trace] if has_opentelemetry() else []
        if options.capture_output:
            around.append(capturing_all_threads if options.processes else capturing)
        if framework.installed is not None:
            around.append(functools.partial(_framework_scope, framework.installed))
        lists = list(self.start), list(self.stop), around + self.around, list(self.failure)
        return Hooks(*lists, has_program_hooks=bool(self.around))

    def around_on(self, loop: LoopSource) -> list[Around]:
        """The hooks around tasks, with the async ones bound to the loop."""
        return [functools.partial(_make_manager, _as_manager(hook), loop) for hook in self.around]

    def failure_on(self, loop: LoopSource) -> OnFailure | None:
        """The failure hooks as one function, with the async ones bound to the loop; None if there are none."""

        def call_all(context: Context, failure: BaseException) -> None:
            for hook in self.failure:
                try:
                    framework.call_in_scope(_call, functools.partial(hook, context, failure), loop)
                except BaseException:
                    _log.exception("a failure hook failed task=%s", context.task_id)

        return call_all if self.failure else None

    def run_start(self, loop: LoopSource) -> None:
        """Raises the exception of the first hook that fails."""
        for hook in self.start:
            _call(hook, loop)

    def run_stop(self, loop: LoopSource) -> None:
        """Runs the last hook first. A failure is logged, and the other hooks still run."""
        for hook in reversed(self.stop):
            try:
                framework.call_in_scope(_call, hook, loop, _ASYNC_STOP_SECONDS)
            except BaseException:
                _log.exception("a stop hook failed")


class OnLoop:
    """Lets a plain function run inside an async context manager. One asyncio task enters and leaves ``manager``, as
    cancel scopes and context variables require."""

    def __init__(self, manager: AbstractAsyncContextManager[Any], loop: LoopSource) -> None:
        self.manager = manager
        self._loop = loop

    def __enter__(self) -> None:
        entered: futures.Future[Any] = futures.Future()
        self._process = os.getpid()
        self._ended: futures.Future[BaseException | None] = futures.Future()
        self._left = asyncio.run_coroutine_threadsafe(framework.await_in_scope(self._hold(entered)), self._loop())
        futures.wait([entered, self._left], return_when=futures.FIRST_COMPLETED)
        if not entered.done():
            raise self._left.result() or RuntimeError("the hook did not start")

    def __exit__(self, _kind: object, failure: BaseException | None, where: TracebackType | None) -> bool:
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

    async def _hold(self, entered: futures.Future[Any]) -> BaseException | None:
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


class SwallowWatch:
    """Encloses the hooks around a task, and calls ``swallowed`` if one of them got an exception that none let pass."""

    def __init__(self, swallowed: Callable[[BaseException], None]) -> None:
        self._swallowed = swallowed
        self._seen: BaseException | None = None

    def inside_hook(self, _kind: object, failure: BaseException | None, _where: object) -> None:
        """The exit callback to push after each hook."""
        if failure is not None:
            self._seen = failure

    def outside_hooks(self, _kind: object, failure: BaseException | None, _where: object) -> None:
        """The exit callback to push before the first hook."""
        seen, self._seen = self._seen, None
        if seen is not None and failure is None:
            self._swallowed(seen)


def enter_hooks(
    stack: ExitStack, hooks: Sequence[Around], context: Context, swallowed: Callable[[BaseException], None]
) -> None:
    """Enters the hooks around a plain function. ``swallowed``: as for :class:`SwallowWatch`."""
    watch = SwallowWatch(swallowed)
    stack.push(watch.outside_hooks)
    for hook in hooks:
        stack.enter_context(hook(context))
        stack.push(watch.inside_hook)


async def enter_hooks_async(
    stack: AsyncExitStack, hooks: Sequence[Around], context: Context, swallowed: Callable[[BaseException], None]
) -> None:
    """The same for an async function."""
    watch = SwallowWatch(swallowed)
    stack.push(watch.outside_hooks)
    for hook in hooks:
        manager = hook(context)
        if isinstance(manager, OnLoop):
            await stack.enter_async_context(manager.manager)
        else:
            stack.enter_context(manager)
        stack.push(watch.inside_hook)


def _framework_scope(installed: framework.Framework, run: Any) -> Any:
    return installed.async_scope() if run.function.is_async else installed.scope()


def _as_manager(hook: Callable[[Context], Any]) -> Callable[[Context], Any]:
    if inspect.isasyncgenfunction(hook):
        return asynccontextmanager(hook)
    return contextmanager(hook) if inspect.isgeneratorfunction(hook) else hook


def _make_manager(hook: Callable[[Context], Any], loop: LoopSource, context: Context) -> AbstractContextManager[Any]:
    made = hook(context)
    manager: AbstractContextManager[Any] = OnLoop(made, loop) if hasattr(made, "__aenter__") else made
    return manager


def _call(hook: Callable[[], Any], loop: LoopSource, timeout: float | None = None) -> None:
    returned = hook()
    if inspect.isawaitable(returned):
        raised = asyncio.run_coroutine_threadsafe(_awaited(returned), loop()).result(timeout)
        if raised is not None:
            raise raised


async def _awaited(awaitable: Awaitable[Any]) -> BaseException | None:
    """Returns a SystemExit or KeyboardInterrupt, which would end the loop."""
    try:
        await framework.await_in_scope(awaitable)
    except (SystemExit, KeyboardInterrupt) as raised:
        return raised
    return None
