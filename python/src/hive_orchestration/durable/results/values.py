"""Turns the results of steps into JSON, and closed entries back into what the function sees."""

import base64
import functools
import inspect
from collections.abc import Callable, Iterator, Sequence
from types import MemberDescriptorType
from typing import Any, NamedTuple, get_args, get_origin

from ...errors import InvalidArgumentError, SignalTimeoutError, TaskCanceledError, TaskFailedError, cache_remedy
from ...messages.answers import JSON_TYPE, Task, decoded
from ...messages.entries import CANCELED, COMPLETED, FAILED, SIGNAL, WITHDRAWN, Entry, Key, check_name
from ...messages.exchange import json_encoder
from ...messages.long_integers import UNREADABLE
from ...messages.records import Id, Record
from ...values.codec import Codec, encode_by_class
from ...values.hints import Hints, signature_of
from ..machine.calls import Call, CancelReached
from ..machine.findings import described
from ..outcomes import Approval, StepFailed

Outcome = Callable[[Entry], Any]
"""Gives the function's view of an entry, or raises its failure."""

OTHER_ANSWER = "shows that the code now rejects a request that it had accepted, or accepts one that it had rejected"
BINARY_TYPE = "application/octet-stream"
REPLY_BYTES_MAX = 1024 * 1024
MARKS = ("_entry_number", "_is_withdrawal", "_signal")
"""The attributes that this module adds to exceptions."""
UNCHECKED: Any = object()
"""As a ``result_type``, turns off all checks of a signal's value, for an extension that rejects bad ones itself."""


_DEPTH_MAX = 150  # the node takes 200 levels, and a state and its report add some
_CODECS_MAX = 1024
_codecs: dict[Any, Codec | None] = {}


class Encoded(NamedTuple):
    """A value that an extension has already turned into JSON."""

    text: bytes


def _by_class(value: Any) -> Any:
    if (data := encode_by_class(value, "value")) is value:
        raise TypeError(f"the type {type(value).__name__} is not supported")
    return data


_encode = json_encoder(_by_class)


def published_json(name: str, value: Any) -> bytes:
    """The JSON of a value for ``ctx.publish``. Raises InvalidArgumentError, also for a wrong name."""
    check_name(name)
    if name == "state" and type(value) is not Encoded:
        problem = '"state" is reserved for ctx.serve, because it marks a run as an entity'
        raise InvalidArgumentError(problem, field="name", next_step='publish under another name, such as "status"')
    return json_of(value)


def json_of(value: Any, field: str = "value") -> bytes:
    """The compact JSON of a value that has no annotation. Raises InvalidArgumentError."""
    if type(value) is Encoded:
        return value.text
    try:
        return _encode(value).encode()
    except InvalidArgumentError as failure:
        raise InvalidArgumentError(failure.message, field=field) from None
    except (TypeError, ValueError, RecursionError) as failure:
        raise InvalidArgumentError(f"cannot be serialized as JSON: {failure}", field=field) from None


def reply_json(value: Any) -> bytes:
    """Like :func:`json_of`, but also raises InvalidArgumentError if the reply exceeds 1 MiB."""
    if len(text := json_of(value)) > REPLY_BYTES_MAX:
        raise InvalidArgumentError(
            f"a reply must be at most 1 MiB as JSON, got {len(text):,} bytes",
            field="value",
            next_step="reply with a reference to the data",
        )
    return text


def flaw_of(entry: Entry) -> str:
    """Why a signal's value is unusable; empty if it is fine. Either Python cannot read it, or the node would refuse it
    as part of another value, such as an entity's state."""
    if why := entry.fields.get(UNREADABLE):
        return f"cannot be read: {why}"
    value = entry.fields.get("value")
    try:
        text = json_of(value)  # JSON can hold what UTF-8 or a float cannot, such as half an emoji or 1e999
    except InvalidArgumentError as failure:
        return failure.message
    if not isinstance(value, (dict, list)) or text.count(b"[") + text.count(b"{") <= _DEPTH_MAX:
        return ""
    level = [value]
    for _ in range(_DEPTH_MAX):
        parts = (part for one in level for part in (one.values() if isinstance(one, dict) else one))
        level = [part for part in parts if isinstance(part, (dict, list))]
    return f"is nested deeper than {_DEPTH_MAX} levels" if level else ""


