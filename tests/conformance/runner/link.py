"""A loopback proxy between one worker and its node, which can stall, slow down, cut and alter their traffic."""

import json
import re
import select
import socket
import threading
import time
from contextlib import suppress
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import Any

DIRECTIONS = {"up": {"up"}, "down": {"down"}, "both": {"up", "down"}}
_CHUNK_BYTES = 1 << 16
_SLOW_CHUNK_BYTES = 1 << 12
_GATHER_SECONDS = 0.02


@dataclass
class Faults:
    """What the link does now. The direction "up" leads to the node."""

    stalled: set[str] = field(default_factory=set)
    bytes_per_second: dict[str, int] = field(default_factory=dict)
    # A value in requests, and what the node gets in its place. Both must be encoded in the same number of bytes.
    altered: tuple[int, int] | tuple[str, str] | None = None
    # The link's own response to the next `answers_left` HTTP requests that have a report of the kind `to`.
    answer: dict[str, Any] = field(default_factory=dict)
    answers_left: int = 0


def _varint(number: int) -> bytes:
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + _varint(number >> 7)


def _alter(data: bytes, old: int | str, new: int | str, *, is_http: bool) -> bytes:
    if isinstance(old, str):
        return data.replace(old.encode(), new.encode())
    if is_http:
        return re.sub(rb'(?<=[:" ])%d(?!\d)' % old, b"%d" % new, data)
    return data.replace(_varint(old), _varint(new))


def _close(*ends: socket.socket) -> None:
    for end in ends:
        with suppress(OSError):
            end.shutdown(socket.SHUT_RDWR)


