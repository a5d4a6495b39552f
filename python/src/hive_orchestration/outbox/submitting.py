"""Turns a call into a finished request, and inserts it in the caller's transaction."""

import json
import re
import secrets
from datetime import UTC, datetime, timedelta
from typing import Any

from ..authoring.tasks import TaskFunction
from ..base.time_limit import time_limit
from ..client.creating import Creation
from ..client.submit_timeout import or_default
from ..context.held_end import confirm_held_end, confirm_held_end_async
from ..errors import InvalidArgumentError
from ..messages.specs import Spec
from .connections import Sql, execute, execute_async
from .spec_check import check_request
from .table import KEY_BYTES_MAX, KEY_LABEL, REQUEST_BYTES_MAX, now_ms

_ORDER_ADVICE = 'set lasting to "waiting" instead, and let the task read the current data'
_LABELS_MAX = 31  # the key takes the last of the node's 32
_DELAY_MS_MAX = 3650 * 86_400_000
_CONTROL_CHARACTER = re.compile("[\x00-\x1f\x7f\ud800-\udfff]")

_PLAIN_INSERT = """INSERT INTO hive_outbox (task_key, request, created_ms, due_ms, refusals, error)
    VALUES (:key, :request, :now, 0, 0, '')"""
_INSERT = Sql(
    f"""WITH added AS ({_PLAIN_INSERT})
    SELECT pg_notify('hive_outbox', '') WHERE current_setting('hive.outbox_notify', true) IS DISTINCT FROM 'off'""",
    sqlite=_PLAIN_INSERT,
)


def submit[**P](connection: Any, function: TaskFunction[P, Any, Any], /, *args: P.args, **kwargs: P.kwargs) -> str:
    """Inserts a call of ``function`` in the current transaction of ``connection``, and returns its key.

    ``connection`` is a connection of psycopg, psycopg2 or sqlite3, or a Session or Connection of SQLAlchemy. This
    neither commits nor needs a node, except to upload ``File`` arguments. Pass options with ``function.with_options``.
    InvalidArgumentError is raised before any SQL runs, so it leaves the transaction usable.
    """
    return insert(connection, *_request_of_call(function, args, kwargs))


async def submit_async[**P](
    connection: Any, function: TaskFunction[P, Any, Any], /, *args: P.args, **kwargs: P.kwargs
) -> str:
    """:func:`submit` for an AsyncConnection of psycopg, or an AsyncSession or AsyncConnection of SQLAlchemy."""
    key, request = _request_of_call(function, args, kwargs)
    await confirm_held_end_async()
    await execute_async(connection, _INSERT, key=key, request=request, now=now_ms())
    return key


def submit_spec(connection: Any, spec: Spec, *, key: str = "") -> str:
    """:func:`submit` for a spec, whose generated idempotency key is replaced by ``key`` or a new one."""
    return insert(connection, *request_of(spec, key))


def submit_eagerly(function: TaskFunction[Any, Any, Any], args: Any, kwargs: Any) -> str:
    """For eager mode: runs the request that :func:`submit` would insert. The task's id serves as its key."""
    _, request = _request_of_call(function, args, kwargs, is_eager=True)
    return str(function.submit_spec(json.loads(request)).task_id)


def insert(connection: Any, key: str, request: str) -> str:
    """Inserts a row from :func:`request_of`, and returns its key."""
    confirm_held_end()
    execute(connection, _INSERT, key=key, request=request, now=now_ms())
    return key


def checked_key(key: object, field: str) -> str:
    """Returns ``key``, or raises InvalidArgumentError if no row can have it."""
    if not isinstance(key, str) or _CONTROL_CHARACTER.search(key) or not 0 < len(key.encode()) <= KEY_BYTES_MAX:
        raise InvalidArgumentError(
            f"must be a string of 1 to {KEY_BYTES_MAX} bytes without control characters, got {key!r:.200}", field=field
        )
    return key


