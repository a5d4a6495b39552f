"""Sends rows to a node, and tells an invalid row from every other refusal. When in doubt, a row is retried."""

import json
import time
from typing import Any, NoReturn

from ..errors import (
    AlreadyExistsError,
    FailedPreconditionError,
    HiveError,
    InternalError,
    InvalidArgumentError,
    PermissionDeniedError,
    error_of,
)
from ..messages.exchange import API, Request, get
from ..transport.blocking import BlockingConnections
from ..transport.retries import Nodes, Tries
from ..transport.settings import Settings
from .spec_rules import SPEC_RULES
from .stores import LOCK_SECONDS, Outcomes, Row
from .table import REQUEST_BYTES_MAX

# Together these stay below the time after which the database takes the batch's locks away.
_BATCH_SECONDS = LOCK_SECONDS / 3
_REQUEST_SECONDS = LOCK_SECONDS / 3


class Sender:
    """The relay's connections to the nodes."""

    def __init__(self, settings: Settings) -> None:
        self._nodes = Nodes(settings.urls)
        self._connections = BlockingConnections(settings, self._nodes)

    def check_rights(self) -> None:
        """Raises PermissionDeniedError if these credentials cannot create tasks."""
        identity = self._ask(get("/whoami"))
        if "CreateTasks" not in identity["operations"]:
            raise PermissionDeniedError(f"{identity['name']} may not create tasks")

    def send(self, rows: list[Row], outcomes: Outcomes) -> None:
        """Adds each row to ``outcomes``. A failure that is about no single row is raised, and ends the batch early."""
        sendable = []
        for row in rows:
            if defect := _defect_of(row):
                outcomes.invalid.append((row, InvalidArgumentError(defect, field="request")))
            else:
                sendable.append(row)
        parts = [sendable] if sendable else []
        deadline = time.monotonic() + _BATCH_SECONDS
        while parts and time.monotonic() < deadline:
            part = parts.pop()
            try:
                self._create(part, outcomes)
            except (InvalidArgumentError, FailedPreconditionError) as refusal:
                if half := len(part) // 2:
                    parts += [part[half:], part[:half]]
                else:
                    (outcomes.invalid if _blames_only_row(refusal) else outcomes.postponed).append((part[0], refusal))

    def close(self) -> None:
        """Closes the connections."""
        self._connections.close()

    def _create(self, rows: list[Row], outcomes: Outcomes) -> None:
        body = f"[{','.join(row.request for row in rows)}]".encode()
        answer = self._ask(Request("POST", f"{API}/tasks", body, is_repeatable=True))
        items = answer.get("items", ()) if isinstance(answer, dict) else ()
        if len(items) != len(rows) or not all(item.get("status") or item.get("task_id") for item in items):
            raise InternalError(
                "the response does not have an outcome for each task",
                next_step="check that the URL points to a node's HTTP API",
            )
        for row, item in zip(rows, items, strict=False):
            if item.get("status"):
                refusal = error_of(item["status"])
                (outcomes.invalid if _is_invalid_item(refusal) else outcomes.postponed).append((row, refusal))
            else:
                outcomes.created.append(row)

    def _ask(self, request: Request) -> Any:
        """Tries each node, but never pauses: the relay does that after it has released its rows."""
        tries = Tries(self._nodes, request, _REQUEST_SECONDS)
        while True:
            try:
                return self._connections.send_to(tries.url, tries.request, tries.seconds()).json()
            except HiveError as failure:
                if tries.pause_after(failure):
                    raise


def _is_invalid_item(refusal: HiveError) -> bool:
    """A conflict over a key counts, because a retry would create the task that the key was meant to prevent."""
    if isinstance(refusal, AlreadyExistsError):
        return refusal.field in ("idempotency_key", "unique.key")
    return isinstance(refusal, InvalidArgumentError)


def _blames_only_row(refusal: HiveError) -> bool:
    """For the refusal of a whole list. A node names the item at fault, while a proxy's 400 or 413 names nothing."""
    name = refusal.field.rpartition(".")[2]
    if "unknown field" in refusal.message and any(name in fields for fields in SPEC_RULES.values()):
        return False  # the row is valid, and waits until the node has been upgraded
    return isinstance(refusal, InvalidArgumentError) and refusal.field.startswith("[0]")


def _refuse_constant(name: str) -> NoReturn:
    raise ValueError(f"{name} is not allowed")


_decoder = json.JSONDecoder(parse_constant=_refuse_constant, parse_int=float)  # int() limits the number of digits


def _defect_of(row: Row) -> str:
    """Finds what the node would refuse without naming the row, or would create twice. Empty if there is nothing."""
    try:
        if len(row.request.encode()) > REQUEST_BYTES_MAX:
            return f"is longer than {REQUEST_BYTES_MAX} bytes"
        spec = _decoder.decode(row.request)
        if "\\u" in row.request:
            json.dumps(spec, ensure_ascii=False).encode()  # fails for an unpaired surrogate
    except (ValueError, RecursionError) as failure:
        return f"is not valid JSON: {failure}"
    if not isinstance(spec, dict) or not row.key or spec.get("idempotency_key") != row.key:
        return "must be a JSON object whose idempotency_key is the row's task_key"
    return ""
