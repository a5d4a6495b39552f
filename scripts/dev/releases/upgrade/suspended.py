"""Work that waits while the cluster is upgraded: durable functions, and plans with files."""

import collections
import dataclasses
import json
import os
import pathlib
import subprocess
import threading
from typing import Any

from .cluster import CheckError, Cluster, report
from .releases import ROOT

WORKLOAD = ROOT / "tests/releases/workload"
STEP_RECORD = "steps.txt"  # where the functions note each step that runs


@dataclasses.dataclass
class Function:
    task_id: str
    # Both are taken once it is suspended at its approval.
    results: list[Any] = dataclasses.field(default_factory=list)
    steps_run: list[str] = dataclasses.field(default_factory=list)


@dataclasses.dataclass(frozen=True)
class Plan:
    plan_id: str
    key: str
    attachment: str  # the hash of the uploaded file, whose local copy is named like the key


def start_python_worker(cluster: Cluster, name: str, checkout: pathlib.Path, program: str, style: str) -> None:
    """The worker runs the Python package of that checkout. `style` is the program's last argument."""
    python = subprocess.check_output([ROOT / "scripts/dev/suites/test-python", "--path"], text=True).strip()
    package = {"PYTHONPATH": str(checkout / "python/src")}
    cluster.spawn(name, pathlib.Path(python), "-B", str(WORKLOAD / program), name, style, environment=package)


def steps_run(cluster: Cluster, task: str) -> list[str]:
    lines = [line.split() for line in (cluster.folder / STEP_RECORD).read_text().splitlines()]
    return [words[3] for words in lines if words[1] == task]


class SuspendedWork:
    """Starts and resumes the work. The threads of the load share one object."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.functions: list[Function] = []
        self.plans: list[Plan] = []
        self._waiting: collections.deque[Function | Plan] = collections.deque()
        self._held: list[Function | Plan] = []  # wait until the upgrade is over
        self._lock = threading.Lock()

    def start_function(self, client: pathlib.Path, key: str) -> str:
        spec = ("--type", "python_order", "--payload", json.dumps(STEP_RECORD), "--max-attempts", "10")
        function = Function(
            self.cluster.ask("task", "create", "--key", key, "--title", key, *spec, client=client)["task_id"]
        )
        self.functions.append(function)
        self._waiting.append(function)
        return function.task_id

    def start_plan(self, client: pathlib.Path, key: str) -> str:
        (self.cluster.folder / key).write_bytes(os.urandom(100_000))
        file = self.cluster.ask("file", "put", key, client=client)
        gated = self.cluster.plan_file("gated", (WORKLOAD / "gated.yaml").read_text(encoding="utf-8"), client)
        arguments = ("-p", f"text={key}", "-p", f"attachment={json.dumps(file)}", gated)
        plan = Plan(
            self.cluster.ask("plan", "submit", "--key", key, *arguments, client=client)["plan_id"], key, file["$file"]
        )
        self.plans.append(plan)
        self._waiting.append(plan)
        return plan.plan_id

    def hold_waiting(self) -> None:
        """Keeps what has been started suspended until resume_all(). Call before the load starts."""
        for function in self.functions:
            self._wait_suspended(function)
        self._held += self._waiting
        self._waiting.clear()

    def waiting_plans(self) -> list[str]:
        return [work.plan_id for work in [*self._held, *self._waiting] if isinstance(work, Plan)]

    def resume_older(self, client: pathlib.Path) -> None:
        """Resumes all but the newest few, so that work waits across the replacement of a node."""
        while True:
            with self._lock:
                if len(self._waiting) <= 6:
                    return
                work = self._waiting.popleft()
            self._resume(work, client)

    def resume_all(self) -> None:
        for work in [*self._held, *self._waiting]:
            self._resume(work, self.cluster.new)

    def _journal(self, function: Function) -> list[dict[str, Any]]:
        return list(self.cluster.ask("--linearizable", "task", "journal", function.task_id)["journal"]["entries"])

    def _wait_suspended(self, function: Function) -> None:
        def asks() -> bool:
            return any(entry["key"]["name"] == "release" for entry in self._journal(function))

        if not function.results:
            self.cluster.wait_until(f"{function.task_id} asks for its approval", asks, is_reported=False)
            function.results = [entry["value"] for entry in self._journal(function) if entry["key"]["kind"] == "step"]
            function.steps_run = steps_run(self.cluster, function.task_id)

    def _resume(self, work: Function | Plan, client: pathlib.Path) -> None:
        target = work.task_id if isinstance(work, Function) else work.plan_id
        if isinstance(work, Function):
            self._wait_suspended(work)
        self.cluster.ask("task", "signal", "--idempotency-key", "once", target, "go", '"go"', client=client)
        if isinstance(work, Plan):
            return
        try:
            self.cluster.ask("task", "approve", target, "release", "--message", "yes", client=client)
        except CheckError:
            # An answer that is repeated after a lost response is refused.
            if not any(entry["key"]["name"] == "release" and entry.get("outcome") for entry in self._journal(work)):
                raise

    def _result(self, task_id: str) -> Any:
        return self.cluster.ask("task", "result", task_id.replace("plan-", "task-"))

    def verify(self) -> None:
        """Call when all work has ended."""
        for function in self.functions:
            first, second, _receipt = function.results
            expected = {"numbers": [first, second], "doubled": 2 * second, "answer": "yes", "go": "go"}
            if (found := self._result(function.task_id)) != expected | {"receipt": f"receipt {first}"}:
                raise CheckError(f"{function} has returned {found}")
            # A step runs at least once, so the one step that was not recorded yet may have run twice.
            if set(later := steps_run(self.cluster, function.task_id)[len(function.steps_run) :]) != {"read"}:
                raise CheckError(f"{function} has run these steps after its approval: {later}")
        for plan in self.plans:
            if (found := self._result(plan.plan_id)) != plan.key:
                raise CheckError(f"{plan} has read {found!r} from its file")
            copy = self.cluster.folder / f"{plan.key}.copy"
            if (done := self.cluster.attempt("file", "get", plan.attachment, str(copy))).returncode != 0:
                raise CheckError(f"cannot read the uploaded file of {plan}: {done.stderr}{done.stdout}")
            if copy.read_bytes() != (self.cluster.folder / plan.key).read_bytes():
                raise CheckError(f"the uploaded file of {plan} has changed")
        self.cluster.ask("file", "check")
        report(
            f"{len(self.functions)} functions repeated no recorded step, and {len(self.plans)} plans kept their files;"
            f" {len(self._held)} of them waited from before the upgrade"
        )