def _read_slots(kind: type) -> dict[str, Any]:
    """The descriptors of the fields that instances of a class keep outside their ``__dict__``."""
    members = (item for base in reversed(kind.__mro__) for item in vars(base).items())
    return {name: member for name, member in members if type(member) is MemberDescriptorType}


slots_of: Callable[[Any], dict[str, Any]] = functools.lru_cache(maxsize=_CODECS_MAX)(_read_slots)


def codec_of(function: Callable[..., Any], *, is_strict: bool = False) -> Codec | None:
    """The codec for the return annotation of a step's function; None if its values travel as they are."""
    while isinstance(function, functools.partial):
        function = function.func
    if hasattr(function, "__wrapped__"):
        function = inspect.unwrap(function)
    code = getattr(function, "__code__", None)
    if code is None or is_strict:
        return codec_for(function if isinstance(function, type) else _declared_hint(function), is_strict=is_strict)
    if code in _codecs and not getattr(function, "__closure__", None):
        return _codecs[code]
    if len(_codecs) >= _CODECS_MAX:
        _codecs.clear()
    codec = _codecs[code] = codec_for(_declared_hint(function))
    return codec


def codec_for(hint: Any, *, is_strict: bool = False) -> Codec | None:
    """The codec for a type that the caller names."""
    if hint is None:
        return None
    try:
        return _cached_codec(hint, is_strict)
    except TypeError:  # not hashable
        return Codec.of(hint, "result", is_strict=is_strict)


@functools.lru_cache(maxsize=_CODECS_MAX)
def _cached_codec(hint: Any, is_strict: bool) -> Codec | None:
    return Codec.of(hint, "result", is_strict=is_strict)


def _declared_hint(function: Callable[..., Any]) -> Any:
    try:
        annotation = signature_of(function).return_annotation
    except TypeError, ValueError:  # many built-in functions have no signature
        return None
    if annotation is inspect.Signature.empty:
        return None
    hint = Hints(function).resolve(annotation)
    if hasattr(get_origin(hint), "__await__") and get_args(hint):  # Awaitable[T], Coroutine[Any, Any, T]
        hint = get_args(hint)[-1]
    return hint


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


def result_of(call: Call, outcome: Outcome) -> Any:
    """A call's delivered result. Raises its failure, or CancelReached."""
    entry = call.entry
    assert entry is not None
    if entry.outcome == CANCELED:
        raise CancelReached
    if entry.outcome == WITHDRAWN:
        raise withdrawal(entry)
    return outcome(entry)


def step_outcome(codec: Codec | None, entry: Entry) -> Any:
    """A step's value. Raises StepFailed."""
    if entry.outcome == FAILED:
        failure = StepFailed(entry.fields.get("message", ""), str(entry.key), entry.fields.get("error"))
        raise standing_for(entry, failure)
    return rebuilt(entry, codec)


plain_outcome = functools.partial(step_outcome, None)


def send_outcome(gives_id: bool, entry: Entry) -> Id | None:
    """The result of a handle's ``id()`` or ``signal()``. Raises StepFailed."""
    child = step_outcome(None, entry)
    return Id(child) if gives_id else None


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
    if not child and (remedy := cache_remedy(told)):
        told += f"; {remedy}"
    raise standing_for(entry, (TaskCanceledError if state == "canceled" else TaskFailedError)(told, task))


def signal_reader(result_type: Any, default: Any, note_misfit: Callable[[Key], None]) -> Outcome:
    """Makes the function that decodes a signal as ``result_type``, or gives ``default`` after its timeout."""
    if result_type is UNCHECKED:
        return functools.partial(signal_outcome, None, default)
    codec = codec_for(result_type, is_strict=True)
    if codec is not None and codec._unsupported:  # it would refuse every value
        codec = None
    outcome = functools.partial(signal_outcome, codec_for(result_type) if codec is None else None, default)
    return functools.partial(_checked_signal_outcome, outcome, codec, note_misfit)


def signal_outcome(codec: Codec | None, default: Any, entry: Entry) -> Any:
    """A signal's value, or ``default`` if the entry is its timeout."""
    return rebuilt(entry, codec) if entry.key.kind == SIGNAL else default


def required_signal(outcome: Outcome, entry: Entry, *, is_bug: bool) -> Any:
    """A signal's value. Raises SignalTimeoutError if the entry is its timeout."""
    if entry.key.kind == SIGNAL:
        return outcome(entry)
    advice = "catch this error, or pass default="
    failure = SignalTimeoutError(f"no signal {entry.key.name!r} came in time", next_step=advice)
    raise failure if is_bug else standing_for(entry, failure)


