"""What a task is to be: arguments in Python's terms to a TaskSpec in those of the API."""

from __future__ import annotations

import base64
import itertools
import secrets
from typing import Any, Dict, Iterable, List, Mapping, Optional, Sequence, Union

from .errors import InvalidArgumentError
from .exchange import milliseconds
from .forks import renew_in_children

Spec = Dict[str, Any]

ArrayItems = Union[Iterable[Any], Mapping[str, Any], None]
"""What an array runs for: a list, a ``range``, or a dict of lists, whose combinations are the items."""

Limits = Sequence[Union[str, Mapping[str, Any]]]
"""What a task asks for: ``"name"``, ``"name:key"``, ``"name:key=units"``, or a dict of these three."""


def task_spec(
    task_type: str,
    payload: Any = None,
    *,
    title: str = "",
    priority: int = 0,
    required_capabilities: Sequence[str] = (),
    worker_selector: Optional[Mapping[str, str]] = None,
    labels: Optional[Mapping[str, str]] = None,
    max_attempts: int = 0,
    delay: float = 0.0,
    run_timeout: float = 0.0,
    total_timeout: float = 0.0,
    idempotency_key: str = "",
    queue: str = "",
    limits: Limits = (),
    fair_key: str = "",
    fair_weight: int = 1,
    unique: Union[str, Mapping[str, Any]] = "",
    items: ArrayItems = None,
    max_parallel: int = 0,
    max_failures: Union[int, str, None] = None,
) -> Spec:
    """A TaskSpec. Times are seconds; what is 0 or empty takes the node's default."""
    if not isinstance(task_type, str) or not task_type:
        raise InvalidArgumentError(
            "must be a string that names a handler",
            field="task_type",
            next_step="pass the name of a task function that a worker has registered",
        )
    spec: Spec = {"type": task_type, "idempotency_key": idempotency_key or unique_key()}
    if payload is not None:
        _put_payload(spec, payload)
    if title:
        spec["title"] = title
    if priority:
        spec["priority"] = priority
    if required_capabilities:
        spec["required_capabilities"] = _names(required_capabilities, "required_capabilities")
    if worker_selector:
        spec["worker_selector"] = dict(worker_selector)
    if labels:
        spec["labels"] = dict(labels)
    if max_attempts:
        spec["retry"] = {"max_attempts": max_attempts}
    if delay:
        spec["delay_ms"] = milliseconds(delay, "delay")
    if run_timeout or total_timeout:
        spec["timeouts"] = {
            "run_ms": milliseconds(run_timeout, "run_timeout"),
            "total_ms": milliseconds(total_timeout, "total_timeout"),
        }
    if queue:
        spec["queue"] = queue
    if limits:
        spec["limits"] = limit_uses(limits)
    if fair_key:
        spec["fairness"] = {"key": fair_key, "weight": fair_weight}
    if unique:
        spec["unique"] = {"key": unique} if isinstance(unique, str) else dict(unique)
    if items is not None:
        spec["fan_out"] = _fan_out(items, max_parallel, max_failures)
    elif max_parallel or max_failures is not None:
        raise InvalidArgumentError("only applies to arrays", field="max_parallel", next_step="also pass items")
    return spec


def limit_uses(limits: Limits) -> List[Mapping[str, Any]]:
    """What the API calls ``limits``."""
    return [_limit_use(limit) for limit in _names(limits, "limits")]


def _limit_use(limit: Union[str, Mapping[str, Any]]) -> Mapping[str, Any]:
    if not isinstance(limit, str):
        return limit
    names, equals, units = limit.rpartition("=")
    if equals and not units.isdigit():
        raise InvalidArgumentError(f"{limit!r} must have a number of units after the '='", field="limits")
    name, _, key = (names if equals else limit).partition(":")
    return {"name": name, "key": key, "units": int(units) if equals else 1}


def _fan_out(items: ArrayItems, max_parallel: int, max_failures: Union[int, str, None]) -> Dict[str, Any]:
    if isinstance(items, range):
        if items.step != 1 or not items:
            raise InvalidArgumentError("must be a non-empty range with step 1", field="items")
        fan_out: Dict[str, Any] = {"range_first": items.start, "range_last": items.stop - 1}
    elif isinstance(items, Mapping):
        fan_out = {"axes": [{"name": name, "values": _values(values)} for name, values in items.items()]}
    else:
        fan_out = {"items": _values(items)}
    if max_parallel:
        fan_out["max_parallel"] = max_parallel
    if isinstance(max_failures, str) and max_failures.endswith("%") and max_failures[:-1].isdigit():
        fan_out["max_failures_percent"] = int(max_failures[:-1])
    elif isinstance(max_failures, str):
        raise InvalidArgumentError(
            f"must be a number, or a percentage such as '5%', got {max_failures!r}", field="max_failures"
        )
    elif max_failures is not None:
        fan_out["max_failures"] = max_failures
    return fan_out


def _values(values: Any) -> Any:
    """A text is an expression that gives the list."""
    return values if isinstance(values, str) else list(values)


def _put_payload(spec: Spec, payload: Any) -> None:
    if isinstance(payload, (bytes, bytearray)):
        spec["payload"] = {"base64": base64.b64encode(payload).decode()}
        spec["content_type"] = "application/octet-stream"
    else:
        spec["payload"] = payload


def _names(names: Sequence[Any], field: str) -> Sequence[Any]:
    if isinstance(names, str):
        raise InvalidArgumentError(
            f"must be a list, not the string {names!r}", field=field, next_step=f"write [{names!r}]"
        )
    return list(names)


class _Keys:
    """Idempotency keys: 80 random bits of this process and a count, so that no two are alike."""

    def __init__(self) -> None:
        self.renew()
        renew_in_children(self)

    def renew(self) -> None:
        self._prefix = secrets.token_hex(10) + "-"
        self._count = itertools.count()

    def next(self) -> str:
        return self._prefix + str(next(self._count))


unique_key = _Keys().next
"""A new idempotency key. With one a call can be repeated when its answer was lost, and still be done once."""
