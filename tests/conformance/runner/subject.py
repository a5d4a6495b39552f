"""One kind of worker on a stage: its processes, its link, and its tasks in the current scenario."""

import functools
import json
import os
import signal
import subprocess
import uuid
from contextlib import suppress
from pathlib import Path
from typing import Any

from .drivers import Driver
from .errors import StepError, UnavailableError
from .link import Faults, Link
from .nodes import Nodes
from .scenarios import Setup, all_actions

_SLOTS = 4
_LOG_LINES_SHOWN = 15


@functools.cache
def _prefix_for(under: str) -> tuple[str, ...]:
    """The command that starts a worker in special surroundings. Raises UnavailableError."""
    cores = os.sched_getaffinity(0)
    user = () if os.geteuid() == 0 else ("--map-current-user",)
    prefix = {
        "": (),
        "nohup": ("nohup",),
        "one_core": ("taskset", "--cpu-list", str(min(cores))),
        "pid_namespace": ("unshare", *user, "--pid", "--fork", "--kill-child", "--mount-proc"),
    }[under]
    if under == "one_core" and len(cores) < 2:
        raise UnavailableError("needs a machine with two cores")
    try:
        subprocess.run([*prefix, "true"], stdin=subprocess.DEVNULL, capture_output=True, check=True)
    except OSError, subprocess.CalledProcessError:
        raise UnavailableError(f"{' '.join(prefix)} does not work on this machine") from None
    return prefix


