"""Creates, inspects and repairs the table. Each function works in the caller's transaction, and does not commit."""

from typing import Any, NamedTuple

from .connections import Rows, Sql, execute, execute_async
from .submitting import checked_key
from .table import CREATE, now_ms

_STATUS = Sql(
    """SELECT count(due_ms), count(*) - count(due_ms), min(CASE WHEN due_ms IS NOT NULL THEN created_ms END)
    FROM hive_outbox""",
    has_rows=True,
)
_REFUSED = Sql(
    """SELECT task_key, due_ms, refusals, error FROM hive_outbox WHERE due_ms IS NULL OR due_ms > 0
    ORDER BY due_ms IS NOT NULL, id LIMIT 100""",
    has_rows=True,
)
_SET_ASIDE_ROWS = "due_ms IS NULL AND (:is_all OR task_key = :key) RETURNING id"
_RETRY = Sql(f"UPDATE hive_outbox SET due_ms = 0, refusals = 0, error = '' WHERE {_SET_ASIDE_ROWS}", has_rows=True)
_DISCARD = Sql(f"DELETE FROM hive_outbox WHERE {_SET_ASIDE_ROWS}", has_rows=True)


class Status(NamedTuple):
    """The numbers of rows, and the age in seconds of the oldest waiting one, which is 0 if none waits."""

    waiting: int
    """The number of rows that a relay has yet to send, including refused ones that it will try again."""
    set_aside: int
    """The number of rows that no relay will send. They stay until you :func:`retry` or :func:`discard` them."""
    oldest_age: float
    """Seconds since the oldest waiting row was inserted; 0 if none waits. It keeps growing if no relay runs."""


class RefusedRow(NamedTuple):
    """A row with its latest error. Unless it is set aside, a relay will send it again."""

    key: str
    """The key that ``submit`` returned. :func:`retry` and :func:`discard` take it."""
    is_set_aside: bool
    """True if the relays have given up on the row; False if they will send it again after a backoff."""
    refusals: int
    """How often the row was refused since it was inserted, or since the last :func:`retry`."""
    error: str
    """The message of the latest refusal."""


def create_table(connection: Any) -> None:
    """Creates the table and its indexes if they are missing. Several processes may call this at once."""
    for statement in CREATE:
        execute(connection, statement)


async def create_table_async(connection: Any) -> None:
    """:func:`create_table` for an asynchronous connection."""
    for statement in CREATE:
        await execute_async(connection, statement)


def status(connection: Any) -> Status:
    """Counts the rows. Alert on ``oldest_age`` and ``set_aside``."""
    return _status_of(execute(connection, _STATUS))


async def status_async(connection: Any) -> Status:
    """:func:`status` for an asynchronous connection."""
    return _status_of(await execute_async(connection, _STATUS))


def refused_rows(connection: Any) -> list[RefusedRow]:
    """Up to 100 refused rows: the oldest that are set aside, and then the oldest that will be retried."""
    return [RefusedRow(key, due is None, count, error) for key, due, count, error in execute(connection, _REFUSED)]


def retry(connection: Any, key: str | None) -> int:
    """Hands the set-aside rows of ``key``, or with None all of them, back to the relays. Returns their number."""
    return _change(connection, _RETRY, key)


def discard(connection: Any, key: str | None) -> int:
    """Deletes the set-aside rows of ``key``, or with None all of them. Returns their number."""
    return _change(connection, _DISCARD, key)


def _change(connection: Any, sql: Sql, key: str | None) -> int:
    return len(execute(connection, sql, is_all=key is None, key="" if key is None else checked_key(key, "key")))


def _status_of(rows: Rows) -> Status:
    waiting, set_aside, oldest_ms = rows[0]
    return Status(waiting, set_aside, max(now_ms() - oldest_ms, 0) / 1000 if waiting else 0.0)
