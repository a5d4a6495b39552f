"""Finds the task of a key. The table is read before the node, because a row is deleted only after its task exists."""

from typing import Any

from ..authoring import tasks
from ..authoring.tasks import TaskFunction
from ..client import Client, get_client
from ..client.handles import Handle
from ..errors import FailedPreconditionError, NotFoundError
from ..messages.exchange import Steps, get, once
from ..messages.records import EAGER_PREFIX
from .connections import Rows, Sql, execute, execute_async
from .submitting import checked_key
from .table import KEY_LABEL

_ROW_OF_KEY = Sql(
    "SELECT due_ms, error FROM hive_outbox WHERE task_key = :key ORDER BY due_ms IS NULL, id LIMIT 1", has_rows=True
)


class SetAsideError(FailedPreconditionError):
    """The key's row is invalid, and no relay will send it again unless you retry it."""


def find(
    connection: Any, key: str, function: TaskFunction[Any, Any, Any] | None = None, *, client: Client | None = None
) -> Handle[Any] | None:
    """The handle of the task that ``key`` created, or None while its row waits for a relay.

    With ``function``, the result has its annotated type. Raises :class:`SetAsideError`, or NotFoundError if there is
    neither a row nor a task. If a unique key has merged an app's row into another task, this finds that task.
    """
    if _is_waiting(key, execute(connection, _ROW_OF_KEY, key=checked_key(key, "key"))):
        return None
    client = client or (function._sender() if function else get_client())
    return client.blocking.run(_search(key, function, client))


async def find_async(
    connection: Any, key: str, function: TaskFunction[Any, Any, Any] | None = None, *, client: Client | None = None
) -> Handle[Any] | None:
    """:func:`find` for an asynchronous connection."""
    if _is_waiting(key, await execute_async(connection, _ROW_OF_KEY, key=checked_key(key, "key"))):
        return None
    client = client or (function._sender() if function else get_client())
    return await client.here().run(_search(key, function, client))


def _is_waiting(key: str, rows: Rows) -> bool:
    for due_ms, error in rows:
        if due_ms is None:
            raise SetAsideError(f"the outbox row {key!r} was set aside: {error}")
    return bool(rows)


def _search(key: str, function: TaskFunction[Any, Any, Any] | None, client: Client) -> Steps[Handle[Any]]:
    is_eager = tasks.submit_hook is not None and key.startswith(EAGER_PREFIX)
    task_id = key if is_eager else (yield from task_of_key(key))["id"]
    return function.handle(task_id, client) if function else Handle(task_id, client)


def task_of_key(key: str, *, with_values: bool = False, shares_key: bool = False) -> Steps[Any]:
    """The task of a row's key, as the API has it. Raises NotFoundError. With ``shares_key``, the task can also be that
    of a direct submit."""
    parts = {"with_payload": with_values, "with_result": with_values}
    found = (yield from once(get("/tasks", {"idempotency_key": key, **parts})))["tasks"]
    if not found or not (shares_key or _is_from_outbox(found[0]["spec"], key)):
        raise NotFoundError(
            f"no outbox row or task has the key {key!r}",
            field="key",
            next_step="its transaction has not committed, its task was purged, or another task held its unique key",
        )
    return found[0]


def _is_from_outbox(spec: dict[str, Any], key: str) -> bool:
    """A direct submit can use the same idempotency key. A task with another key is one that the row was merged into."""
    return KEY_LABEL in spec.get("labels", {}) or spec.get("idempotency_key") != key
