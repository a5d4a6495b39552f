"""What a task is to be: arguments in Python's terms to a TaskSpec in those of the API."""

from __future__ import annotations

import base64
import itertools
import secrets
from datetime import datetime
from typing import Any, Callable, Dict, Iterable, List, Mapping, Optional, Sequence, Union

from ..base.forks import renew_in_children
from ..base.framework import is_lazy_text
from ..errors import InvalidArgumentError
from ..resources import request_fields
from ..values.references import Referable, file_refs_in, input_files, output_specs
from ..values.step_refs import StepRef, StepResult, source_names
from .durations import Duration
from .exchange import milliseconds, with_milliseconds
from .platform_fields import FIRST_PHASE, annotations_of

Spec = Dict[str, Any]

ArrayItems = Union[Iterable[Any], Mapping[str, Any], None]
"""What an array runs for: a list, a ``range``, or a dict of lists, whose combinations are the items."""

Limits = Sequence[Union[str, Mapping[str, Any]]]
"""What a task asks for: ``"name"``, ``"name:key"``, ``"name:key=units"``, or a dict of these three."""

Retention = Union[Duration, Mapping[str, Duration]]
"""How long a finished task is kept: one duration, or a dict with any of ``completed``, ``failed`` and ``canceled``."""

_OUTCOMES = ("completed", "failed", "canceled")
_LABEL_BYTES_MAX = 256

_Take = Callable[[str, Any], Any]
"""Removes an option and returns its value, or the given default."""


def converted_spec(task_type: str, payload: Any, options: Dict[str, Any]) -> Spec:
    """A TaskSpec with the options that have another name or form in the API. Removes those from ``options``.

    Times are seconds. An option that is 0 or empty takes the node's default.
    """
    if not isinstance(task_type, str) or not task_type:
        raise InvalidArgumentError(
            "must be a string that names a handler",
            field="task_type",
            next_step="pass the name of a task function that a worker has registered",
        )
    spec: Spec = {"type": task_type, "idempotency_key": options.pop("idempotency_key", "") or unique_key()}
    if payload is not None:
        _put_payload(spec, payload)
    for name in tuple(options):
        if name in _CONVERTERS and name in options:  # A converter takes all options of its group.
            _CONVERTERS[name](spec, options.pop)
    if Referable.is_in_use or "files" in options or "outputs" in options or "cache" in options:
        _put_files(spec, options.pop("files", None), options.pop("outputs", None), options.pop("cache", False))
    return spec


def spec_like(model: Spec, payload: Any) -> Spec:
    """Another task with the options of ``model``, which has no payload. Does not look for files."""
    spec = {**model, "idempotency_key": unique_key()}
    if payload is not None:
        _put_payload(spec, payload)
    return spec


def _put_annotations(spec: Spec, take: _Take) -> None:
    annotations, tags = take("annotations", None), take("tags", None)
    workflow, phase = take("workflow", None), take("current_phase", "")
    if annotations or tags or workflow is not None or phase not in ("", None, FIRST_PHASE):
        spec["annotations"] = _annotations(annotations, tags, workflow, phase)


def _put_retry(spec: Spec, take: _Take) -> None:
    max_attempts = take("max_attempts", 0)
    if (max_retries := take("max_retries", None)) is not None:
        max_attempts = _attempts_of(max_retries, max_attempts)
    backoff = take("backoff", 0), take("backoff_multiplier", 0), take("backoff_max", 0), take("backoff_jitter", 0)
    if max_attempts or any(backoff):
        spec.setdefault("retry", {}).update(_retry(max_attempts, *backoff))


def _put_fallback_attempts(spec: Spec, take: _Take) -> None:
    if fallback := take("_fallback_attempts", 0):
        spec.setdefault("retry", {})["fallback_attempts"] = fallback


def check_label_values(labels: Mapping[str, object]) -> None:
    """Refuses the values that a node would refuse. They often come from a web request."""
    for name, given in labels.items():
        value = str(given) if is_lazy_text(given) else given
        if not isinstance(value, str):
            raise InvalidArgumentError(f"must be a string, got {value!r:.200}", field=f"labels.{name}")
        if len(value.encode(errors="replace")) > _LABEL_BYTES_MAX:
            raise InvalidArgumentError(f"must be at most {_LABEL_BYTES_MAX} bytes", field=f"labels.{name}")


