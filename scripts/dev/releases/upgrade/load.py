"""Keeps a cluster busy through hivectl, and remembers what each acknowledged request must lead to."""

import collections
import dataclasses
import itertools
import pathlib
import threading
from collections.abc import Callable
from typing import Any

from .cluster import CheckError, Cluster
from .suspended import SuspendedWork

THREADS = 2
PLANS = {
    "chain": """name: chain
steps:
  - {name: first, run: echo kept}
  - {name: second, needs: [first], run: 'grep kept "$HIVE_INPUTS_DIR/first"'}
""",
    # Each of the last five steps fails with a different error, whose text is stored.
    "expressions": """name: expressions
failure_policy: continue
steps:
  - {name: data, run: "echo '[0, 1]'"}
  - {name: text, run: echo plain}
  - {name: each, needs: [data], foreach: "${{ steps.data.json }}", run: "true"}
  - {name: divide, needs: [data], if: "1 / steps.data.json[0] > 0", run: "true"}
  - {name: index, needs: [data], if: "steps.data.json[7] > 0", run: "true"}
  - {name: type, needs: [data], if: "steps.data.json + 1 > 0", run: "true"}
  - {name: json, needs: [text], run: "echo ${{ steps.text.json }}"}
  - {name: list, needs: [data], foreach: "${{ steps.data.json[0] }}", run: "true"}
""",
}
FAILING_STEPS = {"divide", "index", "type", "json", "list"}


@dataclasses.dataclass(frozen=True)
class Work:
    """A task or plan that the cluster has acknowledged."""

    kind: str
    title: str
    task_id: str
    final_state: str


class Load:
    def __init__(self, cluster: Cluster, clients: list[pathlib.Path], has_all_features: bool) -> None:
        self.cluster = cluster
        self.clients = clients
        self.has_all_features = has_all_features  # expressions and arrays, which need a rules level
        self.suspended: SuspendedWork | None = None  # for a release with journals and files
        self.acknowledged: list[Work] = []
        self.failure: Exception | None = None
        self._numbers = itertools.count()
        self._is_stopping = threading.Event()
        self._threads: list[threading.Thread] = []

    def start(self) -> None:
        """May be called again after finish()."""
        self._is_stopping.clear()
        self._threads = [threading.Thread(target=self._run, daemon=True) for _ in range(THREADS)]
        for thread in self._threads:
            thread.start()

    def cancel(self) -> None:
        self._is_stopping.set()

    def join(self) -> None:
        for thread in self._threads:
            thread.join()

    def finish(self) -> None:
        self.cancel()
        self.join()
        self.check()

    def check(self) -> None:
        if self.failure:
            raise CheckError(f"a client failed: {self.failure}")

    def _run(self) -> None:
        try:
            while not self._is_stopping.is_set():
                kinds: list[Callable[[pathlib.Path, str], Work]] = [self._task, self._retry, self._cancel, self._plan]
                if self.has_all_features:
                    kinds += [self._expressions, self._array]
                if self.suspended:
                    kinds += [self._function, self._files]
                number = next(self._numbers)
                clients = self.clients
                client = clients[number // len(kinds) % len(clients)]
                self.acknowledged.append(kinds[number % len(kinds)](client, f"work-{number}"))
        except Exception as failure:  # check() reports it on the main thread
            self.failure = failure

    def _create(self, client: pathlib.Path, key: str, *arguments: str) -> str:
        return str(
            self.cluster.ask("task", "create", "--key", key, "--title", key, *arguments, client=client)["task_id"]
        )

    def _submit(self, client: pathlib.Path, key: str, name: str) -> str:
        file = self.cluster.plan_file(name, PLANS[name], client)
        return str(self.cluster.ask("plan", "submit", "--key", key, file, client=client)["plan_id"])

    def _task(self, client: pathlib.Path, key: str) -> Work:
        return Work("task", key, self._create(client, key, "--", "echo", key), "completed")

    def _retry(self, client: pathlib.Path, key: str) -> Work:
        fails_once = ("--backoff", "50ms", "--", "sh", "-c", 'test "$HIVE_ATTEMPT" -gt 1')
        return Work("retry", key, self._create(client, key, *fails_once), "completed")

    def _cancel(self, client: pathlib.Path, key: str) -> Work:
        task = self._create(client, key, "--require", "nobody", "--", "true")
        try:
            self.cluster.ask("task", "cancel", task, client=client)
        except CheckError:
            # A cancel that is repeated after a lost answer is refused.
            if self.cluster.ask("--linearizable", "task", "get", task, client=client)["status"]["state"] != "canceled":
                raise
        return Work("cancel", key, task, "canceled")

    def _plan(self, client: pathlib.Path, key: str) -> Work:
        return Work("plan", "plan chain", self._submit(client, key, "chain"), "completed")

    def _expressions(self, client: pathlib.Path, key: str) -> Work:
        return Work("expressions", "plan expressions", self._submit(client, key, "expressions"), "failed")

    def _array(self, client: pathlib.Path, key: str) -> Work:
        return Work("array", key, self._create(client, key, "--array", "1-3", "--", "true"), "completed")

    def _function(self, client: pathlib.Path, key: str) -> Work:
        assert self.suspended
        self.suspended.resume_older(client)
        return Work("function", key, self.suspended.start_function(client, key), "completed")

    def _files(self, client: pathlib.Path, key: str) -> Work:
        assert self.suspended
        return Work("files", "plan gated", self.suspended.start_plan(client, key), "completed")

    def verify(self, tasks: list[dict[str, Any]]) -> None:
        """Checks all acknowledged work against the cluster's list of tasks."""
        by_id = {task["id"]: task for task in tasks}
        for work in self.acknowledged:
            task = by_id.get(work.task_id.replace("plan-", "task-"))
            if task is None or (task["spec"]["title"], task["status"]["state"]) != (work.title, work.final_state):
                raise CheckError(f"{work} was acknowledged, but the cluster has {task}")
            if work.kind == "retry" and task["status"]["attempt"] < 2:
                raise CheckError(f"{work} was not retried")
            if work.kind == "expressions":
                steps = self.cluster.ask("plan", "status", work.task_id, "--steps")["steps"]
                if {step["name"] for step in steps if step.get("reason") == "bad_expression"} != FAILING_STEPS:
                    raise CheckError(f"{work} has other failed expressions than expected: {steps}")
        keys = [task["spec"].get("idempotency_key") for task in tasks if "array_task_id" not in task]
        if any(count > 1 for key, count in collections.Counter(keys).items() if key):
            raise CheckError("an idempotency key has created more than one task")