class Subject:
    """`folder`, `tasks`, `requests` and `actions` belong to the current scenario."""

    def __init__(self, driver: Driver, setup: Setup, nodes: Nodes, home: Path, *, has_link: bool) -> None:
        self.driver = driver
        self.nodes = nodes
        self.link = Link(nodes.urls()[0], nodes.endpoints()[0]) if has_link else None
        self.processes: list[subprocess.Popen[bytes]] = []
        self.is_disturbed = False  # the next scenario needs a new process
        self.cgroup = home / "cgroup"
        self.folder = home
        self.tasks: dict[str, str] = {}
        self.requests: dict[str, str] = {}  # by name, the query that reads the reply
        self.actions: list[tuple[str, Any]] = []
        self._setup = setup
        self._home = home
        self.cgroup.mkdir(parents=True)
        (self.cgroup / "memory.limit_in_bytes").write_text(f"{2**63 - 4096}\n")  # the mark of cgroup v1

    def begin(self) -> None:
        self.folder = self._home / uuid.uuid4().hex[:12]
        self.folder.mkdir()
        self.tasks, self.requests, self.actions = {}, {}, []
        if not self.processes:
            self.start_worker()

    def end(self) -> None:
        """Leaves nothing behind that could disturb the next scenario."""
        if self.link:
            self.link.change(Faults())
        for task_id in self.tasks.values():
            with suppress(StepError):  # it has ended, or was purged
                self.nodes.api.call("POST", f"/tasks/{task_id}/cancel", {"grace_ms": 1, "is_immediate": True})
        self._open_gates()
        if self.is_disturbed or any(process.poll() is not None for process in self.processes):
            self._kill_workers()
            self.deregister()

    def close(self) -> None:
        self._open_gates()
        self._kill_workers()
        if self.link:
            self.link.close()

    def _invocation(self, verb: str, more_settings: dict[str, Any]) -> tuple[list[str], dict[str, str]]:
        """The driver's command line and environment."""
        settings = {"slots": _SLOTS, **self.expand(self._setup.worker), **more_settings}
        settings = {name: value for name, value in settings.items() if value is not None}
        temporary = self._home / f"tmp-{uuid.uuid4().hex[:8]}"
        temporary.mkdir()
        environment = {
            **{name: value for name, value in os.environ.items() if not name.startswith("HIVE_")},
            **(self.nodes.credentials.worker_environment() if self.nodes.credentials else {}),
            "HIVE_URL": self.link.url if self.link else ",".join(self.nodes.urls()),
            "HIVE_ENDPOINT": self.link.endpoint if self.link else ",".join(self.nodes.endpoints()),
            "TMPDIR": str(temporary),
            "XDG_CACHE_HOME": str(temporary),
        }
        return [*_prefix_for(self._setup.under), *self.driver.command, verb, json.dumps(settings)], environment

    def start_worker(self, settings: dict[str, Any] | None = None) -> None:
        command, environment = self._invocation("run", settings or {})
        # Not a session of its own: Linux would give each worker as much processor time as all nodes together.
        with (self._home / "log").open("ab") as log:
            self.processes.append(
                subprocess.Popen(
                    command, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log, process_group=0
                )
            )

    def rehearse(self, seconds: float) -> Any:
        """What the driver's command `rehearse` prints. Raises StepError."""
        command, environment = self._invocation("rehearse", {})
        try:
            ended = subprocess.run(
                command, env=environment, stdin=subprocess.DEVNULL, capture_output=True, timeout=seconds, check=True
            )
            return json.loads(ended.stdout)
        except subprocess.SubprocessError as failure:
            said = (getattr(failure, "stderr", None) or b"").decode(errors="replace")[-1000:]
            raise StepError(f"{failure} {said}") from None
        except ValueError:
            raise StepError(f"the rehearsal must print JSON, but printed {ended.stdout[:200]!r}") from None

    def workers(self) -> list[dict[str, Any]]:
        """This driver's workers that have not left."""
        workers = self.nodes.api.get("/workers")["workers"]
        mine = [one for one in workers if self.driver.task_type in one["spec"]["task_types"]]
        return [one for one in mine if one["state"] in ("active", "draining", "lost")]

    def deregister(self) -> None:
        """Has the node requeue the tasks of killed workers at once."""
        for worker in self.workers():
            self.nodes.api.call("DELETE", f"/workers/{worker['id']}")

    def deploy(self, task: str, actions: list[dict[str, Any]]) -> None:
        """Replaces the actions of the task's later attempts."""
        self.actions += all_actions(actions)
        (self.folder / "next").write_text(json.dumps(actions))
        (self.folder / "next").rename(self.folder / f"{task}.json")

    def new_spec(self, task: str, actions: list[dict[str, Any]], process: dict[str, Any]) -> dict[str, Any]:
        """The spec of a task in which this worker performs the actions."""
        payload: dict[str, Any] = {"folder": str(self.folder), "actions": actions}
        if "digests" in self.driver.features:
            payload["code"] = f"{task}.json"
        if self.driver.task_command:
            payload = {"argv": self.driver.task_command, "stdin": json.dumps(payload), **process}
        self.actions += all_actions(actions)
        # A retry starts only when the scenario asks for it.
        retry = {"backoff_initial_ms": 86_400_000, "backoff_max_ms": 86_400_000}
        return {"type": self.driver.task_type, "payload": payload, "retry": retry}

    def expand(self, value: Any) -> Any:
        """Replaces the variables in a step's argument."""
        if isinstance(value, list):
            return [self.expand(one) for one in value]
        if isinstance(value, dict):
            return {self.expand(key): self.expand(one) for key, one in value.items()}
        if isinstance(value, str) and "${" in value:
            variables = {"id": self.folder.name, "folder": self.folder, "cgroup": self.cgroup}
            variables |= {"type": self.driver.task_type, **self.tasks}
            for name, replacement in variables.items():
                value = value.replace(f"${{{name}}}", str(replacement))
        return value

    def log_tail(self) -> str:
        path = self._home / "log"
        lines = path.read_text(errors="replace").splitlines() if path.exists() else []
        return "\n".join(line[:300] for line in lines[-_LOG_LINES_SHOWN:])

    def _open_gates(self) -> None:
        for name, gate in self.actions:
            if name in ("wait", "block", "linger"):
                (self.folder / gate).touch()

    def _kill_workers(self) -> None:
        for process in self.processes:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()
        self.processes, self.is_disturbed = [], False
