"""Manages Django's connections and locale around a task, as Django does around a request.

With ``CONN_MAX_AGE``, a connection is tested before a task first uses it. Each async task has its own connection, which
closes when the task ends, and so does async code that a plain task runs with ``asyncio.run``. A transaction that was
opened without ``atomic`` is noticed only on PostgreSQL and SQLite. Before the worker forks its processes, it closes
Django's connections, pools and caches.
"""

import asyncio
import logging
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress

from asgiref.sync import SyncToAsync, ThreadSensitiveContext, async_to_sync, sync_to_async
from django.core.cache import caches
from django.db import connections, reset_queries
from django.utils import timezone, translation
from django.utils.functional import Promise

from ..base.framework import Framework
from ..errors import FailedPreconditionError
from .joined_handles import joined_handle
from .joining import join, join_async
from .transactions import open_transactions, raise_if_rolled_back, roll_back_since

_log = logging.getLogger("hive_orchestration.django")


@contextmanager
def _scope() -> Iterator[None]:
    reset_queries()
    _close_connections(keep_usable=True)
    # Only atomic() encloses a scope, as in a test. Nobody would commit a start hook's raw transaction.
    roll_back_since(
        {alias: depth for alias, depth in open_transactions().items() if connections[alias].in_atomic_block}
    )
    try:
        with _restoring_locale(), inner_scope():
            yield
    finally:
        _close_connections(keep_usable=True)


@contextmanager
def inner_scope() -> Iterator[None]:
    """Fails blocking code that returns with its own transaction open. Keeps this thread's usable connections."""
    before = open_transactions()
    with _own_orm_thread() as context:
        try:
            yield
        finally:
            aliases = roll_back_since(before)
            _close_broken_connections()
        if thread := SyncToAsync.context_to_thread_executor.get(context):
            aliases += thread.submit(_end_orm_thread).result()
    raise_if_rolled_back(aliases)


@asynccontextmanager
async def _async_scope() -> AsyncIterator[None]:
    aliases: list[str] = []
    with _own_orm_thread() as context:
        try:
            yield
        finally:
            # The task keeps its slot until its last query has ended. In eager mode, sync_to_async could reach the
            # caller's thread instead, and end the caller's transaction.
            if thread := SyncToAsync.context_to_thread_executor.get(context):
                aliases = await asyncio.wrap_future(thread.submit(_end_orm_thread))
    raise_if_rolled_back(aliases)


@contextmanager
def _restoring_locale() -> Iterator[None]:
    """The next task on this thread must not inherit a language or time zone that this one activates."""
    restore = _capture_locale()
    try:
        yield
    finally:
        restore()


def _capture_locale() -> Callable[[], None]:
    language, zone = translation.get_language(), timezone.get_current_timezone()

    def activate() -> None:
        if timezone.get_current_timezone() != zone:
            timezone.activate(zone)
        if language is None:
            translation.deactivate_all()
        elif translation.get_language() != language:
            translation.activate(language)

    return activate


@contextmanager
def _own_orm_thread() -> Iterator[object]:
    """Gives async ORM calls a thread, started on first use. Otherwise all tasks would share one, and its connection.

    ``async with ThreadSensitiveContext()`` cannot enclose a plain function that calls ``asyncio.run``.
    """
    context = ThreadSensitiveContext()
    token = SyncToAsync.thread_sensitive_context.set(context)
    try:
        yield context
    finally:
        SyncToAsync.thread_sensitive_context.reset(token)
        if thread := SyncToAsync.context_to_thread_executor.pop(context, None):
            with suppress(RuntimeError):  # the interpreter is exiting
                thread.submit(_end_orm_thread)
            thread.shutdown(wait=False)


def _end_orm_thread() -> list[str]:
    aliases = roll_back_since({})
    _close_connections(keep_usable=False)
    return aliases


def _close_broken_connections() -> None:
    """Lets the next try of a step reconnect."""
    for connection in connections.all(initialized_only=True):
        with suppress(Exception):
            if connection.errors_occurred and not connection.in_atomic_block and not connection.is_usable():
                connection.close()


def _close_connections(*, keep_usable: bool) -> None:
    """Applies to this thread. Does not raise, because that would fail a task whose work is done."""
    for connection in connections.all(initialized_only=True):
        try:
            if keep_usable:
                connection.close_if_unusable_or_obsolete()
                # Django then tests a persistent connection before its next use. A task may have only one attempt, which
                # must not be spent on finding out that the database has restarted.
                connection.health_check_enabled = True
            else:
                connection.close()
        except Exception as failure:
            _log.warning("cannot close a database connection alias=%s: %s", connection.alias, failure)


def _close_before_fork() -> None:
    for connection in connections.all(initialized_only=True):
        if connection.in_atomic_block:
            raise FailedPreconditionError(
                f"cannot fork the worker's processes during a transaction on the database {connection.alias!r}",
                next_step="start the worker outside atomic(), or use slots instead of processes",
            )
        connection.close()
        if hasattr(connection, "close_pool"):  # a pool keeps closed connections open, and has threads
            connection.close_pool()
    caches.close_all()


def _is_lazy_text(value: object) -> bool:
    """A promise has the methods of its result's class, which can also be a number or a list."""
    return issubclass(type(value), Promise) and hasattr(value, "casefold")


FRAMEWORK = Framework(
    _scope,
    _async_scope,
    _close_before_fork,
    async_to_sync,
    sync_to_async,
    inner_scope,
    open_transactions,
    _capture_locale,
    join,
    join_async,
    joined_handle,
    _is_lazy_text,
)
