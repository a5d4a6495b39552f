"""Manages Django's connections and locale around a task, as Django does around a request."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Container, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from typing import Any

from asgiref.sync import SyncToAsync, ThreadSensitiveContext, async_to_sync, sync_to_async
from django.core.cache import caches
from django.db import connections, reset_queries
from django.utils import timezone, translation

from ..base.framework import Framework
from ..errors import FailedPreconditionError

_log = logging.getLogger("hive_orchestration.django")

_IN_TRANSACTION = (2, 3)  # libpq's PQTRANS_INTRANS and PQTRANS_INERROR


@contextmanager
def _scope() -> Iterator[None]:
    reset_queries()
    enclosing = [one.alias for one in connections.all(initialized_only=True) if one.in_atomic_block]
    _close_connections(keep_usable=True)
    try:
        with _restoring_locale(), _own_orm_thread():
            yield
    finally:
        _roll_back_abandoned(enclosing)
        _close_connections(keep_usable=True)


@asynccontextmanager
async def _async_scope() -> AsyncIterator[None]:
    with _own_orm_thread() as context:
        try:
            yield
        finally:
            # The task keeps its slot until its last query has ended. In eager mode, sync_to_async could reach the
            # caller's thread instead, and end the caller's transaction.
            if thread := SyncToAsync.context_to_thread_executor.get(context):
                await asyncio.wrap_future(thread.submit(_end_orm_thread))


@contextmanager
def _restoring_locale() -> Iterator[None]:
    """The next task on this thread must not inherit a language or time zone that this one activates."""
    language, zone = translation.get_language(), timezone.get_current_timezone()
    try:
        yield
    finally:
        if timezone.get_current_timezone() != zone:
            timezone.activate(zone)
        if language is None:
            translation.deactivate_all()
        elif translation.get_language() != language:
            translation.activate(language)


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


def _end_orm_thread() -> None:
    _roll_back_abandoned()
    _close_connections(keep_usable=False)


def _roll_back_abandoned(enclosing: Container[str] = ()) -> None:
    """Later tasks would write into an open transaction, which nobody commits. Skips the aliases in ``enclosing``."""
    for connection in connections.all(initialized_only=True):
        with suppress(Exception):  # a broken connection has no transaction
            if connection.alias not in enclosing and _is_in_transaction(connection):
                _log.warning("a task or hook left a transaction open, so it is rolled back alias=%s", connection.alias)
                connection.in_atomic_block = connection.closed_in_transaction = False  # lets Django reconnect
                connection.close()


def _is_in_transaction(connection: Any) -> bool:
    """Also asks the driver, because Django does not notice a BEGIN in raw SQL."""
    if connection.in_atomic_block:
        return True
    driver = connection.connection
    if driver is not None and connection.vendor == "postgresql":
        return driver.info.transaction_status in _IN_TRANSACTION
    return bool(getattr(driver, "in_transaction", False))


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


FRAMEWORK = Framework(_scope, _async_scope, _close_before_fork, async_to_sync, sync_to_async)
