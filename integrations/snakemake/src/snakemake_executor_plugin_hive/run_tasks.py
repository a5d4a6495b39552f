"""Creates, polls and cancels the hive tasks of one Snakemake run."""

import sys
import time
import uuid
from collections.abc import Collection, Mapping
from contextlib import suppress
from typing import Any

from hive_orchestration import Client, FailedPreconditionError, NotFoundError, Task

_RUN_LABEL = "snakemake_run"
_TEXT_BYTES_MAX = 256
# A follower in a cluster may not know a new task yet.
_REPLICATION_SECONDS_MAX = 30.0
_STOP_SECONDS_MAX = 30.0


class RunTasks:
    """The tasks that share one run's label. All calls block, and raise HiveError.

    One thread may poll while another one creates or cancels.
    """

    def __init__(self, client: Client) -> None:
        self._client = client
        self._labels = {_RUN_LABEL: uuid.uuid4().hex}
        self._open: dict[str, float] = {}  # for each task not seen to end: the time from which it must exist
        self._last_end = "2000-01-01T00:00:00Z"  # by the node's clock

    @property
    def label(self) -> str:
        """The run's label, as KEY=VALUE."""
        return f"{_RUN_LABEL}={self._labels[_RUN_LABEL]}"

    def create(self, rule: str, title: str, payload: Mapping[str, Any], **options: Any) -> str:
        """Returns the id of a new process task. It has one attempt, because Snakemake does the retries."""
        labels = {**self._labels, "snakemake_rule": _cut(rule)}
        task_id = str(
            self._client.create_task("process", payload, title=_cut(title), labels=labels, max_attempts=1, **options)
        )
        self._open[task_id] = time.monotonic() + _REPLICATION_SECONDS_MAX
        return task_id

    def poll(self, task_ids: Collection[str]) -> dict[str, Task | None]:
        """Returns those of the tasks that have ended, with None for a deleted one. Reads 1,000 tasks per request."""
        known = self._list_unfinished()
        if any(task_id not in known for task_id in task_ids):
            finished = self._list(finished_after=self._last_end)
            self._last_end = max((task.finished_at for task in finished.values()), default=self._last_end)
            known.update(finished)
        ended: dict[str, Task | None] = {}
        for task_id in task_ids:
            # The lists miss a task that was deleted, or that changed its state between two of them.
            task = known.get(task_id) or self._client.get_task(task_id)
            if task is not None and not task.is_final:
                self._open[task_id] = 0.0
            elif task is not None or time.monotonic() >= self._open[task_id]:
                ended[task_id] = task
        for task_id in ended:
            del self._open[task_id]
        return ended

    def cancel(self) -> list[str]:
        """Cancels all unfinished tasks, and waits for them to stop. Returns those that have not stopped in time."""
        # The list has a task whose creation was interrupted. It also puts waiting tasks first, so that they do not
        # start in the place of canceled ones.
        for task_id in dict.fromkeys([*self._list_unfinished(), *self._open.copy()]):
            with suppress(FailedPreconditionError, NotFoundError):  # it has ended
                self._client.cancel_task(task_id, "Snakemake was stopped")
        deadline = time.monotonic() + _STOP_SECONDS_MAX
        while (stopping := list(self._list_unfinished())) and time.monotonic() < deadline:
            self._client.get_task(stopping[-1], wait=1)
        return stopping

    def _list_unfinished(self) -> dict[str, Task]:
        return {**self._list(status="pending"), **self._list(status="running")}

    def _list(self, **filters: Any) -> dict[str, Task]:
        tasks = self._client.list_tasks(labels=self._labels, limit=sys.maxsize, **filters)
        return {task.id: task for task in tasks}


def _cut(text: str) -> str:
    return text.encode(errors="replace")[:_TEXT_BYTES_MAX].decode(errors="ignore")
