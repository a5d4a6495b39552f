"""One node or a small cluster on loopback, whose members are stopped and started again."""

import contextlib
import dataclasses
import http.client
import json
import os
import pathlib
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[4] / "python/src/hive_orchestration/base"))

from ports import reserve_port  # type: ignore[import-not-found]

START_PATIENCE_S = 120
# A node ends itself 8 s after SIGTERM, so a longer wait means that even this has failed.
STOP_PATIENCE_S = 30


class SetupError(Exception):
    """The test itself could not go on."""


@dataclasses.dataclass(frozen=True)
class Stop:
    """The outcome of one SIGTERM. A negative status is the signal that ended the process."""

    status: int
    seconds: float
    last_line: str


class Node:
    def __init__(self, programs: pathlib.Path, folder: pathlib.Path, port: int, http_port: int) -> None:
        self.programs = programs
        self.folder = folder
        self.endpoint = f"127.0.0.1:{port}"
        self.http_port = http_port
        self.settings = ["webhooks.allow_private_addresses=true"]
        self.log = folder / "hived.log"
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith("HIVE_")}
        self.environment |= {"HIVE_ENDPOINT": self.endpoint, "TMPDIR": str(folder), "XDG_CACHE_HOME": str(folder)}
        self.process: subprocess.Popen[bytes] | None = None
        folder.mkdir(parents=True)

    def start(self) -> None:
        command = [str(self.programs / "hived"), "--data-dir", "data", "--listen", self.endpoint]
        command += ["--metrics-listen", "127.0.0.1:0", "--http-listen", f"127.0.0.1:{self.http_port}"]
        command += [word for setting in self.settings for word in ("--set", setting)]
        with self.log.open("wb") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log, env=self.environment, cwd=self.folder)

    def await_service(self) -> None:
        deadline = time.monotonic() + START_PATIENCE_S
        while time.monotonic() < deadline and self.process and self.process.poll() is None:
            with contextlib.suppress(OSError, http.client.HTTPException):
                self.call("GET", "/tasks?limit=1")
                return
            time.sleep(0.01)
        raise SetupError(f"the node does not serve: {self.last_line()}")

    def stop(self) -> Stop:
        if self.process is None:
            raise SetupError("the node is not running")
        began = time.monotonic()
        self.process.terminate()
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.process.wait(STOP_PATIENCE_S)
        seconds = time.monotonic() - began
        self.kill()
        return Stop(self.process.returncode, seconds, self.last_line())

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()

    def last_line(self) -> str:
        return "".join(self.log.read_text(encoding="utf-8", errors="replace").splitlines()[-1:])

    @contextlib.contextmanager
    def request(
        self, method: str, path: str, body: object = None, accept: str = "*/*"
    ) -> Iterator[http.client.HTTPResponse]:
        """Raises HTTPException for a refusal. A body other than bytes is sent as JSON."""
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=60)) as connection:
            connection.request(method, "/api/v1" + path, data, {"Accept": accept})
            response = connection.getresponse()
            if response.status >= http.HTTPStatus.BAD_REQUEST:
                raise http.client.HTTPException(f"{method} {path}: {response.status} {response.read()[:300]!r}")
            yield response

    def call(self, method: str, path: str, body: object = None) -> Any:
        with self.request(method, path, body) as response:
            data = response.read()
            return json.loads(data) if "json" in response.getheader("Content-Type", "") else data


@contextlib.contextmanager
def running_nodes(programs: pathlib.Path, folder: pathlib.Path, count: int) -> Iterator[list[Node]]:
    """Starts a standalone node or a cluster in a new folder, and removes both afterwards."""
    nodes = [Node(programs, folder / f"node-{i + 1}", reserve_port(), reserve_port()) for i in range(count)]
    if count > 1:
        (folder / "files").mkdir()
        peers = ",".join(f"{number}={node.endpoint}" for number, node in enumerate(nodes, 1))
        for number, node in enumerate(nodes, 1):
            node.settings += ["cluster.name=test", f"cluster.node_id={number}", f"cluster.peers={peers}"]
            node.settings.append(f"files.store={folder / 'files'}")
            node.environment["HIVE_ENDPOINT"] = ",".join(one.endpoint for one in nodes)
    try:
        for node in nodes:
            node.start()
        yield nodes
    finally:
        for node in nodes:
            node.kill()
        shutil.rmtree(folder, ignore_errors=True)
