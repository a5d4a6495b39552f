"""What the relay does with each kind of row and refusal, and its commands."""

import json
import subprocess
import sys
import threading
from contextlib import closing, contextmanager, suppress
from http.server import BaseHTTPRequestHandler, HTTPServer
from importlib import import_module

import psycopg
import pytest
from lossy_proxy import LossyProxy
from outbox_scene import DEADLINE_SECONDS, KINDS, Database, child_environment, created_values, echo, eventually

from hive_orchestration import Client, HiveError, InvalidArgumentError, ResourceExhaustedError, Worker, outbox
from hive_orchestration.__main__ import main
from hive_orchestration.messages.exchange import change
from hive_orchestration.outbox import stores
from hive_orchestration.outbox.connections import Sql, execute
from hive_orchestration.outbox.databases import POSTGRES_DEFAULTS, connector_of
from hive_orchestration.outbox.table import now_ms
from hive_orchestration.testing import Server


@pytest.fixture(params=KINDS)
def database(request, tmp_path):
    return Database(request.param, tmp_path)


def update(database, assignments, key, **values):
    with database.transaction() as connection:
        execute(connection, Sql(f"UPDATE hive_outbox SET {assignments} WHERE task_key = :key"), key=key, **values)


@pytest.mark.long
def test_invalid_rows_are_set_aside_and_block_nothing(hive_server, database, caplog):
    start = '{"idempotency_key":"KEY","type":"echo",'
    reasons = {
        "{": "not valid JSON",
        "{},{}": "not valid JSON",
        '{"type":"echo"}': "idempotency_key",
        start + '"priority":NaN}': "not valid JSON",
        start + '"title":"\\ud800"}': "not valid JSON",
        start + '"priority":"high\\u0000"}': "priority",
        start + '"colour":1}': "unknown field",
        start + '"retry":{"max_attempts":5000}}': "max_attempts",
        start + '"payload":"' + "x" * 3_000_000 + '"}': "too large",
    }
    expected = {}
    for number, (request, reason) in enumerate(reasons.items()):
        key, _ = database.submit("invalid", number)
        update(database, "request = :request", key, request=request.replace("KEY", key))
        expected[key] = reason
    assert outbox.Relay(database.url).drain() == len(reasons)
    assert created_values(hive_server.client) == list(range(len(reasons)))
    assert database.call(outbox.status) == (0, len(reasons), 0)
    for key, reason in expected.items():
        assert key in caplog.text
        with pytest.raises(outbox.SetAsideError, match=reason):
            database.call(outbox.find, key)


def test_chosen_and_unique_keys_prevent_a_second_task(hive_server, database):
    database.submit("a", "a", "other content", idempotency_key="order-1")
    database.submit("b", "merged", unique="one")
    database.submit("rejected", unique={"key": "one", "on_conflict": "reject"})
    outbox.Relay(database.url).drain()
    assert created_values(hive_server.client) == ["a", "b"]
    assert database.counts() == (0, 2)


@pytest.mark.sampled
def test_a_full_queue_delays_only_its_own_rows(hive_server, database, monkeypatch):
    monkeypatch.setattr(stores, "BATCH_ROWS_MAX", 2)
    hive_server.client.set_queue("small", max_queued=1)
    database.submit(0, 1, 2, 3, queue="small")
    database.submit(4)
    assert outbox.Relay(database.url).drain() == 2
    assert created_values(hive_server.client) == [0, 4]
    assert ["is full" in row.error for row in database.call(outbox.refused_rows)] == [True] * 3
    hive_server.client.set_queue("small", max_queued=10)
    with outbox.Relay(database.url):
        database.wait_until_empty()
    assert sorted(created_values(hive_server.client)) == [0, 1, 2, 3, 4]


@pytest.mark.long
def test_a_row_waits_while_the_node_has_no_space(tmp_path):
    database, data = Database("sqlite", tmp_path), tmp_path / "data"
    with Server(["--set", "storage.map_bytes_max=67108864"], data_dir=data) as full:
        filler = change("POST", "/tasks", {"type": "filler", "payload": "x" * 1_000_000})
        with suppress(ResourceExhaustedError):
            for _ in range(200):
                full.client.blocking.send_to(full.url, filler, DEADLINE_SECONDS)
        (key,) = database.submit("x" * 1_000_000)
        with suppress(ResourceExhaustedError):
            outbox.Relay(database.url, full.client).drain()
        assert database.counts() == (1, 0)
    with Server(data_dir=data) as enlarged, outbox.Relay(database.url, enlarged.client):
        database.wait_until_empty()
        assert len(enlarged.client.list_tasks(labels={"hive.outbox": key})) == 1


