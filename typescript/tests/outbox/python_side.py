"""Writes a row for the test of both languages, and prints its key. Arguments: the database's URL and a JSON value."""

import json
import sys

import psycopg
from hive_orchestration import Hive, outbox

app = Hive("python")


@app.task
def keep(value: object) -> None:
    """No worker runs this; the test reads its payload."""


with psycopg.connect(sys.argv[1]) as connection:
    outbox.create_table(connection)
    print(outbox.submit(connection, keep.with_options(delay=3600), json.loads(sys.argv[2])))
