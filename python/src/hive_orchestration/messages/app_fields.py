"""The fields that an app adds to its task specs unasked, and their removal for a node of release 1.2.0."""

from __future__ import annotations

import functools
import logging
from typing import Any

FIELDS = ("context_labels", "fallback_attempts", "keeps_merged_key", "keeps_signals")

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
    if "fallback_attempts" in value:
        _warn_once()
    return copy


@functools.cache
def _warn_once() -> None:
    _log.warning(
        "an app's tasks without max_attempts get the node's default until all nodes run release 1.3.0 or later"
    )
