"""Runs SQL on the connection of any supported library, in its current transaction. Never commits."""

import functools
import re
import sys
from contextlib import closing
from dataclasses import dataclass
from typing import Any

from ..errors import InvalidArgumentError

Rows = list[tuple[Any, ...]]


@dataclass(frozen=True)
class Sql:
    """A statement with ``:name`` parameters. ``sqlite`` is needed only where it differs from ``text``."""

    text: str
    sqlite: str = ""
    has_rows: bool = False

    def for_dialect(self, dialect: str) -> str:
        """The text for a database, by its name in Django or SQLAlchemy."""
        check_dialect(dialect, "connection")
        return self.sqlite if self.sqlite and dialect == "sqlite" else self.text


def check_dialect(dialect: str, field: str) -> None:
    """Raises InvalidArgumentError for an unsupported database."""
    if dialect not in ("postgresql", "sqlite"):
        raise InvalidArgumentError(f"the outbox needs PostgreSQL or SQLite, not {dialect}", field=field)


def is_instance(value: object, module: str, *classes: str) -> bool:
    """``isinstance`` for an optional library, without importing it."""
    return any(isinstance(value, getattr(sys.modules.get(module), name, ())) for name in classes)


def execute(connection: Any, sql: Sql, **values: Any) -> Rows:
    """Runs a statement. The library's exceptions pass unchanged, so that the caller's retry logic sees them."""
    if is_instance(connection, "sqlalchemy.orm", "Session", "scoped_session"):
        connection = connection.connection()
    if is_instance(connection, "sqlalchemy.engine", "Connection"):
        statement = sys.modules["sqlalchemy"].text(sql.for_dialect(connection.dialect.name))
        with closing(connection.execute(statement, values)) as result:
            return [tuple(row) for row in result] if sql.has_rows else []
    text, cursor = _text_and_cursor(connection, sql)
    with closing(cursor):
        cursor.execute(text, values)
        return list(cursor.fetchall()) if sql.has_rows else []


async def execute_async(connection: Any, sql: Sql, **values: Any) -> Rows:
    """The same for an asynchronous connection."""
    if is_instance(connection, "sqlalchemy.ext.asyncio", "async_scoped_session"):
        connection = connection()
    if is_instance(connection, "sqlalchemy.ext.asyncio", "AsyncSession", "AsyncConnection"):
        return list(await connection.run_sync(execute, sql, **values))
    if not is_instance(connection, "psycopg", "AsyncConnection"):
        raise InvalidArgumentError(
            f"must be an async connection or session of psycopg or SQLAlchemy, got {_type_name(connection)}",
            field="connection",
            next_step="pass the one that runs your transaction; if it is not async, call the function without _async",
        )
    async with _psycopg_cursor(connection, "AsyncCursor") as cursor:
        await cursor.execute(_with_percent_parameters(sql.text), values)
        return list(await cursor.fetchall()) if sql.has_rows else []


def _text_and_cursor(connection: Any, sql: Sql) -> tuple[str, Any]:
    """The cursor returns tuples, whatever row factory the application has set."""
    if is_instance(connection, "sqlite3", "Connection"):
        cursor = connection.cursor()
        cursor.row_factory = None
        return sql.for_dialect("sqlite"), cursor
    if is_instance(connection, "django.db.backends.base.base", "BaseDatabaseWrapper"):
        return _with_percent_parameters(sql.for_dialect(connection.vendor)), connection.cursor()
    if is_instance(connection, "psycopg", "Connection"):
        cursor = _psycopg_cursor(connection, "Cursor")
    elif is_instance(connection, "psycopg2.extensions", "connection"):
        cursor = connection.cursor(cursor_factory=sys.modules["psycopg2.extensions"].cursor)
    else:
        raise InvalidArgumentError(
            f"must be a connection or session of psycopg, sqlite3 or SQLAlchemy, got {_type_name(connection)}",
            field="connection",
            next_step="pass the one that runs your transaction, not an engine, pool or cursor; if it is async, "
            "await the function's _async form; in Django, use hive_orchestration.django.outbox",
        )
    return _with_percent_parameters(sql.text), cursor


def _psycopg_cursor(connection: Any, standard_class: str) -> Any:
    """Keeps the application's cursor class, unless that takes no named parameters."""
    tuple_row = sys.modules["psycopg.rows"].tuple_row
    cursor = connection.cursor(row_factory=tuple_row)
    if is_instance(cursor, "psycopg", "RawCursor", "AsyncRawCursor"):
        return getattr(sys.modules["psycopg"], standard_class)(connection, row_factory=tuple_row)
    return cursor


@functools.cache
def _with_percent_parameters(text: str) -> str:
    return re.sub(r":(\w+)", r"%(\1)s", text)


def _type_name(value: object) -> str:
    return f"{type(value).__module__}.{type(value).__name__}"
