"""The relay's side of the table: claims due rows, records their outcomes, and waits for more."""

import json
import selectors
import threading
from abc import ABC, abstractmethod
from contextlib import closing
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from ..errors import HiveError, InvalidArgumentError
from .connections import Sql, execute, is_instance
from .databases import Connect
from .table import ERROR_CHARACTERS_MAX, now_ms

BATCH_ROWS_MAX = 500
BATCH_BYTES = 1024 * 1024
LOCK_SECONDS = 60
POSTGRES_POLL_SECONDS = 1.0
_POOLER_POLL_SECONDS = 0.1
_SQLITE_POLL_SECONDS = 0.05
_STOP_CHECK_SECONDS = 0.1
_POSTPONE_SECONDS_MAX = 30

_POSTGRES_CLAIM = Sql(
    """WITH due AS (
        SELECT id, task_key, request, refusals, due_ms, octet_length(request) AS size FROM hive_outbox
        WHERE due_ms <= :now ORDER BY due_ms, id LIMIT :rows FOR UPDATE SKIP LOCKED
    ), summed AS (SELECT *, sum(size) OVER (ORDER BY due_ms, id) - size AS size_before FROM due)
    SELECT id, task_key, request, refusals FROM summed WHERE size_before < :bytes ORDER BY due_ms, id""",
    has_rows=True,
)
_SQLITE_CLAIM = """SELECT id, task_key, CAST(request AS text), refusals FROM hive_outbox
    WHERE due_ms <= ? ORDER BY due_ms, id LIMIT ?"""
_DELETE = Sql(
    "DELETE FROM hive_outbox WHERE id = ANY(CAST(translate(:ids, '[]', '{}') AS bigint[]))",
    sqlite="DELETE FROM hive_outbox WHERE id IN (SELECT value FROM json_each(:ids))",
)
_REFUSE = Sql(
    """UPDATE hive_outbox SET due_ms = :due, refusals = refusals + 1, error = :error
    WHERE id = :id AND due_ms IS NOT NULL"""
)


class Row(NamedTuple):
    """A claimed row."""

    id: int
    key: str
    request: str
    refusals: int


@dataclass
class Outcomes:
    """What became of a batch. Rows that are in no list stay unchanged."""

    created: list[Row] = field(default_factory=list)
    invalid: list[tuple[Row, HiveError]] = field(default_factory=list)
    postponed: list[tuple[Row, HiveError]] = field(default_factory=list)


class Store(ABC):
    """One connection, for one thread. After any database error, close it and open another."""

    def __init__(self, connection: Any) -> None:
        self.connection = connection

    @abstractmethod
    def claim(self, due_ms: int) -> list[Row]:
        """The next batch of rows that are due by ``due_ms``. Always follow it with :meth:`settle`."""

    @abstractmethod
    def settle(self, outcomes: Outcomes) -> None:
        """Commits the outcomes, and releases the batch."""

    @abstractmethod
    def wait(self, stopping: threading.Event) -> None:
        """Returns when more rows may be due, or when ``stopping`` is set."""

    def close(self) -> None:
        """Closes the connection, which releases an unsettled batch."""
        self.connection.close()

    def _commit(self, outcomes: Outcomes) -> None:
        if outcomes.created:
            execute(self.connection, _DELETE, ids=json.dumps([row.id for row in outcomes.created]))
        for row, error in outcomes.invalid:
            execute(self.connection, _REFUSE, id=row.id, due=None, error=_storable(error))
        for row, error in outcomes.postponed:
            due_ms = now_ms() + 1000 * min(2 ** min(row.refusals, 10), _POSTPONE_SECONDS_MAX)
            execute(self.connection, _REFUSE, id=row.id, due=due_ms, error=_storable(error))
        execute(self.connection, Sql("COMMIT"))


