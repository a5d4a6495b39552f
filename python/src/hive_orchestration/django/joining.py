"""Saves the calls of an app's function in the caller's transaction, as rows of the outbox."""

import json
import logging
import time
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from asgiref.sync import sync_to_async
from django.db import DatabaseError, connections, transaction

from ..authoring import tasks
from ..authoring.tasks import TaskFunction
from ..client.handles import Handle
from ..context import context_for_call
from ..errors import FailedPreconditionError, InvalidArgumentError
from ..messages.specs import Spec
from ..outbox import maintenance, submitting
from .deferred import choose_outbox
from .joined_handles import mark_uncommitted, new_key, shared_id
from .sqlite_locks import note_joined
from .transactions import atomic_aliases, check_enclosing_transaction, check_outer_transaction

_log = logging.getLogger("hive_orchestration.django")

_OLD_ROW_SECONDS = 60.0

_next_look: dict[str, float] = {}

Function = TaskFunction[Any, Any, Any]


def join(function: Function, specs: Sequence[Spec]) -> list[Handle[Any]] | None:
    """The handles of the saved calls, or None outside a transaction. In eager mode, the calls run in place instead.

    Checks all calls before it saves one, and raises FailedPreconditionError if the outbox cannot take them."""
    if tasks.submit_hook is None:
        check_outer_transaction(function.task_type, "submit_async or map_async")
    aliases: Sequence[str] = _transactions_to_join()
    if not aliases or not specs:
        return None
    home, ids, rows = _checked_rows(function, specs, aliases)
    if tasks.submit_hook is not None:
        return [function.submit_spec(json.loads(request)) for _, request in rows]
    for row in rows:
        submitting.insert(connections[home], *row)
    note_joined(connections[home])
    unmark = mark_uncommitted(ids)

    def after_commit() -> None:
        unmark()
        _look_for_relay(home)

    transaction.on_commit(after_commit, using=home)
    return [function.handle(one) for one in ids]


async def join_async(function: Function, specs: Sequence[Spec]) -> list[Handle[Any]] | None:
    """:func:`join` for the transaction that the ORM's async methods use."""
    if tasks.submit_hook is None:
        check_enclosing_transaction(function.task_type, "submit_async or map_async")
    aliases: Sequence[str] = ()
    with suppress(RuntimeError):  # this asyncio task has outlived its blocking caller, and so its transaction
        aliases = await sync_to_async(_transactions_to_join)()
    if aliases and specs and tasks.submit_hook is not None:
        # In the thread of sync_to_async, a workflow's async step could not call sync_to_async itself.
        _, _, rows = await sync_to_async(_checked_rows)(function, specs, aliases)
        return [await function.submit_spec_async(json.loads(request)) for _, request in rows]
    handles: list[Handle[Any]] | None = await sync_to_async(join)(function, specs) if aliases else None
    return handles


def _transactions_to_join() -> list[str]:
    """An eager task runs inside its caller's transaction, which it would not have on a worker."""
    return [] if tasks.submit_hook is not None and context_for_call().task_id else atomic_aliases()


def _checked_rows(
    function: Function, specs: Sequence[Spec], aliases: Sequence[str]
) -> tuple[str, Sequence[str], Sequence[tuple[str, str]]]:
    """The database whose outbox takes the calls, the ids of their handles, and their rows."""
    home, aliases = choose_outbox(aliases)
    if not home:
        reason = "the outbox needs a writable PostgreSQL or SQLite database in which migrate has created its table"
        raise _refusal(function, aliases[0], reason)
    if len(aliases) > 1:  # no row can depend on two commits
        raise _refusal(function, home, f"transactions are open on both {aliases[0]!r} and {aliases[1]!r}")
    ids, rows = zip(*(_row_of(function, spec, home) for spec in specs), strict=False)
    return home, ids, rows


def _row_of(function: Function, spec: Spec, home: str) -> tuple[str, tuple[str, str]]:
    """The id of the call's handle, and the key and the request of its row."""
    if function._client is not None:
        raise _refusal(function, home, "the call has its own client, but the outbox's relay chooses the node")
    chosen_key = function.options.get("idempotency_key", "")
    try:
        key, request = submitting.request_of(spec, chosen_key or new_key(home), shares_key=bool(chosen_key))
    except InvalidArgumentError as failure:
        if failure.field != "unique.on_conflict":
            raise
        raise _refusal(function, home, f"{failure.field} {failure.message}") from None
    return shared_id(home, key, request) if chosen_key else key, (key, request)


def _refusal(function: Function, alias: str, reason: str) -> FailedPreconditionError:
    name = getattr(function, "__name__", function.task_type)
    return FailedPreconditionError(
        f"{name} is submitted inside a transaction (atomic or ATOMIC_REQUESTS), and cannot join it: {reason}",
        next_step=f"call submit_on_commit_of({alias!r}, {name}, ...) from hive_orchestration.django",
    )


def _look_for_relay(alias: str) -> None:
    """Warns of old rows, at most once a minute. Whoever calls ``submit`` may not know that it needs a relay."""
    now = time.monotonic()
    if now >= _next_look.get(alias, now):
        _next_look[alias] = now + _OLD_ROW_SECONDS
        with suppress(DatabaseError):  # the caller's transaction has committed, so its block must not fail
            if (age := maintenance.status(connections[alias]).oldest_age) >= _OLD_ROW_SECONDS:
                _log.warning("a task has waited in the outbox for %.0f s; check that manage.py hive_worker runs", age)
