"""Notices when a tool changes the ``deps``. A replay does not run the tool, so it would lose the change."""

import dataclasses
import itertools
from collections import Counter, deque
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from pydantic import BaseModel

from ..context import TaskError, current_context
from ..durable.extension import DEPTH_MAX, VALUES_MAX, fingerprint
from .inputs import OPAQUE, DepsKey

_Path = tuple[Any, ...]
_Values = dict[_Path, bytes]


@contextmanager
def unchanged_deps(tool: str, deps: Any, key: DepsKey | None) -> Iterator[None]:
    """Surrounds a tool's call. A change of plain data fails its step, and one that may concern a client is logged."""

    def read_data() -> _Values:
        return _values_of(deps if key is None else key(deps), with_clients=False)

    data, everything = read_data(), _values_of(deps, with_clients=True)

    def check() -> None:
        if place := _difference(data, read_data(), "deps" if key is None else "deps_key(deps)"):
            raise TaskError(
                f"{place} was changed while the tool {tool} ran, and a replay would lose that change; return the data"
                " from the tool, or make it an async tool with durable=False and sequential=True; if the change may be"
                " lost, leave it out with HiveDurability(deps_key=...)",
                is_retryable=False,
            )
        if place := _difference(everything, _values_of(deps, with_clients=True), "deps"):
            message = f"hive: {place} was changed while the tool {tool} ran; a replay will not repeat that change"
            current_context().log(message, "stderr")

    try:
        yield
    except Exception:
        check()
        raise
    check()


def _difference(before: _Values, after: _Values, root: str) -> str:
    """The first place that differs, or an empty string. Where an opaque object comes or goes, nothing counts."""
    if before == after:
        return ""
    opaque = {path for values in (before, after) for path, value in values.items() if value == OPAQUE}
    for path in {**after, **before}:
        if before.get(path) != after.get(path) and not any(path[:end] in opaque for end in range(len(path) + 1)):
            return root + "".join(f"{part}" if isinstance(part, str) else f"[{part[0]!r:.50}]" for part in path)
    return ""


def _values_of(deps: Any, *, with_clients: bool) -> _Values:
    with suppress(RuntimeError):  # another thread is changing a container
        return dict(itertools.islice(_walk(deps, (), set(), with_clients), VALUES_MAX))
    return {(): OPAQUE}


def _walk(value: Any, path: _Path, ancestors: set[int], with_clients: bool) -> Iterator[tuple[_Path, bytes]]:
    """Each path has ".name" for a field, and a tuple of the key or index for an item."""
    kind = type(value)
    members: list[tuple[Any, Any]]
    if id(value) in ancestors or len(path) > DEPTH_MAX or (not with_clients and _is_client(value, path)):
        yield path, OPAQUE
        return
    if issubclass(kind, dict):
        members = [((name,), item) for name, item in dict.items(value)]
    elif issubclass(kind, (list, tuple, deque)):
        members = [((index,), item) for index, item in enumerate(value)]
    elif issubclass(kind, (set, frozenset)):
        members = [((item,), item) for item in value]
    elif _is_record(kind) or (with_clients and not path and fingerprint([value], {}) == OPAQUE):
        members = [(f".{name}", item) for name, item in _fields_of(value).items() if name[:1] != "_"]
    else:
        yield path, fingerprint([value], {})
        return
    yield path, b""
    ancestors = ancestors | {id(value)}
    for part, member in members:
        yield from _walk(member, (*path, part), ancestors, with_clients)


def _is_record(kind: type) -> bool:
    """A row of SQLAlchemy is none, because it loads its fields when they are read."""
    return (dataclasses.is_dataclass(kind) or issubclass(kind, BaseModel)) and not hasattr(kind, "_sa_class_manager")


def _is_client(value: Any, path: _Path) -> bool:
    """Counters, the library's own objects, and records inside the deps that hold an object of an ordinary class."""
    kind = type(value)
    if issubclass(kind, Counter) or (kind.__module__.startswith("pydantic_ai.") and _is_record(kind)):
        return True
    return bool(path) and _is_record(kind) and any(map(_is_opaque, _fields_of(value).values()))


def _is_opaque(value: Any) -> bool:
    is_data = issubclass(type(value), (dict, list, tuple, str, int)) or _is_record(type(value))
    return not is_data and fingerprint([value], {}) == OPAQUE


def _fields_of(value: Any) -> dict[str, Any]:
    if dataclasses.is_dataclass(type(value)):
        return {field.name: getattr(value, field.name, None) for field in dataclasses.fields(value)}
    return dict(value) if issubclass(type(value), BaseModel) else dict(getattr(value, "__dict__", {}))
