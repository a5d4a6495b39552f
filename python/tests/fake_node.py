"""A node that answers as a test wants it to, and programs that talk to it."""

import json
import os
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from types import TracebackType
from typing import Any, Callable, Optional, Tuple, Type

Answer = Callable[[str, str, Any], Tuple[int, Any]]
"""Status and JSON for the action (``POST``), the last word of the path and the JSON of a request. It may block."""


class FakeNode:
    """Serves until the end of the ``with`` block. ``url``: for clients."""

    def __init__(self, answer: Answer) -> None:
        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True

            def serve(self) -> None:
                body = self.rfile.read(int(self.headers.get("content-length") or 0))
                place = self.path.partition("?")[0].rpartition("/")[2]
                status, content = answer(self.command, place, json.loads(body) if body else None)
                text = json.dumps(content).encode()
                self.send_response(status)
                self.send_header("content-type", "application/json")
                self.send_header("content-length", str(len(text)))
                self.end_headers()
                self.wfile.write(text)

            do_GET = do_POST = do_PUT = do_DELETE = serve  # noqa: N815 - the names that http.server asks for

            def log_message(self, *_: Any) -> None: ...

        class Quiet(ThreadingHTTPServer):
            daemon_threads = True

            def handle_error(self, *_: Any) -> None:
                """A client may hang up."""

        self._server = Quiet(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self._server.server_port}"
        threading.Thread(target=self._server.serve_forever, args=(0.01,), daemon=True).start()

    def __enter__(self) -> "FakeNode":
        return self

    def __exit__(
        self, kind: Optional[Type[BaseException]], failure: Optional[BaseException], where: Optional[TracebackType]
    ) -> None:
        self._server.shutdown()
        self._server.server_close()


def run_program(text: str, url: str) -> str:
    """Runs a Python program whose default client talks to ``url``, and returns what it printed."""
    environment = {**os.environ, "HIVE_URL": url, "PYTHONPATH": os.pathsep.join(sys.path)}
    ended = subprocess.run(
        [sys.executable, "-c", text], env=environment, capture_output=True, text=True, timeout=30, check=False
    )
    assert ended.returncode == 0, ended.stderr
    return ended.stdout
