"""A task spec's ``type_module``: the module of the function that the caller meant."""

from collections.abc import Mapping
from typing import Any, Union

FIELD = "type_module"
MODULE_BYTES_MAX = 256

StepModules = Mapping[str, Union[str, "StepModules"]]
"""By the name of a step: its function's module, or the modules of the plan that it runs."""


def with_module(spec: dict[str, Any], module: str) -> dict[str, Any]:
    """Sets the field, unless ``module`` is empty."""
    if module:
        spec[FIELD] = module
    return spec


def with_step_modules(document: dict[str, Any], modules: StepModules) -> dict[str, Any]:
    """A copy of a plan's document whose steps have their modules."""

    def completed(step: dict[str, Any]) -> dict[str, Any]:
        module = modules.get(step["name"])
        if not module:
            return step
        if isinstance(module, str):
            return {**step, "task": {**step["task"], FIELD: module}}
        inner = with_step_modules(step["sub_plan"]["document"], module)
        return {**step, "sub_plan": {**step["sub_plan"], "document": inner}}

    return {**document, "steps": [completed(step) for step in document["steps"]]} if modules else document