@contextmanager
def answering(status, answer):
    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers["content-length"]))
            body = json.dumps(answer).encode()
            self.send_response(status)
            self.send_header("content-type", "application/json")
            self.send_header("content-length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            yield Client(f"http://127.0.0.1:{server.server_port}", timeout=1)
        finally:
            server.shutdown()


@pytest.mark.parametrize(
    ("status", "answer"),
    [
        (400, "from a proxy"),
        (413, "from a proxy"),
        (400, {"code": "invalid_argument", "detail": "unknown field", "field": "[0].fan_out.name_by"}),
        (400, {"code": "invalid_argument", "detail": "unknown field", "field": "[0].unique.is_type_checked"}),
        (200, {"items": [{"status": {"code": "failed_precondition"}}]}),
        (200, {"items": [{"status": {"code": "a_future_code"}}]}),
    ],
)
def test_a_refusal_that_can_pass_postpones_the_row(tmp_path, status, answer):
    database = Database("sqlite", tmp_path)
    database.submit(1)
    with answering(status, answer) as client:
        assert outbox.Relay(database.url, client).drain() == 0
    assert [(row.is_set_aside, row.refusals) for row in database.call(outbox.refused_rows)] == [(False, 1)]


@pytest.mark.parametrize(("status", "answer"), [(404, ""), (500, ""), (200, "welcome"), (200, {"items": [{}]})])
def test_an_answer_without_outcomes_keeps_the_row(tmp_path, status, answer):
    database = Database("sqlite", tmp_path)
    database.submit(1)
    with answering(status, answer) as client, pytest.raises(HiveError):
        outbox.Relay(database.url, client).drain()
    assert database.counts() == (1, 0)


def test_a_worker_without_a_submitter_token_says_so_and_runs_tasks(hive_server, tmp_path, caplog, monkeypatch):
    database = Database("sqlite", tmp_path)
    token = hive_server.client.create_token("worker", "worker").secret
    with Worker(tasks=[echo], token=token, outbox=database.url):
        eventually(lambda: "HIVE_SUBMITTER_TOKEN" in caplog.text)
        database.submit("waits")
        assert echo.submit("direct").result(DEADLINE_SECONDS) == "direct"
    monkeypatch.setenv("HIVE_SUBMITTER_TOKEN", hive_server.client.create_token("old", "submitter").secret)
    hive_server.client.revoke_token("old")
    with pytest.raises(PermissionError):
        outbox.Relay(database.url).drain()
    assert database.counts() == (1, 0)
    monkeypatch.setenv("HIVE_SUBMITTER_TOKEN", hive_server.client.create_token("new", "submitter").secret)
    with Worker(tasks=[echo], token=token, outbox=database.url):
        database.wait_until_empty()
    assert created_values(hive_server.client) == ["direct", "waits"]


def test_a_relay_checks_its_rights_without_a_database(hive_server, tmp_path):
    url = f"sqlite:///{tmp_path}/missing.db"
    outbox.Relay(url).check_rights()
    worker = Client(hive_server.url, token=hive_server.client.create_token("worker", "worker").secret)
    with pytest.raises(PermissionError, match=r"may not create tasks.*HIVE_SUBMITTER_TOKEN"):
        outbox.Relay(url, worker).check_rights()


def test_a_lost_answer_doubles_nothing(hive_server, database):
    database.submit(1, 2, delay=60)
    with LossyProxy(hive_server.url) as proxy:
        proxy.lose_answers(3)
        with outbox.Relay(database.url, Client(proxy.url)):
            database.wait_until_empty()
        assert proxy.lost == 3
    assert created_values(hive_server.client) == [1, 2]


@pytest.mark.parametrize("driver", ["psycopg", "psycopg2"])
def test_notifications_alone_deliver_commits_that_arrive_out_of_order(hive_server, tmp_path, monkeypatch, driver):
    monkeypatch.setattr(stores, "POSTGRES_POLL_SECONDS", 10 * DEADLINE_SECONDS)
    database = Database("postgresql", tmp_path)
    connect = import_module(driver).connect
    with outbox.Relay(lambda: connect(database.url)):
        with database.transaction() as slow:
            outbox.submit(slow, echo, "lower id")
            database.submit("higher id")
            database.wait_until_empty()
        database.wait_until_empty()
    assert created_values(hive_server.client) == ["higher id", "lower id"]


def test_locked_rows_are_skipped_until_a_frozen_relay_loses_them(hive_server, tmp_path):
    database = Database("postgresql", tmp_path)
    database.submit("held")
    with closing(stores.open_store(lambda: psycopg.connect(database.url))) as frozen:
        assert len(frozen.claim(now_ms())) == 1
        database.submit("free")
        assert outbox.Relay(database.url).drain() == 1
        assert frozen.connection.execute("SHOW idle_in_transaction_session_timeout").fetchone() == ("1min",)
        frozen.connection.execute("SET LOCAL idle_in_transaction_session_timeout = 100")
        with outbox.Relay(database.url):
            database.wait_until_empty()
    assert created_values(hive_server.client) == ["free", "held"]


@pytest.mark.long
def test_a_batch_is_bounded_in_rows_and_bytes(database):
    database.submit(*["x" * 600_000] * 2, *range(501))
    sizes = []
    with closing(stores.open_store(connector_of(database.url))) as store:
        while rows := store.claim(now_ms()):
            sizes.append(len(rows))
            store.settle(stores.Outcomes(created=rows))
    assert sizes == [2, 500, 1]


@pytest.mark.parametrize("kind", KINDS)
def test_a_relay_waits_for_its_table(hive_server, tmp_path, caplog, kind):
    database = Database(kind, tmp_path, has_table=False)
    with outbox.Relay(database.url):
        eventually(lambda: "run your migrations" in caplog.text)
        database.call(outbox.create_table)
        database.submit(1)
        database.wait_until_empty()
    assert created_values(hive_server.client) == [1]


@pytest.mark.parametrize("url", ["mysql://a:secret@/b", "postgresql://a:secret%@/b", "sqlite:///:memory:", "a.db", 5])
def test_an_unusable_database_is_refused_without_its_password(url):
    with pytest.raises(InvalidArgumentError, match="field: outbox") as raised:
        outbox.Relay(url)
    assert "secret" not in str(raised.value)


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        ("prepared_statement_cache_size=0", {}),
        ("ssl=verify-full&command_timeout=5&timeout=3", {"sslmode": "verify-full", "connect_timeout": "3"}),
        ("ssl=true&password=a+b%26", {"sslmode": "require", "password": "a+b&"}),
        ("host=a:1&host=b%3A2&database=shop", {"host": "a,b", "port": "1,2", "dbname": "shop"}),
        ("host=/sockets/project:region:1", {"host": "/sockets/project:region:1"}),
    ],
)
def test_the_options_of_an_asyncpg_url_are_translated(monkeypatch, query, expected):
    monkeypatch.setattr(psycopg, "connect", dict)
    assert connector_of(f"postgresql+asyncpg:///?{query}")() == {**POSTGRES_DEFAULTS, **expected}
    with pytest.raises(InvalidArgumentError, match="libpq's parameters"):
        connector_of(f"postgresql+asyncpg:///?{query}&sll=require")


