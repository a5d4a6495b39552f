"""Notices a call that was meant for other code: a function of the same name in another module, or other parameters."""

from __future__ import annotations

import logging
from collections.abc import Mapping
from contextlib import closing, suppress
from typing import Any

from ..authoring.tasks import TaskFunction
from ..context import TaskError
from ..errors import HiveError
from ..messages.exchange import get, once
from ..transport.blocking import BlockingConnections
from ..transport.retries import Nodes

_log = logging.getLogger("hive_orchestration.worker")

_WARNINGS_MAX = 1000


class ModuleCheck:
    """Compares the module that a task names with that of the worker's function."""

    def __init__(self, functions: Mapping[str, TaskFunction[Any, Any, Any]], *, is_enforced: bool) -> None:
        self._functions = functions
        self._is_enforced = is_enforced
        self._warned: set[tuple[str, str]] = set()

    def find_conflict(self, spec: Mapping[str, Any]) -> str:
        """Why the attempt must fail; empty if it may run. If the check is not enforced, warns once instead."""
        if not (called := spec.get("type_module")):
            return ""
        task_type = spec["type"]
        function = self._functions[task_type]
        own, name = function.type_module, function._name
        if called == own or not own or called == "__main__":
            return ""
        conflict = f"the task was submitted as {called}.{name}, but this worker has {own}.{name}"
        of_app = "@app.workflow" if function.durable.is_workflow else "@app.task"
        decorator = of_app if function.durable.has_edition else "@task"
        advice = (
            f'name the types apart with {decorator}("NAME"), or write {decorator}("{name}") if the function has moved'
        )
        if self._is_enforced:
            return f"{conflict}; {advice}"
        if (task_type, called) not in self._warned and len(self._warned) < _WARNINGS_MAX:
            self._warned.add((task_type, called))
            _log.warning("%s, and runs it; %s; with check_modules=True, such an attempt fails", conflict, advice)
        return ""


def misfit_error(run: Any, failure: BaseException) -> BaseException:
    """The error to report for a payload that does not fit. A persistent child waits for fixed code, or its parent would
    undo its work. Only the node knows whether this is one; in doubt, a retry does no harm."""
    if run.settings is None or run.function.durable.edition < 2028 or run.function.durable.structured:
        return failure
    with suppress(HiveError), closing(BlockingConnections(run.settings, Nodes(run.settings.urls))) as node:
        if not node.run(once(get(f"/tasks/{run.task_id}", {})))["status"].get("parent", {}).get("is_persistent"):
            return failure
    return TaskError(f"the deployed code does not take this call: {failure}")
