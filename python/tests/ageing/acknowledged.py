"""The model: every write that was acknowledged, and what a node must therefore hold."""

import hashlib
import math
import time
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from aged_nodes import Nodes

KEPT_SECONDS = 120
"""History of this age is never purged for room."""


@dataclass
class Task:
    key: str
    size: int
    outcome: str
    id: str = ""
    # Monotonic times, taken before the request was sent.
    created_at: float = math.inf
    ended_at: float = math.inf
    deleted_at: float = math.inf

    @property
    def mark(self) -> str:
        """Text that only this task's payload contains."""
        return hashlib.sha256(self.key.encode()).hexdigest()[:24]

    @property
    def payload(self) -> str:
        """No two of its pages are equal."""
        lines = (f"{line:08}{self.mark * 41}" for line in range(self.size // 992 + 1))
        return "".join(lines)[: self.size]

    @property
    def result(self) -> str:
        return f"result of {self.key}"


class Model:
    def __init__(self) -> None:
        self.tasks: dict[str, Task] = {}

    def add(self, task: Task) -> None:
        assert task.id not in self.tasks, f"{task.id} was given to two tasks"
        self.tasks[task.id] = task

    def verify(self, nodes: Nodes, since: float = math.inf) -> int:
        """Compares all tasks, and returns the size of their payloads. Writes after ``since`` may be missing."""
        found = set()
        for stored in _list_tasks(nodes):
            assert stored["id"] in self.tasks, f"nobody has created {stored}"
            task = self.tasks[stored["id"]]
            _verify_state(task, stored, since)
            if has_payload(nodes, task):
                found.add(task.id)
        for task in self.tasks.values():
            if task.id not in found and task.created_at < since:
                verify_absence(task)
        return sum(self.tasks[task_id].size for task_id in found)


def has_payload(nodes: Nodes, task: Task) -> bool:
    """False if the task is gone. A wrong payload fails the test."""
    answer = nodes.ask("GET", f"/tasks/{task.id}/payload")
    assert answer.status == 404 or answer.content == task.payload.encode(), f"wrong payload: {task}"
    return answer.status != 404


def verify_absence(task: Task) -> None:
    assert min(task.deleted_at, task.ended_at + KEPT_SECONDS - 1) < time.monotonic(), f"lost: {task}"


def _verify_state(task: Task, stored: dict[str, Any], since: float) -> None:
    assert task.deleted_at >= since, f"deleted, but still there: {task}"
    assert stored["spec"]["idempotency_key"] == task.key, f"{task} has become {stored}"
    state = stored["status"]["state"]
    if state in ("completed", "failed", "canceled"):
        assert task.ended_at < math.inf, f"nobody has ended {stored}"
        assert state == task.outcome, f"{task} is {state}"
        assert state != "completed" or stored["result"]["payload"] == task.result, f"wrong result: {stored}"
    else:
        assert task.ended_at >= since, f"{task} is {state} again"


def _list_tasks(nodes: Nodes) -> Iterator[dict[str, Any]]:
    query = ""
    while True:
        page = nodes.ask("GET", f"/tasks?with_result=true&limit=200{query}").json()
        yield from page["tasks"]
        if not page.get("next_page_token"):
            return
        query = f"&page_token={page['next_page_token']}"
