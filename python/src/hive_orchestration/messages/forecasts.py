"""What the node expects the cache to do for a plan."""

from collections.abc import Mapping
from typing import Any

from .records import Record

FORECAST_SECONDS = 50.0
"""The extra time that a node gets to simulate a plan. Another try would start the simulation again."""


class StepForecast(Record):
    """What the cache would do for one step."""

    name: str
    """Identifies the step in the plan, as in ``targets`` and ``no_cache``."""
    outcome: str
    """``cached``, ``run``, ``skip``, or ``unknown`` if the step's key is not known yet."""
    reason: str
    """Explains the outcome for people."""
    item_count: int
    """The number of an array's items, if they are known."""
    items_cached: int
    """The number of an array's items whose result the cache has."""

    @classmethod
    def of(cls, answer: Mapping[str, Any]) -> StepForecast:
        """The record for the node's JSON."""
        texts = {key: answer.get(key, "") for key in ("name", "outcome", "reason")}
        return cls(**texts, item_count=answer.get("items", 0), items_cached=answer.get("items_cached", 0))


class CacheForecast(Record):
    """What the cache would do for a plan, if it were submitted now."""

    steps: list[StepForecast]
    """The first 10,000 steps."""
    steps_omitted: int
    """The number of steps that do not fit into :attr:`steps`."""
    cached_count: int
    """The number of steps whose result the cache has. An array counts only if that holds for every item."""
    run_count: int
    """The number of steps that would run, wholly or in part."""
    unknown_count: int
    """The number of steps whose cache key is not known yet, for example because it needs another step's result."""

    @classmethod
    def of(cls, answer: Mapping[str, Any]) -> CacheForecast:
        """The record for the node's JSON."""
        counts = {key: answer.get(key, 0) for key in ("steps_omitted", "cached_count", "run_count", "unknown_count")}
        return cls(steps=[StepForecast.of(step) for step in answer.get("steps", ())], **counts)
