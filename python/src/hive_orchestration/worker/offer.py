"""What a worker registers with."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from ..authoring.tasks import TaskFunction
from ..errors import InvalidArgumentError
from ..messages.entries import JOURNAL_LEVEL


def spec_of_functions(functions: Mapping[str, TaskFunction[Any, Any, Any]]) -> dict[str, Any]:
    """The part of a registration that the worker's functions decide."""
    modules = {name: one.type_module or "__main__" for name, one in functions.items() if one.is_default_type}
    workflows = [
        {"type": name, "is_structured": one.durable.structured, "keeps_limits": one.durable.keep_limits}
        | ({"is_guarded": True} if one.durable.has_edition else {})
        for name, one in functions.items()
        if one.durable.is_workflow
    ]
    spec = {"task_types": list(functions), "type_modules": modules, "workflows": workflows}
    return {"journal_level": JOURNAL_LEVEL, **{name: value for name, value in spec.items() if value}}


def features_of_functions(functions: Mapping[str, TaskFunction[Any, Any, Any]]) -> list[str]:
    """The features that let the node tell which signals and moves can have no effect."""
    options = [one.durable for one in functions.values()]
    features = {
        "declared_workflows": all(one.has_edition or one.is_workflow for one in options),
        "strict_calls": all(one.edition >= 2028 for one in options),
    }
    return [name for name, applies in features.items() if applies]


def check_queues(queues: Iterable[str], edition: int) -> None:
    """From edition 2028, raises InvalidArgumentError for a list or a pattern. Before that, the node warns of them."""
    for name in queues:
        if edition >= 2028 and ("," in name or "*" in name):
            raise InvalidArgumentError(
                f"cannot be a list or a pattern, got {name!r}",
                field="queues",
                next_step="give each queue separately, as in --queue mail --queue default",
            )
