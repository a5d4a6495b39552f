"""The node and the pinned generators that generate-api-types and test-generated-client share."""

import contextlib
import fcntl
import json
import os
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
CLIENTS = ROOT / "tests/generated_clients"
TIMEOUT_S = 60


def npm_packages() -> Path:
    """Installs the packages of the TypeScript client unless they match the lock file, and returns node_modules."""
    folder = CLIENTS / "typescript"
    installed = folder / "node_modules/.installed-lock"
    with (folder / "package-lock.json").open() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        wanted = lock.read()
        if not installed.exists() or installed.read_text() != wanted:
            subprocess.run(["npm", "ci", "--ignore-scripts", "--no-progress"], cwd=folder, check=True)
            installed.write_text(wanted)
    return installed.parent


@contextlib.contextmanager
def running_api() -> Iterator[str]:
    """Starts a node, and yields the base URL of its HTTP API."""
    program = Path(os.environ.get("HIVED", ROOT / "build/bin/hived")).resolve()
    if not program.exists():
        sys.exit(f"There is no {program}; run scripts/build hived first, or set HIVED.")
    environment = {name: value for name, value in os.environ.items() if not name.startswith("HIVE_")}
    with tempfile.TemporaryDirectory() as folder:
        ports = Path(folder, "ports.json")
        command = [str(program), "--data-dir", folder, "--log-level", "error", "--metrics-listen", ""]
        command += ["--listen", "127.0.0.1:0", "--http-listen", "127.0.0.1:0"]
        with subprocess.Popen(command, env=environment, cwd=folder, stdout=subprocess.DEVNULL) as node:
            try:
                deadline = time.monotonic() + TIMEOUT_S
                while not ports.exists():
                    if node.poll() is not None or time.monotonic() > deadline:
                        sys.exit("hived did not start")
                    time.sleep(0.02)
                yield f"http://127.0.0.1:{json.loads(ports.read_text())['http']}/api/v1"
            finally:
                node.terminate()


def read_document(url: str, name: str = "openapi.json") -> str:
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with direct.open(f"{url}/{name}", timeout=TIMEOUT_S) as response:
        return str(response.read().decode())
