"""Submitting to the outbox with each library, and finding the task."""

import asyncio
import json
import re
import sqlite3
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from datetime import UTC, date, datetime, timedelta
from importlib import import_module
from pathlib import Path

import psycopg
import pytest
import sqlalchemy
from outbox_scene import DEADLINE_SECONDS, KINDS, Database, created_values, echo, eventually, shared_postgres
from sqlalchemy import orm
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from unprefixed import new_app, task

from hive_orchestration import Client, InvalidArgumentError, NotFoundError, Worker, outbox

AWKWARD = {"z": "'); DROP TABLE hive_outbox; -- %s %(key)s :key \0 \\ud800 \N{SNOWMAN}", "a": [2**70, 1e-7, None]}


def check_commit_and_rollback(connection, relay_database, client):
    undone = outbox.submit(connection, echo, "undone")
    connection.rollback()
    key = outbox.submit(connection, echo, AWKWARD)
    assert re.fullmatch("outbox-[0-9a-f]{32}", key)
    relay = outbox.Relay(relay_database)
    assert relay.drain() == 0
    assert outbox.find(connection, key) is None
    assert outbox.status(connection).waiting == 1
    connection.commit()
    assert relay.drain() == 1
    assert json.dumps(created_values(client)) == json.dumps([AWKWARD])
    assert outbox.find(connection, key).task_id == client.list_tasks()[0].id
    with pytest.raises(NotFoundError):
        outbox.find(connection, undone)


def test_a_directly_submitted_task_is_not_found_by_its_idempotency_key(hive_server, tmp_path):
    echo.with_options(idempotency_key="order-1").submit("direct")
    with pytest.raises(NotFoundError):
        Database("sqlite", tmp_path).call(outbox.find, "order-1")


@pytest.mark.parametrize("driver", ["psycopg", "psycopg2", "sqlite3"])
def test_a_driver_submits_only_if_it_commits(hive_server, tmp_path, driver):
    database = Database("sqlite" if driver == "sqlite3" else "postgresql", tmp_path)
    connect = {
        "psycopg": lambda: psycopg.connect(database.url, row_factory=psycopg.rows.dict_row),
        "psycopg2": lambda: import_module("psycopg2.extras").RealDictConnection(database.url),
        "sqlite3": lambda: sqlite3.connect(database.path),
    }[driver]
    with closing(connect()) as connection:
        check_commit_and_rollback(connection, connect, hive_server.client)


@pytest.mark.parametrize(
    ("scheme", "begin"),
    [
        ("postgresql+psycopg", orm.Session),
        ("postgresql+psycopg2", sqlalchemy.Engine.connect),
        ("sqlite", lambda engine: orm.scoped_session(orm.sessionmaker(engine))),
    ],
)
def test_sqlalchemy_submits_only_if_it_commits(hive_server, tmp_path, scheme, begin):
    database = Database(scheme.partition("+")[0], tmp_path, has_table=False)
    engine = sqlalchemy.create_engine(database.url.replace(database.kind, scheme, 1))
    outbox.sqlalchemy_table(sqlalchemy.MetaData()).create(engine)
    with closing(begin(engine)) as session:
        check_commit_and_rollback(session, engine, hive_server.client)
    engine.dispose()


@pytest.mark.parametrize("scheme", ["postgresql", "postgresql+psycopg", "postgresql+asyncpg", "sqlite+aiosqlite"])
@pytest.mark.sampled
def test_an_async_caller_submits_only_if_it_commits(hive_server, tmp_path, scheme):
    url = f"{scheme}:///{tmp_path}/app.db"
    if scheme.startswith("postgresql"):
        url = shared_postgres().url(shared_postgres().create_database()).replace("postgresql", scheme)
        url += "?ssl=disable&prepared_statement_cache_size=0" if "asyncpg" in scheme else "?options=-c%20jit%3Doff"

    async def use():
        engine = create_async_engine(url, poolclass=sqlalchemy.NullPool) if "+" in scheme else None
        async with AsyncSession(engine) if engine else await psycopg.AsyncConnection.connect(url) as connection:
            await outbox.create_table_async(connection)
            await connection.commit()
            with pytest.raises(InvalidArgumentError, match="_async"):
                outbox.submit(connection, echo, "not awaited")
            await outbox.submit_async(connection, echo, "undone")
            await connection.rollback()
            key = await outbox.submit_async(connection, echo, AWKWARD)
            assert (await outbox.status_async(connection)).waiting == 1
            assert await outbox.find_async(connection, key) is None
            await connection.commit()
            assert outbox.Relay(engine or url).drain() == 1
            return await outbox.find_async(connection, key)

    assert asyncio.run(use()).task_id == hive_server.client.list_tasks()[0].id
    assert created_values(hive_server.client) == [AWKWARD]


