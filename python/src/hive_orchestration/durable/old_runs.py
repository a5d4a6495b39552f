"""How the runs that earlier releases have begun differ from today's. Only this module reads that from a journal."""

from collections.abc import Mapping
from typing import Any, NamedTuple

_FIELDS = ("step_key_prefix", "is_structured", "is_guarded")


class Facts(NamedTuple):
    """The rules under which a journal was written. They hold until its run restarts."""

    has_digests: bool
    """False for a run of release 1.1.0. Its calls match by their count, and it records no defaults."""
    is_guarded: bool
    """False for a run that began outside an app. Its code may have gone on where an app's calls raise."""
    has_final_cancel: bool
    """False for a run of a plain task. Its cancel arrives once, and the calls after that still run."""


def facts_of(assignment: Mapping[str, Any]) -> Facts:
    """The facts of the run that a node has assigned."""
    return Facts(
        has_digests=bool(assignment.get("step_key_prefix")),
        is_guarded=bool(assignment.get("is_guarded")),
        has_final_cancel=bool(assignment.get("is_structured")),
    )


def assignment_fields(page: Mapping[str, Any]) -> dict[str, Any]:
    """The fields for :func:`facts_of`, from a saved journal.

    A bare list of entries does not say how its run began. If it has digests, it counts as a run of an app."""
    if "step_key_prefix" not in page and any(one.get("digest") or one.get("is_marker") for one in page["entries"]):
        page = {"step_key_prefix": "replay/0", "is_structured": True, "is_guarded": True, **page}
    return {name: page[name] for name in _FIELDS if name in page}
