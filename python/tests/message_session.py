"""A worker that answers requests, publishes and emits by hand, and a reader of its stream."""

import json
import time
from urllib.parse import urlencode

from api_document import API
from journal_session import Session, entry_key
from raw_http import RawConnection, port_of

# A Session sends no heartbeats, and must last for the whole test.
PATIENT = ["--set", "workers.grace_ms=120000"]


class Function(Session):
    """Runs the task that holds the unique key which is also its type."""

    def __init__(self, api, task_type):
        super().__init__(api, task_type, journal_level=23)
        self.start = {"unique_key": task_type, "start": {"type": task_type}}

    def begin(self, **spec):
        return super().begin(unique={"key": self.type}, **spec)

    def signal(self, name, count=1):
        """Waits for this signal, and returns its entry."""
        after = 0
        for _ in range(30):
            page = self.api.ask("GetJournal", task_id=self.held["task_id"], after=after, wait_ms=1000)["journal"]
            for entry in page["entries"]:
                if entry["key"] == entry_key("signal", name, count):
                    return entry
                after = max(after, entry["number"])
        raise AssertionError(f"the signal {name}#{count} has not arrived")

    def reply(self, name, count=1, **reply):
        request = self.signal(name, count)["key"]
        self.record(entry_key("step", f"{name}.reply:{count}"), reply={"request": request, **reply})

    def publish(self, **values):
        self.report(record={}, journal={"published": [{"name": name, "value": one} for name, one in values.items()]})

    def emit(self, *values, step="answer", **more):
        self.report(emit={"step": entry_key("step", step), "values": list(values), **more})

    def end_try(self, outcome, step="answer", **more):
        self.record(entry_key("step", step), step={"outcome": outcome, "is_retryable": True, **more})


class Events(RawConnection):
    """The response to a request for server-sent events. HTTP/1.0 keeps chunk sizes out of the text."""

    def __init__(self, url, path, headers=None, receive_buffer=None, **query):
        lines = "".join(f"{name}: {value}\r\n" for name, value in (headers or {}).items())
        head = f"GET {API}{path}?{urlencode(query)} HTTP/1.0\r\nAccept: text/event-stream\r\n{lines}\r\n"
        super().__init__(port_of(url), head, receive_buffer)
        self.head = self.read_through("\r\n\r\n")
        self.status = int(self.head.split()[1])
        self.last_id = None

    def next(self):
        """The name and data of the next event."""
        while True:
            fields = dict(line.split(": ", 1) for line in self.read_through("\n\n").strip().split("\n"))
            self.last_id = fields.get("id", self.last_id)
            if "event" in fields:
                return fields["event"], json.loads(fields["data"])

    def values(self, count):
        events = [self.next() for _ in range(count)]
        assert {name for name, _ in events} == {"value"}
        return [item["value"] for _, item in events]

    def wait_until_closed(self):
        """Reads to the end of the connection."""
        deadline = time.monotonic() + 30
        while self.socket.recv(1 << 20):
            assert time.monotonic() < deadline, "the stream is still open"
