"""Runs a command in a temporary folder, with a Redis and a node of its own on loopback."""

import json
import os
import socket
import subprocess
import sys
import tempfile

from hive_orchestration.base.ports import reserve_port
from hive_orchestration.testing import Server
from waiting_for import eventually


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def main() -> int:
    port = reserve_port()
    with tempfile.TemporaryDirectory() as folder, Server() as node:
        node_ports = json.loads((node.folder / "data/ports.json").read_text())
        environment = {name: value for name, value in os.environ.items() if not name.startswith(("HIVE_", "CELERY_"))}
        environment.update(REDIS_PORT=str(port), HIVE_URL=node.url, HIVE_ENDPOINT=f"127.0.0.1:{node_ports['clients']}")
        command = ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", ""]
        with subprocess.Popen(command, cwd=folder, stdout=subprocess.DEVNULL) as redis:
            try:
                eventually(lambda: is_listening(port), "Redis listens")
                return subprocess.call(sys.argv[1:], cwd=folder, env=environment)
            finally:
                redis.terminate()


if __name__ == "__main__":
    sys.exit(main())
