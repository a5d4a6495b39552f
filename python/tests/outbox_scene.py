"""What the outbox tests share: databases, a task, and ways to see which tasks exist."""

import atexit
import functools
import itertools
import os
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

import waiting_for
from postgres_server import PostgresServer
from unprefixed import task

import hive_orchestration
from hive_orchestration import Client, outbox
from hive_orchestration.outbox.databases import connector_of

DEADLINE_SECONDS = 120
KINDS = ("postgresql", "sqlite")

eventually = functools.partial(waiting_for.eventually, what="the condition is true", seconds=DEADLINE_SECONDS)

_numbers = itertools.count()


@task
def echo(value: Any) -> Any:
    """Returns its argument."""
    return value


@functools.cache
def shared_postgres() -> PostgresServer:
    """One server for all outbox tests of this process, because a new one costs a second."""
    server = PostgresServer()
    atexit.register(server.close)
    server.start()
    return server


class Database:
    """An empty SQLite file or PostgreSQL schema."""

    def __init__(self, kind: str, folder: Path, *, has_table: bool = True) -> None:
        self.kind = kind
        self.schema = f"outbox{next(_numbers)}"
        self.path = folder / f"{self.schema}.db"
        self.url = f"sqlite:///{self.path}"
        if kind == "postgresql":
            self.url = f"{shared_postgres().url()}?options=-csearch_path%3D{self.schema}"
        with self.transaction() as connection:
            if kind == "postgresql":
                connection.execute(f"CREATE SCHEMA {self.schema}")
            if has_table:
                outbox.create_table(connection)

    @contextmanager
    def transaction(self) -> Iterator[Any]:
        """A new connection, which commits at the end of the block."""
        with closing(connector_of(self.url, may_create=True)()) as connection:
            if self.kind == "sqlite":
                connection.execute(f"PRAGMA busy_timeout = {DEADLINE_SECONDS * 1000}")
            yield connection
            connection.commit()

    def call(self, function: Callable[..., Any], *args: Any) -> Any:
        """Calls a function of the outbox in a transaction of its own."""
        with self.transaction() as connection:
            return function(connection, *args)

    def submit(self, *values: Any, **options: Any) -> list[str]:
        """Commits a call of ``echo`` for each value."""
        with self.transaction() as connection:
            return [outbox.submit(connection, echo.with_options(**options), value) for value in values]

    def counts(self) -> tuple[int, int]:
        """The numbers of waiting and of set-aside rows."""
        return self.call(outbox.status)[:2]

    def layout(self) -> list[Any]:
        """The table's columns and indexes in PostgreSQL."""
        query = """SELECT concat_ws(' ', column_name, data_type, character_maximum_length, is_nullable, is_identity)
            FROM information_schema.columns WHERE table_schema = current_schema AND table_name = 'hive_outbox'
            UNION SELECT replace(indexdef, current_schema, '') FROM pg_indexes
            WHERE schemaname = current_schema AND tablename = 'hive_outbox'"""
        with self.transaction() as connection:
            return sorted(connection.execute(query))

    def wait_until_empty(self) -> None:
        """Waits until all rows are deleted."""
        eventually(lambda: self.counts() == (0, 0), what="the outbox is empty")


def created_values(client: Client) -> list[Any]:
    """The arguments of all tasks, in the order of their creation."""
    return [one.payload["value"] for one in client.list_tasks(with_payload=True, limit=1_000_000)]


def child_environment(**more: str) -> dict[str, str]:
    """Lets another interpreter import the package and this module."""
    folders = Path(hive_orchestration.__file__).parents[1], Path(__file__).parent
    return {**os.environ, "PYTHONPATH": os.pathsep.join(map(str, folders)), **more}
