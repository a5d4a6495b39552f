"""The ports of test nodes stay reserved while nothing listens on them."""

import errno
import socket
from contextlib import ExitStack

import pytest
from raw_http import port_of

from hive_orchestration.base.ports import reserve_port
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


def test_a_killed_node_keeps_its_port_for_its_restart() -> None:
    with Server() as server:
        url = server.url
        server.kill()  # before any request, whose closed connection would also hold the port
        check_reserved(port_of(url))
        assert server.start().url == url
        assert server.client.get_queued_tasks() == []
