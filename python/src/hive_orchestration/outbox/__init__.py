"""The transactional outbox: a task is created if, and only if, your database transaction commits.

::

    with connection.transaction():
        connection.execute("INSERT INTO orders VALUES (42)")
        key = outbox.submit(connection, send_receipt, 42)

:func:`submit` inserts a row, and a :class:`Relay` turns committed rows into tasks.
"""

from .databases import Database
from .finding import SetAsideError, find, find_async
from .maintenance import (
    RefusedRow,
    Status,
    create_table,
    create_table_async,
    discard,
    refused_rows,
    retry,
    status,
    status_async,
)
from .relay import Relay
from .submitting import submit, submit_async
from .table import sqlalchemy_table

__all__ = [
    "Database",
    "RefusedRow",
    "Relay",
    "SetAsideError",
    "Status",
    "create_table",
    "create_table_async",
    "discard",
    "find",
    "find_async",
    "refused_rows",
    "retry",
    "sqlalchemy_table",
    "status",
    "status_async",
    "submit",
    "submit_async",
]