@pytest.mark.parametrize("kind", KINDS)
def test_the_commands_show_and_repair_rows(hive_server, tmp_path, capsys, kind):
    database = Database(kind, tmp_path, has_table=False)
    assert main(["outbox", "status", database.url]) != 0
    assert "outbox create" in capsys.readouterr().err
    assert main(["outbox", "create", database.url]) == 0
    hive_server.client.set_limit("db", max_running=1)
    retried, _ = database.submit("retried", "discarded", limits=["db=2"])
    assert main(["relay", database.url, "--once"]) == 1
    assert f"{retried}  set aside" in capsys.readouterr().out
    update(database, "created_ms = created_ms - 3600000", *database.submit("old"))
    assert main(["outbox", "status", database.url, "-o", "json"]) == 0
    shown = json.loads(capsys.readouterr().out)
    assert (shown["waiting"], shown["set_aside"], shown["oldest_age"] // 3600) == (1, 2, 1)
    hive_server.client.set_limit("db", max_running=2)
    assert main(["outbox", "retry", database.url, "--key", "unknown"]) != 0
    assert main(["outbox", "retry", database.url, "--key", retried]) == 0
    assert main(["outbox", "discard", database.url, "--all"]) == 0
    assert main(["relay", database.url, "--once"]) == 0
    assert created_values(hive_server.client) == ["retried", "old"]


@pytest.mark.long
def test_the_relay_command_logs_an_old_row_and_stops_on_sigterm(hive_server, tmp_path):
    database = Database("sqlite", tmp_path)
    update(database, "created_ms = created_ms - 3600000", *database.submit(1))
    command = [sys.executable, "-m", "hive_orchestration", "relay", database.url]
    with subprocess.Popen(command, env=child_environment(), stderr=subprocess.PIPE, text=True) as relay:
        try:
            database.wait_until_empty()
        finally:
            relay.terminate()
        assert "the oldest has waited 3" in relay.communicate(timeout=DEADLINE_SECONDS)[1]
    assert relay.returncode == 0
