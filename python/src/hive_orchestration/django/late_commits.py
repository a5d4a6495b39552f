"""Rolls back the transaction of a plain step that was stopped, and whose next try would repeat the writes."""

import functools
from collections.abc import Callable
from typing import Any

from django.db import Error

from ..durable.drivers.places import in_step
from ..durable.drivers.steps import Step


def guard_commits(connection: Any, **_: object) -> None:
    """A receiver of ``connection_created``. Django has no hook before a commit, so this wraps the method."""
    if not getattr(connection, "hive_guards_commits", False):  # the signal also follows each reconnect
        connection.hive_guards_commits = True
        connection.commit = functools.partial(_commit, connection, connection.commit)


def _commit(connection: Any, commit: Callable[[], None]) -> None:
    step = in_step.get()
    if isinstance(step, Step) and step.has_missed_stop():
        # atomic() rolls back only after a DatabaseError. It then restores autocommit, which would commit on SQLite.
        try:
            connection.rollback()
        except Error:
            connection.close()
        step.stop_flag().raise_if_canceled()
    commit()
