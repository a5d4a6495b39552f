"""Finds what decoding has filled into a value, such as a field's default, and puts earlier fillings in its place."""

from __future__ import annotations

import copy
import dataclasses
import itertools
import json
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any, Callable

from ..errors import InvalidArgumentError
from .class_fields import objects_in
from .set_order import with_sorted_sets
from .time_zones import check_zones

REPLAY_ADVICE = "use a type that accepts it; validators run in every replay, so compare with the clock only in a step"

Path = tuple[Any, ...]
Remember = Callable[[Mapping[str, Any]], Mapping[str, Any]]
"""Stores the fields that are new to it, and returns all that it has."""


def written(value: Any) -> Any:
    """The JSON form of any value, or None if it has none."""
    try:
        from .conversion import to_plain

        return to_plain(value, "")
    except Exception:  # a serializer can raise anything
        return None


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
    """``rebuild(data)``, with the defaults that it had the first time. Calls ``remember`` only if there are any.

    Raises InvalidArgumentError if the type does not take them back."""
    first = value = completed(rebuild(data))
    restored: dict[Path, Any] = {}
    while (output := written(value)) != data:
        output = with_sorted_sets(output, value)
        for path, wanted in restored.items():
            _check_restored(output, path, wanted)
        if not (filled := dict(_filled(data, output, ()))):
            break
        known = remember({})
        earlier = {path: known.get(_pointer(path), part) for path, part in filled.items()}
        changed = {path: part for path, part in earlier.items() if part != filled[path] and path not in restored}
        if not changed:
            remember({_pointer(path): part for path, part in filled.items()})
            break
        changed.update(item for item in earlier.items() if isinstance(item[0][-1], int))  # a list can have no gaps
        restored.update(changed)
        data = _with_parts(data, changed)
        value = completed(rebuild(data))  # a restored object may lack newer fields in turn
    if restored:
        check_zones(first, "default", lambda _: value)
    return value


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
        return is_same_set or (len(output) >= len(wanted) and all(map(_agrees, output, wanted)))
    return bool(output == wanted)


def _pointer(path: Path) -> str:
    """A JSON pointer (RFC 6901)."""
    return "".join("/" + str(step).replace("~", "~0").replace("/", "~1") for step in path)
