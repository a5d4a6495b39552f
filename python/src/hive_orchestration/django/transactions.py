"""Finds transactions that would lose a task's writes, or that a submit would miss. Looks only at the calling thread."""

from __future__ import annotations

import logging
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from django.db import DEFAULT_DB_ALIAS, connections
from django.db.transaction import TransactionManagementError

from ..errors import FailedPreconditionError

_log = logging.getLogger("hive_orchestration.django")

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
    """The databases with an open ``atomic`` block. That of a ``TestCase`` does not count, because it never commits."""
    return [
        one.alias
        for one in connections.all(initialized_only=True)
        if any(not getattr(block, "_from_testcase", False) for block in one.atomic_blocks)
    ]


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
