"""Nodes, hive-workers and hivectl for the tests of files and the cache."""

import json
import os
import subprocess
import textwrap
import urllib.request
from contextlib import closing
from pathlib import Path

from waiting_for import eventually

from hive_orchestration import Client
from hive_orchestration.messages.exchange import get
from hive_orchestration.testing import find_program

MIB = 1 << 20
ENDED = ("completed", "failed", "canceled")


def program(name):
    return str(Path(find_program()).with_name(name))


def port_of(node, name):
    return json.loads((node.folder / "data" / "ports.json").read_text())[name]


def objects_in(store):
    """The pieces in a folder store."""
    return sorted(path for path in Path(store).glob("*/*") if path.is_file())


class Rig:
    """Each worker has its own TMPDIR and working directory, so that they share no folder."""

    def __init__(self, nodes, folder):
        self.nodes = nodes
        self.folder = folder
        self.workers = []
        self.plans = 0
        endpoint = ",".join(f"127.0.0.1:{port_of(node, 'clients')}" for node in nodes)
        self.environment = {"HIVE_ENDPOINT": endpoint, "PATH": os.environ["PATH"], "RUNS": str(folder / "runs")}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop_workers()

    @property
    def store(self):
        return self.nodes[0].folder / "data" / "files"

    def start_worker(self, *arguments, slots=4):
        home = self.folder / f"worker-{len(self.workers)}"
        home.mkdir(exist_ok=True)
        with (home / "log").open("w") as log:
            command = [program("hive-worker"), *(("--slots", str(slots)) if slots else ()), *arguments]
            environment = {**self.environment, "TMPDIR": str(home)}
            self.workers.append(subprocess.Popen(command, env=environment, cwd=home, stdout=log, stderr=log))
        return self.workers[-1]

    def stop_workers(self):
        for worker in self.workers:
            worker.kill()
            worker.wait()

    def try_ctl(self, *arguments, seconds=60):
        command = [program("hivectl"), *map(str, arguments)]
        return subprocess.run(
            command, env=self.environment, cwd=self.folder, capture_output=True, text=True, timeout=seconds, check=False
        )

    def ctl(self, *arguments, seconds=60):
        ended = self.try_ctl(*arguments, seconds=seconds)
        assert ended.returncode == 0, ended.stdout + ended.stderr
        return ended.stdout

    def json(self, *arguments):
        return json.loads(self.ctl("-o", "json", *arguments))

    def read(self, path, **query):
        """Reads from the HTTP API. Starting hivectl would take many times the CPU time."""
        with closing(Client([node.url for node in self.nodes], token="")) as client:
            return client.ask(get(path, query), dict)

    def put(self, name, content):
        (self.folder / name).write_bytes(content)
        return self.ctl("file", "put", name).strip()

    def write(self, name, content):
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        return path

    def content(self, reference):
        return self.ctl("file", "get", reference, "-")

    def state(self, task):
        return self.json("task", "get", task)["status"]["state"]

    def write_plan(self, text, file=None):
        """The plan is named after `file`, or else "test"."""
        self.plans += 1
        head = "" if file else "name: test\n"
        return self.write(file or f"plan-{self.plans}.yaml", head + textwrap.dedent(text))

    def try_submit(self, text, *arguments):
        return self.try_ctl("plan", "submit", self.write_plan(text), *arguments)

    def submit(self, text, *arguments):
        return self.ctl("plan", "submit", self.write_plan(text), *arguments, seconds=600).split()[0]

    def wait(self, plan, seconds=60):
        """The steps by name, once the plan has ended."""

        def has_ended():
            return self.read(f"/plans/{plan}", wait="5s")["plan"]["status"]["state"] in ENDED

        eventually(has_ended, f"{plan} has ended", seconds)
        return self.steps(plan)

    def run(self, text, *arguments):
        plan = self.submit(text, *arguments)
        return plan, self.wait(plan)

    def steps(self, plan):
        steps, offset = {}, 0
        while True:
            page = self.read(f"/plans/{plan}", with_steps="true", steps_offset=offset)
            steps.update((step["name"], step) for step in page["steps"])
            if not (offset := page.get("next_steps_offset")):
                return steps

    def explain(self, plan, step):
        return self.ctl("task", "explain", self.steps(plan)[step]["task_id"])

    def runs(self):
        """The lines that steps have appended to $RUNS since the last call, sorted.

        Steps run at the same time, so each must append a whole line with one write, as `echo` does."""
        path = self.folder / "runs"
        lines = path.read_text().splitlines() if path.exists() else []
        path.unlink(missing_ok=True)
        return sorted(lines)

    def totals(self):
        return self.read("/status").get("files", {})

    def wait_for_total(self, name, value):
        eventually(lambda: self.totals().get(name, 0) == value, f"files.{name} is {value}")

    def metrics(self):
        with urllib.request.urlopen(
            f"http://127.0.0.1:{port_of(self.nodes[0], 'metrics')}/metrics", timeout=10
        ) as page:
            return page.read().decode()

    def check_tables(self):
        self.ctl("debug", "check")
