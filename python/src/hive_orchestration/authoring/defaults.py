"""The defaults of a task's options, the values that are refused, and how a call's options merge with declared ones."""

import re
from collections.abc import Collection, Iterable, Mapping
from datetime import datetime
from typing import Any

from ..client.submit_timeout import OutsideTasks
from ..errors import InvalidArgumentError
from ..messages.durations import seconds_of
from ..messages.long_keys import short_key
from ..messages.specs import Limits, limit_uses, retention_by_outcome

FUNCTION_DEFAULTS: Mapping[str, Any] = {"submit_timeout": OutsideTasks(5.0)}

_MAX_ATTEMPTS = 10  # about four minutes with the node's default backoff
_LIMIT_KEY_BYTES_MAX = 256
_ZERO_MEANS_DEFAULT = ("max_attempts", "backoff", "backoff_max", "backoff_multiplier")
_WITH_NAMED_ENTRIES = frozenset(
    ("labels", "annotations", "tags", "files", "outputs", "unique", "retention", "cache", "placement", "repeat")
) | {"limits", "resources", "required_capabilities", "worker_selector", "prefer"}
"""Any other option is one value, even if that is a list or a dict, as ``items`` is."""
_TIME_WITH_ZONE = re.compile(r":[\d.]+ ?(Z|[+-][\d:]+)$", re.IGNORECASE)


def check_options(options: Mapping[str, Any]) -> None:
    """Raises InvalidArgumentError for a value that would not mean what it says."""
    for name in _ZERO_MEANS_DEFAULT:
        value = options.get(name)
        if (seconds_of(value, name) if name in ("backoff", "backoff_max") else value) == 0:
            raise InvalidArgumentError("must be more than 0", field=name, next_step="omit it for the default")
    unique = options.get("unique")
    key = unique.get("key", "") if isinstance(unique, Mapping) else unique
    if unique is not None and unique is not False and not isinstance(key, str):
        raise InvalidArgumentError(
            f"must be a string, got {key!r:.200}",
            field="unique",
            next_step="pass the key that duplicates share, as in .with_options(unique=str(order_id)).submit(...)",
        )
    if _lacks_zone(options.get("start_at")):
        raise InvalidArgumentError(
            "has no time zone",
            field="start_at",
            next_step='pass a datetime with tzinfo, or a text such as "2030-01-31T09:00:00Z"',
        )


def check_map(options: Mapping[str, Any]) -> None:
    """Raises InvalidArgumentError if several calls with these options would all become one task."""
    for name in ("unique", "idempotency_key"):
        if options.get(name):
            raise InvalidArgumentError(
                "would give all calls of map the same task", field=name, next_step="submit each call with its own key"
            )


def options_of_call(options: Mapping[str, Any], key_prefix: str, *, hashes_key: bool = False) -> dict[str, Any]:
    """The options with the default retries, and with ``key_prefix`` before the unique key. A key without a prefix
    refuses a holder of another type. If it is too long, it is hashed only with ``hashes_key``. A key that lasts while
    waiting is serial."""
    chosen = dict(options)
    if options.get("max_attempts") is None and options.get("max_retries") is None:
        chosen["_fallback_attempts"] = _MAX_ATTEMPTS
    if unique := options.get("unique"):
        settings = unique if isinstance(unique, Mapping) else {"key": unique}
        if str(settings.get("lasting")).lower() == "waiting":
            settings = {**settings, "is_serial": True}
        chosen["unique"] = _unique_of(settings, key_prefix, hashes_key=hashes_key)
    return chosen


def with_short_keys(options: Mapping[str, Any]) -> dict[str, Any]:
    """The options with a hash in place of each idempotency, fairness or limit key that is too long."""
    chosen = dict(options)
    for name in chosen.keys() & {"idempotency_key", "fair_key"}:
        chosen[name] = short_key(chosen[name])
    if limits := chosen.get("limits"):
        uses = limit_uses(limits)
        short = [{**use, "key": short_key(use["key"], _LIMIT_KEY_BYTES_MAX)} if "key" in use else use for use in uses]
        chosen["limits"] = limits if short == uses and isinstance(limits, Collection) else short
    return chosen


def with_declared(options: Mapping[str, Any], declared: Mapping[str, Any]) -> dict[str, Any]:
    """A call's options, each with the declared entries that the call does not name."""
    return {
        name: _merged(name, declared[name], given) if name in _WITH_NAMED_ENTRIES and declared.get(name) else given
        for name, given in options.items()
    }


def _merged(name: str, declared: Any, given: Any) -> Any:
    if given is None:
        return declared
    old, new = _long_form(name, declared), _long_form(name, given)
    if not (_has_entries(old) and _has_entries(new)):
        return given
    if not new:
        return declared
    if isinstance(old, Mapping) != isinstance(new, Mapping):
        form = "dict" if isinstance(old, Mapping) else "list"
        raise InvalidArgumentError(
            f"must be a {form} to be merged with the declared one", field=name, next_step="use the same form in both"
        )
    if isinstance(old, Mapping):
        if name == "resources" and old.get("variants"):  # the node prefers a variant's amount to a common one
            old = {**old, "variants": [{key: new.get(key, one[key]) for key in one} for one in old["variants"]]}
        return {**old, **new}
    new = list(new)
    kept = _omitted_limits(new, old) if name == "limits" else [entry for entry in old if entry not in new]
    return [*kept, *new]


def _long_form(name: str, value: Any) -> Any:
    """The mapping that a shorthand stands for, or the list that a set does."""
    if isinstance(value, (set, frozenset)):  # cache keys hash the merged list
        return sorted(value, key=str)
    if name == "unique" and value and isinstance(value, str):
        return {"key": value}
    if name == "cache" and value is True:
        return {}
    return retention_by_outcome(value) if name == "retention" else value


def _has_entries(value: object) -> bool:
    return isinstance(value, Iterable) and not isinstance(value, str)


def _omitted_limits(given: Limits, declared: Limits) -> list[Mapping[str, Any]]:
    names = {use.get("name") for use in limit_uses(given)}
    return [use for use in limit_uses(declared) if use.get("name") not in names]


def _unique_of(unique: Mapping[str, Any], key_prefix: str, *, hashes_key: bool) -> Mapping[str, Any]:
    key = unique.get("key", "")
    if key and key_prefix:
        return {**unique, "key": short_key(key_prefix + key)}
    if key and hashes_key:
        unique = {**unique, "key": short_key(key)}
    return {"is_type_checked": True, **unique}


def _lacks_zone(time: object) -> bool:
    if isinstance(time, datetime):
        return time.utcoffset() is None
    return isinstance(time, str) and bool(time) and not _TIME_WITH_ZONE.search(time)
