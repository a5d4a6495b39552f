"""Stands in for the platform's SQLite module. A node stores everything, and offers no SQL."""

from typing import Any, NoReturn

__all__ = ["get_connection", "init_db", "transaction"]


def init_db(*_args: Any, **_kwargs: Any) -> None:
    """Does nothing: a node creates its own storage."""


def get_connection(*_args: Any, **_kwargs: Any) -> NoReturn:
    """Raises NotImplementedError."""
    raise NotImplementedError("hive has no SQL database; use the functions of hive_orchestration.operations")


transaction = get_connection
"""Raises NotImplementedError. To submit in a transaction of your own database, use ``hive_orchestration.outbox``."""
