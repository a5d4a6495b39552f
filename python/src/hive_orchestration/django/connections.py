"""Manages Django's connections around a task, as Django does around a request."""

from __future__ import annotations

import logging
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager

from asgiref.sync import ThreadSensitiveContext, sync_to_async
from django.core.cache import caches
from django.db import connections, reset_queries

from ..base.framework import Framework
from ..errors import FailedPreconditionError

_log = logging.getLogger("hive_orchestration.django")


@contextmanager
def _scope() -> Iterator[None]:
    reset_queries()
    _close_connections(keep_usable=True)
    try:
        yield
    finally:
        _close_connections(keep_usable=True)


@asynccontextmanager
async def _async_scope() -> AsyncIterator[None]:
    """Gives the task its own thread for the ORM. Otherwise all async tasks would share one thread and connection."""
    async with ThreadSensitiveContext():
        try:
            yield
        finally:
            await sync_to_async(_close_connections)(keep_usable=False)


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


FRAMEWORK = Framework(_scope, _async_scope, _close_before_fork)
