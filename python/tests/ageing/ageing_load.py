"""The clients and the worker, whose tasks replace the content of the database again and again."""

import math
import random
import time
from collections import deque
from typing import Any

from acknowledged import Model, Task, has_payload, verify_absence
from aged_nodes import Nodes, NotNowError, metrics, patiently
from waiting_for import eventually

MIB = 1 << 20
TURNOVER_SECONDS = 160
"""A paced load takes this long to replace the content, so that the oldest history is old enough to be purged."""


class Load:
    """A paced load leaves purging to the node. An unpaced one outruns the two minutes of history that always stay, so
    it deletes the oldest tasks itself, just below the size at which the node would."""

    def __init__(self, nodes: Nodes, model: Model, seed: int, *, is_paced: bool) -> None:
        self.turnovers = 0.0
        """The bytes written so far, in multiples of ``capacity``."""
        self.capacity = math.inf
        """The size above which the leader purges history."""
        self.waiting: list[Task] = []
        """Tasks that outlive their neighbors, and so fragment the file."""
        self._nodes, self._model, self._is_paced = nodes, model, is_paced
        self._random = random.Random(seed)
        self._history: deque[Task] = deque()
        self._due_at = 0.0
        self._steps = 0

    def fill(self) -> None:
        """Fills the database, and settles ``capacity``. A new node's threshold falls during its first seconds."""
        settled_at = time.monotonic() + 5
        while self.turnovers < 1 or time.monotonic() < settled_at:
            if self._steps % 5 == 0:
                threshold = eventually(
                    lambda: metrics(self._nodes.leader())["storage_purge_bytes"], "the room is known"
                )
                self.capacity = min(self.capacity, threshold)
            self.step()

    def step(self) -> None:
        """Writes one task or one burst. No request is open afterwards."""
        began_at, before = time.monotonic(), self.turnovers
        if self._steps % 100 == 0:
            self._run_burst()
        else:
            self._write_task()
        self._steps += 1
        if self._is_paced:
            self._due_at = max(self._due_at, began_at) + (self.turnovers - before) * TURNOVER_SECONDS
            if self._due_at > began_at + self._random.uniform(1, 10):
                time.sleep(max(0, self._due_at - time.monotonic()))

    def _write_task(self) -> None:
        size = self._random.choice([MIB, self._random.randint(100, MIB), self._size_up_to(MIB)])
        task = self._new_task(size, "failed" if self._random.random() < 0.1 else "completed")
        self._create([task], "manual")
        if self.waiting and self._random.random() < 0.9:
            self._end(task)
            return
        self.waiting.append(task)
        while len(self.waiting) > 1 and sum(one.size for one in self.waiting) > self.capacity / 12:
            self._end(self.waiting.pop(self._random.randrange(len(self.waiting))))

    def _run_burst(self) -> None:
        sizes = [100, *(self._size_up_to(8000) for _ in range(self._random.randint(10, 100)))]
        tasks = [self._new_task(size, "completed") for size in sizes]
        self._create(tasks, "burst")
        for task in tasks:
            task.ended_at = time.monotonic()
        patiently(self._work)
        self._history.extend(tasks)

    def _size_up_to(self, most: int) -> int:
        return int(100 * (most / 100) ** self._random.random())

    def _new_task(self, size: int, outcome: str) -> Task:
        # The node keeps a task longer if its key does not look generated.
        prefix = "order-" if self._random.random() < 0.2 else ""
        return Task(f"{prefix}{self._random.getrandbits(128):032x}", size, outcome, created_at=time.monotonic())

    def _create(self, tasks: list[Task], task_type: str) -> None:
        size = sum(task.size for task in tasks)
        if not self._is_paced:
            self._delete_history(size)
        shared = {"type": task_type, "content_type": "text/plain", "retry": {"max_attempts": 100}}
        specs = [{**shared, "payload": task.payload, "idempotency_key": task.key} for task in tasks]
        items = patiently(lambda: self._post("/tasks", specs))["items"]
        for task, item in zip(tasks, items, strict=False):
            task.id = item["task_id"]
            self._model.add(task)
        self.turnovers += size / self.capacity

    def _end(self, task: Task) -> None:
        task.ended_at = time.monotonic()
        result = {"result": task.result} if task.outcome == "completed" else {}
        answer = self._nodes.ask("PATCH", f"/tasks/{task.id}", {"state": task.outcome, "force": True, **result})
        assert answer.status != 404, f"lost: {task}"
        self._history.append(task)

    def _work(self) -> None:
        """Completes all tasks of a burst. A new session takes over those of an interrupted one."""
        worker = {"name": "worker", "slots": 200, "task_types": ["burst"], "grace_ms": 60_000}
        session = f"/sessions/{self._post('/sessions', worker)['session_id']}"
        reports = []
        for claimed in self._post(f"{session}/claim?wait=2s", {})["tasks"]:
            task = self._model.tasks[claimed["task_id"]]
            assert claimed["spec"]["payload"] == task.payload, f"the worker got a wrong payload: {task}"
            reports.append({"task_id": task.id, "attempt": claimed["attempt"], "completed": {"result": task.result}})
        if reports:
            self._post(f"{session}/reports", {"reports": reports})
        self._nodes.ask_once("DELETE", session)
        unfinished = "/tasks?type=burst&state=scheduled,queued,leased,running&limit=1"
        if left := self._nodes.ask_once("GET", unfinished).json()["tasks"]:
            raise NotNowError(f"the worker does not get {left}")

    def _post(self, path: str, body: object) -> dict[str, Any]:
        answer = self._nodes.ask_once("POST", path, body)
        refused = [item for item in answer.json().get("items", []) if "status" in item]
        if refused or answer.status == 404:
            raise NotNowError(f"POST {path}: {refused[:1] or answer.json()}")
        return answer.json()

    def _delete_history(self, needed: int) -> None:
        # The last tenth is for events, indexes and partly filled pages.
        excess = needed + sum(task.size for task in (*self._history, *self.waiting)) - 0.9 * self.capacity
        while excess > 0:
            task = self._history.popleft()
            if not has_payload(self._nodes, task):
                verify_absence(task)
            task.deleted_at = time.monotonic()
            self._nodes.ask("DELETE", f"/tasks/{task.id}")
            excess -= task.size
