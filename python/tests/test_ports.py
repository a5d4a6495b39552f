"""The ports of test nodes stay reserved while nothing listens on them."""

import errno
import random
import socket
from contextlib import ExitStack
from pathlib import Path

import pytest
from raw_http import port_of

from hive_orchestration.base.ports import reserve_port, reserve_unbound_port
from hive_orchestration.testing import Server


def check_reserved(port: int) -> None:
    with socket.socket() as other, pytest.raises(OSError, match="Address already in use"):
        other.bind(("127.0.0.1", port))
    with socket.socket() as client:
        assert client.connect_ex(("127.0.0.1", port)) == errno.ECONNREFUSED


def test_a_port_is_reserved_before_and_after_a_server_listens_on_it() -> None:
    with ExitStack() as owner:
        port = reserve_port(owner)
        check_reserved(port)
        socket.create_server(("127.0.0.1", port)).close()
        check_reserved(port)


def test_a_killed_node_keeps_its_port_for_its_restart(monkeypatch) -> None:
    last_chosen = int(Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split()[1])
    if last_chosen == 65535:
        pytest.skip("this machine has no ports above ip_local_port_range")
    with Server() as server, ExitStack() as owner:
        url = server.url
        server.kill()  # before any request, whose closed connection would also hold the port
        assert port_of(url) > last_chosen
        monkeypatch.setattr(random.SystemRandom, "sample", lambda *_: [port_of(url)])
        assert reserve_unbound_port(owner) == 0
        assert server.start().url == url
        assert server.client.get_queued_tasks() == []


def test_a_node_starts_on_any_port_if_none_can_be_reserved(monkeypatch) -> None:
    with socket.create_server(("127.0.0.1", 0)) as other:
        monkeypatch.setattr(random.SystemRandom, "sample", lambda *_: [other.getsockname()[1]])
        with Server() as server:
            assert server.client.get_queued_tasks() == []