def _checked_signal_outcome(
    outcome: Callable[[Entry], Any], strict: Codec | None, note_misfit: Callable[[Key], None], entry: Entry
) -> Any:
    """A signal's value. Raises InvalidArgumentError if it is unreadable, or does not fit the ``strict`` codec."""
    if why := entry.fields.get(UNREADABLE):
        failure = InvalidArgumentError(f"{described(entry.key)} cannot be read: {why}")
    elif strict is None or entry.key.kind != SIGNAL:
        return outcome(entry)
    else:
        try:
            return strict.decode_result(outcome(entry))
        except InvalidArgumentError as cause:
            failure = InvalidArgumentError(f"{described(entry.key)} does not fit its result_type: {cause.message}")
            failure._reword(field=cause.field)
    note_misfit(entry.key)
    raise as_misfit(entry.key, failure)


def as_misfit[Failure: BaseException](signal: Key, failure: Failure) -> Failure:
    """Marks ``failure`` as caused by the value of this signal."""
    vars(failure)["_signal"] = signal
    return failure


def misfit_signal(failure: BaseException) -> Key | None:
    """The signal whose value has caused ``failure``, if any."""
    return next(filter(None, (vars(one).get("_signal") for one in _parts(failure, False, set()))), None)


def withdrawal(entry: Entry) -> TaskCanceledError:
    """The exception for an entry that the function has canceled."""
    task = {"id": Id(entry.fields.get("child_task_id", "")), "status": {"state": "canceled"}}
    failure = TaskCanceledError(f"the function has canceled {described(entry.key)}", Task.of(task))
    vars(failure)["_is_withdrawal"] = True
    return standing_for(entry, failure)


def is_withdrawal(failure: BaseException) -> bool:
    """Whether :func:`withdrawal` has made this exception."""
    return "_is_withdrawal" in vars(failure)


def approval_outcome(entry: Entry) -> Approval:
    """The answer to an approval."""
    if entry.outcome != COMPLETED:
        return Approval(approved=False, timed_out=True, message=entry.fields.get("message", ""))
    answer = entry.fields["value"]
    texts: dict[str, Any] = {name: answer.get(name) or "" for name in ("message", "by", "at")}
    return Approval(approved=bool(answer.get("approved")), data=answer.get("data"), **texts)


def failed_number(failure: BaseException) -> int:
    """The number of the first failed entry that ``failure`` stands for, or 0."""
    numbers = (vars(one).get("_entry_number") for one in _parts(failure, False, set()))
    return min(filter(None, numbers), default=0)


def nearest_failed_number(failure: BaseException) -> int:
    """Like :func:`failed_number`, but looks at causes only if ``failure`` itself stands for no entry. It leaves out the
    failures that the function was handling when an entry failed."""
    numbers = (vars(one).get("_entry_number") for one in _parts(failure, True, set(), ends_at_entries=True))
    return failed_number(failure) or min(filter(None, numbers), default=0)


def note_earliest(failures: Sequence[BaseException]) -> None:
    """Gives the first failure the lowest entry number of them all, so that a retry of the task repeats them all."""
    numbers = [failed_number(failure) for failure in failures]
    vars(failures[0])["_entry_number"] = min(filter(None, numbers), default=0)


def members_of(failure: BaseException) -> Sequence[BaseException]:
    """The exceptions in an exception group; none for any other exception."""
    return failure.exceptions if isinstance(failure, BaseExceptionGroup) else ()


def _parts(
    failure: BaseException, with_causes: bool, seen: set[int], *, ends_at_entries: bool = False
) -> Iterator[BaseException]:
    if id(failure) in seen:
        return
    seen.add(id(failure))
    yield failure
    if ends_at_entries and vars(failure).get("_entry_number"):
        return
    for part in (*members_of(failure), *((failure.__cause__, failure.__context__) if with_causes else ())):
        if isinstance(part, BaseException):
            yield from _parts(part, with_causes, seen, ends_at_entries=ends_at_entries)


def standing_for[Failure: BaseException](entry: Entry, failure: Failure) -> Failure:
    """Marks ``failure`` as the outcome of ``entry``."""
    vars(failure)["_entry_number"] = entry.number
    return failure
