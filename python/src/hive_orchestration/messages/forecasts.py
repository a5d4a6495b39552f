"""What the node expects the cache to do for a plan."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from .records import Record

FORECAST_SECONDS = 50.0
"""The extra time that a node gets to simulate a plan. Another try would start the simulation again."""


class StepForecast(Record):
    """What the cache would do for one step."""

    name: str
    outcome: str
    """``cached``, ``run``, ``skip``, or ``unknown`` if the step's key is not known yet."""
    reason: str
    item_count: int
    """The number of an array's items, if they are known."""
    items_cached: int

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
    cached_count: int
    run_count: int
    unknown_count: int

    @classmethod
    def of(cls, answer: Mapping[str, Any]) -> CacheForecast:
        """The record for the node's JSON."""
        counts = {key: answer.get(key, 0) for key in ("steps_omitted", "cached_count", "run_count", "unknown_count")}
        return cls(steps=[StepForecast.of(step) for step in answer.get("steps", ())], **counts)