class _PostgresStore(Store):
    def __init__(self, connection: Any) -> None:
        super().__init__(connection)
        connection.commit()  # keeps what the function that connected has set, such as a search path
        connection.autocommit = True
        self._notifications: list[object] = []
        if is_instance(connection, "psycopg", "Connection"):
            connection.prepare_threshold = None  # a plan made for an empty table is slow for a backlog
            # This replaces psycopg's own handler, which in some versions keeps every notification forever.
            connection.pgconn.notify_handler = self._notifications.append
        else:
            connection.notifies = self._notifications
        self._poll_seconds = _POOLER_POLL_SECONDS
        if self._is_direct():  # a pooler would lend the listening session to the application
            execute(connection, Sql("LISTEN hive_outbox"))
            self._poll_seconds = POSTGRES_POLL_SECONDS

    def _is_direct(self) -> bool:
        """A pooler announces a process id of its own at the login, because it has to route cancel requests."""
        serving = execute(self.connection, Sql("SELECT pg_backend_pid()", has_rows=True))
        return serving == [(self.connection.info.backend_pid,)]

    def claim(self, due_ms: int) -> list[Row]:
        timeout = f"SET LOCAL idle_in_transaction_session_timeout = '{LOCK_SECONDS}s'"
        execute(self.connection, Sql(f"BEGIN ISOLATION LEVEL READ COMMITTED; {timeout}"))
        self._notifications.clear()  # the next statement sees the rows that they announced
        rows = execute(self.connection, _POSTGRES_CLAIM, now=due_ms, rows=BATCH_ROWS_MAX, bytes=BATCH_BYTES)
        return [Row(*row) for row in rows]

    def settle(self, outcomes: Outcomes) -> None:
        self._commit(outcomes)

    def wait(self, stopping: threading.Event) -> None:
        with selectors.DefaultSelector() as selector:
            selector.register(self.connection.fileno(), selectors.EVENT_READ)
            for _ in range(round(self._poll_seconds / _STOP_CHECK_SECONDS)):
                if self._notifications or stopping.is_set() or selector.select(_STOP_CHECK_SECONDS):
                    return


class _SqliteStore(Store):
    """Holds no lock while a batch is sent, because SQLite's only write lock would stop the whole application."""

    def __init__(self, connection: Any) -> None:
        super().__init__(connection)
        connection.commit()
        connection.isolation_level = None
        if hasattr(connection, "autocommit"):  # this overrides the isolation level
            connection.autocommit = True
        connection.row_factory = None
        # SQLite stores any bytes. Those that are not UTF-8 must spoil only their own row.
        connection.text_factory = lambda data: data.decode(errors="surrogateescape")

    def claim(self, due_ms: int) -> list[Row]:
        rows, size = [], 0
        with closing(self.connection.execute(_SQLITE_CLAIM, (due_ms, BATCH_ROWS_MAX))) as cursor:
            for row in map(Row._make, cursor):
                rows.append(row)
                size += len(row.request.encode(errors="surrogateescape"))
                if size >= BATCH_BYTES:
                    break
        return rows

    def settle(self, outcomes: Outcomes) -> None:
        if outcomes != Outcomes():
            execute(self.connection, Sql("BEGIN IMMEDIATE"))
            self._commit(outcomes)

    def wait(self, stopping: threading.Event) -> None:
        stopping.wait(_SQLITE_POLL_SECONDS)


def open_store(connect: Connect) -> Store:
    """Connects. The driver's exceptions pass unchanged."""
    connection = connect()
    is_sqlite = is_instance(connection, "sqlite3", "Connection")
    if not (
        is_sqlite
        or is_instance(connection, "psycopg", "Connection")
        or is_instance(connection, "psycopg2.extensions", "connection")
    ):
        raise InvalidArgumentError(
            f"must return a connection of psycopg, psycopg2 or sqlite3, got {type(connection).__name__}", field="outbox"
        )
    try:
        return _SqliteStore(connection) if is_sqlite else _PostgresStore(connection)
    except BaseException:
        connection.close()
        raise


def _storable(error: HiveError) -> str:
    """An error can quote the request. If the database refused that text, the row would block its whole batch."""
    return str(error).replace("\0", "\\0").encode("ascii", "backslashreplace").decode()[:ERROR_CHARACTERS_MAX]