def _request_of_call(function: object, args: Any, kwargs: Any, *, is_eager: bool = False) -> tuple[str, str]:
    if not isinstance(function, TaskFunction):
        raise InvalidArgumentError(
            f"must be a function with @app.task or @app.workflow, got {function!r:.200}",
            field="function",
            next_step="pass the function itself, followed by its arguments",
        )
    if function._client is not None:
        raise InvalidArgumentError(
            "does not apply to the outbox, because the relay decides which node gets the task",
            field="client",
            next_step="pass the client to the relay instead",
        )
    with time_limit(or_default(function.submit_timeout)):  # for the upload of File arguments
        spec = function.spec_of(args, kwargs)
        chosen_key = function.options.get("idempotency_key", "")
        return request_of(spec, chosen_key, is_eager=is_eager)


def request_of(spec: Spec, chosen_key: str, *, shares_key: bool = False, is_eager: bool = False) -> tuple[str, str]:
    """The key and the request of a row. Changes ``spec``. Raises InvalidArgumentError.

    With ``shares_key``, a direct submit of the same call with this key gives the same task. With ``is_eager``, all
    but types and sizes are left to eager mode."""
    _check_on_conflict(spec)
    # A node that needs room first purges tasks whose keys look generated. The prefix makes this one count as chosen.
    key = checked_key(chosen_key or f"outbox-{secrets.token_hex(16)}", "idempotency_key")
    _check_labels({**spec.get("context_labels", {}), **spec.get("labels", {})})
    labels = "context_labels" if shares_key else "labels"  # the former are no part of the content that a key stands for
    spec.update({"idempotency_key": key, labels: {**spec.get(labels, {}), KEY_LABEL: key}})
    if "unique" in spec:
        spec["keeps_merged_key"] = True
    if not shares_key:  # a start time would differ between repeated calls
        _make_start_absolute(spec)
    request = Creation(spec).spec
    check_request(request, only_types_and_sizes=is_eager)
    if len(request) > REQUEST_BYTES_MAX:
        raise InvalidArgumentError(
            f"makes a request of {len(request)} bytes, and the outbox takes at most {REQUEST_BYTES_MAX}",
            field="payload",
            next_step="store the data elsewhere, and pass its id",
        )
    return key, request.decode()


def _check_labels(labels: dict[str, object]) -> None:
    if KEY_LABEL in labels or len(labels) > _LABELS_MAX:
        raise InvalidArgumentError(
            f"can have at most {_LABELS_MAX} entries, and none named {KEY_LABEL}, which the outbox adds", field="labels"
        )


def _check_on_conflict(spec: Spec) -> None:
    """Rows reach the node in any order, so the last one to arrive need not be the newest."""
    choice = spec.get("unique", {}).get("on_conflict")
    if not isinstance(choice, str) or choice.lower() not in ("replace", "restart"):
        return
    problem = f'"{choice}" can cancel the task of a later commit, because the outbox does not keep the order of commits'
    raise InvalidArgumentError(problem, field="unique.on_conflict", next_step=_ORDER_ADVICE)


def _make_start_absolute(spec: Spec) -> None:
    """A relative delay would grow by the time that the row waits for a relay."""
    delay_ms = spec.pop("delay_ms", 0)
    if not 0 <= delay_ms <= _DELAY_MS_MAX:
        raise InvalidArgumentError("must be between 0 seconds and 3,650 days", field="delay")
    if delay_ms:
        start = datetime.now(UTC) + timedelta(milliseconds=delay_ms)
        if "not_before_at" not in spec or _parse_time(spec["not_before_at"]) < start:
            spec["not_before_at"] = start.isoformat(timespec="milliseconds")


def _parse_time(text: str) -> datetime:
    """Like the node, this takes a time without a zone for UTC."""
    try:
        time = datetime.fromisoformat(text.replace("Z", "+00:00"))
    except ValueError:
        raise InvalidArgumentError(
            f"must be a time such as 2030-01-31T09:00:00Z, got {text!r}", field="start_at", next_step="pass a datetime"
        ) from None
    return time if time.tzinfo else time.replace(tzinfo=UTC)
