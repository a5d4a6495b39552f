"""Warnings about resource requests that a worker cannot enforce."""

import logging
from collections.abc import Mapping
from typing import Any

from . import names_gpus, shares_of

_log = logging.getLogger("hive_orchestration.worker")


class UnenforcedRequests:
    """Logs one warning for each kind of request."""

    def __init__(self, *, has_processes: bool) -> None:
        self._warns_of_memory = True
        self._warns_of_gpus = not has_processes

    def note_memory_limits(self) -> None:
        """The worker has found that it can enforce memory requests."""
        self._warns_of_memory = False

    def warn_of(self, assignment: Mapping[str, Any], worker: str) -> None:
        """Call it for each task that the worker takes."""
        if self._warns_of_memory and "grant" in assignment and "memory" in shares_of(assignment):
            self._warns_of_memory = False
            _log.warning("the worker cannot enforce memory requests name=%s: that needs processes and a cgroup", worker)
        spec = assignment["spec"]
        has_request = spec.get("resources") or spec.get("resource_variants")
        if has_request and self._warns_of_gpus and names_gpus(spec) and "gpus" not in shares_of(assignment):
            self._warns_of_gpus = False
            _log.warning("the worker cannot hide GPUs from tasks with gpus: 0 name=%s: that needs processes", worker)
