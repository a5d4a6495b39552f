"""Finds what decoding has filled into a value, such as a field's default, and puts earlier fillings in its place."""

import copy
import dataclasses
import functools
import itertools
import json
from collections.abc import Callable, Iterator, Mapping, Set
from contextlib import suppress
from typing import Any

from ..errors import InvalidArgumentError
from .class_fields import _SCALARS, defaults_of, fields_of, is_root_model, members_by_key, names_by_key, objects_in
from .codec import Codec
from .comparison import differences, parts_of
from .set_order import with_sorted_sets
from .time_zones import check_zones, with_zones, without_zones
from .value_types import is_model, is_struct
lazy from .conversion import to_plain

REPLAY_ADVICE = "use a type that accepts it; validators run in every replay, so compare with the clock only in a step"

Path = tuple[Any, ...]
Remember = Callable[[Mapping[str, Any]], Mapping[str, Any]]
"""Stores the fields that are new to it, and returns all that it has."""


def survives_json(value: Any, codec: Codec | None) -> bool:
    """Whether the value can be rebuilt from its JSON form."""
    try:
        if codec is None:
            return repr(json.loads(json.dumps(value))) == repr(value)  # an enum's member can equal its plain value
        return bool(codec.received(value) == value)
    except Exception:  # a validator can raise anything
        return False


def completed(value: Any) -> Any:
    """Gives decoded dataclasses their defaults as own attributes. msgspec leaves those to the class, and would not
    write them."""
    for kind, group in objects_in(value):
        if not (dataclasses.is_dataclass(kind) and hasattr(group[0], "__dict__")):
            continue
        inherited = [one for one in dataclasses.fields(kind) if getattr(kind, one.name, None) is one.default]
        for instance, field in itertools.product(group, inherited):
            vars(instance).setdefault(field.name, field.default)
    return value


def with_first_defaults(data: Any, rebuild: Callable[[Any], Any], remember: Remember) -> Any:
    """``rebuild(data)``, with the defaults that it had the first time. Calls ``remember`` only if there are any. A
    field's constant default counts only if an old run has recorded it.

    Raises InvalidArgumentError if the type does not take them back, or if one cannot be recorded."""
    value = _restored(data, rebuild, remember)
    if any(_has_unwritten_parts(kind) for kind, _ in objects_in(value)):
        replayed = _restored(data, rebuild, remember)
        if found := differences(value, replayed, Any, _written):
            raise InvalidArgumentError(
                "gets another default each time, which cannot be recorded because it is private, excluded or secret",
                field=found[0].path(with_keys=False).lstrip("."),
                next_step="make it an ordinary field, or generate the value in a step",
            )
    return value


@functools.lru_cache(maxsize=1024)
def _has_unwritten_parts(kind: Any) -> bool:
    return hasattr(kind, "get_secret_value") or any(field.is_private for field in (fields_of(kind) or {}).values())


def _restored(data: Any, rebuild: Callable[[Any], Any], remember: Remember) -> Any:
    value = rebuild(data)
    if _SCALARS.issuperset(map(type, value.values() if type(value) is dict else (value,))) and value == data:
        return value
    first = completed(value)
    restored: dict[Path, Any] = {}
    while (output := _written(value)) != data:
        output = with_sorted_sets(with_zones(output, value), value)
        for path, wanted in restored.items():
            _check_restored(output, path, wanted)
        if not (filled := dict(_filled(data, output, ()))):
            break
        known = remember({})
        earlier = {path: known.get(_pointer(path), part) for path, part in filled.items()}
        changed = {path: part for path, part in earlier.items() if path not in restored and _differ(part, filled[path])}
        if not changed:
            constants = set(_constants(data, output, value, ()))
            remember({_pointer(path): part for path, part in filled.items() if path not in constants})
            break
        changed.update(item for item in earlier.items() if isinstance(item[0][-1], int))  # a list can have no gaps
        restored.update(changed)
        data = _with_parts(data, changed)
        value = completed(rebuild(data))  # a restored object may lack newer fields in turn
    if restored:
        check_zones(first, "default", lambda _: value)
        _repair_models(first, value, is_default=False)
    return value


def _written(value: Any) -> Any:
    """The JSON form of any value with all its defaults, or None if it has none."""
    try:
        output = to_plain(value, "")
    except Exception:  # a serializer can raise anything
        return None
    if any(is_struct(kind) and group[0].__struct_config__.omit_defaults for kind, group in objects_in(value)):
        _add_omitted(output, value)
    return output


def _add_omitted(output: Any, value: Any) -> None:
    """Adds the defaults that the structs in ``value`` have left out of its JSON form."""
    if isinstance(value, (list, tuple, Mapping)) and isinstance(output, (list, tuple, dict)):
        for (_, plain), (_, part) in zip(parts_of(output), parts_of(value), strict=False):
            _add_omitted(plain, part)
    elif isinstance(output, dict):
        for key, name in names_by_key(value.__class__).items():
            part = getattr(value, name, None)
            if key in output:
                _add_omitted(output[key], part)
            elif is_struct(type(value)) and ((plain := _written(part)) is not None or part is None):
                output[key] = plain


