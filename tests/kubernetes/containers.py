"""Runs a container's command with real programs, as its user and with only its mounts. Images are not used."""

from __future__ import annotations

import contextlib
import json
import os
import signal
import subprocess
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO

REPOSITORY = Path(__file__).resolve().parents[2]
PROGRAMS = Path(os.environ["HIVED"]).parent


def eventually[T](check: Callable[[], T], seconds: float = 90) -> T:
    """Returns the first true result."""
    deadline = time.monotonic() + seconds
    while not (result := check()):
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.2)  # sleep-allowed: polls with a deadline
    return result


@dataclass
class Mount:
    source: Path
    target: str
    is_read_only: bool = False


@dataclass
class Container:
    """All containers share loopback, so each listens on its own `address` instead of 0.0.0.0."""

    command: Sequence[str]
    hosts: Path
    environment: dict[str, str] = field(default_factory=dict)
    mounts: Sequence[Mount] = ()
    address: str = "127.0.0.1"
    programs: Path = PROGRAMS
    user: int = 10001
    capabilities: Sequence[str] = ()
    has_tmp: bool = True

    def arguments(self) -> list[str]:
        words = ["--ro-bind", "/usr", "/usr", "--dev", "/dev", "--proc", "/proc", "--dir", "/etc"]
        for name in ("bin", "lib", "lib64"):
            words += ["--symlink", f"usr/{name}", f"/{name}"]
        if self.has_tmp:
            words += ["--perms", "1777", "--tmpfs", "/tmp"]
        for mount in [Mount(self.hosts, "/etc/hosts", True), Mount(self.programs, "/programs", True), *self.mounts]:
            for parent in reversed(Path(mount.target).parents[:-1]):
                words += ["--dir", str(parent)]
            words += ["--ro-bind" if mount.is_read_only else "--bind", str(mount.source), mount.target]
        words += ["--remount-ro", "/", "--chdir", "/", "--clearenv", "--setenv", "PATH", "/programs:/usr/bin"]
        for name, value in self.environment.items():
            words += ["--setenv", name, value.replace("0.0.0.0:", f"{self.address}:")]
        kept = ",".join(["-all", *(f"+{name.lower()}" for name in self.capabilities)])
        user = [f"--reuid={self.user}", f"--regid={self.user}", "--clear-groups"]
        return [*words, "setpriv", *user, "--inh-caps=-all", f"--bounding-set={kept}", *self.command]

    def run(self) -> subprocess.CompletedProcess[str]:
        return subprocess.run(["bwrap", *self.arguments()], text=True, capture_output=True, timeout=120, check=False)


class Process:
    """A container in the background."""

    def __init__(self, container: Container, log: IO[str] | None = None) -> None:
        reader, writer = os.pipe()
        command = ["bwrap", "--info-fd", str(writer), *container.arguments()]
        self._sandbox = subprocess.Popen(command, pass_fds=[writer], stdout=log, stderr=log)
        os.close(writer)
        with open(reader) as information:
            self._pid = json.load(information)["child-pid"]

    def status(self) -> int | None:
        return self._sandbox.poll()

    def stop(self, how: signal.Signals = signal.SIGTERM) -> None:
        if self.status() is None:
            with contextlib.suppress(ProcessLookupError):
                os.kill(self._pid, how)
        self._sandbox.wait(60)
