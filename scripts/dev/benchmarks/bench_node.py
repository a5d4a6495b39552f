"""A node for the benchmark scripts: the program that HIVED names, or the one on PATH."""

import http.client
import json
import os
import socket
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any


def post(connection: http.client.HTTPConnection, path: str, body: object) -> dict[str, Any]:
    connection.request("POST", "/api/v1" + path, json.dumps(body))
    response = connection.getresponse()
    answer: dict[str, Any] = json.load(response)
    if response.status >= http.client.BAD_REQUEST or any("status" in item for item in answer.get("items", [])):
        sys.exit(f"POST {path} failed: {str(answer)[:500]}")
    return answer


class Node:
    """A node on free ports, with its data in a folder."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.process: subprocess.Popen[bytes] | None = None

    def start(self, wrapper: Sequence[str] = ()) -> None:
        """Starts the node and waits until it is ready. `wrapper` is a command that runs it, such as a profiler."""
        notify = self.folder / "ready"
        notify.unlink(missing_ok=True)
        environment = {
            "PATH": os.environ["PATH"],
            "NOTIFY_SOCKET": str(notify),
            "HIVE_NODE_DATA_DIR": str(self.folder / "data"),
            "HIVE_WORKERS_GRACE_MS": "120000",
            "HIVE_LOG_LEVEL": "warn",
            **{f"HIVE_{section}_LISTEN": "127.0.0.1:0" for section in ("NODE", "HTTP", "NODE_METRICS")},
        }
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as ready:
            ready.bind(str(notify))
            ready.settimeout(60)
            self.process = subprocess.Popen([*wrapper, os.environ.get("HIVED", "hived")], env=environment)
            while b"READY=1" not in ready.recv(4096):
                pass

    def stop(self) -> None:
        if self.process is not None:
            self.process.terminate()
            self.process.wait()

    def connect(self) -> http.client.HTTPConnection:
        port = json.loads((self.folder / "data" / "ports.json").read_text())["http"]
        return http.client.HTTPConnection("127.0.0.1", port, timeout=60)


def workflow_offer(workflow: str) -> dict[str, Any]:
    """The fields of a session with which an app's worker declares a workflow."""
    declared = {"type": workflow, "is_structured": True, "is_guarded": True, "keeps_limits": True}
    return {"task_types": [workflow], "journal_level": 23, "workflows": [declared]}
