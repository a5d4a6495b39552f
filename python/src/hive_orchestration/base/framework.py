"""Lets a web framework manage its connections wherever a worker runs the application's code.

Such connections belong to a thread. Besides its slots, a worker has threads for hooks, steps and ``asyncio.to_thread``.
"""

from collections.abc import Awaitable, Callable, Collection, Sequence
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from typing import Any, NamedTuple


class Framework(NamedTuple):
    """What the framework needs from all workers of this process."""

    scope: Callable[[], AbstractContextManager[None]]
    """Encloses one piece of blocking work, on its thread. Scopes are not nested on one thread."""
    async_scope: Callable[[], AbstractAsyncContextManager[None]]
    """Encloses one piece of async work."""
    before_fork: Callable[[], None]
    """Runs on the thread that starts a worker with forked children."""
    to_blocking: Callable[[Callable[..., Awaitable[Any]]], Callable[..., Any]]
    """For eager mode: wraps an async function so that it uses the connections of its blocking caller."""
    to_async: Callable[[Callable[..., Any]], Callable[..., Awaitable[Any]]]
    """The same for a blocking function and its async caller."""
    inner_scope: Callable[[], AbstractContextManager[None]]
    """Encloses a step that runs on its caller's thread, and shares its connections."""
    open_transactions: Callable[[], Collection[str]]
    """The databases on which this thread is in a transaction."""
    capture_locale: Callable[[], Callable[[], None]]
    """Returns a function that activates the caller's language and time zone on another thread."""
    join: Callable[[Any, Sequence[Any]], Sequence[Any] | None]
    """Saves these specs of an app's function in this thread's transaction, and returns their handles. Returns None if
    they are to be sent at once."""
    join_async: Callable[[Any, Sequence[Any]], Awaitable[Sequence[Any] | None]]
    """The same for ``async def``."""
    joined_handle: Callable[[Any, str, Any], Any]
    """Takes a function, an id and a client. Returns a handle if the id is from :attr:`join`, and otherwise None."""
    is_lazy_text: Callable[[object], bool]
    """Whether the value stands for the text that ``str`` gives, as a lazy translation does."""


installed: Framework | None = None


def install(framework: Framework) -> None:
    """Makes all workers of this process use the framework."""
    global installed
    installed = framework


def is_lazy_text(value: object) -> bool:
    """Whether the value is no string, but is to be sent as one."""
    return installed is not None and installed.is_lazy_text(value)


def call_in_scope[T](function: Callable[..., T], /, *args: Any, **kwargs: Any) -> T:
    """Calls the application's function inside the framework's scope, if one is installed."""
    if installed is None:
        return function(*args, **kwargs)
    with installed.scope():
        return function(*args, **kwargs)


async def await_in_scope[T](awaitable: Awaitable[T]) -> T:
    """Awaits the application's code inside the framework's async scope, if one is installed."""
    if installed is None:
        return await awaitable
    async with installed.async_scope():
        return await awaitable
