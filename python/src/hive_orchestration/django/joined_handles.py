"""The handle of a call that has joined a transaction, and so has no id from the node yet.

Its own id names the database and the key of its row. The table is read before the node, because a row is deleted only
after its task exists.
"""

import contextvars
import json
import re
import secrets
import weakref
import zlib
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, suppress
from typing import Any

from asgiref.sync import sync_to_async
from django.db import DatabaseError, connections, transaction

from ..authoring.app_link import AppHandle
from ..authoring.tasks import TaskFunction
from ..base.time_limit import time_limit
from ..client import Client, client_at
from ..client.core import is_loop_running
from ..client.handles import Handle
from ..client.submit_timeout import checked_timeout, or_default
from ..client.targets import LATE_SECONDS
from ..errors import AlreadyExistsError, FailedPreconditionError
from ..messages.answers import Task
from ..messages.durations import Duration, seconds_of
from ..outbox.connections import Sql, execute
from ..outbox.finding import SetAsideError, task_of_key
from .deferred import has_outbox, key_prefix

_ID = re.compile("(django-[0-9a-f]{8}-)(?:[0-9a-f]{32}|([0-9a-f]{8})-(.+))")
_ROWS_OF_KEY = Sql(
    "SELECT id, request, due_ms, error FROM hive_outbox WHERE task_key = :key ORDER BY due_ms IS NULL, id",
    has_rows=True,
)
_DELETE = Sql("DELETE FROM hive_outbox WHERE id = :id")
_SET_ASIDE = Sql("UPDATE hive_outbox SET due_ms = NULL, error = :error WHERE id = :id")
_UNSENT = Task.of({"status": {"state": "scheduled"}})


class _Mark:
    """Lives as long as a transaction can still commit a call."""


_uncommitted: weakref.WeakValueDictionary[str, _Mark] = weakref.WeakValueDictionary()


def new_key(alias: str) -> str:
    """The key for a row of this database, which is also the id of its handle."""
    return key_prefix(alias) + secrets.token_hex(16)


def shared_id(alias: str, key: str, request: str) -> str:
    """The id for a row with a chosen key. Its checksum tells the row from a refused one with that key."""
    return f"{key_prefix(alias)}{_checksum(request)}-{key}"


def _checksum(request: str) -> str:
    return f"{zlib.crc32(request.encode()):08x}"


def mark_uncommitted(ids: Sequence[str]) -> Callable[[], None]:
    """Marks the calls until the result is called or dropped. Only ``on_commit`` may keep it: a rollback drops it."""
    marks = {one: _uncommitted.setdefault(one, _Mark()) for one in ids}

    def unmark() -> None:
        for one in marks:
            _uncommitted.pop(one, None)

    return unmark


def joined_handle(function: TaskFunction[Any, Any, Any], task_id: str, client: Client) -> JoinedHandle | None:
    """The handle for an id from :func:`new_key` or :func:`shared_id`; None for any other id."""
    if not isinstance(task_id, str) or not _ID.fullmatch(task_id):
        return None
    return JoinedHandle(task_id, client, function.signature.result_codec, function.submit_timeout)


class JoinedHandle(AppHandle):
    """The task is pending until its row is relayed. A call that needs the task sends a committed row itself, because
    no relay may be running, or the caller's transaction may lock it out. A rolled-back call raises NotFoundError."""

    _found_id = ""

    def result(self, timeout: Duration | None = None) -> Any:
        """As :meth:`Handle.result`. Raises FailedPreconditionError before the commit."""
        with _limit_of_wait(timeout):
            self._hive_id()
        return super().result(timeout)

    async def result_async(self, timeout: Duration | None = None) -> Any:
        """The same for ``async def``."""
        with _limit_of_wait(timeout):
            await self._look_up_async(sends=True)
        return await super().result_async(timeout)

    def is_done(self) -> bool:
        """Whether the task has ended. Blocks to ask the database and the node."""
        return bool(self._look_up(sends=False)) and super().is_done()

    def __reduce__(self) -> tuple[Any, ...]:
        arguments = str(self.task_id), self.client.settings.urls, self._codec, self._submit_timeout
        return _unpickled, arguments, {"ended": self.ended, "_found_id": self._found_id}

    def _hive_id(self) -> str:
        return self._look_up(sends=True)

    def _current(self, timeout: Duration | None) -> Task:
        with time_limit(or_default(checked_timeout(timeout, "timeout"))):
            return super()._current(timeout) if self._look_up(sends=False) else _UNSENT

    async def _current_async(self, timeout: Duration | None) -> Task:
        with time_limit(or_default(checked_timeout(timeout, "timeout"))):
            return await super()._current_async(timeout) if await self._look_up_async(sends=False) else _UNSENT

    async def _look_up_async(self, *, sends: bool) -> str:
        return self._found_id or await sync_to_async(self._look_up)(sends=sends)

    def _look_up(self, *, sends: bool) -> str:
        """The node's id of the task. Without ``sends``, it is empty until the row is relayed."""
        if self._found_id:
            return self._found_id
        if self.task_id in _uncommitted:
            if not sends:
                return ""
            raise FailedPreconditionError(
                f"the task {self.task_id} does not exist yet, because its transaction has not committed",
                next_step="use the handle after the atomic block, or in a TestCase, use testing.eager()",
            )
        if is_loop_running():  # Django refuses queries on the thread of an event loop
            context = contextvars.copy_context()  # has the time limit
            with ThreadPoolExecutor(1) as thread:
                looking = thread.submit(lambda: context.run(self._look_up, sends=sends))
                thread.submit(connections.close_all)
                return looking.result()
        self._found_id = _find_task(self.task_id, self.client, sends=sends)
        return self._found_id


def _find_task(task_id: str, client: Client, *, sends: bool) -> str:
    prefix, checksum, key = _ID.findall(task_id)[0]
    key = key or str(task_id)
    for alias in connections:
        if key_prefix(alias) == prefix and has_outbox(alias):
            for row_id, request, due_ms, error in execute(connections[alias], _ROWS_OF_KEY, key=key):
                if checksum and checksum != _checksum(request):
                    continue
                if due_ms is None:
                    raise SetAsideError(f"the outbox row {key!r} was set aside: {error}")
                return _send(alias, row_id, request, client) if sends else ""
    return str(client.blocking.run(task_of_key(key, shares_key=True))["id"])


def _send(alias: str, row_id: int, request: str, client: Client) -> str:
    """Does a relay's work for one row. If a relay sends the row too, its key keeps the task from doubling."""

    def settle(sql: Sql, **values: str) -> None:
        def change() -> None:
            with suppress(DatabaseError):  # a relay does it instead
                execute(connections[alias], sql, id=row_id, **values)

        transaction.on_commit(change, using=alias)  # a write could make the caller's transaction fail

    try:
        task_id = client.blocking_creator.create(json.loads(request))["task_id"]
    except AlreadyExistsError as refusal:  # a later try could create the task that the caller is told does not exist
        settle(_SET_ASIDE, error=str(refusal))
        raise SetAsideError(f"the task's outbox row was set aside: {refusal}") from refusal
    settle(_DELETE)
    return str(task_id)


def _limit_of_wait(timeout: Duration | None) -> AbstractContextManager[None]:
    seconds = seconds_of(timeout)
    return time_limit(None if seconds is None else seconds + LATE_SECONDS)


def _unpickled(task_id: str, urls: Sequence[str], codec: Any, submit_timeout: float | None) -> Handle[Any]:
    return JoinedHandle(task_id, client_at(urls), codec, submit_timeout)
