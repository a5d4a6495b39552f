"""Applies the conditions that scripts/dev/api/spec_conditions.py defines and explains."""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from ..errors import InvalidArgumentError
from .spec_conditions import SPEC_CONDITIONS


def check_conditions(spec: Mapping[str, Any]) -> None:
    """Raises InvalidArgumentError. The fields must have their types."""
    for condition in SPEC_CONDITIONS:
        for field, value, owner in _select(spec, condition["path"].split("."), ""):
            if not (value or "default" in condition) or ("if" in condition and not owner.get(condition["if"])):
                continue
            tests = condition.keys() & _TESTS.keys()
            if all(_TESTS[name](value or condition["default"], condition[name], owner) for name in tests):
                raise InvalidArgumentError(f"{condition['problem']}, got {value!r:.200}", field=field)


def is_deeper(value: Any, levels_max: int) -> bool:
    """Whether a JSON value has more levels of lists and dicts."""
    level = [value]
    for _ in range(levels_max + 1):
        if not (containers := [one for one in level if isinstance(one, (list, dict))]):
            return False
        level = [part for one in containers for part in (one.values() if isinstance(one, dict) else one)]
    return True


def _select(owner: Any, path: Sequence[str], prefix: str) -> Iterator[tuple[str, Any, Any]]:
    """Each value at the path, with its field and the message or map that has it."""
    if isinstance(owner, list):
        found = [(f"{prefix[:-1]}[{index}]", value) for index, value in enumerate(owner)]
    elif path[0] == "@key":
        found = [(f"{prefix}key", key) for key in owner]
    else:
        found = [(prefix + name, owner.get(name)) for name in (owner if path[0] == "*" else path[:1])]
    for field, value in found:
        if len(path) == 1:
            yield field, value, owner
        elif value:
            yield from _select(value, path[1:], f"{field}.")


def _overlaps(entries: list[Any], name: str) -> bool:
    folders = sorted(re.sub(r"^(\./)*", "", one[name]).rstrip("/") + "/" for one in entries)
    return any(map(str.startswith, folders[1:], folders, strict=False))


def _is_above(text: str, limit: Mapping[str, Any]) -> bool:
    amounts = re.findall(limit["pattern"], text)
    return any(float(number) * limit["units"][unit] > limit["max"] for number, unit in amounts)


# Each takes the value, the test's argument, and the value's message.
_TESTS: Mapping[str, Callable[[Any, Any, Any], object]] = {
    "pattern": lambda text, pattern, _: re.search(pattern, text.encode().decode("latin-1")),
    "below": lambda number, least, owner: number < (owner.get(least, 0) if isinstance(least, str) else least),
    "repeats": lambda uses, names, _: len({tuple(one.get(name) or "" for name in names) for one in uses}) < len(uses),
    "overlaps": lambda entries, name, _: _overlaps(entries, name),
    "levels": lambda value, most, _: is_deeper(value, most),
    "entries": lambda entries, most, _: len(entries) > most,
    "bytes": lambda entries, most, _: len("".join([*entries, *entries.values()]).encode()) > most,
    "amounts": lambda text, limit, _: _is_above(text, limit),
}