def _repair_models(first: Any, value: Any, *, is_default: bool) -> None:
    """``value`` is ``first`` with earlier defaults, which have come through JSON. Its models would count those as set,
    and would have masks in the place of secrets."""
    kind: Any = type(first)
    if first is value or type(first) is not type(value):
        return
    if not is_model(kind) or is_root_model(kind):
        if isinstance(first, Mapping):
            pairs = [(part, value.get(key)) for key, part in first.items()]
        else:
            pairs = [(one, other) for (_, one), (_, other) in zip(parts_of(first), parts_of(value), strict=False)]
        for one, other in pairs:
            _repair_models(one, other, is_default=is_default)
        return
    _set_fields(value).intersection_update(_set_fields(first))
    wanted, output = (_written(first), _written(value)) if is_default else ({}, {})
    for key, name in names_by_key(kind).items():
        if isinstance(wanted, dict) and key in wanted and wanted[key] == output.get(key):
            vars(value)[name] = getattr(first, name)
        is_filled = is_default or name not in _set_fields(first)
        _repair_models(getattr(first, name), getattr(value, name), is_default=is_filled)


def _set_fields(model: Any) -> Any:
    return model.model_fields_set if hasattr(model, "model_dump") else model.__fields_set__


def _filled(data: Any, output: Any, path: Path) -> Iterator[tuple[Path, Any]]:
    """The parts of ``output`` that ``data`` lacks, or has as null."""
    if isinstance(data, list) and isinstance(output, (list, tuple)):  # a named tuple has defaults too
        data, output = dict(enumerate(data)), dict(enumerate(output))
    if not (isinstance(data, dict) and isinstance(output, dict)):
        return
    for key, part in output.items():
        if key in data and data[key] == part:
            continue
        if data.get(key) is not None:
            yield from _filled(data[key], part, (*path, key))
            continue
        with suppress(TypeError, ValueError):  # JSON has no infinity
            yield (*path, key), json.loads(json.dumps(part, allow_nan=False))


def _constants(data: Any, output: Any, value: Any, path: Path) -> Iterator[Path]:
    """The fields of ``value`` that ``data`` lacks, and that have the constant default of their class."""
    if data == output or not isinstance(data, (dict, list)) or isinstance(value, Set):  # a set's output is sorted
        return
    given = data if isinstance(data, dict) else dict(enumerate(data))
    defaults = _constant_defaults(value.__class__)
    for key, part in members_by_key(output, value).items():
        with suppress(LookupError, TypeError, ValueError):  # it is not written, has no default, or cannot be compared
            if given.get(key) is not None:
                yield from _constants(given[key], output[key], part, (*path, key))
            elif part == defaults[key]:
                yield (*path, key)


@functools.lru_cache(maxsize=1024)
def _constant_defaults(kind: Any) -> dict[Any, Any]:
    """A class's defaults by their keys in JSON. That of a factory is a marker, which equals no value."""
    if issubclass(kind, tuple):
        return {kind._fields.index(name): one for name, one in getattr(kind, "_field_defaults", {}).items()}
    defaults = defaults_of(kind) or {}
    return {key: defaults[name] for key, name in names_by_key(kind).items()}


def _differ(recorded: Any, current: Any) -> bool:
    """The names of time zones do not count, because old runs have not recorded them."""
    return bool(recorded != current and without_zones(recorded) != without_zones(current))


def _with_parts(data: Any, parts: Mapping[Path, Any]) -> Any:
    data = copy.deepcopy(data)
    for (*steps, key), part in parts.items():
        parent = data
        for step in steps:
            parent = parent[step]
        if isinstance(parent, list):
            parent += [None] * (key + 1 - len(parent))
        parent[key] = copy.deepcopy(part)
    return data


def _check_restored(output: Any, path: Path, wanted: Any) -> None:
    with suppress(LookupError, TypeError):
        for step in path:
            output = output[step]
        if _agrees(output, wanted):
            return
    raise InvalidArgumentError(
        "got a default earlier in this run, but its type now changes that value",
        field=".".join(map(str, path)),
        next_step="validators and __post_init__ run in every replay, so they must keep a finished value as it is",
    )


def _agrees(output: Any, wanted: Any) -> bool:
    """Fields that were added or removed since do not count."""
    if isinstance(output, dict) and isinstance(wanted, dict):
        return all(_agrees(output[key], wanted[key]) for key in output.keys() & wanted.keys())
    if isinstance(output, (list, tuple)) and isinstance(wanted, list):
        is_same_set = sorted(map(repr, output)) == sorted(map(repr, wanted))
        return is_same_set or (len(output) >= len(wanted) and all(map(_agrees, output, wanted, strict=False)))
    return output == str(wanted) or not _differ(wanted, output)  # the default of a Decimal can be a plain number


def _pointer(path: Path) -> str:
    """A JSON pointer (RFC 6901)."""
    return "".join("/" + str(step).replace("~", "~0").replace("/", "~1") for step in path)
