"""Restores the inputs of a step that were empty bytes.

The node does not store an empty result, so such an input looks like that of a step that returned None, failed or was
skipped. Only the state of the earlier step and the return annotation of its function tell them apart.
"""

from collections.abc import Mapping
from contextlib import closing
from typing import Any

from ..durable.results.values import BINARY_TYPE
from ..errors import PermissionDeniedError
from ..messages.exchange import Steps, get, once
from ..transport.blocking import BlockingConnections
from ..transport.retries import Nodes
from .session import inputs_of
lazy from ..authoring.signatures import Signature
lazy from ..authoring.tasks import TaskFunction
lazy from ..transport.settings import Settings

_EMPTY_BYTES = {"payload": {"base64": ""}, "content_type": BINARY_TYPE}


def missing_bytes(assignment: Mapping[str, Any], signature: Signature) -> set[str]:
    """The steps that have no result, although the function needs bytes from them."""
    missing = {one["step_name"] for one in assignment.get("inputs", ()) if "result" not in one}
    return missing and missing & signature.steps_for_bytes(assignment["spec"].get("payload"))


def with_empty_bytes(
    assignment: Mapping[str, Any], functions: Mapping[str, TaskFunction[Any, Any, Any]], settings: Settings
) -> Mapping[str, Any]:
    """The assignment, with empty bytes for each of those steps that has completed, if it ran one of the worker's
    ``functions`` that returns bytes. Raises HiveError."""
    if not (missing := missing_bytes(assignment, functions[assignment["spec"]["type"]].signature)):
        return assignment
    inputs = [dict(one) for one in assignment["inputs"]]
    with closing(BlockingConnections(settings, Nodes(settings.urls))) as node:
        types = node.run(_completed_types(assignment, missing))
    for one in inputs:
        function = functions.get(types.get(one["step_name"], ""))
        codec = None if function is None else function.signature.result_codec
        if codec is not None and codec.is_bytes:
            one["result"] = _EMPTY_BYTES
    return {**assignment, "inputs": inputs}


def _completed_types(assignment: Mapping[str, Any], names: set[str]) -> Steps[dict[str, str]]:
    """The task types of those of these steps that have completed and are not arrays."""
    types = {}
    try:
        for one in assignment["inputs"]:
            if one["step_name"] in names:
                task = yield from once(get(f"/tasks/{one['task_id']}", {"with_payload": "false"}))
                if task["status"]["state"] == "completed" and "items" not in task:
                    types[one["step_name"]] = task["spec"].get("type", "")
    except PermissionDeniedError:  # a worker with a scope reads only its own task
        inputs = yield from inputs_of(assignment["task_id"], attempt=0)
        return {one["step_name"]: one.get("completed_type", "") for one in inputs if one["step_name"] in names}
    return types
