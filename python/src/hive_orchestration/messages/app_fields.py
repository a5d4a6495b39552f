"""The fields that an app adds to its task specs unasked, and their removal for a node of release 1.2.0."""

from __future__ import annotations

import functools
import logging
from typing import Any

FIELDS = {
    "context_labels": "a repeated idempotency key needs the same labels from the submit hooks",
    "fallback_attempts": "a task without max_attempts gets the node's default instead of the app's",
    "keeps_merged_key": "an outbox row that meets the holder of its unique key cannot be found, and may run again",
    "keeps_signals": "a run that is canceled before it starts drops its signals",
}
"""Each with what happens without it."""

_log = logging.getLogger("hive_orchestration")
# The members that lead to the fields.
_HOLDERS = ("spec", "start", "task", "plan", "document", "steps", "sub_plan", "sub_plans", "retry", "unique")


def without_app_fields(value: Any) -> Any:
    """A copy of a request's body or a child's call. Its context labels become ordinary ones."""
    if isinstance(value, list):
        return [without_app_fields(one) for one in value]
    if not isinstance(value, dict):
        return value
    kept = ((name, one) for name, one in value.items() if name not in FIELDS)
    copy = {name: without_app_fields(one) if name in _HOLDERS else one for name, one in kept}
    if "context_labels" in value:
        copy["labels"] = {**value["context_labels"], **value.get("labels", {})}
    if value.get("retry") and not copy["retry"]:
        del copy["retry"]  # an empty one would make it another request for the idempotency key
    for name in FIELDS.keys() & value.keys():
        _warn_once(name)
    return copy


@functools.cache
def _warn_once(field: str) -> None:
    _log.warning("a node is older than release 1.3.0, so %s", FIELDS[field])
