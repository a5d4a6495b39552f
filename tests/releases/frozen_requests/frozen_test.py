"""Programs that follow the guides send the requests, call digests and cache keys that they sent with release 1.4.0.

Open runs replay by the digests, caches hit by the keys, and a repeated submit is recognized by its request.
HIVE_UPDATE_GENERATED=1 rewrites the recordings. tests/client/digests_test.cpp has the digests of C++.
"""

import json
import os
import re
import socket
import socketserver
import subprocess
import sys
import threading
import urllib.request
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest
from hive_orchestration.testing import Server

HERE = Path(__file__).parent
PATIENCE_S = 120
PROGRAMS = {"python": [sys.executable, "-B", HERE / "program.py"], "typescript": ["node", HERE / "program.mjs"]}
OF_THE_PROCESS = {"name", "incarnation", "resources"}  # in the registration of a worker
DRAWN = re.compile(r"\btask-[0-9a-f]{13}\b|\b[0-9a-f]{20}-\w+")  # ids, and the idempotency keys that an SDK makes up


@contextmanager
def listening_relay(node, requests):
    """Yields a URL that leads to the node, and appends the first line and the body of each request to `requests`."""

    class Relay(socketserver.StreamRequestHandler):
        def handle(self):
            with socket.create_connection(("127.0.0.1", node.url.rpartition(":")[2])) as target, suppress(OSError):
                threading.Thread(target=self.pass_responses, args=[target], daemon=True).start()
                while head := b"".join(iter(lambda: self.rfile.readline().removeprefix(b"\r\n"), b"")):
                    length = re.search(rb"(?im)^content-length: *(\d+)", head)
                    body = self.rfile.read(int(length[1]) if length else 0)
                    requests.append((head.decode().partition(" HTTP/")[0], body))
                    target.sendall(head + b"\r\n" + body)

        def pass_responses(self, target):
            with suppress(OSError):
                while data := target.recv(65536):
                    self.connection.sendall(data)
                self.connection.shutdown(socket.SHUT_RDWR)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Relay) as relay:
        relay.daemon_threads = True
        threading.Thread(target=relay.serve_forever, args=[0.01], daemon=True).start()
        try:
            yield f"http://127.0.0.1:{relay.server_address[1]}"
        finally:
            relay.shutdown()


def describe_requests(requests):
    """The requests that create or register something. Claims, reports and reads depend on timing."""
    for line, body in requests:
        if re.fullmatch(r"POST /api/v1/(tasks|plans|schedules|signals|sessions|tasks/.*/(signals/.*|approve))", line):
            value = json.loads(body)
            if line.endswith("/sessions"):
                value = {name: one for name, one in value.items() if name not in OF_THE_PROCESS}
            yield f"{line} {json.dumps(value, sort_keys=True)}"
        elif "/reports" in line:
            records = (report.get("record", {}) for report in json.loads(body)["reports"])
            yield from (f"child {json.dumps(one['call'], sort_keys=True)}" for one in records if "call" in one)


def describe_stored(node):
    """The journals' digests and memos, and the cache keys."""

    def get(path):
        with urllib.request.urlopen(f"{node.url}/api/v1/{path}", timeout=PATIENCE_S) as response:
            return json.load(response)

    for task in get("tasks")["tasks"]:
        for entry in get(f"tasks/{task['id']}/journal")["journal"]["entries"]:
            key = "{kind} {name}#{count}".format(**entry["key"])
            memo = f" {json.dumps(entry['value'], sort_keys=True)}" if entry["is_memo"] else ""
            yield f"journal {task['spec']['type']} {key} {entry.get('digest', '-')}{memo}"
    yield from (f"cache {entry['step_name']} {entry['key']}" for entry in get("cache")["entries"])


@pytest.mark.parametrize("language", PROGRAMS)
def test_a_program_sends_what_was_recorded(language):
    if language == "typescript":
        subprocess.run([HERE.parents[2] / "scripts/dev/setup/build-typescript"], check=True)
    requests = []
    environment = {name: value for name, value in os.environ.items() if not name.startswith("HIVE_")}
    with Server() as node, listening_relay(node, requests) as url:
        subprocess.run(PROGRAMS[language], env=environment | {"HIVE_URL": url}, timeout=PATIENCE_S, check=True)
        lines = sorted({DRAWN.sub("*", line) for line in (*describe_requests(requests), *describe_stored(node))})
    recording = HERE / f"{language}.txt"
    if "HIVE_UPDATE_GENERATED" in os.environ:
        recording.write_text("".join(f"{line}\n" for line in lines))
    assert lines == recording.read_text().splitlines()
