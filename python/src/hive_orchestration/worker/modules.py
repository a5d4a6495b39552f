"""Notices a call that was meant for other code: a function of the same name in another module, or other parameters."""

from collections.abc import Mapping
from contextlib import closing, suppress
from typing import Any

from ..authoring.tasks import TaskFunction
from ..context import TaskError
from ..errors import HiveError
from ..messages.exchange import get, once
from ..transport.blocking import BlockingConnections
from ..transport.retries import Nodes


def module_conflict(functions: Mapping[str, TaskFunction[Any, Any, Any]], spec: Mapping[str, Any]) -> str:
    """Why an attempt must fail if its task names another module than its function's; otherwise empty."""
    if not (called := spec.get("type_module")):
        return ""
    function = functions[spec["type"]]
    own, name = function.type_module, function._name
    if called == own or not own or called == "__main__":
        return ""
    decorator = "@app.workflow" if function.durable.is_workflow else "@app.task"
    return (
        f"the task was submitted as {called}.{name}, but this worker has {own}.{name}; name the types apart with"
        f' {decorator}("NAME"), or write {decorator}("{name}") if the function has moved'
    )


def misfit_error(run: Any, failure: BaseException) -> BaseException:
    """The error to report for a payload that does not fit. A persistent child waits for fixed code, or its parent would
    undo its work. Only the node knows whether this is one; in doubt, a retry does no harm."""
    if run.settings is None or run.function.durable.is_workflow:
        return failure
    with suppress(HiveError), closing(BlockingConnections(run.settings, Nodes(run.settings.urls))) as node:
        if not node.run(once(get(f"/tasks/{run.task_id}", {})))["status"].get("parent", {}).get("is_persistent"):
            return failure
    return TaskError(f"the deployed code does not take this call: {failure}")
