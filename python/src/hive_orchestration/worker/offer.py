"""What a worker registers with."""

from collections.abc import Mapping
from typing import Any

from ..authoring.tasks import TaskFunction
from ..messages.entries import JOURNAL_LEVEL


def spec_of_functions(functions: Mapping[str, TaskFunction[Any, Any, Any]]) -> dict[str, Any]:
    """The part of a registration that the worker's functions decide."""
    modules = {name: one.type_module or "__main__" for name, one in functions.items() if one.is_default_type}
    workflows = [
        {"type": name, "is_structured": True, "keeps_limits": one.durable.keep_limits, "is_guarded": True}
        for name, one in functions.items()
        if one.durable.is_workflow
    ]
    spec = {"task_types": list(functions), "type_modules": modules, "workflows": workflows}
    return {"journal_level": JOURNAL_LEVEL, **{name: value for name, value in spec.items() if value}}
