"""Records the results of model calls and tool calls in the form in which the agent and the model get them."""

import dataclasses
import functools
from typing import Any

from pydantic import TypeAdapter
from pydantic_ai import BinaryContent
from pydantic_ai.durable_exec import CallToolResult, DurabilityCodec
from pydantic_ai.messages import CAPABILITY_EVENT_TYPES, CAPABILITY_PART_TYPES, CUSTOM_EVENT_TYPES

_FILE_KEYS = set(TypeAdapter(BinaryContent).dump_python(BinaryContent(b"", media_type="text/plain"), by_alias=True))
_MASKED_KIND = "hive: binary, but not a file"


class ResultCodec(DurabilityCodec):
    """Like ``JSON_CODEC``, but the fields in a tool's result go by their aliases, and its dicts do not become files."""

    def dump(self, tp: Any, value: Any) -> Any:
        adapter = _adapter_of(tp, _event_classes())
        if tp is CallToolResult:
            return adapter.dump_python(value, mode="json", by_alias=True)
        return _with_whole_characters(adapter.dump_python(value, mode="json"))

    def load(self, tp: Any, payload: Any) -> Any:
        adapter = _adapter_of(tp, _event_classes())
        if tp is not CallToolResult or (masked := _masked(payload)) == payload:
            return adapter.validate_python(payload)
        result = adapter.validate_python(masked)
        _unmask(result)
        return result


def _event_classes() -> tuple[type, ...]:
    return (*CUSTOM_EVENT_TYPES.values(), *CAPABILITY_EVENT_TYPES.values(), *CAPABILITY_PART_TYPES.values())


@functools.lru_cache(maxsize=256)
def _adapter_of(tp: Any, _known_classes: tuple[type, ...]) -> Any:
    """An adapter knows only the event classes that were defined before it, so each new class needs a new adapter."""
    return TypeAdapter(tp, config={"ser_json_bytes": "base64"} if tp is CallToolResult else None)


def _with_whole_characters(data: Any) -> Any:
    """Joins the surrogate pairs that a model has sent in two deltas. UTF-8 cannot hold their halves."""
    if isinstance(data, str) and not data.isascii():
        return data.encode("utf-16", "surrogatepass").decode("utf-16", "surrogatepass")
    if isinstance(data, dict):
        return {key: _with_whole_characters(item) for key, item in data.items()}
    return [_with_whole_characters(item) for item in data] if isinstance(data, list) else data


def _masked(data: Any) -> Any:
    """Pydantic AI would load any dict of the kind "binary" as a file. A real file has exactly the keys of one."""
    if not isinstance(data, dict):
        return [_masked(item) for item in data] if isinstance(data, list) else data
    if data.get("kind") == "binary" and data.keys() == _FILE_KEYS:
        return data
    return {key: _MASKED_KIND if (key, item) == ("kind", "binary") else _masked(item) for key, item in data.items()}


def _unmask(value: Any) -> None:
    if isinstance(value, dict):
        if value.get("kind") == _MASKED_KIND:
            value["kind"] = "binary"
        value = list(value.values())
    elif dataclasses.is_dataclass(value):
        value = [getattr(value, field.name, None) for field in dataclasses.fields(value)]
    for member in value if isinstance(value, (list, tuple)) else ():
        _unmask(member)
