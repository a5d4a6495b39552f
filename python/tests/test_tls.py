"""Clients and workers over https, against a node with certificates that hivectl made."""

import asyncio
import gc
import socket
import ssl
import subprocess
from contextlib import closing
from pathlib import Path
from typing import Any, Iterator

import pytest
from frozen_node import frozen
from unprefixed import new_app, task
from waiting_for import eventually

from hive_orchestration import Client, InvalidArgumentError, PermissionDeniedError, Worker, set_client
from hive_orchestration.testing import Server, find_program

NODE_NAME = "n1.example.org"  # not the address that the tests connect to


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """With the certificates of a node and a client."""
    made = tmp_path_factory.mktemp("tls")
    hivectl = str(Path(find_program()).with_name("hivectl"))
    for words in (
        ["init", "demo"],
        ["issue", "node", "n1", "--host", NODE_NAME],
        ["issue", "client,worker,operator", "me"],
        ["issue", "worker", "works"],
        ["issue", "admin", "boss"],
    ):
        subprocess.run([hivectl, "tls", *words, "--dir", str(made)], check=True, stdout=subprocess.DEVNULL)
    return made


@pytest.fixture(scope="module")
def server(folder: Path) -> Iterator[Server]:
    files = {"HIVE_TLS_CERTIFICATE": "n1.crt", "HIVE_TLS_KEY": "n1.key", "HIVE_TLS_AUTHORITY": "authority.crt"}
    with Server(environment={name: str(folder / file) for name, file in files.items()}) as made:
        yield made


@pytest.fixture(autouse=True)
def settings(folder: Path, server: Server, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """What a user sets."""
    monkeypatch.setenv("HIVE_URL", server.url)
    monkeypatch.setenv("HIVE_CLIENT_TLS_AUTHORITY", str(folder / "authority.crt"))
    monkeypatch.setenv("HIVE_CLIENT_TLS_CERTIFICATE", str(folder / "me.crt"))
    monkeypatch.setenv("HIVE_CLIENT_TLS_KEY", str(folder / "me.key"))
    monkeypatch.setenv("HIVE_CLIENT_TLS_SERVER_NAME", NODE_NAME)
    set_client(None)
    yield
    set_client(None)


def test_tasks_are_done_over_https(server: Server) -> None:
    assert server.url.startswith("https://")

    @task
    def greet(name: str) -> str:
        return f"hello {name}"

    async def ask() -> str:
        return await (await greet.submit_async("you"))

    with Worker(tasks=[greet]):
        assert greet.submit("me").result(timeout=30) == "hello me"
        assert asyncio.run(ask()) == "hello you"


def test_a_certificate_beats_a_token_with_one_warning(
    folder: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setenv("HIVE_CLIENT_TLS_CERTIFICATE", str(folder / "boss.crt"))
    monkeypatch.setenv("HIVE_CLIENT_TLS_KEY", str(folder / "boss.key"))
    with closing(Client()) as admin:
        monkeypatch.setenv("HIVE_TOKEN", admin.create_token("only-reads", "reader").secret)
    assert not caplog.text
    for _ in range(2):
        with closing(Client()) as client:
            assert client.set_limit("db", max_running=1)["changed_by"] == "certificate boss"
    assert caplog.text.count("ignores the token") == 1


def test_the_submitter_token_counts_beside_a_workers_certificate(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def use_certificate(name: str) -> None:
        monkeypatch.setenv("HIVE_CLIENT_TLS_CERTIFICATE", str(folder / f"{name}.crt"))
        monkeypatch.setenv("HIVE_CLIENT_TLS_KEY", str(folder / f"{name}.key"))

    use_certificate("boss")
    with closing(Client()) as admin:
        token = admin.create_token("submits", "submitter").secret
        use_certificate("works")
        app = new_app(submitter_token=token)
        app.task("leap", cron="0 3 29 2 *")(lambda: None)
        with app:
            assert eventually(admin.list_schedules, "the schedule is stored")[0].name == "app.leap"
        admin.delete_schedule("app.leap")


def test_connections_end_with_their_event_loop(server: Server) -> None:
    async def ask() -> Any:
        return await Client(server.url).get_status()

    for _ in range(5):
        asyncio.run(ask())
        gc.collect()  # a socket that was left open is told now, as an error of this test


def test_a_node_whose_certificate_does_not_hold_is_not_trusted(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("HIVE_CLIENT_TLS_SERVER_NAME")

    async def ask() -> Any:
        return await Client(server.url).get_task("task-0000000zzzzzz")

    with pytest.raises(PermissionDeniedError, match=r"cannot verify the certificate.*HIVE_CLIENT_TLS_SERVER_NAME"):
        Client(server.url).get_task("task-0000000zzzzzz")
    with pytest.raises(PermissionDeniedError, match=r"cannot verify the certificate.*HIVE_CLIENT_TLS_SERVER_NAME"):
        asyncio.run(ask())


def test_files_that_cannot_be_used_are_named(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("HIVE_CLIENT_TLS_AUTHORITY", "HIVE_CLIENT_TLS_CERTIFICATE"):
        monkeypatch.setenv(name, "/nowhere")
        with pytest.raises(InvalidArgumentError, match=f"'/nowhere' cannot be used.*{name}"):
            Client(server.url)
        monkeypatch.undo()
        monkeypatch.setenv("HIVE_CLIENT_TLS_AUTHORITY", "")


def test_a_change_is_dropped_on_a_closed_connection_and_served_on_a_half_closed_one(
    folder: Path, server: Server
) -> None:
    tls = ssl.create_default_context(cafile=folder / "authority.crt")
    tls.load_cert_chain(folder / "me.crt", folder / "me.key")
    address = ("127.0.0.1", int(server.url.rpartition(":")[2]))
    closed, half_closed = (
        tls.wrap_socket(socket.create_connection(address, 30), server_hostname=NODE_NAME) for _ in "12"
    )
    head = "{} /api/v1/{} HTTP/1.1\r\nHost: localhost\r\nHive-Call-Id: {}\r\nContent-Length: 0\r\n\r\n"
    for connection in (closed, half_closed):
        connection.sendall(head.format("GET", "whoami", "").encode())
        assert connection.recv(4096).startswith(b"HTTP/1.1 200")
    with frozen(server):
        closed.sendall(head.format("POST", "queues/closed/pause", "a" * 16).encode())
        closed.close()
        half_closed.sendall(head.format("POST", "queues/half-closed/pause", "b" * 16).encode())
        half_closed.settimeout(0)
        with pytest.raises(ssl.SSLWantReadError):
            half_closed.unwrap()  # sends close_notify
        half_closed.settimeout(30)
        socket.socket.shutdown(half_closed, socket.SHUT_WR)  # the method of an SSLSocket would end TLS for reading too
    with half_closed, half_closed.makefile("rb") as response:
        assert response.readline() == b"HTTP/1.1 200 OK\r\n"
    with closing(Client()) as client:
        assert [one.queue["name"] for one in client.list_queues() if one.queue["is_paused"]] == ["half-closed"]
