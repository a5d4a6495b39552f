"""Reads the document that the platform's planner writes."""

from collections.abc import Collection, Mapping, Sequence
from typing import Any

PLAN_ID_LABEL = "planner_plan_id"
"""The label by which the steps of a plan are found from the planner's own ``plan_id``."""

_DESCRIPTION_BYTES_MAX = 4096
_PLAN_KEYS = frozenset(
    {"plan_id", "plan_name", "plan_summary", "dependencies", "workflow", "metrics", "recommendations"}
    | {"considerations", "task_id", "created_at", "status", "metadata"}
)
_SUBTASK_KEYS = frozenset(
    {"assignee", "estimated_duration", "complexity", "workflow_phase", "required_skills", "deliverables"}
)
_OWN_PLAN_KEYS = frozenset(
    {"name", "failure_policy", "deadline_ms", "parameters", "arguments", "result", "max_parallel", "targets"}
    | {"limits", "finally_timeout_ms", "description", "labels", "is_strict", "has_guarded_steps", "has_hermetic_cache"}
    | {"has_guarded_inputs"}
)


def is_from_planner(head: Mapping[str, Any], steps: Sequence[Any]) -> bool:
    """Whether a plan has a field that only the planner writes. In other plans, an unknown field is a mistake."""
    return not _PLAN_KEYS.isdisjoint(head) or any(
        isinstance(step, Mapping) and not _SUBTASK_KEYS.isdisjoint(step) for step in steps
    )


def converted_head(head: Mapping[str, Any]) -> dict[str, Any]:
    """The fields of the document that a plan has too."""
    converted = {key: value for key, value in head.items() if key in _OWN_PLAN_KEYS}
    if head.get("plan_name"):
        converted.setdefault("name", cut(head["plan_name"], 128))
    if head.get("plan_summary"):
        converted.setdefault("description", cut(head["plan_summary"], _DESCRIPTION_BYTES_MAX))
    return converted


def other_fields(head: Mapping[str, Any]) -> dict[str, Any]:
    """The fields of the document that a plan has no place for."""
    return {key: value for key, value in head.items() if key not in _OWN_PLAN_KEYS}


def converted_step(step: Any, head: Mapping[str, Any], step_keys: Collection[str]) -> Any:
    """A sub-task as a step. Its payload gets ``subtask_id`` and every field that is not in ``step_keys``."""
    if not isinstance(step, Mapping):
        return step
    converted = {key: value for key, value in step.items() if key in step_keys}
    payload = step.get("payload")
    if payload is None or isinstance(payload, Mapping):
        extra = {key: value for key, value in step.items() if key not in step_keys}
        converted["payload"] = {"subtask_id": step.get("id", step.get("name")), **extra, **(payload or {})}
    if head.get("plan_id"):
        converted["labels"] = {**(step.get("labels") or {}), PLAN_ID_LABEL: str(head["plan_id"])}
    return converted


def cut(text: str, bytes_max: int) -> str:
    """The start of a text, within so many bytes of UTF-8."""
    return text.encode()[:bytes_max].decode(errors="ignore")
