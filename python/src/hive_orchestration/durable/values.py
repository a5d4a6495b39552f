"""Turns the results of steps into JSON, and closed entries back into what the function sees."""

from __future__ import annotations

import base64
import functools
import inspect
from collections.abc import Iterator, Sequence
from typing import Any, Callable, TypeVar, get_args, get_origin

from ..errors import TaskCanceledError, TaskFailedError
from ..messages.answers import JSON_TYPE, Task, decoded
from ..messages.entries import COMPLETED, FAILED, SIGNAL, Entry
from ..messages.records import Id, Record
from ..values.codec import Codec
from ..values.hints import Hints, signature_of
from .outcomes import Approval, StepFailed

BINARY_TYPE = "application/octet-stream"

Failure = TypeVar("Failure", bound=BaseException)

_CODECS_MAX = 1024
_codecs: dict[Any, Codec | None] = {}


def codec_of(function: Callable[..., Any]) -> Codec | None:
    """The codec for the return annotation of a step's function; None if its values travel as they are."""
    while isinstance(function, functools.partial):
        function = function.func
    function = inspect.unwrap(function)
    code = getattr(function, "__code__", None)
    if code is None:
        return codec_for(function) if isinstance(function, type) else _declared_codec(function)
    if code in _codecs and not getattr(function, "__closure__", None):
        return _codecs[code]
    if len(_codecs) >= _CODECS_MAX:
        _codecs.clear()
    codec = _codecs[code] = _declared_codec(function)
    return codec


def codec_for(hint: Any) -> Codec | None:
    """The codec for a type that the caller names."""
    if hint is None:
        return None
    try:
        return _cached_codec(hint)
    except TypeError:  # not hashable
        return Codec.of(hint, "result", is_strict=False)


@functools.lru_cache(maxsize=_CODECS_MAX)
def _cached_codec(hint: Any) -> Codec | None:
    return Codec.of(hint, "result", is_strict=False)


def _declared_codec(function: Callable[..., Any]) -> Codec | None:
    try:
        annotation = signature_of(function).return_annotation
    except (TypeError, ValueError):  # many built-in functions have no signature
        return None
    if annotation is inspect.Signature.empty:
        return None
    hint = Hints(function).resolve(annotation)
    if hasattr(get_origin(hint), "__await__") and get_args(hint):  # Awaitable[T], Coroutine[Any, Any, T]
        hint = get_args(hint)[-1]
    return codec_for(hint)


def encoded(value: Any, codec: Codec | None) -> dict[str, Any]:
    """The fields of a record that hold a step's result."""
    if isinstance(value, (bytes, bytearray)):
        return {"value": {"base64": base64.b64encode(value).decode()}, "content_type": BINARY_TYPE}
    if value is None:
        return {}
    return {"value": value if codec is None else codec.encode_result(value)}


def rebuilt(entry: Entry, codec: Codec | None) -> Any:
    """The value of a completed entry."""
    content_type = entry.fields.get("content_type") or JSON_TYPE
    value = decoded(entry.fields.get("value"), content_type)
    if content_type == BINARY_TYPE and not isinstance(value, bytes):  # the node gives UTF-8 as text
        value = (value or "").encode()
    return value if codec is None or value is None else codec.decode_result(value)


def step_outcome(codec: Codec | None, entry: Entry) -> Any:
    """A step's value. Raises StepFailed."""
    if entry.outcome == FAILED:
        raise _from(entry, StepFailed(entry.fields.get("message", ""), str(entry.key), entry.fields.get("error")))
    return rebuilt(entry, codec)


def call_outcome(codec: Codec | None, entry: Entry) -> Any:
    """A child's result, or an array's counts. Raises TaskFailedError or TaskCanceledError."""
    fields = entry.fields
    child = Id(fields.get("child_task_id", ""))
    if entry.outcome == COMPLETED:
        if "items" in fields:
            return Record(task_id=child, **fields["items"])
        if codec is not None and codec.empty_result is not None and "value" not in fields:
            return codec.decode_result(codec.empty_result)
        return rebuilt(entry, codec)
    state, reason = fields.get("child_state", "failed"), fields.get("child_reason", "")
    status = {"state": state, "reason": reason, "reason_text": fields.get("message", ""), "error": fields.get("error")}
    task = Task.of({"id": child, "spec": {"type": entry.key.name}, "status": status, "items": fields.get("items", {})})
    told = f"{entry.key} ({child or 'refused'}): {task.message or reason}"
    raise _from(entry, (TaskCanceledError if state == "canceled" else TaskFailedError)(told, task))


def signal_outcome(codec: Codec | None, default: Any, entry: Entry) -> Any:
    """A signal's value, or ``default`` if the entry is its timeout."""
    return rebuilt(entry, codec) if entry.key.kind == SIGNAL else default


def approval_outcome(entry: Entry) -> Approval:
    """The answer to an approval."""
    if entry.outcome != COMPLETED:
        return Approval(approved=False, timed_out=True, message=entry.fields.get("message", ""))
    answer = entry.fields["value"]
    texts: dict[str, Any] = {name: answer.get(name) or "" for name in ("message", "by", "at")}
    return Approval(approved=bool(answer.get("approved")), data=answer.get("data"), **texts)


def failed_number(failure: BaseException, *, with_causes: bool) -> int:
    """The number of the first failed entry that ``failure`` stands for, or 0."""
    numbers = (vars(one).get("_entry_number") for one in _parts(failure, with_causes, set()))
    return min(filter(None, numbers), default=0)


def note_earliest(failures: Sequence[BaseException]) -> None:
    """Has the first of several failures stand for all, so that a retry does them all anew."""
    numbers = [failed_number(failure, with_causes=False) for failure in failures]
    vars(failures[0])["_entry_number"] = min(filter(None, numbers), default=0)


def _parts(failure: BaseException, with_causes: bool, seen: set[int]) -> Iterator[BaseException]:
    if id(failure) in seen:
        return
    seen.add(id(failure))
    yield failure
    members = failure.args[1] if type(failure).__name__.endswith("ExceptionGroup") else ()
    for part in (*members, *((failure.__cause__, failure.__context__) if with_causes else ())):
        if isinstance(part, BaseException):
            yield from _parts(part, with_causes, seen)


def _from(entry: Entry, failure: Failure) -> Failure:
    vars(failure)["_entry_number"] = entry.number
    return failure