def _put_context_labels(spec: Spec, take: _Take) -> None:
    if labels := take("_context_labels", None):
        spec["context_labels"] = labels


def retry_policy(options: Mapping[str, Any]) -> Dict[str, int]:
    """The fields of a RetryPolicy that these options set."""
    spec: Spec = {}
    _put_retry(spec, options.get)
    return dict(spec.get("retry", {}))


def _put_times(spec: Spec, take: _Take) -> None:
    if start_at := take("start_at", None):
        spec["not_before_at"] = _time_text(start_at, "start_at")
    if delay := take("delay", 0):
        spec["delay_ms"] = milliseconds(delay, "delay")
    run_timeout, total_timeout = take("run_timeout", 0), take("total_timeout", 0)
    if run_timeout or total_timeout:
        spec["timeouts"] = {
            "run_ms": milliseconds(run_timeout, "run_timeout"),
            "total_ms": milliseconds(total_timeout, "total_timeout"),
        }
    if queue_timeout := take("queue_timeout", 0):
        spec.setdefault("timeouts", {})["queue_ms"] = milliseconds(queue_timeout, "queue_timeout")
    if (retention := take("retention", None)) not in (None, {}):
        spec["retention"] = retention_fields(retention)


def retention_by_outcome(retention: Retention) -> Mapping[str, Duration]:
    """One duration stands for all outcomes."""
    return retention if isinstance(retention, Mapping) else dict.fromkeys(_OUTCOMES, retention)


def retention_fields(retention: Retention) -> Dict[str, int]:
    """The API's Retention. Refuses 0, which the node would take for its default."""
    by_outcome = retention_by_outcome(retention)
    fields = {}
    for outcome, duration in by_outcome.items():
        field = f"retention.{outcome}" if by_outcome is retention else "retention"
        if outcome not in _OUTCOMES:
            raise InvalidArgumentError("unknown outcome", field=field, next_step=f"use {', '.join(_OUTCOMES)}")
        if isinstance(duration, bool):
            raise InvalidArgumentError(f'must be a duration such as "1h", got {duration}', field=field)
        if (duration_ms := milliseconds(duration, field)) < 1000:
            raise InvalidArgumentError("must be at least 1 second", field=field, next_step="omit it for the default")
        fields[f"{outcome}_ms"] = duration_ms
    return fields


def _put_scheduling(spec: Spec, take: _Take) -> None:
    if capabilities := take("required_capabilities", ()):
        spec["required_capabilities"] = _names(capabilities, "required_capabilities")
    if resources := take("resources", None):
        spec.update(request_fields(resources))
    if limits := take("limits", ()):
        spec["limits"] = limit_uses(limits)
    fair_key, fair_weight = take("fair_key", ""), take("fair_weight", 1)
    if fair_key:
        spec["fairness"] = {"key": fair_key, "weight": fair_weight}
    if unique := take("unique", ""):
        spec["unique"] = {"key": unique} if isinstance(unique, str) else with_milliseconds(unique)


def _put_array(spec: Spec, take: _Take) -> None:
    items, max_parallel, max_failures = take("items", None), take("max_parallel", 0), take("max_failures", None)
    exclude, include = take("exclude", None), take("include", None)
    name_by, items_of = take("name_by", ""), source_names(take("items_of", None))
    if items is not None and items_of:
        raise InvalidArgumentError("cannot be combined with items", field="items_of")
    if items is not None or items_of:
        spec["fan_out"] = _fan_out(items, items_of, max_parallel, max_failures)
        if name_by:
            spec["fan_out"]["name_by"] = name_by
        for name, listed in (("exclude", exclude), ("include", include)):
            if listed is not None:
                spec["fan_out"][name] = [listed] if isinstance(listed, Mapping) else listed
    elif name_by:
        raise InvalidArgumentError("only applies to arrays", field="name_by", next_step="also pass items")
    elif max_parallel or max_failures is not None or exclude is not None or include is not None:
        name = "exclude" if exclude is not None else "include" if include is not None else "max_parallel"
        raise InvalidArgumentError("only applies to arrays", field=name, next_step="also pass items")


