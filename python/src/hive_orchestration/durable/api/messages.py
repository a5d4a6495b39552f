"""``ctx.send`` and ``ctx.ask``: the node delivers a message and records it in one command."""

from collections.abc import Mapping
from typing import Any

from ...base import providers
from ...client import KeyedHandle, get_client
from ...client.handles import Handle
from ...client.journal_calls import plain_value
from ...context.creates import create_check
from ...errors import (
    HiveError,
    InvalidArgumentError,
    RequestError,
    RequestRejectedError,
    RequestTimeoutError,
    RequestUnansweredError,
)
from ...messages.entries import ASK, COMPLETED, FAILED, TIMED_OUT, Entry
from ...values.codec import Codec
from ..results.values import encoded, plain_outcome, standing_for

_ERRORS: Mapping[str, type[RequestError]] = {"Rejected": RequestRejectedError, "Unanswered": RequestUnansweredError}


class Receiver:
    """The run that a message goes to. Raises InvalidArgumentError unless ``target`` is a task's id or a handle."""

    def __init__(self, target: object) -> None:
        if not isinstance(target, (str, Handle, KeyedHandle)):
            raise InvalidArgumentError(
                f"must be a task's id, its handle, or a keyed handle, got {target!r:.200}",
                field="target",
                next_step="for an entity, pass function.keyed(key); for a child, pass the result of its handle's id()",
            )
        self._target = target
        if isinstance(target, KeyedHandle):
            self.address = {"unique_key": target.key}
        else:
            self.address = {"task_id": str(target if isinstance(target, str) else target.task_id)}

    def record(self, name: str, value: Any) -> dict[str, Any]:
        """The body of a ``deliver`` record. This may upload files."""
        start = {"start": self._target._new_start()} if isinstance(self._target, KeyedHandle) else {}
        return {**self.address, **start, "name": name, "value": plain_value(value, "value")}

    def deliver_locally(self, kind: str, record: Mapping[str, Any]) -> dict[str, Any]:
        """Delivers a message without a node, and returns the fields of the closed entry. Call it in a
        ``contextvars.Context`` of its own."""
        if not providers.is_eager():  # a unit test must not reach a real node by accident
            return _failed("Undeliverable", "a message needs a node, or testing.eager()")
        create_check.set(None)
        handle = Handle(self._target, get_client()) if isinstance(self._target, str) else self._target
        try:
            if kind == ASK:
                timeout = record["timeout_ms"] / 1000 if "timeout_ms" in record else None
                reply = handle.request(record["name"], record["value"], timeout=timeout)
                return {"outcome": COMPLETED, **encoded(reply, None)}
            handle.signal(record["name"], record["value"])
        except RequestTimeoutError:
            return {"outcome": TIMED_OUT}
        except HiveError as failure:
            names = (name for name, error in _ERRORS.items() if isinstance(failure, error))
            return _failed(next(names, "Undeliverable"), failure.message)
        return {"outcome": COMPLETED}


def sent_outcome(entry: Entry) -> None:
    """The result of ``ctx.send``, which is None. Raises StepFailed if the message could not be delivered."""
    plain_outcome(entry)


def reply_outcome(codec: Codec | None, entry: Entry) -> Any:
    """The reply to a request. Raises a RequestError, or StepFailed if the request could not be delivered."""
    fields, receiver = entry.fields, entry.fields.get("receiver_task_id", "")
    if entry.outcome == TIMED_OUT:
        message = f"the request {entry.key.name!r} got no reply in time"
        advice = "it stays pending, and may still be handled"
        if fields.get("is_persistent"):
            advice = f"it was never delivered: {fields.get('message', '')}"
        raise standing_for(entry, RequestTimeoutError._of(receiver, "", message, advice))
    if error := _ERRORS.get(fields.get("error", {}).get("type")):
        raise standing_for(entry, error._of(receiver, "", fields.get("message", "")))
    reply = plain_outcome(entry)
    return reply if codec is None else codec.decode_result(reply)


def _failed(error_type: str, message: str) -> dict[str, Any]:
    return {"outcome": FAILED, "error": {"type": error_type}, "message": message}
