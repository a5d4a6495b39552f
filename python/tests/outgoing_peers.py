"""Receivers of a node's webhooks and traces, on loopback."""

import contextlib
import json
import subprocess
import threading
import time
import urllib.request
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from hive_orchestration.testing import find_program


@dataclass
class Post:
    target: str
    headers: dict
    body: bytes
    at: float

    @property
    def events(self):
        return json.loads(self.body)["events"]

    @property
    def spans(self):
        return json.loads(self.body)["resourceSpans"][0]["scopeSpans"][0]["spans"]


def reply(handler, status, headers=(), body=b""):
    handler.send_response_only(status)
    for name, value in {**dict(headers), "Content-Length": str(len(body))}.items():
        handler.send_header(name, value)
    handler.end_headers()
    handler.wfile.write(body)


class _Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        with contextlib.suppress(ConnectionError):
            body = self.rfile.read(int(self.headers["Content-Length"]))
            post = Post(self.path, {name.lower(): value for name, value in self.headers.items()}, body, time.time())
            self.server.peer.posts.append(post)
            self.server.peer.answer(self, post)


class Peer:
    """Records every post, and responds by calling `answer(handler, post)`."""

    def __init__(self, tls=None):
        self.posts = []
        self.answer = lambda handler, _: reply(handler, 200)
        self._server = ThreadingHTTPServer(("127.0.0.1", 0), _Handler, bind_and_activate=False)
        self._server.peer = self
        self._server.socket.bind(("127.0.0.1", 0))  # server_bind() would look up the address in DNS
        self._server.server_activate()
        if tls:
            self._server.socket = tls.wrap_socket(self._server.socket, server_side=True)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self._server.socket.getsockname()[1]}"
        self._thread = threading.Thread(target=self._server.serve_forever, args=(0.02,))
        self._thread.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._server.shutdown()
        self._thread.join()
        self._server.server_close()


def eventually(find, seconds=30):
    """Polls until `find` returns something true, and returns that."""
    end = time.monotonic() + seconds
    while not (found := find()):
        assert time.monotonic() < end, "the condition was not met in time"
        time.sleep(0.02)
    return found


def _open(request):
    return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30)


def api(server, method, path, body=None, headers=()):
    data = None if body is None else json.dumps(body).encode()
    sent = {"Content-Type": "application/json", **dict(headers)}
    with _open(urllib.request.Request(f"{server.url}/api/v1{path}", data, sent, method=method)) as response:
        return json.load(response)


def _port(server, name):
    return json.loads((server.folder / "data/ports.json").read_text())[name]


def metrics(server):
    with _open(f"http://127.0.0.1:{_port(server, 'metrics')}/metrics") as response:
        return response.read().decode()


def program(name):
    return str(Path(find_program()).with_name(name))


def endpoint(server):
    return f"127.0.0.1:{_port(server, 'clients')}"


def hivectl(server, *words, environment=None):
    command = [program("hivectl"), "--endpoint", endpoint(server), *words]
    return subprocess.run(command, capture_output=True, text=True, timeout=90, check=False, env=environment)
