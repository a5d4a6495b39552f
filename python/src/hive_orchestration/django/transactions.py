"""Finds transactions that would lose a task's writes, or that a submit would miss."""

import logging
from collections.abc import Mapping, Sequence
from concurrent import futures
from contextlib import suppress
from typing import Any

from asgiref.sync import AsyncToSync
from django.db import DEFAULT_DB_ALIAS, connections
from django.db.transaction import TransactionManagementError

from ..base.interpreter import set_thread_loop
from ..base.running_loop import running_loop
from ..errors import FailedPreconditionError

_log = logging.getLogger("hive_orchestration.django")

_CALLER_SECONDS = 1.0
_IN_TRANSACTION = (2, 3)  # libpq's PQTRANS_INTRANS and PQTRANS_INERROR


def open_transactions() -> dict[str, int]:
    """The nesting depth for each alias that is in a transaction."""
    return {one.alias: depth for one in connections.all(initialized_only=True) if (depth := _depth(one))}


def roll_back_since(before: Mapping[str, int]) -> list[str]:
    """Rolls back what was opened after :func:`open_transactions` returned ``before``. Returns those aliases."""
    aliases = [alias for alias, depth in open_transactions().items() if depth > before.get(alias, 0)]
    for alias in aliases:
        _log.warning("a task or hook left a transaction open, so it is rolled back alias=%s", alias)
        connection = connections[alias]
        with suppress(Exception):  # the database rolls back a broken connection itself
            for block in reversed(connection.atomic_blocks[before.get(alias, 0) :]):
                block.__exit__(TransactionManagementError, None, None)
        if alias not in before:
            with suppress(Exception):
                connection.close()
    return aliases


def raise_if_rolled_back(aliases: Sequence[str]) -> None:
    """Fails a function whose writes :func:`roll_back_since` has undone."""
    if aliases:
        raise TransactionManagementError(
            f"the function returned with an open transaction on the database {aliases[0]!r}, so the transaction was "
            "rolled back; commit before returning, or use `with transaction.atomic():`"
        )


def atomic_aliases() -> list[str]:
    """The databases with an open ``atomic`` block on this thread. That of a ``TestCase`` never commits, so it does not
    count."""
    return [
        one.alias
        for one in connections.all(initialized_only=True)
        if any(not getattr(block, "_from_testcase", False) for block in one.atomic_blocks)
    ]


def check_outer_transaction(name: str, async_call: str) -> None:
    """Refuses a blocking submit in async code that runs inside its caller's ``atomic`` block, as an async signal
    receiver does. The transaction belongs to the caller's thread."""
    check_enclosing_transaction(name, async_call)
    caller, aliases = getattr(AsyncToSync.executors, "current", None), []
    if caller is not None and running_loop() is not None:
        with suppress(RuntimeError, futures.TimeoutError):  # the caller has returned, or waits for this event loop
            aliases = caller.submit(atomic_aliases).result(_CALLER_SECONDS)
    problem = f"{name} is submitted by a blocking call in async code, which cannot join the open transaction"
    if aliases:
        raise FailedPreconditionError(problem, next_step=f"await {async_call}")


def check_enclosing_transaction(name: str, async_call: str) -> None:
    """Refuses a submit on an event loop that runs inside its own thread's ``atomic`` block, as with ``asyncio.run``.
    Django gives such code other connections."""
    if (loop := running_loop()) is None:
        return
    set_thread_loop(None)  # Django hides the thread's connections while a loop runs
    try:
        aliases = atomic_aliases()
    finally:
        set_thread_loop(loop)
    if aliases:
        problem = f"{name} is submitted under asyncio.run, whose code cannot join the open transaction"
        raise FailedPreconditionError(problem, next_step=f"await {async_call} under async_to_sync instead")


def check_default_is_meant(explicit_call: str) -> None:
    """Refuses a submit that would ignore the caller's only transaction. ``explicit_call`` has ``{}`` for an alias."""
    aliases = atomic_aliases()
    if aliases and DEFAULT_DB_ALIAS not in aliases:
        raise FailedPreconditionError(
            f"the open transaction is on the database {aliases[0]!r}, but this call uses the default database, so the "
            "task would run even after a rollback",
            next_step=f"name the database: {explicit_call.format(repr(aliases[0]))}",
        )


def _depth(connection: Any) -> int:
    """Also asks the driver, because Django does not notice a BEGIN in raw SQL."""
    if connection.in_atomic_block:
        return len(connection.atomic_blocks)
    driver = connection.connection
    with suppress(Exception):  # a broken connection has no transaction
        if driver is not None and connection.vendor == "postgresql":
            return int(driver.info.transaction_status in _IN_TRANSACTION)
        return int(getattr(driver, "in_transaction", False))
    return 0
