"""Opens a connection of the relay's own. Messages never quote a URL, because it can hold a password."""

import functools
import re
from collections.abc import Callable
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from typing import Any, Protocol
from urllib.parse import unquote

from ..errors import InvalidArgumentError
from .connections import check_dialect, is_instance


class _Engine(Protocol):
    @property
    def url(self) -> Any: ...


Connect = Callable[[], Any]
Database = str | _Engine | Connect
"""A URL, a SQLAlchemy engine, or a function that returns a new connection of psycopg, psycopg2 or sqlite3."""

# Without these, a relay would wait for many minutes for a server that has vanished in a failover.
POSTGRES_DEFAULTS = {
    "connect_timeout": 10,
    "keepalives_idle": 10,
    "keepalives_interval": 5,
    "tcp_user_timeout": 30_000,
    "fallback_application_name": "hive-outbox",
}

# The relay connects with libpq, whichever driver the application uses. libpq refuses any other option that it does not
# know, so a misspelled demand for TLS is never dropped.
_LIBPQ_NAMES = {"ssl": "sslmode", "database": "dbname", "timeout": "connect_timeout"}
_ASYNCPG_STATEMENT_OPTIONS = (
    "command_timeout",
    "max_cacheable_statement_size",
    "max_cached_statement_lifetime",
    "prepared_statement_cache_size",
    "statement_cache_size",
)


def connector_of(database: Any, *, may_create: bool = False) -> Connect:
    """Checks a :data:`Database` without connecting. ``may_create`` lets SQLite create a missing file."""
    if is_instance(database, "sqlalchemy.engine", "Engine") or is_instance(
        database, "sqlalchemy.ext.asyncio", "AsyncEngine"
    ):
        return _engine_connector(database)
    if isinstance(database, str):
        scheme, _, rest = database.partition("://")
        dialect, _, driver = scheme.partition("+")
        if dialect in ("postgresql", "postgres"):
            url = f"postgresql://{rest}"
            return _postgres_connector(_from_asyncpg(url) if driver == "asyncpg" else url)
        if dialect == "sqlite" and rest.startswith("/"):
            return _sqlite_connector(rest[1:].partition("?")[0], may_create)
    elif callable(database) and not is_instance(database, "sqlite3", "Connection"):
        connect: Connect = database
        return connect
    raise InvalidArgumentError(
        "must be the URL of a PostgreSQL or SQLite database, a SQLAlchemy engine, or a function that connects",
        field="outbox",
        next_step="write postgresql://USER@HOST/DATABASE or sqlite:///PATH",
    )


def _engine_connector(engine: Any) -> Connect:
    check_dialect(engine.dialect.name, "outbox")
    if engine.dialect.name == "sqlite":
        return _sqlite_connector(engine.url.database or "", may_create=False)
    if engine.dialect.is_async or engine.dialect.driver not in ("psycopg", "psycopg2"):
        address, mark, query = engine.url.render_as_string(hide_password=False).partition("?")
        return connector_of(address.replace(" ", "%20") + mark + query.replace("+", "%20"))  # libpq's form of a space

    def connect() -> Any:
        pooled = engine.raw_connection()
        connection = pooled.dbapi_connection
        pooled.detach()  # the application must never get a connection that listens and autocommits
        return connection

    return connect


def _sqlite_connector(path: str, may_create: bool) -> Connect:
    if path in ("", ":memory:"):
        raise InvalidArgumentError(
            "is an in-memory database, which a relay cannot share", field="outbox", next_step="use a file"
        )
    uri = f"{Path(path).absolute().as_uri()}?mode={'rwc' if may_create else 'rw'}"
    return functools.partial(import_module("sqlite3").connect, uri, uri=True)


def _from_asyncpg(url: str) -> str:
    """Translates the options of SQLAlchemy's URL for asyncpg."""
    address, mark, query = url.partition("?")
    options, hosts, ports = [], [], []
    for option in query.split("&"):
        name, _, value = option.partition("=")
        if name == "host" and (server := re.fullmatch(r"([\w.-]+):(\d+)", unquote(value))):
            hosts.append(server[1])
            ports.append(server[2])
        elif name in _LIBPQ_NAMES and option != "ssl=true":  # libpq reads that as sslmode=require
            options.append(f"{_LIBPQ_NAMES[name]}={value}")
        elif name not in _ASYNCPG_STATEMENT_OPTIONS:
            options.append(option)
    if hosts:
        options += [f"host={','.join(hosts)}", f"port={','.join(ports)}"]
    return address + mark + "&".join(options)


def _postgres_connector(url: str) -> Connect:
    driver, parse = _postgres_driver()
    try:
        parameters = parse(url)
    except driver.Error:
        raise InvalidArgumentError(
            "is not a valid PostgreSQL URL",
            field="outbox",
            next_step="percent-encode the password, and use only libpq's parameters, such as sslmode",
        ) from None
    return lambda: driver.connect(**{**POSTGRES_DEFAULTS, **parameters})


def _postgres_driver() -> tuple[Any, Callable[[str], dict[str, Any]]]:
    with suppress(ImportError):
        return import_module("psycopg"), import_module("psycopg.conninfo").conninfo_to_dict
    with suppress(ImportError):
        return import_module("psycopg2"), import_module("psycopg2.extensions").parse_dsn
    raise InvalidArgumentError("needs a PostgreSQL driver", field="outbox", next_step='pip install "psycopg[binary]"')