@task
def next_day(function: date, connection: int) -> date:
    return function + timedelta(days=connection)


def test_a_worker_relays_and_runs_a_typed_call(hive_server, tmp_path):
    database = Database("postgresql", tmp_path)
    with database.transaction() as connection:
        key = outbox.submit(connection, next_day, function=date(2030, 1, 1), connection=1)
    with Worker(tasks=[next_day], outbox=database.url):
        handle = eventually(lambda: database.call(outbox.find, key, next_day))
        assert handle.result(DEADLINE_SECONDS) == date(2030, 1, 2)


def test_find_ignores_a_later_task_with_the_same_labels(hive_server, tmp_path):
    database = Database("sqlite", tmp_path)
    (key,) = database.submit(1, labels={"team": "a"}, idempotency_key="order=1, part 2&3")
    outbox.Relay(database.url).drain()
    (original,) = hive_server.client.list_tasks(labels={"team": "a"})
    hive_server.client.create_task("echo", labels={"hive.outbox": key})
    assert database.call(outbox.find, key).task_id == original.id


def test_the_later_of_delay_and_start_is_stored_as_an_absolute_time(tmp_path):
    database = Database("sqlite", tmp_path)
    before = datetime.now(UTC) - timedelta(milliseconds=1)
    for start_at in (None, "2001-01-01T00:00:00Z", "2100-01-01T00:00:00Z"):
        database.submit(1, delay=3600, start_at=start_at)
    with database.transaction() as connection:
        specs = [json.loads(text) for (text,) in connection.execute("SELECT request FROM hive_outbox ORDER BY id")]
    assert not any("delay_ms" in spec for spec in specs)
    for spec in specs[:2]:
        submitted_at = datetime.fromisoformat(spec["not_before_at"]) - timedelta(hours=1)
        assert before <= submitted_at <= datetime.now(UTC)
    assert specs[2]["not_before_at"] == "2100-01-01T00:00:00Z"


def test_a_mistake_names_its_field_and_leaves_the_transaction_usable(hive_server, tmp_path):
    database = Database("postgresql", tmp_path)
    mistakes = [
        ("function", print, 1),
        ("payload", echo, "x" * 2**24),
        ("delay", echo.with_options(delay=-1), 1),
        ("start_at", echo.with_options(delay=1, start_at="soon 09:00Z"), 1),
        ("labels", echo.with_options(labels={"hive.outbox": "mine"}), 1),
        ("labels", echo.with_options(labels={f"l{n}": "" for n in range(32)}), 1),
        ("client", echo.with_options(client=Client(hive_server.url)), 1),
    ]
    with database.transaction() as connection:
        for field, function, value in mistakes:
            with pytest.raises(InvalidArgumentError) as raised:
                outbox.submit(connection, function, value)
            assert raised.value.field == field
        with pytest.raises(InvalidArgumentError, match="not an engine"):
            outbox.submit(sqlalchemy.create_engine("sqlite://"), echo, 1)
        for key in ("k" * 129, "a\0"):
            outbox.submit(connection, echo.with_options(idempotency_key=key), 1)
    assert database.counts() == (2, 0)


@pytest.mark.parametrize("choice", ["replace", "restart", "RESTART"])
def test_an_option_that_needs_the_order_of_commits_is_refused(tmp_path, choice):
    database = Database("sqlite", tmp_path)
    unique = {"key": "7", "on_conflict": choice}

    @new_app("shop").task(unique=unique)
    def publish() -> None: ...

    with database.transaction() as connection, pytest.raises(InvalidArgumentError, match='"waiting"') as raised:
        outbox.submit(connection, publish)
    assert (raised.value.field, database.counts()) == ("unique.on_conflict", (0, 0))
    database.call(outbox.submit, publish.with_options(unique={"key": "7", "on_conflict": "reject"}))
    assert database.counts() == (1, 0)


# A field, the options that a node just accepts, and those that it refuses.
AT_THE_LIMITS = [
    ("payload", {"text": "x" * (2**20 - 11)}, {"text": "x" * (2**20 - 10)}),
    ("retry.max_attempts", {"max_attempts": 1000}, {"max_attempts": 1001}),
    ("priority", {"priority": -5.0}, {"priority": "5"}),
    ("title", {"title": "é" * 128}, {"title": "é" * 129}),
    ("queue", {"queue": "a b"}, {"queue": "a\nb"}),
    ("labels.url", {"labels": {"url": "\n" * 256}}, {"labels": {"url": "x" * 257}}),
    ("labels.key", {"labels": {"k" * 128: ""}}, {"labels": {"": "a"}}),
    ("worker_selector.os", {"worker_selector": {"os": "x" * 256}}, {"worker_selector": {"os": "x" * 257}}),
    ("required_capabilities[0]", {"required_capabilities": ["x" * 128]}, {"required_capabilities": ["x" * 129]}),
    ("limits", {"limits": list("abcdefgh")}, {"limits": list("abcdefghi")}),
    ("timeouts.run_ms", {"run_timeout": "3650d"}, {"run_timeout": "3651d"}),
    ("unique.key", {"unique": "1"}, {"unique": {"lasting": "always"}}),
    ("unique.lasting", {"unique": {"key": "2", "lasting": "ALWAYS"}}, {"unique": {"key": "2", "lasting": "ever"}}),
    ("unique.lasts", {}, {"unique": {"key": "3", "lasts": "always"}}),
    ("cache", {}, {"cache": True}),
]


