"""Records the generated defaults in a structured output, such as ids, which each replay would generate anew."""

import dataclasses
from collections.abc import Iterator
from datetime import date, datetime, time
from decimal import Decimal
from typing import Any
from uuid import UUID

from pydantic import BaseModel, TypeAdapter
from pydantic.fields import FieldInfo
from pydantic_ai import RunContext

from ..context import current_context
from .identity import entry_name, position_of

_ADAPTERS: dict[type, TypeAdapter[Any]] = {
    kind: TypeAdapter(kind, config={"ser_json_inf_nan": "constants"})
    for kind in (str, int, float, Decimal, UUID, datetime, date, time)
}


async def keep_defaults(agent: str, run: RunContext[Any], output: Any) -> None:
    """Gives those fields the values of the first execution, in place. An output without any needs no step."""
    fields = {path: (owner, name) for path, owner, name in _generated_fields(output, "", set())}
    if not fields:
        return
    texts = {path: _json_of(getattr(owner, name)) for path, (owner, name) in fields.items()}

    async def record(_identity: object) -> Any:
        return texts

    recorded = await current_context().step(entry_name(f"{agent}__output_defaults"), record, position_of(run))
    for path, (owner, name) in fields.items():
        if recorded.get(path, texts[path]) != texts[path]:
            object.__setattr__(owner, name, _like(getattr(owner, name), recorded[path]))  # the owner may be frozen


def _json_of(value: Any) -> str:
    data: bytes = _ADAPTERS[type(value)].dump_json(value)
    return data.decode()


def _like(fresh: Any, text: str) -> Any:
    """The recorded value. JSON has only the offset of a time zone, so the zone comes from the fresh value."""
    value = _ADAPTERS[type(fresh)].validate_json(text)
    return value.astimezone(fresh.tzinfo) if isinstance(fresh, datetime) and fresh.tzinfo else value


def _generated_fields(value: Any, path: str, seen: set[int]) -> Iterator[tuple[str, Any, str]]:
    """The path, owner and name of each scalar field that a ``default_factory`` may have filled."""
    if id(value) in seen:
        return
    generated: set[str] = set()
    if isinstance(value, BaseModel):
        members = dict(value)
        generated = {name for name, one in type(value).model_fields.items() if one.default_factory}
        generated -= value.model_fields_set
    elif dataclasses.is_dataclass(value) and not isinstance(value, type):
        members = {one.name: getattr(value, one.name, None) for one in dataclasses.fields(value)}
        generated = {one.name for one in dataclasses.fields(value) if _has_factory(one)}
    elif isinstance(value, (dict, list, tuple)):
        members = value if isinstance(value, dict) else dict(enumerate(value))
    else:
        return
    for name, member in members.items():
        if name in generated and type(member) in _ADAPTERS:
            yield f"{path}/{name!a}", value, name
        else:
            yield from _generated_fields(member, f"{path}/{name!a}", seen | {id(value)})


def _has_factory(field: dataclasses.Field[Any]) -> bool:
    if isinstance(field.default, FieldInfo):
        return field.default.default_factory is not None
    return field.default_factory is not dataclasses.MISSING
