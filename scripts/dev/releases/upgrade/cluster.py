"""Three nodes and their workers on loopback, each started from the old or the new programs."""

import json
import os
import pathlib
import subprocess
import sys
import tarfile
import tempfile
import time
from collections.abc import Callable
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[4] / "python/src/hive_orchestration/base"))

from ports import reserve_port  # type: ignore[import-not-found]

NODES = (1, 2, 3)
PATIENCE_S = 180
STARTED = time.monotonic()


class CheckError(Exception):
    """A failed check, reported without a traceback."""


def report(text: str) -> None:
    print(f"[{time.monotonic() - STARTED:4.0f} s] {text}", flush=True)


def check(what: str, holds: object) -> None:
    if not holds:
        raise CheckError(f"not true: {what}")
    report(what)


class Cluster:
    def __init__(self, folder: pathlib.Path, old: pathlib.Path, new: pathlib.Path) -> None:
        self.folder = folder
        self.old = old
        self.new = new
        self.client = old  # whose hivectl is used unless a call names another
        self.running: dict[int | str, subprocess.Popen[bytes]] = {}
        self.endpoints = {node: f"127.0.0.1:{reserve_port()}" for node in NODES}
        self.http_addresses = {node: f"127.0.0.1:{reserve_port()}" for node in NODES}
        self.has_http_and_files = False  # set it before the nodes start
        self.settings: list[str] = []  # further ones for each member, such as "tasks.retention_ms=1000"
        self.states_edition = False  # in the old hivectl's plans, which are old ones without that
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith("HIVE_")}
        self.environment |= {"HIVE_ENDPOINT": ",".join(self.endpoints.values()), "TMPDIR": str(folder)}
        self.environment["HIVE_URL"] = ",".join(f"http://{address}" for address in self.http_addresses.values())

    def __enter__(self) -> Cluster:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def spawn(
        self, name: int | str, program: pathlib.Path, *arguments: str, environment: dict[str, str] | None = None
    ) -> None:
        with open(self.folder / f"{name}.log", "ab") as log:
            self.running[name] = subprocess.Popen(
                [program, *arguments],
                stdout=log,
                stderr=log,
                env=self.environment | (environment or {}),
                cwd=self.folder,
            )

    def start_hived(self, programs: pathlib.Path, name: int | str, endpoint: str, *more: str) -> None:
        places = ["--data-dir", f"data-{name}", "--listen", endpoint, "--metrics-listen", "127.0.0.1:0"]
        self.spawn(name, programs / "hived", *places, *more)

    def start(self, programs: pathlib.Path, *nodes: int) -> None:
        peers = ",".join(f"{node}={endpoint}" for node, endpoint in self.endpoints.items())
        for node in nodes:
            settings = ["cluster.name=test", f"cluster.node_id={node}", f"cluster.peers={peers}", *self.settings]
            if self.has_http_and_files:
                settings += [f"http.listen={self.http_addresses[node]}", f"files.store={self.folder / 'store'}"]
            self.start_hived(programs, node, self.endpoints[node], *(word for s in settings for word in ("--set", s)))

    def start_worker(self, programs: pathlib.Path, name: str, *more: str) -> None:
        self.spawn(name, programs / "hive-worker", "--name", name, "--slots", "4", *more)

    def kill(self, *names: int | str) -> None:
        """Kills the named processes, or all of them."""
        for name in names or list(self.running):
            process = self.running.pop(name)
            process.kill()
            process.wait()

    def stop(self, name: int | str) -> None:
        process = self.running[name]
        process.terminate()
        status = process.wait(PATIENCE_S)
        del self.running[name]
        if status != 0:
            raise CheckError(f"process {name} ended with status {status} after SIGTERM")

    def expect_exit(self, node: int, status: int) -> None:
        found = self.running[node].wait(PATIENCE_S)
        del self.running[node]
        if found != status:
            raise CheckError(f"node {node} ended with status {found} instead of {status}")

    def check_running(self) -> None:
        for name, process in list(self.running.items()):
            if process.poll() is not None:
                raise CheckError(f"process {name} stopped by itself, with status {process.returncode}")

    def wait_until(self, what: str, condition: Callable[[], object], is_reported: bool = True) -> None:
        deadline = time.monotonic() + PATIENCE_S
        while not condition():
            self.check_running()
            if time.monotonic() > deadline:
                raise CheckError(f"still not true after {PATIENCE_S} s: {what}")
            time.sleep(0.3)
        if is_reported:
            report(what)

    def attempt(
        self, *arguments: str, at: int | None = None, client: pathlib.Path | None = None
    ) -> subprocess.CompletedProcess[str]:
        """Runs hivectl once. With `at`, that node answers even if it does not lead."""
        own = {"HIVE_ENDPOINT": self.endpoints[at], "HIVE_CLIENT_PREFER": "any"} if at else {}
        return subprocess.run(
            [(client or self.client) / "hivectl", "-o", "json", *arguments],
            capture_output=True,
            text=True,
            env=self.environment | own,
            cwd=self.folder,
            timeout=PATIENCE_S,
            check=False,
        )

    def ask(self, *arguments: str, at: int | None = None, client: pathlib.Path | None = None) -> Any:
        """Repeats a call while the cluster is unavailable, and returns the parsed answer."""
        unavailable = (16, 17, 18)  # also not_leader and deadline_exceeded
        deadline = time.monotonic() + PATIENCE_S
        while (done := self.attempt(*arguments, at=at, client=client)).returncode != 0:
            if done.returncode not in unavailable or time.monotonic() > deadline or not self.running:
                raise CheckError(f"hivectl {' '.join(arguments)}: status {done.returncode}: {done.stderr}{done.stdout}")
            time.sleep(0.1)
        return json.loads(done.stdout or "null")  # `file get` prints nothing

    def plan_file(self, name: str, text: str, client: pathlib.Path) -> str:
        """Writes a plan for this client, and returns its path."""
        edition = "edition: 2028\n" if self.states_edition and client == self.old else ""
        with tempfile.NamedTemporaryFile("w", dir=self.folder, prefix=name, suffix=".yaml", delete=False) as file:
            file.write(edition + text)
        return file.name

    def pack(self, target: pathlib.Path, *names: str) -> None:
        """Saves files and folders as a .tar.gz, without owners, times, locks and tokens."""

        def anonymous(entry: tarfile.TarInfo) -> tarfile.TarInfo | None:
            if pathlib.PurePath(entry.name).name in {"LOCK", "lock.mdb", "ports.json", "token", "activity.txt"}:
                return None
            entry.uid = entry.gid = entry.mtime = 0
            entry.uname = entry.gname = ""
            return entry

        with tarfile.open(target, "w:gz", compresslevel=9) as archive:
            for name in names:
                archive.add(self.folder / name, name, filter=anonymous)

    def log_of(self, name: int | str) -> str:
        return (self.folder / f"{name}.log").read_text(encoding="utf-8", errors="replace")

    def print_logs(self) -> None:
        for log in sorted(self.folder.glob("*.log")):
            print(f"--- {log.name}", *self.log_of(log.stem).splitlines()[-10:], sep="\n", file=sys.stderr)
