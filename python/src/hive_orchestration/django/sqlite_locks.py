"""Lets a project's SQLite transactions wait for the relay, which is a second writer.

By default, a transaction takes the write lock at its first write. If it has read before, SQLite cannot let it wait, and
fails at once with "database is locked".
"""

from typing import Any

from django.db import connections

from .relaying import required_aliases

_joined: set[str] = set()


def note_joined(connection: Any) -> None:
    """Call this when an app's function has saved a row. Without ``TASKS``, nothing else shows that a relay writes."""
    if connection.alias not in _joined:
        _joined.add(connection.alias)
        begin_immediately(connection)


def begin_immediately(connection: Any, **_: object) -> None:
    """A receiver of ``connection_created``. Keeps a mode that the project has set. Needs Django 5.1 to have effect."""
    settings = connection.settings_dict
    if connection.vendor != "sqlite" or "transaction_mode" in settings["OPTIONS"]:
        return
    # Only a file's first alias takes the lock. Otherwise, nested blocks on two aliases would wait for each other.
    path = str(settings["NAME"])
    relayed = required_aliases() or sorted(_joined)
    sharing = (one for one in relayed if str(connections[one].settings_dict["NAME"]) == path)
    if connection.alias == next(sharing, None):
        connection.transaction_mode = "IMMEDIATE"