_CONVERTERS = {
    name: converter
    for converter, names in (
        (_put_annotations, "annotations tags workflow current_phase"),
        (_put_retry, "max_attempts max_retries backoff backoff_multiplier backoff_max backoff_jitter"),
        (_put_fallback_attempts, "_fallback_attempts"),
        (_put_context_labels, "_context_labels"),
        (_put_times, "start_at delay run_timeout total_timeout queue_timeout retention"),
        (_put_scheduling, "required_capabilities resources limits fair_key fair_weight unique"),
        (_put_array, "items items_of name_by max_parallel max_failures exclude include"),
    )
    for name in names.split()
}
"""By option, so that a call pays only for the groups that it uses."""


def _put_files(spec: Spec, files: Any, outputs: Any, cache: Any) -> None:
    is_wanted = Referable.is_in_use or files or outputs or cache
    if is_wanted and (named := file_refs_in([spec.get("payload"), spec.get("fan_out")])):
        spec["files"] = named
    if files:
        spec["input_files"] = input_files(files)
    if outputs:
        spec["outputs"] = output_specs(outputs)
    if cache:
        policy = spec["cache"] = {} if cache is True else with_milliseconds(cache)
        if "ttl" in policy:
            policy["ttl_ms"] = milliseconds(policy.pop("ttl"), "cache.ttl")
        if vary := policy.pop("vary", None):
            policy["vary"] = _names(vary, "cache.vary")


def _annotations(given: Optional[Mapping[str, Any]], tags: Any, workflow: Any, phase: str) -> Dict[str, str]:
    annotations = annotations_of(given or {}, "annotations")
    if tags:
        annotations.update(annotations_of({"tags": _names(tags, "tags")}, "tags"))
    if workflow is not None:
        annotations.update(annotations_of({"workflow": workflow}, "workflow"))
    if phase:
        annotations["current_phase"] = phase
    return annotations


def _attempts_of(max_retries: int, max_attempts: int) -> int:
    if not isinstance(max_retries, int) or not 0 <= max_retries < 1000:
        raise InvalidArgumentError(f"must be 0 to 999, got {max_retries!r}", field="max_retries")
    if max_attempts:
        raise InvalidArgumentError("cannot be combined with max_attempts", field="max_retries")
    return max_retries + 1


def _retry(max_attempts: int, backoff: float, multiplier: float, backoff_max: float, jitter: float) -> Dict[str, int]:
    retry = {
        "max_attempts": max_attempts,
        "backoff_initial_ms": milliseconds(backoff, "backoff"),
        "backoff_multiplier_permille": multiplier and _permille(multiplier, "backoff_multiplier", 1, 100),
        "backoff_max_ms": milliseconds(backoff_max, "backoff_max"),
        "jitter_permille": _permille(jitter, "backoff_jitter", 0, 1),
    }
    return {name: value for name, value in retry.items() if value}  # type: ignore[misc]


def _permille(value: float, field: str, least: int, most: int) -> int:
    if not isinstance(value, (int, float)) or not least <= value <= most:
        raise InvalidArgumentError(f"must be a number from {least} to {most}, got {value!r}", field=field)
    return round(value * 1000)


def _time_text(time: Union[datetime, str], field: str) -> str:
    if isinstance(time, datetime):
        return time.astimezone().isoformat(timespec="milliseconds")
    if not isinstance(time, str):
        raise InvalidArgumentError(
            f"must be a datetime or an ISO 8601 string, got {time!r}", field=field, next_step="for seconds, use delay"
        )
    return time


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


def _fan_out(
    items: ArrayItems, items_of: List[str], max_parallel: int, max_failures: Union[int, str, None]
) -> Dict[str, Any]:
    if isinstance(items, range):
        if items.step != 1 or not items:
            raise InvalidArgumentError("must be a non-empty range with step 1", field="items")
        fan_out: Dict[str, Any] = {"range_first": items.start, "range_last": items.stop - 1}
    elif isinstance(items, Mapping):
        fan_out = {"axes": [{"name": name, "values": _values(values)} for name, values in items.items()]}
    else:
        fan_out = {"items_of": items_of} if items_of else {"items": _values(items)}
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
    if isinstance(values, (StepRef, StepResult)):
        raise InvalidArgumentError("can be a step only in a plan", field="items", next_step="use PlanBuilder.call")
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
    return sorted(names, key=str) if isinstance(names, (set, frozenset)) else list(names)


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
