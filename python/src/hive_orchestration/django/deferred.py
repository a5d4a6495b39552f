"""Holds a task that is enqueued inside ``atomic`` until the commit.

The node has not given such a task an id yet. Its result's id is therefore its idempotency key, by which the node finds
it later. The key also tells which database has the task's outbox row.
"""

import json
import re
import secrets
import weakref
import zlib
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from django.db import connections, transaction

from ..errors import FailedPreconditionError
from ..messages.exchange import encode
from ..messages.specs import Spec
from ..outbox import submitting
from ..outbox.connections import Sql, execute
from ..outbox.spec_check import check_request
from ..outbox.table import KEY_LABEL
from .calls import snapshot
from .relaying import outbox_aliases

_KEY = re.compile("django-[0-9a-f]{8}-[0-9a-f]{32}")
_ROW_OF_KEY = Sql("SELECT request, due_ms, error FROM hive_outbox WHERE task_key = :key", has_rows=True)
_READ_ONLY = Sql("SHOW transaction_read_only", has_rows=True)

_migrated: set[tuple[str, str]] = set()
# Only Django's on_commit lists keep an entry alive, so a rollback removes it.
_uncommitted: weakref.WeakValueDictionary[str, _AfterCommit] = weakref.WeakValueDictionary()


class Unsent(NamedTuple):
    """A task that has not reached the node. ``refusal`` is empty unless the relay has set its row aside."""

    spec: Spec
    refusal: str = ""


class _AfterCommit:
    """Sends a task when the open transaction of a database without an outbox has committed."""

    def __init__(self, send: Callable[[Spec], object], alias: str, spec: Spec) -> None:
        self.spec = spec
        self.has_committed = False
        self._send = send
        transaction.on_commit(self._note_commit, using=alias)

    def _note_commit(self) -> None:
        self.has_committed = True
        self._send({**self.spec, "labels": {**self.spec.get("labels", {}), KEY_LABEL: self.spec["idempotency_key"]}})


def defer(spec: Spec, aliases: Sequence[str], send: Callable[[Spec], object]) -> str:
    """Creates the task if the open transactions of all ``aliases`` commit, and returns its key.

    ``send`` takes it to the node if none of these databases has an outbox. No row can depend on two commits, so several
    transactions raise FailedPreconditionError.
    """
    home, aliases = choose_outbox(aliases)
    if len(aliases) > 1:
        problem = f"{spec['type']} is enqueued while transactions are open on both {aliases[0]!r} and {aliases[1]!r}"
        advice = "enqueue it inside only one of them, or call submit_on_commit_of from hive_orchestration.django"
        raise FailedPreconditionError(f"{problem}, and cannot join both", next_step=advice)
    key = key_prefix(home) + secrets.token_hex(16)
    spec = snapshot({**spec, "idempotency_key": key})

    if home:
        submitting.submit_spec(connections[home], spec, key=key)
    else:
        check_request(encode(spec))
        _uncommitted[key] = _AfterCommit(send, aliases[0], spec)
    return key


def choose_outbox(aliases: Sequence[str]) -> tuple[str, Sequence[str]]:
    """Of these open transactions, the one that gets a task's row (empty if none can), and those that must commit."""
    writable = [alias for alias in aliases if not _is_read_only(alias)]
    # A read-only transaction has no rows that the task must wait for.
    return next(filter(has_outbox, writable), ""), writable or aliases


def is_key(result_id: object) -> bool:
    """Whether this id has the form that :func:`defer` returns."""
    return isinstance(result_id, str) and _KEY.fullmatch(result_id) is not None


def result_id_of(task_id: str, spec: Mapping[str, Any]) -> str:
    """The id that ``enqueue`` has returned for this task."""
    key: str = spec.get("idempotency_key", "")
    return key if is_key(key) else task_id


def find_unsent(key: str) -> Unsent | None:
    """Call this before asking the node, because a row is deleted only after its task exists."""
    if (waiting := _uncommitted.get(key)) is not None and not waiting.has_committed:
        return Unsent(waiting.spec)
    for alias in connections:
        if key.startswith(key_prefix(alias)) and has_outbox(alias):
            for request, due_ms, error in execute(connections[alias], _ROW_OF_KEY, key=key):
                return Unsent(json.loads(request), error if due_ms is None else "")
    return None


def key_prefix(alias: str) -> str:
    """The start of the keys of a database. Django limits an id to 63 characters, which an alias could exceed."""
    return f"django-{zlib.crc32(alias.encode()):08x}-"


def _is_read_only(alias: str) -> bool:
    connection = connections[alias]
    if connection.vendor != "postgresql":
        return False
    ((setting,),) = execute(connection, _READ_ONLY)
    return bool(setting == "on")


def has_outbox(alias: str) -> bool:
    """Looks for the table, because another app's migration can enqueue a task before ours has run."""
    if alias not in outbox_aliases():
        return False
    connection = connections[alias]
    database = alias, connection.settings_dict["NAME"]  # the test runner changes the name
    if database not in _migrated and "hive_outbox" in connection.introspection.table_names():
        _migrated.add(database)
    return database in _migrated
