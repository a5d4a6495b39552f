"""The servers of the task queues. Each runs on a temporary folder during a block, which gets its address."""

import os
import socket
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from functools import partial

from rounds import FOLDER, PATIENCE_SECONDS, child

sys.path.append(str(FOLDER.parent / "tests"))

from postgres_server import PostgresServer, reserve_port  # type: ignore[import-not-found]

from hive_orchestration.testing import Server


@contextmanager
def hive() -> Iterator[str]:
    """Yields the node's URL."""
    with Server() as node:
        yield node.url


@contextmanager
def postgres() -> Iterator[str]:
    """Yields the URL of a database that syncs every commit."""
    with PostgresServer(fsync=True) as server:
        os.sync()  # or the new database's files would be written during the measurement
        yield server.url()


@contextmanager
def listening(*command: str) -> Iterator[str]:
    """Runs a command that has the placeholders ``{port}`` and ``{folder}``, and yields the port once it is open."""
    port, deadline = reserve_port(), time.monotonic() + PATIENCE_SECONDS
    with tempfile.TemporaryDirectory(prefix="hive-bench-") as folder:
        arguments = [word.format(port=port, folder=folder) for word in command]
        with child(arguments, dict(os.environ)) as process:
            while not is_open(port):
                if process.poll() is not None or time.monotonic() > deadline:
                    raise RuntimeError(f"{command[0]} did not start")
                time.sleep(0.05)
            yield str(port)


def is_open(port: int) -> bool:
    """Whether a server accepts connections."""
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


REDIS = ("redis-server", "--bind", "127.0.0.1", "--port", "{port}", "--dir", "{folder}", "--save", "")
SERVERS: dict[str, Callable[[], AbstractContextManager[str]]] = {
    "hive": hive,
    "postgres": postgres,
    "redis": partial(listening, *REDIS, "--appendonly", "yes", "--appendfsync", "always"),
    "redis-everysec": partial(listening, *REDIS, "--appendonly", "yes", "--appendfsync", "everysec"),
    "beanstalkd": partial(listening, "beanstalkd", "-l", "127.0.0.1", "-p", "{port}", "-b", "{folder}", "-f", "0"),
}
