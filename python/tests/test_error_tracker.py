"""The manual's recipe for Sentry delivers the last failures of children that are replaced."""

import gzip
import json
import os
import re
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

MANUAL = Path(__file__).parents[2] / "docs" / "clients" / "sentry.md"
APP = """
from hive_orchestration import Hive

app = Hive("shop", processes=1, start_method="fork", tasks_per_process_max=1)

@app.task(max_attempts=2, backoff=0.001, prefix=False)
def fail(number: int):
    raise KeyError(number)
"""
SUBMIT = """
from app import app, fail
from hive_orchestration import get_task

with app:
    for handle in fail.map(range(3)):
        get_task(handle.task_id, wait=60)
"""


class Tracker(BaseHTTPRequestHandler):
    """Stands for Sentry, and adds the exceptions of all events to its server's list."""

    def do_POST(self):
        body = gzip.decompress(self.rfile.read(int(self.headers["content-length"])))
        for line in body.splitlines():
            self.server.exceptions += json.loads(line).get("exception", {}).get("values", [])
        self.send_response(200)
        self.send_header("content-length", "0")
        self.end_headers()


@pytest.mark.long
def test_each_last_failure_reaches_sentry_once(hive_server, tmp_path):
    recipe = next(one for one in re.findall(r"```python\n(.*?)```", MANUAL.read_text(), re.DOTALL) if "sentry" in one)
    (tmp_path / "app.py").write_text(APP)
    with ThreadingHTTPServer(("127.0.0.1", 0), Tracker) as tracker:
        tracker.exceptions = []
        threading.Thread(target=tracker.serve_forever, args=[0.01], daemon=True).start()
        environment = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
        environment["SENTRY_DSN"] = f"http://key@127.0.0.1:{tracker.server_port}/1"
        environment["PYTHONPATH"] = os.pathsep.join(sys.path)
        command = [sys.executable, "-c", "import sys; sys.modules['brotli'] = None\n" + recipe + SUBMIT]  # for gzip
        try:
            subprocess.run(command, cwd=tmp_path, env=environment, timeout=90, check=True)
        finally:
            tracker.shutdown()
    assert sorted((one["type"], one["value"]) for one in tracker.exceptions) == [("KeyError", one) for one in "012"]
    assert {one["stacktrace"]["frames"][-1]["function"] for one in tracker.exceptions} == {"fail"}
