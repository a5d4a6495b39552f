"""Checks a task's fields as a node with default limits would. For the outbox and eager mode, which have no node."""

import json
import math
import re
from collections.abc import Mapping
from typing import Any

from ..errors import InvalidArgumentError
from ..messages.exchange import encode
from .array_check import check_array
from .condition_check import check_conditions
from .spec_rules import SPEC_RULES

Rule = Mapping[str, Any]

_MAP_KEY: Rule = {"type": "name", "min": 1, "max": 128}
_SIZE_ADVICE = "store the data in your database, and pass its id; a higher limit on the node does not apply here"
_BASE64 = re.compile("[A-Za-z0-9+/_-]*=*")
_CONTROL_CHARACTER = re.compile("[\x00-\x1f\x7f]")


def check_request(request: bytes, *, only_types_and_sizes: bool = False) -> None:
    """Raises InvalidArgumentError, which names the field as a node does."""
    spec = json.loads(request)
    payload, is_json = spec.get("payload"), "json" in str(spec.get("content_type", "json"))
    if not is_json:
        digits = payload.get("base64") if isinstance(payload, dict) else None
        if isinstance(digits, str) and _BASE64.fullmatch(digits):
            payload = spec["payload"] = bytes(len(digits.rstrip("=")) * 3 // 4)  # only its size counts
        elif isinstance(payload, str):
            payload = spec["payload"] = payload.encode()
    _check_message(spec, SPEC_RULES["TaskSpec"], "")
    if only_types_and_sizes:
        return
    if not is_json and not isinstance(payload, (bytes, type(None))):
        raise InvalidArgumentError(
            "must have json in its name, unless the payload is bytes or text", field="content_type"
        )
    check_conditions(spec)
    if "fan_out" in spec:
        check_array(spec)


def _check_message(message: dict[str, Any], rules: Mapping[str, Rule], prefix: str) -> None:
    for name, rule in rules.items():
        if message.get(name) is not None or rule.get("min", 0) > 0:
            _check(message.get(name), rule, prefix + name)
    if unknown := message.keys() - rules.keys():
        raise InvalidArgumentError("is not a field of a task outside a plan", field=prefix + min(unknown))


def _check(value: Any, rule: Rule, field: str) -> None:
    def require(fits: bool, wanted: str) -> None:
        if not fits:
            raise InvalidArgumentError(f"must be {wanted}, got {value!r:.200}", field=field)

    kind = rule["type"]
    if kind == "json":
        size = len(value if isinstance(value, bytes) else encode(value))
        _check_size(size, " bytes", rule, field, _SIZE_ADVICE)
    elif kind == "boolean":
        require(isinstance(value, bool), "True or False")
    elif kind == "integer":
        if rule.get("max", math.inf) >= 2**32 and isinstance(value, str) and re.fullmatch("-?[0-9]{1,20}", value):
            value = int(value)  # a 64-bit field also takes its digits
        require(type(value) in (int, float) and value == int(value), "an integer")
        _check_size(value, "", rule, field)
    elif kind == "choice":
        require(isinstance(value, str) and value.lower() in rule["choices"], f"one of {', '.join(rule['choices'])}")
    elif kind in ("string", "name"):
        require(isinstance(value, str), "a string")
        require(kind == "string" or not _CONTROL_CHARACTER.search(value), "a string without control characters")
        _check_size(len(value.encode()), " bytes", rule, field)
    elif kind in SPEC_RULES:
        require(isinstance(value, dict), "a dict")
        _check_message(value, SPEC_RULES[kind], f"{field}.")
    else:
        container = list if kind == "array" else dict
        require(isinstance(value, container), f"a {container.__name__}")
        _check_entries(value, rule, field)


def _check_entries(entries: list[Any] | dict[str, Any], rule: Rule, field: str) -> None:
    _check_size(len(entries), " entries", rule, field)
    if isinstance(entries, list):
        for index, value in enumerate(entries):
            _check(value, rule["items"], f"{field}[{index}]")
    else:
        for key, value in entries.items():
            _check(key, _MAP_KEY, f"{field}.key")
            _check(value, rule["items"], f"{field}.{key}")


def _check_size(size: float, unit: str, rule: Rule, field: str, next_step: str = "") -> None:
    if size < rule.get("min", -math.inf):
        raise InvalidArgumentError(f"must be at least {rule['min']}{unit}, got {size}", field=field)
    if size > rule.get("max", math.inf):
        raise InvalidArgumentError(f"must be at most {rule['max']}{unit}, got {size}", field=field, next_step=next_step)
