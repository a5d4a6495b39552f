"""A PostgreSQL server for tests, on a free loopback port and a temporary folder.

As a program, it prints the URL of a database and serves until its standard input closes.
"""

import itertools
import os
import pwd
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

# As a program, this file runs without the package's dependencies.
sys.path.append(str(Path(__file__).resolve().parents[1] / "src/hive_orchestration/base"))

from ports import reserve_port

_DEADLINE_SECONDS = 120


def _programs() -> Path:
    found = sorted(Path("/usr/lib/postgresql").glob("*/bin/initdb"), key=lambda path: float(path.parts[-3]))
    initdb = found[-1] if found else shutil.which("initdb")
    if not initdb:
        raise RuntimeError("PostgreSQL is not installed; run scripts/bootstrap postgresql")
    return Path(initdb).resolve().parent


class PostgresServer:
    """Use it in a ``with`` block. The user is ``postgres``, without a password."""

    host = "127.0.0.1"
    user = "postgres"

    def __init__(self, *, fsync: bool = False) -> None:
        """Without ``fsync``, commits survive a kill of the server but not of the machine."""
        self.port = reserve_port()
        self._programs = _programs()
        self.folder = Path(tempfile.mkdtemp(prefix="hive-postgres-"))
        self._data = self.folder / "data"
        self._fsync = fsync
        self._numbers = itertools.count(1)
        self._process: subprocess.Popen[bytes] | None = None
        self._as_owner: dict[str, Any] = {"cwd": self.folder}
        if os.geteuid() == 0:  # PostgreSQL does not run as root
            owner = pwd.getpwnam("postgres")
            os.chown(self.folder, owner.pw_uid, owner.pw_gid)
            self._as_owner.update(user=owner.pw_uid, group=owner.pw_gid, extra_groups=[])

    def url(self, database: str = "postgres") -> str:
        """The URL of one of the server's databases."""
        return f"postgresql://{self.user}@{self.host}:{self.port}/{database}"

    def create_database(self) -> str:
        """Creates an empty database, and returns its name."""
        name = f"test{next(self._numbers)}"
        self._run("createdb", "-h", self.host, "-p", str(self.port), "-U", self.user, name)
        return name

    def start(self) -> None:
        """Returns when the server is ready. After a stop, it has the same data and port."""
        if not self._data.exists():
            self._run("initdb", "-U", self.user, "-A", "trust", "-E", "UTF8", "--no-locale", "--no-sync", "data")
        if not self._launch():
            raise RuntimeError(f"PostgreSQL did not start: {(self.folder / 'log').read_text()}")

    def stop(self) -> None:
        """Ends all connections, and shuts down cleanly."""
        self._end(signal.SIGINT)

    def kill(self) -> None:
        """Ends all of the server's processes at once. The next start runs crash recovery."""
        self._end(signal.SIGQUIT)

    def restart(self) -> None:
        """Stops and starts the server, which breaks every connection."""
        self.stop()
        self.start()

    def close(self) -> None:
        """Ends the server, and removes its folder."""
        self.kill()
        shutil.rmtree(self.folder, ignore_errors=True)

    def __enter__(self) -> PostgresServer:
        try:
            self.start()
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _run(self, program: str, *arguments: str) -> None:
        subprocess.run([self._programs / program, *arguments], check=True, stdout=subprocess.DEVNULL, **self._as_owner)

    def _launch(self) -> bool:
        options = ["-D", "data", "-h", self.host, "-p", str(self.port), "-k", "", "-c", f"fsync={self._fsync}"]
        with (self.folder / "log").open("ab") as log:
            process = self._process = subprocess.Popen(
                [self._programs / "postgres", *options],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                **self._as_owner,
            )
        deadline = time.monotonic() + _DEADLINE_SECONDS
        while process.poll() is None and time.monotonic() < deadline:
            try:
                words = (self._data / "postmaster.pid").read_text().split()
            except FileNotFoundError:
                words = []
            if words[:1] == [str(process.pid)] and words[-1] == "ready":
                return True
            time.sleep(0.02)
        self.kill()
        return False

    def _end(self, by: signal.Signals) -> None:
        if self._process is not None:
            self._process.send_signal(by)
            self._process.wait(_DEADLINE_SECONDS)
            self._process = None


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    with PostgresServer() as server:
        print(server.url(), flush=True)
        sys.stdin.read()
