"""Kills the application, the relays, the node or PostgreSQL at each point of a row's way, with two relays running.

    outbox_kill_program.py postgresql|sqlite FOLDER ROUNDS

This is a program of its own because it forks its victims, which is fast but only safe without other threads.
The application commits an order with each row. After each kill, the tasks must be exactly the committed orders.
"""

import functools
import itertools
import multiprocessing
import os
import random
import signal
import sys
import time
from collections.abc import Callable
from multiprocessing.connection import Connection, wait
from pathlib import Path
from typing import Any

from outbox_scene import DEADLINE_SECONDS, Database, created_values, echo, shared_postgres

from hive_orchestration import outbox
from hive_orchestration.outbox import stores
from hive_orchestration.testing import Server
from hive_orchestration.transport.http_connection import HttpConnection

APPLICATION_POINTS = ("ordered", "submitted", "committed")
RELAY_POINTS = ("claimed", "half sent", "sent", "answered", "deleted", "committed")
ROWS = 6

Reach = Callable[[str], None]


class Child:
    """A process that pauses when it first reaches ``point``, until it is resumed or killed."""

    def __init__(self, work: Callable[[Reach], None], point: str = "") -> None:
        self.pipe, other_end = multiprocessing.Pipe()
        self._point = point
        reach = functools.partial(self._reach, other_end)
        self._process = multiprocessing.get_context("fork").Process(target=work, args=(reach,), daemon=True)
        self._process.start()

    def resume(self) -> None:
        """Lets it pass its point, now or later."""
        self.pipe.send("resume")

    def kill(self) -> None:
        """Sends SIGKILL. The process must not have ended by itself."""
        self._process.kill()
        self._process.join()
        assert self._process.exitcode == -signal.SIGKILL

    def _reach(self, pipe: Connection, point: str) -> None:
        if point == self._point:
            self._point = ""
            pipe.send(point)
            pipe.recv()


def first_to_pause(children: list[Child]) -> Child:
    """Waits until one of them is at its point."""
    paused = wait([child.pipe for child in children], DEADLINE_SECONDS)
    assert paused, "no process has reached the point"
    paused[0].recv()
    return next(child for child in children if child.pipe is paused[0])


def add_relay_points(reach: Reach) -> None:
    """Wraps the relay's I/O, so that the product needs no hooks for tests."""
    exchange, execute = HttpConnection.exchange, stores.execute
    has_deleted = False

    def exchange_in_steps(connection: HttpConnection, text: bytes, *args: Any, **kwargs: Any) -> Any:
        if not text.startswith(b"POST"):
            return exchange(connection, text, *args, **kwargs)
        reach("claimed")
        connection.send_ahead(text[: len(text) // 2])
        reach("half sent")
        connection.send_ahead(text[len(text) // 2 :])
        reach("sent")
        answer = exchange(connection, b"", *args, **kwargs)
        reach("answered")
        return answer

    def execute_in_steps(connection: Any, sql: Any, **values: Any) -> Any:
        nonlocal has_deleted
        rows = execute(connection, sql, **values)
        if sql.text.startswith("DELETE"):
            has_deleted = True
            reach("deleted")
        elif sql.text == "COMMIT" and has_deleted:
            reach("committed")
        return rows

    HttpConnection.exchange, stores.execute = exchange_in_steps, execute_in_steps


class Scene:
    """One database and one node."""

    def __init__(self, database: Database, node: Server) -> None:
        self.database, self.node = database, node
        with database.transaction() as connection:
            connection.execute("CREATE TABLE orders (name text)")

    def relay(self, reach: Reach) -> None:
        """Relays in small batches, so that both relays get a part of each commit."""
        stores.BATCH_ROWS_MAX, stores.POSTGRES_POLL_SECONDS = ROWS // 3, 0.1
        add_relay_points(reach)
        outbox.Relay(self.database.url, self.node.client).run()

    def order(self, reach: Reach = lambda _: None) -> None:
        """Rolls one transaction back, and commits another."""
        names = [os.urandom(8).hex() for _ in range(ROWS)]
        with self.database.transaction() as connection:
            outbox.submit(connection, echo, "rolled back")
            connection.rollback()
            connection.execute("INSERT INTO orders VALUES " + ",".join(f"('{name}')" for name in names))
            reach("ordered")
            for name in names:
                outbox.submit(connection, echo, name)
            reach("submitted")
        reach("committed")

    def check(self, relays: list[Child]) -> int:
        """Lets the relays finish, compares the tasks with the orders, and returns their number."""
        self.database.wait_until_empty()
        for relay in relays:
            relay.kill()
        with self.database.transaction() as connection:
            orders = sorted(name for (name,) in connection.execute("SELECT name FROM orders"))
        assert sorted(created_values(self.node.client)) == orders
        return len(orders)

    def kill_application_at(self, point: str) -> int:
        """Returns the number of tasks afterwards."""
        relays = [Child(self.relay), Child(self.relay)]
        first_to_pause([Child(self.order, point)]).kill()
        return self.check(relays)

    def kill_when_relay_is_at(self, victim: str, point: str) -> int:
        """Returns the number of tasks afterwards."""
        relays = [Child(self.relay, point), Child(self.relay, point)]
        self.order()
        relays = self._kill(victim, relays, first_to_pause(relays))
        for relay in relays:
            relay.resume()
        return self.check(relays)

    def kill_at_random(self, rounds: int) -> None:
        """Kills under load, to hit the moments between the points too."""

        def keep_ordering(_: Reach) -> None:
            while True:
                self.order()
                time.sleep(0.005)  # without a gap, SQLite's relays would rarely get the write lock

        relays = [Child(self.relay), Child(self.relay)]
        for _ in range(rounds):
            application = Child(keep_ordering)
            time.sleep(random.uniform(0, 0.1))
            relays = self._kill(random.choice(["relay", "node", "all"]), relays, random.choice(relays))
            application.kill()
        if self.database.kind == "postgresql":  # waits for a commit that the last application may have sent
            self.database.call(lambda connection: connection.execute("LOCK orders"))
        self.check(relays)

    def _kill(self, victim: str, relays: list[Child], chosen: Child) -> list[Child]:
        killed = {"relay": [chosen], "all": relays}.get(victim, [])
        for relay in killed:
            relay.kill()
        if victim != "relay":
            server = shared_postgres() if victim == "database" else self.node
            server.kill()
            server.start()
        return [Child(self.relay) if relay in killed else relay for relay in relays]


def main(kind: str, folder: str, rounds: str) -> None:
    """Prints each case before it runs."""
    with Server() as node:
        scene = Scene(Database(kind, Path(folder)), node)
        assert [scene.kill_application_at(point) for point in APPLICATION_POINTS] == [0, 0, ROWS]
        victims = ["relay", "node", *(["database"] if kind == "postgresql" else [])]
        for commits, case in enumerate(itertools.product(victims, RELAY_POINTS), start=2):
            print(*case, sep=": ", flush=True)
            assert scene.kill_when_relay_is_at(*case) == commits * ROWS
        scene.kill_at_random(int(rounds))
    print("each order has one task")


if __name__ == "__main__":
    main(*sys.argv[1:])
