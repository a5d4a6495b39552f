"""Real nodes for tests: one program on a temporary folder, ready in milliseconds.

::

    def test_greeting():
        with Server() as server:
            task_id = server.client.create_task("greet", {"name": "you"})

With pytest there is a fixture, ``hive_server``, which also makes the node the default one of the test. Unit tests
that need no node use :func:`eager`, or the fixture ``hive_eager``. :func:`drill` tests how a workflow
copes with faults.
"""

from __future__ import annotations

import json
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import time
import weakref
from contextlib import ExitStack, suppress
from importlib import import_module
from pathlib import Path
from types import TracebackType
from typing import Mapping, Optional, Sequence, Type, Union

from .base import system
from .base.ports import reserve_unbound_port
from .client import Client
from .durable.links.dry_run import Replay, replay
from .errors import NotFoundError, UnavailableError
from .worker.drill import DrillRun, drill
from .worker.eager import eager

__all__ = ["DrillRun", "Replay", "Server", "drill", "eager", "find_program", "replay"]

_READY_SECONDS = 60.0  # a restart replays the journal first, perhaps on a busy machine
_END_SECONDS = 10.0
_LOG_TOLD = 2000
_FREE_PORTS = {"HIVE_NODE_LISTEN": "127.0.0.1:0", "HIVE_NODE_METRICS_LISTEN": "127.0.0.1:0"}


class Server:
    """A ``hived`` of its own: free ports, a temporary folder that goes with it.

    The program is the one that :func:`find_program` finds.
    """

    _has_own_session = False

    def __init__(
        self,
        arguments: Sequence[str] = (),
        environment: Optional[Mapping[str, str]] = None,
        *,
        data_dir: Union[str, Path, None] = None,
        skip_time: bool = False,
    ) -> None:
        """``arguments`` of the program, and its ``environment``, such as ``{"HIVE_WORKERS_GRACE_MS": "500"}``; of this
        process's variables those for hive are left out. ``data_dir``: a data directory that outlives the server.
        ``skip_time``: the node's clock jumps to its next timer whenever no task is queued or running."""
        self.url = ""
        """Of the HTTP API, once started."""
        self._program = find_program()
        self.folder = Path(tempfile.mkdtemp(prefix="hive-"))
        """The temporary folder with the node's log and, without ``data_dir``, its data. :meth:`close` removes it."""
        self._data = self.folder / "data" if data_dir is None else Path(data_dir)
        self._arguments = [*arguments, *(["--set", "testing.skip_time=true"] if skip_time else [])]
        others = {name: value for name, value in os.environ.items() if not name.startswith("HIVE_")}
        self._environment = {**others, **_FREE_PORTS, **(environment or {})}
        self._process: Optional[subprocess.Popen[bytes]] = None
        self._client: Optional[Client] = None
        self._reserved = ExitStack()
        weakref.finalize(self, self._reserved.close)  # no ResourceWarning for a server that is only stopped

    @property
    def client(self) -> Client:
        """A client of this node."""
        if self._client is None:
            self._client = Client(self.url, token="")
        return self._client

    def start(self) -> Server:
        """Starts the node and returns when it serves. After :meth:`kill` or :meth:`stop`: with the same data and
        port, which stays reserved until :meth:`close`."""
        address = self.url.rpartition("/")[2] or f"127.0.0.1:{reserve_unbound_port(self._reserved)}"
        data = self._data
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as ready, (self.folder / "log").open("ab") as log:
            notify = str(self.folder / f"ready-{time.monotonic_ns()}")
            ready.bind(notify)
            self._process = subprocess.Popen(
                [self._program, "--data-dir", str(data), "--http-listen", address, *self._arguments],
                env={**self._environment, "NOTIFY_SOCKET": notify},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=self._has_own_session,
            )
            self._wait_until(ready)
        ports = json.loads((data / "ports.json").read_text())
        scheme = "https" if "https" in ports else "http"
        self.url = f"{scheme}://{address.rpartition(':')[0]}:{ports[scheme]}"
        return self

    def stop(self) -> None:
        """Ends the node in good order. Its data stays until :meth:`close`."""
        self._end(signal.SIGTERM)

    def kill(self) -> None:
        """Ends the node at once, as a crash would."""
        self._end(signal.SIGKILL)

    def close(self) -> None:
        """Ends the node and removes its folder."""
        self.kill()
        if self._client is not None:
            self._client.close()
        self._reserved.close()
        shutil.rmtree(self.folder, ignore_errors=True)

    def log(self) -> str:
        """What the node has written, for when a test fails."""
        return (self.folder / "log").read_text(errors="replace")

    def __enter__(self) -> Server:
        return self if self._process is not None else self.start()

    def __exit__(
        self, kind: Optional[Type[BaseException]], failure: Optional[BaseException], where: Optional[TracebackType]
    ) -> None:
        self.close()

    def _wait_until(self, ready: socket.socket) -> None:
        """Until the node says that it serves, as it does to systemd."""
        assert self._process is not None
        ends_at = time.monotonic() + _READY_SECONDS
        ready.settimeout(0.05)
        while time.monotonic() < ends_at:
            try:
                if b"READY=1" in ready.recv(4096):
                    return
            except socket.timeout:
                if self._process.poll() is not None:
                    break
        status = self._process.poll()
        self.kill()
        why = f"it was not ready after {_READY_SECONDS:g} seconds" if status is None else f"its exit status is {status}"
        raise UnavailableError(f"{self._program} did not start: {why}. {self._log_tail()}")

    def _log_tail(self) -> str:
        return self.log()[-_LOG_TOLD:].strip()

    def _end(self, by: signal.Signals) -> None:
        if self._process is None:
            return
        self._process.send_signal(by)
        try:
            self._process.wait(_END_SECONDS)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()
        self._process = None


def find_program() -> str:
    """The path of ``hived``: the variable ``HIVED``, else the package ``hive-orchestration-server``, else the PATH.

    Raises NotFoundError."""
    program = os.environ.get("HIVED") or _packaged_program() or shutil.which("hived")
    if system.IS_WINDOWS or (system.IS_MACOS and not program):
        raise NotFoundError(
            "cannot start a node, because hived runs only on Linux",
            next_step="run the node in a container or in WSL 2, and set HIVE_URL and HIVE_TOKEN",
        )
    if not program or not os.access(program, os.X_OK):
        raise NotFoundError(
            f"cannot find the program {program or 'hived'}",
            next_step="run 'pip install .' in hive's checkout, put hived on the PATH, or set HIVED to its path",
        )
    return os.path.abspath(program)


def _packaged_program() -> Optional[str]:
    with suppress(ImportError):
        return str(import_module("hive_orchestration_server").program("hived"))
    return None
