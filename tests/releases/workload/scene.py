"""A node with a worker of each SDK. The recorder runs it with a release's code, and the test with today's."""

import json
import os
import shutil
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import hive_orchestration
from hive_orchestration.testing import Server, find_program

HERE = Path(__file__).resolve().parent
# The checkout of the Python package, whose TypeScript package is used too.
CHECKOUT = Path(hive_orchestration.__file__).resolve().parents[3]
PATIENCE_S = 120
STEP_RECORD = "steps.txt"  # the payload of every function: a file in the workers' folder
CPP_APP = ("hive_workload_app", "cpp")
LANGUAGES = ("python", "typescript")
# A recording soon gets older than the default retention, which would purge its finished work.
LONGEST_RETENTION = {"HIVE_TASKS_RETENTION_MS": "315360000000", "HIVE_EVENTS_RETENTION_MS": "315360000000"}


class Scene:
    def __init__(self, node: Server, folder: Path) -> None:
        self.node = node
        self.folder = folder
        self.programs = Path(find_program()).parent
        port = json.loads((folder / "data/ports.json").read_text())["clients"]
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith("HIVE_")} | {
            "HIVE_ENDPOINT": f"127.0.0.1:{port}",
            "HIVE_URL": node.url,
            "PYTHONPATH": str(CHECKOUT / "python/src"),
            "HOME": str(folder),
            "TMPDIR": str(folder),
        }

    def run(self, *arguments: str | Path) -> bytes:
        """The output of a hivectl command that must succeed."""
        command = [self.programs / "hivectl", *arguments]
        done = subprocess.run(
            command, env=self.environment, cwd=self.folder, capture_output=True, timeout=PATIENCE_S, check=False
        )
        if done.returncode != 0:
            raise RuntimeError(f"{arguments}: status {done.returncode}: {(done.stdout + done.stderr).decode()}")
        return done.stdout

    def ask(self, *arguments: str | Path) -> Any:
        return json.loads(self.run("-o", "json", *arguments))

    def result(self, task: str) -> Any:
        """Waits until a task or plan has completed, and returns its result."""
        task = task.replace("plan-", "task-")
        self.run("task", "wait", task)
        return json.loads(self.run("task", "result", task))

    def relay_row(self, key: str) -> str:
        """Creates a task as an app's outbox does, always with the same unique key. Returns its id."""
        spec = {"type": "merged", "idempotency_key": key, "unique": {"key": "merged"}, "keeps_merged_key": True}
        body, headers = json.dumps(spec).encode(), {"Content-Type": "application/json"}
        request = urllib.request.Request(f"{self.node.url}/api/v1/tasks", body, headers)
        with urllib.request.urlopen(request, timeout=PATIENCE_S) as response:
            return str(json.load(response)["task_id"])

    def _notes(self, task: str) -> list[list[str]]:
        lines = [line.split() for line in (self.folder / STEP_RECORD).read_text().splitlines()]
        return [words[3:] for words in lines if words[:2] == ["ran", task]]

    def steps_run(self, task: str) -> list[str]:
        """The steps of a function whose bodies have run in this scene."""
        return [step for step, *_ in self._notes(task)]

    def step_keys(self, task: str) -> dict[str, str]:
        """The keys of those steps, for a function that notes them."""
        return {words[0]: words[1] for words in self._notes(task)}

    def worker_commands(self, style: str) -> list[list[str | Path]]:
        """apps.py describes the styles."""
        (self.folder / "node_modules").mkdir()
        (self.folder / "node_modules/hive-orchestration").symlink_to(CHECKOUT / "typescript")
        for program in HERE.glob("*.mjs"):
            shutil.copy(program, self.folder)
        commands: list[list[str | Path]] = [
            [self.programs / "hive-worker", "--name", "processes", "--slots", "4"],
            [sys.executable, "-B", HERE / "app.py", "python-app", "2028"],
            ["node", "app.mjs", "typescript-app"],
        ]
        for program, suffix in (("functions", ""), ("workflows", "-workflows"), ("interrupted", "-interrupted")):
            commands.append([sys.executable, "-B", HERE / f"{program}.py", f"python{suffix}", style])
            commands.append(["node", f"{program}.mjs", f"typescript{suffix}", style])
        return commands


@contextmanager
def running_scene(
    folder: Path, style: str = "app", cpp_worker: Sequence[str] = CPP_APP, settings: dict[str, str] | None = None
) -> Iterator[Scene]:
    """Runs a node on FOLDER/data, and its workers. Leaving the block kills them all.

    `cpp_worker` is a test program with its arguments, or empty. `settings` are the node's variables."""
    environment = LONGEST_RETENTION | (settings or {})
    with Server(environment=environment, data_dir=folder / "data") as node, ExitStack() as workers:
        scene = Scene(node, folder)
        commands = scene.worker_commands(style)
        if cpp_worker:
            commands.append([scene.programs.parent / "tests" / cpp_worker[0], *cpp_worker[1:]])
        for command in commands:
            worker = workers.enter_context(subprocess.Popen(command, env=scene.environment, cwd=folder))
            workers.callback(worker.kill)
        yield scene


def wait_until(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE_S
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"still not true after {PATIENCE_S} s: {what}")
        time.sleep(0.02)  # sleep-allowed: the pause between two looks
