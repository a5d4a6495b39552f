"""Finds a field that was renamed after a step's result was recorded, so that a default would replace its value.

The sign is an object of which the type ignores one field and lacks another. Unchanged code can have that too, as when
a step returns a service's JSON for a narrower type. Such a result is recorded with a message, and is never checked.
"""

from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from ...messages.entries import Entry
from ...values.class_fields import given_fields, is_root_model, names_by_key
from ...values.codec import Codec
from ..drivers.replayer import Replayer
from ..machine.findings import RESULT, described
from .values import step_outcome


class _Loss(NamedTuple):
    """The fields of one recorded object that its class ignores, and those that get their defaults."""

    kind: type
    ignored: list[str]
    defaulted: list[str]


def remark_on(data: Any, codec: Codec) -> Mapping[str, str]:
    """The fields to add to the record of a step whose result has the JSON form ``data``: a message if its type already
    ignores some of that, so that replays do not take it for a renamed field."""
    try:
        loss = next(_losses(data, codec._from_plain(codec._to_plain(data))), None)
    except Exception:  # the function learns of this when it gets the result
        return {}
    return {} if loss is None else {"message": f"{loss.kind.__name__} ignores some fields of this result"}


def checked_outcome(replayer: Replayer, codec: Codec, entry: Entry) -> Any:
    """A recorded step's value. Raises StepFailed, or unwinds the function if a renamed field is a bug."""
    value = step_outcome(codec, entry)
    losses = () if entry.fields.get("message") else _losses(entry.fields.get("value"), value)
    if (loss := next((one for one in losses if one.defaulted), None)) is not None:
        message = (
            f"the code has changed: the result of {described(entry.key)} has {', '.join(loss.ignored):.200}, which"
            f" {loss.kind.__name__} ignores, while {', '.join(loss.defaulted):.200} would get a default; keep the old"
            ' field until these runs have ended, or use on_change="fail" to accept the default'
        )
        replayer.note(RESULT, message)
        replayer.raise_if_over()
    return value


def _losses(data: Any, value: Any) -> Iterator[_Loss]:
    """Finds the objects in ``data`` that have fields which ``value``, rebuilt from it, ignores."""
    if data is value or not isinstance(data, (dict, list, tuple)):
        return
    kind: Any = type(value)
    if is_root_model(kind):
        yield from _losses(data, value.root)
    elif isinstance(data, dict) and (keys := names_by_key(kind)):
        yield from _losses_of_instance(data, value, keys)
    elif isinstance(data, dict) and isinstance(value, Mapping):
        for key, part in zip(data, value.values(), strict=False):  # keys that are not strings keep their order
            yield from _losses(data[key], value.get(key, part))
    elif isinstance(value, (list, tuple)) or (isinstance(value, (set, frozenset)) and len({*map(type, value)}) == 1):
        for item, part in zip(data, value, strict=False):
            yield from _losses(item, part)


def _losses_of_instance(data: dict[str, Any], value: Any, keys: Mapping[str, str]) -> Iterator[_Loss]:
    read = given_fields(value, data)
    if len(data) > len(read) and (ignored := [key for key in data if key not in keys]):
        yield _Loss(type(value), ignored, [name for name in keys.values() if name not in read])
    for key, name in keys.items():
        yield from _losses(data.get(key), getattr(value, name, None))
