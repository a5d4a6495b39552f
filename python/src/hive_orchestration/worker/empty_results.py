"""Restores the inputs of a step that were empty bytes.

The node does not store an empty result, so such an input looks like that of a step that returned None, failed or was
skipped. Only the state of the earlier step and the return annotation of its function tell them apart.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import closing, suppress
from typing import TYPE_CHECKING, Any

from ..durable.values import BINARY_TYPE
from ..errors import PermissionDeniedError
from ..messages.exchange import get, once
from ..transport.blocking import BlockingConnections
from ..transport.retries import Nodes

if TYPE_CHECKING:
    from ..authoring.signatures import Signature
    from ..authoring.tasks import TaskFunction
    from ..transport.settings import Settings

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
    # A token that cannot read tasks leaves the inputs missing, so the argument is rejected.
    with closing(BlockingConnections(settings, Nodes(settings.urls))) as node, suppress(PermissionDeniedError):
        for one in inputs:
            if one["step_name"] in missing:
                task = node.run(once(get(f"/tasks/{one['task_id']}", {"with_payload": "false"})))
                function = functions.get(task["spec"].get("type", ""))
                codec = None if function is None or "items" in task else function.signature.result_codec
                if task["status"]["state"] == "completed" and codec is not None and codec.is_bytes:
                    one["result"] = _EMPTY_BYTES
    return {**assignment, "inputs": inputs}
