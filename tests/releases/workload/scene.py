"""A node with a worker of each SDK. The recorder runs it with a release's code, and the test with today's."""

import json
import os
import shutil
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable, Iterator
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

    def steps_run(self, task: str) -> list[str]:
        """The steps of a function whose bodies have run in this scene."""
        lines = [line.split() for line in (self.folder / STEP_RECORD).read_text().splitlines()]
        return [words[3] for words in lines if words[:2] == ["ran", task]]

    def worker_commands(self, edition: int | None) -> list[list[str | Path]]:
        (self.folder / "node_modules").mkdir()
        (self.folder / "node_modules/hive-orchestration").symlink_to(CHECKOUT / "typescript")
        apps: list[list[str | Path]] = [
            [sys.executable, "-B", HERE / "app.py", "python-app", str(edition)],
            ["node", shutil.copy(HERE / "app.mjs", self.folder), "typescript-app", str(edition)],
        ]
        return [
            *(apps if edition else []),
            [self.programs / "hive-worker", "--name", "processes", "--slots", "4"],
            [self.programs.parent / "tests/hive_test_worker", "cpp", "4"],
            [sys.executable, "-B", HERE / "functions.py", "python"],
            ["node", shutil.copy(HERE / "functions.mjs", self.folder), "typescript"],
            [sys.executable, "-B", HERE / "workflows.py", "python-workflows"],
            ["node", shutil.copy(HERE / "workflows.mjs", self.folder), "typescript-workflows"],
        ]


@contextmanager
def running_scene(folder: Path, edition: int | None = None) -> Iterator[Scene]:
    """Runs a node on FOLDER/data, and its workers; with an edition, also the apps. Leaving the block kills them all."""
    with Server(environment=LONGEST_RETENTION, data_dir=folder / "data") as node, ExitStack() as workers:
        scene = Scene(node, folder)
        for command in scene.worker_commands(edition):
            worker = workers.enter_context(subprocess.Popen(command, env=scene.environment, cwd=folder))
            workers.callback(worker.kill)
        yield scene


def wait_until(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE_S
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"still not true after {PATIENCE_S} s: {what}")
        time.sleep(0.02)  # sleep-allowed: the pause between two looks
