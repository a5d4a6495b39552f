"""Removes the fields that the package adds to its task specs unasked, for a node that is too old to know them."""

from __future__ import annotations

import functools
import logging
from collections.abc import Collection
from typing import Any

from ..errors import release_of_level
from ..newer_fields import DROPPED_FIELDS, HOLDERS

_log = logging.getLogger("hive_orchestration")
_IGNORED_SOURCE = (
    "the cache ignores changes to a function's source until all nodes run release 1.2.0 or later; pass"
    ' cache={"version": ...}, and change the version with the function'
)


def fit_to_level(value: Any, level: float) -> Any:
    """A request's body or a child's call, without those of these fields that came after the rules level ``level``."""
    names = [name for name, field in DROPPED_FIELDS.items() if field["since"] > level]
    return without_fields(value, names) if names else value


def without_fields(value: Any, names: Collection[str]) -> Any:
    """A copy without the named fields. Logs once what each removal means. Context labels become ordinary ones."""
    if isinstance(value, list):
        return [without_fields(one, names) for one in value]
    if not isinstance(value, dict):
        return value
    copy = {name: without_fields(one, names) if name in HOLDERS else one for name, one in value.items()}
    for name in value.keys() & names:
        dropped, field = copy.pop(name), DROPPED_FIELDS[name]
        if field["if_dropped"]:
            _warn_once(f"a node is older than release {release_of_level(field['since'])}, so {field['if_dropped']}")
        if name == "source_hash" and dropped and not value.get("version"):
            _warn_once(_IGNORED_SOURCE)
        if name == "context_labels":
            copy["labels"] = {**dropped, **value.get("labels", {})}
    if value.get("retry") and not copy["retry"]:
        del copy["retry"]  # an empty one would make it another request for the idempotency key
    return copy


@functools.cache
def _warn_once(text: str) -> None:
    _log.warning("%s", text)
