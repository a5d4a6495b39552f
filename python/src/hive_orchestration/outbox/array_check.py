"""Checks an array's items as a node would. Only Python's outbox takes arrays.

A node alone evaluates a template in ``name_by``, and counts the work of combining large lists.
"""

import itertools
import json
import math
import re
from collections.abc import Iterator, Mapping
from typing import Any

from ..errors import InvalidArgumentError
from .condition_check import is_deeper

_ITEMS_MAX = 1_000_000
_NAMED_ITEMS_MAX = 100_000
_AXES_MAX = 16
_LEVELS_MAX = {"items": 200, "include": 64, "exclude": 64, "axes": 63}
_ITEM_NAME = re.compile(rb"(?!\.)[^\x00-\x1f\x7f/\\]{1,128}")


def check_array(spec: Mapping[str, Any]) -> None:
    """Raises InvalidArgumentError. The fields must have their types."""
    array = spec["fan_out"]
    if spec.get("timeouts", {}).get("queue_ms"):
        raise InvalidArgumentError("does not apply to an array", field="timeouts.queue_ms")
    axes = {axis["name"]: axis["values"] for axis in array.get("axes", ())}
    _require(len(axes) <= _AXES_MAX and all(axes), "axes", f"must be at most {_AXES_MAX} lists, each with a name")
    if "range_first" in array:
        _require(
            "include" not in array and "exclude" not in array, "items", "cannot be a range with include or exclude"
        )
        _require(array["range_first"] >= -(2**63) and array["range_last"] < 2**63, "items", "must fit in 64 bits")
        count = array["range_last"] - array["range_first"] + 1
        items: Iterator[Any] = iter(range(array["range_first"], array["range_last"] + 1))
    else:
        lists = {name: array.get(name, []) for name in ("items", "include", "exclude")}
        for name, values in (*lists.items(), *(("axes", one) for one in axes.values())):
            _require(isinstance(values, list), name, "must be a list outside a plan")
            _require(not is_deeper(values, _LEVELS_MAX[name]), name, f"must be at most {_LEVELS_MAX[name]} levels deep")
        _require(bool(axes or "items" in array), "items", "must not be empty")
        _require(bool(axes or not lists["exclude"]), "exclude", "applies only to a dict of lists")
        count = (math.prod(map(len, axes.values())) if axes else len(lists["items"])) + len(lists["include"])
        items = itertools.chain(_combinations(axes, lists["exclude"]) if axes else lists["items"], lists["include"])
    _require(count <= _ITEMS_MAX, "items", f"must be at most {_ITEMS_MAX} entries")
    name_by = array.get("name_by", "")
    first = list(itertools.islice(items, _NAMED_ITEMS_MAX + 1 if name_by else 1))
    _require(bool(first), "items", "must have at least one item")
    _require(len(first) <= _NAMED_ITEMS_MAX, "name_by", f"applies to at most {_NAMED_ITEMS_MAX} items")
    if name_by and "${{" not in name_by:
        _check_names(first, name_by)


def _combinations(axes: Mapping[str, list[Any]], excluded: list[Any]) -> Iterator[dict[str, Any]]:
    def is_excluded(item: Mapping[str, Any], pairs: Any) -> bool:
        return isinstance(pairs, dict) and all(
            name in item and item[name] == value and isinstance(item[name], bool) == isinstance(value, bool)
            for name, value in pairs.items()
        )

    items = (dict(zip(axes, values, strict=False)) for values in itertools.product(*axes.values()))
    return (item for item in items if not any(is_excluded(item, pairs) for pairs in excluded))


def _check_names(items: list[Any], name_by: str) -> None:
    names: set[str] = set()
    for index, item in enumerate(items):
        value = item.get(name_by) if isinstance(item, dict) else None
        name = value if isinstance(value, str) else json.dumps(value)
        is_valid = isinstance(value, (str, int, float)) and _ITEM_NAME.fullmatch(name.encode())
        problem = f"must give each item a name of its own that fits a folder, but item {index} gets {name:.200}"
        _require(bool(is_valid) and name not in names, "name_by", problem)
        names.add(name)


def _require(holds: bool, field: str, problem: str) -> None:
    if not holds:
        raise InvalidArgumentError(problem, field=f"fan_out.{field}")
