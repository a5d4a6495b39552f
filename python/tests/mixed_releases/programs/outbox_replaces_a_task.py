"""Replaces a waiting task through the outbox."""

import sqlite3
import sys

from hive_orchestration import get_client, outbox, task


@task(unique={"key": "price", "on_conflict": "replace"})
def publish(price: int) -> None: ...


database = sqlite3.connect(sys.argv[1])
outbox.create_table(database)
for price in (100, 200):
    with database:
        outbox.submit(database, publish, price)
outbox.Relay(f"sqlite:///{sys.argv[1]}").drain()
print([one.payload["price"] for one in get_client().list_tasks(status="queued", with_payload=True)])