class Link:
    """Workers connect to `url` or `endpoint`. `seen` and `bytes_down` tell what has happened since the last change."""

    def __init__(self, url: str, endpoint: str) -> None:
        self.faults = Faults()
        self.seen: set[str] = set()
        self.bytes_down = 0
        self._changed = threading.Condition()
        self._connections: set[socket.socket] = set()
        self._listeners: list[socket.socket] = []
        self._releases = 0
        self._free_at = {"up": 0.0, "down": 0.0}
        self.url = f"http://{self._listen(url, is_http=True)}"
        self.endpoint = self._listen(endpoint, is_http=False)

    def change(self, faults: Faults) -> None:
        with self._changed:
            self.faults, self.seen, self.bytes_down = faults, set(), 0
            self._changed.notify_all()

    def release(self) -> None:
        """Passes on the bytes that are stalled now. Later ones stall again."""
        with self._changed:
            self._releases += 1
            self._changed.notify_all()

    def cut(self) -> None:
        """Closes all connections. What they had stalled is lost."""
        with self._changed:
            self.seen = set()
            _close(*self._connections)

    def close(self) -> None:
        _close(*self._listeners)
        self.cut()
        self.change(Faults())

    def _listen(self, address: str, *, is_http: bool) -> str:
        listener = socket.create_server(("127.0.0.1", 0))
        self._listeners.append(listener)
        port = int(address.rpartition(":")[2])
        threading.Thread(target=self._accept, args=(listener, port, is_http), daemon=True).start()
        return f"127.0.0.1:{listener.getsockname()[1]}"

    def _accept(self, listener: socket.socket, port: int, is_http: bool) -> None:
        with suppress(OSError), listener:
            while True:
                threading.Thread(target=self._serve, args=(listener.accept()[0], port, is_http), daemon=True).start()

    def _serve(self, worker: socket.socket, port: int, is_http: bool) -> None:
        with suppress(OSError), worker, socket.create_connection(("127.0.0.1", port)) as node:
            for end in (worker, node):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            with self._changed:
                self._connections |= {worker, node}
                self.seen.add("connected")
            down = threading.Thread(target=self._pass, args=(node, worker, "down", is_http), daemon=True)
            down.start()
            self._pass(worker, node, "up", is_http)
            down.join()
            with self._changed:
                self._connections -= {worker, node}

    def _pass(self, source: socket.socket, target: socket.socket, direction: str, is_http: bool) -> None:
        try:
            while True:
                data = source.recv(_CHUNK_BYTES)
                self._wait_while_stalled(direction)
                if not data:
                    target.shutdown(socket.SHUT_WR)
                    return
                if is_http and direction == "up" and self.faults.answers_left:
                    data = self._answer(source, data)
                if direction == "down":
                    with self._changed:
                        self.bytes_down += len(data)
                self._send(target, self._edit(source, data, direction, is_http), direction)
        except OSError:
            _close(source, target)

    def _wait_while_stalled(self, direction: str) -> None:
        with self._changed:
            releases = self._releases
            self._changed.wait_for(lambda: direction not in self.faults.stalled or self._releases != releases)

    def _edit(self, source: socket.socket, data: bytes, direction: str, is_http: bool) -> bytes:
        if direction != "up" or not self.faults.altered:
            return data
        while select.select([source], [], [], _GATHER_SECONDS)[0] and (more := source.recv(_CHUNK_BYTES)):
            data += more  # the value may span two reads
        faults = self.faults  # the next scenario may have begun meanwhile
        altered = _alter(data, *faults.altered, is_http=is_http) if faults.altered else data
        if altered != data:
            self.seen.add("altered")
        return altered

    def _send(self, target: socket.socket, data: bytes, direction: str) -> None:
        """All connections share the rate, as on a real link."""
        while data and (rate := self.faults.bytes_per_second.get(direction)):
            chunk, data = data[:_SLOW_CHUNK_BYTES], data[_SLOW_CHUNK_BYTES:]
            with self._changed:
                due = self._free_at[direction] = max(self._free_at[direction], time.monotonic()) + len(chunk) / rate
            time.sleep(max(due - time.monotonic(), 0))  # sleep-allowed: the speed of the link
            target.sendall(chunk)
        if data:
            target.sendall(data)

    def _answer(self, worker: socket.socket, data: bytes) -> bytes:
        """Answers the request that `data` begins, if it is the awaited report. Returns the bytes to pass on."""
        if not re.match(rb"POST \S+/reports\b", data):
            return data
        while (body := _body_of(data)) is None:
            if not (more := worker.recv(_CHUNK_BYTES)):
                return data
            data += more
        faults, reports = self.faults, json.loads(body)["reports"]
        if not any(faults.answer["to"] in report for report in reports):
            return data
        with self._changed:
            faults.answers_left -= 1
            if faults.answers_left == 0:
                self.seen.add("answered")
        worker.sendall(_response(faults.answer, reports))
        return b""


def _body_of(request: bytes) -> bytes | None:
    """None until the HTTP request is complete."""
    head, separator, body = request.partition(b"\r\n\r\n")
    if not separator:
        return None
    if length := re.search(rb"(?im)^content-length: *(\d+)", head):
        return body if len(body) >= int(length[1]) else None
    # Chunked. JSON without a line break of its own is on every second line.
    return b"".join(body.split(b"\r\n")[1::2]) if body.endswith(b"\r\n0\r\n\r\n") else None


def _response(answer: dict[str, Any], reports: list[dict[str, Any]]) -> bytes:
    status = HTTPStatus(answer.get("status", 200))
    items = [{"task_id": one["task_id"], **(answer.get("item", {}) if answer["to"] in one else {})} for one in reports]
    problem = {"status": status.value, "code": answer.get("code"), "title": status.phrase, "detail": status.phrase}
    kind, content = ("json", {"items": items}) if status == HTTPStatus.OK else ("problem+json", problem)
    body = json.dumps(content)
    head = f"HTTP/1.1 {status.value} {status.phrase}\r\nContent-Type: application/{kind}\r\nContent-Length: {len(body)}"
    return f"{head}\r\n\r\n{body}".encode()