def test_an_app_refuses_before_the_commit_what_a_node_would_refuse(hive_server, tmp_path):
    database = Database("sqlite", tmp_path)

    @new_app("shop").task
    def publish(text: str) -> None: ...

    def call_of(text="", **options):
        return publish.with_options(**options), text

    for field, accepted, refused in AT_THE_LIMITS:
        function, text = call_of(**refused)
        with pytest.raises(InvalidArgumentError):
            function.submit(text)
        with database.transaction() as connection:
            with pytest.raises(InvalidArgumentError) as raised:
                outbox.submit(connection, function, text)
            assert raised.value.field == field
            outbox.submit(connection, *call_of(**accepted))
    assert outbox.Relay(database.url).drain() == len(AT_THE_LIMITS)
    assert database.counts() == (0, 0)


def test_a_transaction_can_turn_its_notification_off(tmp_path):
    database = Database("postgresql", tmp_path)
    with psycopg.connect(database.url, autocommit=True) as connection:
        heard = []
        connection.add_notify_handler(heard.append)
        connection.execute("LISTEN hive_outbox")
        with connection.transaction():
            connection.execute("SET LOCAL hive.outbox_notify = off")
            outbox.submit(connection, echo, 1)
        outbox.submit(connection, echo, 2)
        assert outbox.status(connection).waiting == 2
    assert len(heard) == 1


@pytest.mark.parametrize("kind", KINDS)
def test_several_connections_can_create_the_table_at_once(tmp_path, kind):
    database = Database(kind, tmp_path, has_table=False)
    with ThreadPoolExecutor(4) as threads:
        list(threads.map(database.call, [outbox.create_table] * 4))
    assert database.counts() == (0, 0)


def test_create_table_completes_the_table_that_the_search_path_selects(tmp_path: Path) -> None:
    first, second = Database("postgresql", tmp_path, has_table=False), Database("postgresql", tmp_path)
    complete = second.layout()

    def create_and_submit() -> None:
        with first.transaction() as connection:
            connection.execute(f"SET search_path = {first.schema}, {second.schema}")
            outbox.create_table(connection)
            outbox.submit(connection, echo, 1)

    create_and_submit()
    assert (first.layout(), second.counts()) == ([], (1, 0))
    with first.transaction() as connection:
        connection.execute(f"CREATE TABLE hive_outbox (LIKE {second.schema}.hive_outbox INCLUDING IDENTITY)")
        connection.execute("ALTER TABLE hive_outbox ADD PRIMARY KEY (id)")
    create_and_submit()
    assert (first.layout(), first.counts(), second.counts()) == (complete, (1, 0), (1, 0))


def test_the_manual_and_sqlalchemy_describe_the_same_table(tmp_path):
    manual, alchemy = (Database("postgresql", tmp_path, has_table=False) for _ in range(2))
    page = (Path(__file__).parents[2] / "docs/internals/protocol-outbox.md").read_text()
    with manual.transaction() as connection:
        connection.execute(page.split("```sql")[1].split("```")[0])
    engine = sqlalchemy.create_engine(alchemy.url.replace(":", "+psycopg:", 1), poolclass=sqlalchemy.NullPool)
    outbox.sqlalchemy_table(sqlalchemy.MetaData()).create(engine)
    assert manual.layout() == alchemy.layout() == Database("postgresql", tmp_path).layout()


def test_find_returns_an_array_instead_of_its_last_item(hive_server, tmp_path):
    database = Database("sqlite", tmp_path)
    with database.transaction() as connection:
        key = outbox.submit(connection, echo.with_options(items=["a", "b"]))
    assert outbox.Relay(database.url).drain() == 1
    with Worker(tasks=[echo]), database.transaction() as connection:
        outbox.find(connection, key).result(DEADLINE_SECONDS)  # now the items exist
        assert outbox.find(connection, key).result(DEADLINE_SECONDS) == ["a", "b"]


def test_a_connection_can_use_raw_cursors(hive_server, tmp_path):
    url = Database("postgresql", tmp_path).url
    with psycopg.connect(url, cursor_factory=psycopg.RawCursor) as connection:
        check_commit_and_rollback(connection, url, hive_server.client)
