"""Gives a worker program its app. Each program takes the arguments WORKER_NAME and STYLE.

The style `app` is that of today's programs. With the style `bare`, a release up to 1.4.0 begins the runs without an
app. Both styles share the functions' bodies, so that they make the same calls.
"""

import sys
from collections.abc import Callable
from typing import Any

import hive_orchestration


class BareWorker:
    """Takes an app's declarations, and makes them on a worker."""

    def __init__(self, name: str, workflow_decorator: str) -> None:
        self._worker: Any = hive_orchestration.Worker(name, slots=8)
        self._workflow_decorator = workflow_decorator
        self.run = self._worker.run

    def task(self, name: str, **_: object) -> Callable[..., Any]:
        return self._worker.task(name)

    def workflow(self, name: str, **_: object) -> Callable[..., Any]:
        return getattr(self._worker, self._workflow_decorator)(name)


def new_app(bare_decorator: str) -> Any:
    """`bare_decorator` stands for `app.workflow` in the style `bare`: "task" or "workflow"."""
    name, style = sys.argv[1:]
    if style == "bare":
        return BareWorker(name, bare_decorator)
    return hive_orchestration.Hive(name, edition=2028, worker_name=name, slots=8)
