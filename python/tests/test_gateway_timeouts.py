"""Long waits behind a proxy that ends requests with its own 504 page."""

import asyncio
import re
import threading
import time
from contextlib import closing
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from types import SimpleNamespace

import pytest
from unprefixed import new_app
from waiting_for import SECONDS

from hive_orchestration import Client, Handle, HiveError, UnavailableError, wait_first
from hive_orchestration.base.ports import reserve_port
from hive_orchestration.transport import retries

ALLOWED_MS = 20


class Gateway(ThreadingHTTPServer):
    """Answers 504 to each request that asks for a wait over ``allowed_ms``, after the node has acted on it."""

    def __init__(self, node_url):
        super().__init__(("127.0.0.1", 0), Forwarder)
        self.node = node_url.removeprefix("http://")
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.allowed_ms = ALLOWED_MS
        self.ended_waits = []
        self.has_ended_several = threading.Event()


class Forwarder(BaseHTTPRequestHandler):
    def do_GET(self):
        gateway, wait = self.server, re.search(r"wait=(\d+)ms", self.path)
        path = self.path.replace(wait[0], f"wait={ALLOWED_MS}ms") if wait else self.path
        with closing(HTTPConnection(gateway.node)) as node:
            node.request(self.command, path, self.rfile.read(int(self.headers["content-length"])), dict(self.headers))
            answer = node.getresponse()
            status, kind, body = answer.status, answer.getheader("content-type"), answer.read()
        if wait and int(wait[1]) > gateway.allowed_ms:
            status, kind, body = 504, "text/html", b"<h1>Gateway Timeout</h1>"
            gateway.ended_waits.append(int(wait[1]))
            if len(gateway.ended_waits) > 3:
                gateway.has_ended_several.set()
        self.send_response(status)
        self.send_header("content-type", kind)
        self.send_header("content-length", str(len(body)))
        self.send_header("connection", "close")
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self):
        self.do_GET()


@pytest.fixture
def gateway(hive_server, monkeypatch):
    monkeypatch.setattr(retries, "_RETRY_WAIT_SECONDS", ALLOWED_MS / 1000)
    with Gateway(hive_server.url) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


async def awaited(handle):
    return await handle


WAITS = {
    "result": lambda run: run.result(),
    "await": lambda run: asyncio.run(awaited(run)),
    "wait_first": lambda run: wait_first([run]).result(),
    "get_task": lambda run: run.client.get_task(run.task_id, wait="5m").result,
    "stream": lambda run: next(run.stream()).value,
    "watch": lambda run: list(run.watch("stage"))[-1],
    "request": lambda run: run.client.request_task(run.task_id, "stage"),
}


@pytest.mark.parametrize("kind", WAITS)
def test_a_wait_outlasts_the_polls_that_a_proxy_ends(gateway, kind):
    app = new_app("shop")

    @app.workflow
    def report(ctx) -> str:
        ctx.step("work", lambda: gateway.has_ended_several.wait(SECONDS))
        ctx.step("tell", lambda: ctx.emit("done"))
        ctx.publish("stage", "done")
        if kind == "request":
            ctx.request("stage").reply("done")
        return "done"

    with app, closing(Client(gateway.url)) as client:
        assert WAITS[kind](report.with_options(client=client).submit()) == "done"
    assert gateway.has_ended_several.is_set()
    assert max(gateway.ended_waits) == 10_000


def test_a_wait_for_a_plan_outlasts_them_too(gateway):
    app = new_app("shop")
    plan = app.plan()
    plan.call(app.task("work")(lambda: gateway.has_ended_several.wait(SECONDS)))
    with app, closing(Client(gateway.url)) as client:
        assert client.get_execution_plan_status(plan.submit().plan_id, wait="5m").status == "completed"
    assert max(gateway.ended_waits) == 10_000


def test_a_wait_fails_if_no_poll_gets_through(gateway, hive_server):
    gateway.allowed_ms = 0
    task_id = hive_server.client.create_task("never")
    with closing(Client(gateway.url, timeout=0.5)) as client, pytest.raises(HiveError, match="is a node running"):
        client.get_task(task_id, wait=0.05)


@pytest.mark.parametrize("kind", ["result", "await", "wait_first", "get_task", "stream", "request"])
def test_short_polls_outlast_the_same_outage_as_a_long_one(monkeypatch, kind):
    began, pauses, pause_after = time.monotonic(), [], retries.Tries.pause_after

    def skip_pause(tries, failure):
        pauses.append(pause_after(tries, failure))
        return 0

    monkeypatch.setattr(retries, "time", SimpleNamespace(monotonic=lambda: began + sum(pauses)))
    monkeypatch.setattr(retries.Tries, "pause_after", skip_pause)
    with closing(Client(f"http://127.0.0.1:{reserve_port()}", timeout=60)) as client, pytest.raises(UnavailableError):
        WAITS[kind](Handle("task-0008000000001", client))
    assert sum(pauses) == pytest.approx(360 if kind == "get_task" else 90, rel=0.05)
