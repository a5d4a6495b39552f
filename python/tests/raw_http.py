"""A node's HTTP API without the client library, for tests of the bytes on the wire."""

import http.client
import json
import os
import socket
import subprocess
from contextlib import closing
from pathlib import Path

import pytest
from api_document import API, Answer

from hive_orchestration.testing import find_program


def port_of(url):
    return int(url.rpartition(":")[2])


def request(port, method, target, body=None, headers=None):
    """A body that is not a string is sent as JSON."""
    text = body if body is None or isinstance(body, str) else json.dumps(body)
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        connection.request(method, target, None if text is None else text.encode(), headers or {})
        response = connection.getresponse()
        return Answer(response.status, {name.lower(): value for name, value in response.getheaders()}, response.read())


def ask(server, method, path, body=None, headers=None):
    return request(port_of(server.url), method, API + path, body, headers)


def hivectl(server, *arguments):
    port = json.loads((server.folder / "data" / "ports.json").read_text())["clients"]
    command = [str(Path(find_program()).with_name("hivectl")), *arguments]
    environment = {"HIVE_ENDPOINT": f"127.0.0.1:{port}"}
    return subprocess.run(command, env=environment, check=True, capture_output=True, text=True, timeout=60).stdout


class RawConnection:
    """Sends text as it is."""

    def __init__(self, port, text, receive_buffer=None):
        self.socket = socket.socket()
        if receive_buffer:
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_buffer)
        self.socket.settimeout(30)
        self.socket.connect(("127.0.0.1", port))
        self.socket.sendall(text.encode())
        self._unread = bytearray()

    def read_through(self, end):
        """Everything up to and including the next `end`."""
        while (at := self._unread.find(end.encode())) < 0:
            part = self.socket.recv(1 << 20)
            assert part, f"the connection ended before {end!r}: {bytes(self._unread[-300:])!r}"
            self._unread += part
        text = self._unread[: at + len(end)].decode()
        del self._unread[: at + len(end)]
        return text

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()


def event_stream(port, query="", prefix="", receive_buffer=None):
    """A stream whose header has been read. HTTP/1.0 keeps chunk sizes out of the text."""
    head = f"GET {prefix}{API}/events?{query} HTTP/1.0\r\nAccept: text/event-stream\r\n\r\n"
    stream = RawConnection(port, head, receive_buffer)
    assert " 200 " in stream.read_through("\r\n\r\n")
    return stream


class NodeUsage:
    """The processor time and the memory of a node."""

    def __init__(self, server):
        self._folder = Path("/proc") / str(server._process.pid)

    def cpu_seconds(self):
        fields = (self._folder / "stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def peak_growth(self, action):
        """By how many bytes the resident memory peaks above its level before the action."""
        if self._bytes("VmSize") > 1 << 43:
            pytest.skip("a sanitizer changes the use of memory")
        (self._folder / "clear_refs").write_text("5")
        before = self._bytes("VmRSS")
        action()
        return self._bytes("VmHWM") - before

    def _bytes(self, name):
        return int((self._folder / "status").read_text().partition(name + ":")[2].split()[0]) * 1024
