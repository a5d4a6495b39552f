"""The retries and timeouts of an agent's steps."""

from collections.abc import Mapping
from typing import Any, TypedDict

from ..errors import InvalidArgumentError
from ..messages.durations import Duration

METADATA_KEY = "hive"


class StepOptions(TypedDict, total=False):
    """Options of :meth:`Context.step`. The workflow's retry policy supplies those that are missing."""

    max_attempts: int
    """How often a model call or tool call is tried, including the first time."""
    backoff: Duration
    """The wait before the first retry: seconds, a ``timedelta``, or a text such as "30s"."""
    backoff_multiplier: float
    """Each later wait is this many times as long as the one before."""
    backoff_max: Duration
    """The longest wait between two tries, in the same forms as ``backoff``."""
    backoff_jitter: float
    """From 0 to 1: up to this share of each wait is taken off at random, so that retries spread out."""
    step_timeout: Duration
    """The time limit of each try, in the same forms as ``backoff``. A slower try fails with the type
    ``StepTimeout``."""


def checked_options(options: object, field: str) -> dict[str, Any]:
    """A copy of the options. Raises InvalidArgumentError for an unknown one."""
    if options is None:
        return {}
    known = StepOptions.__annotations__
    if not isinstance(options, Mapping) or not options.keys() <= known.keys():
        raise InvalidArgumentError(
            f"must be a dict of step options, got {options!r:.200}", field=field, next_step=f"use {', '.join(known)}"
        )
    return dict(options)
