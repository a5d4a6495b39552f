"""The connections of async calls, against servers that stall, hang up or misbehave."""

import asyncio
import gzip
import os
import socket
import zlib
from contextlib import suppress

import pytest
from fake_node import FakeNode, run_program
from waiting_for import SECONDS

from hive_orchestration import Client
from hive_orchestration.errors import InternalError, UnavailableError
from hive_orchestration.messages.exchange import Request
from hive_orchestration.transport import asynchronous, loop_connection
from hive_orchestration.transport.retries import Nodes, NotReachedError, Tries

HEAD = b"HTTP/1.1 200 OK\r\n"
OK = HEAD + b"Content-Length: 2\r\n\r\nok"


class Server:
    """Leaves the response to each request to the test."""

    def __init__(self):
        self.url = ""
        self.head = b""
        self.writers = []
        self.requests = asyncio.Queue()
        self.ended = asyncio.Queue()
        self.connections = None

    async def serve(self, reader, writer):
        self.writers.append(writer)
        with suppress(asyncio.IncompleteReadError, OSError, asyncio.CancelledError):
            while True:
                self.requests.put_nowait((await reader.readuntil(b"\r\n\r\n"), writer))
        writer.close()
        self.ended.put_nowait(writer)

    def ask(self, timeout=SECONDS, method="GET", wait=0):
        return asyncio.ensure_future(self.connections.send_to(self.url, Request(method, "/", wait=wait), timeout))

    async def exchange(self, response=OK, *, hangs_up=False):
        call = self.ask()
        self.head, writer = await self.requests.get()
        writer.write(response)
        if hangs_up:
            writer.close()
        return (await call).body


def run(scenario, host="127.0.0.1"):
    async def main():
        server = Server()
        listener = await asyncio.start_server(server.serve, "127.0.0.1", 0)
        server.url = f"http://{host}:{listener.sockets[0].getsockname()[1]}"
        server.connections = Client(server.url, token="").here().connections
        try:
            await asyncio.wait_for(scenario(server), SECONDS)
        finally:
            listener.close()

    asyncio.run(main())


@pytest.mark.parametrize(
    ("response", "connection_count"),
    [
        (OK, 1),
        (HEAD + b"Transfer-Encoding: chunked\r\n\r\n1\r\no\r\n1\r\nk\r\n0\r\n\r\n", 1),
        (HEAD + b"Connection: close\r\nContent-Length: 2\r\n\r\nok", 2),
        (OK + b"surplus", 2),
    ],
)
def test_a_connection_is_reused_only_if_its_response_allows_it(response, connection_count):
    async def scenario(server):
        assert [await server.exchange(response), await server.exchange()] == [b"ok", b"ok"]
        assert len(server.writers) == connection_count

    run(scenario)


def test_a_large_response_without_a_length_ends_with_its_connection():
    async def scenario(server):
        body = bytes(range(251)) * 2000
        assert await server.exchange(HEAD + b"\r\n" + body, hangs_up=True) == body

    run(scenario)


@pytest.mark.parametrize("response", [b"", OK[:-1], b"SSH-2.0\r\n\r\n"])
def test_a_broken_response_is_a_lost_connection(response):
    async def scenario(server):
        with pytest.raises(UnavailableError, match="lost the connection"):
            await server.exchange(response, hangs_up=True)

    run(scenario)


def test_a_cancel_a_timeout_and_an_unrequested_response_close_their_connections():
    async def scenario(server):
        call = server.ask()
        _, writer = await server.requests.get()
        call.cancel()
        assert await server.ended.get() is writer

        await server.exchange()
        server.writers[1].write(OK)
        assert await server.ended.get() is server.writers[1]

        await server.exchange()
        with pytest.raises(UnavailableError, match="no answer"):
            await server.ask(0.01)
        assert await server.ended.get() is server.writers[2]

    run(scenario)


def test_a_connection_that_was_idle_for_long_is_replaced(monkeypatch):
    monkeypatch.setattr(loop_connection, "IDLE_SECONDS_MAX", 0)

    async def scenario(server):
        await server.exchange()
        await server.exchange()
        assert await server.ended.get() is server.writers[0]

    run(scenario)


def test_requests_beyond_the_limit_wait_for_a_connection_within_their_time(monkeypatch):
    monkeypatch.setattr(asynchronous, "_CONNECTIONS_MAX", 1)

    async def scenario(server):
        first, canceled, hurried, last = server.ask(), server.ask(), server.ask(0.01), server.ask()
        with pytest.raises(UnavailableError, match="all 1 connections of this client"):
            await hurried
        canceled.cancel()
        for call in (first, last):
            _, writer = await server.requests.get()
            writer.write(OK)
            assert (await call).body == b"ok"
        assert (await server.exchange(), len(server.writers)) == (b"ok", 1)

    run(scenario)


@pytest.mark.parametrize("refusal", [ConnectionRefusedError, TimeoutError])
def test_silent_and_refusing_addresses_of_a_host_are_skipped(refusal):
    async def scenario(server):
        loop, addresses, abandoned = asyncio.get_running_loop(), [], asyncio.Queue()
        create_connection = loop.create_connection

        async def look_up(*_, **__):
            return [(socket.AF_INET, socket.SOCK_STREAM, 0, "", (address, 0)) for address in addresses]

        async def connect(protocol, address, port):
            if address == "refusing":
                raise refusal
            if address == "silent":
                try:
                    await loop.create_future()
                finally:
                    abandoned.put_nowait(address)
            return await create_connection(protocol, address, port)

        loop.getaddrinfo, loop.create_connection = look_up, connect
        addresses.append("refusing")
        with pytest.raises(NotReachedError):
            await server.ask()
        addresses.append("silent")
        with pytest.raises(UnavailableError, match="no answer"):
            await server.ask(0.01)
        addresses.append("127.0.0.1")
        assert await server.exchange() == b"ok"
        assert await abandoned.get() == "silent"

    run(scenario, "localhost")


def test_long_polls_leave_connections_for_other_calls(monkeypatch):
    monkeypatch.setattr(asynchronous, "_CONNECTIONS_MAX", 1)

    async def scenario(server):
        polls = [(server.ask(method=method, wait=10), await server.requests.get()) for method in ("GET", "POST")]
        with pytest.raises(UnavailableError, match="all 1 connections of this client"):
            await server.ask(0.01, wait=10)
        assert await server.exchange() == b"ok"
        for call, (_, writer) in polls:
            writer.write(OK)
            assert (await call).body == b"ok"

    run(scenario)


def test_only_async_calls_send_the_login_of_a_url():
    async def scenario(server):
        await server.exchange()
        assert b"\r\nAuthorization: Basic YWRhOmFAYg==\r\n" in server.head
        client = Client(server.url, token="")
        server.ask = lambda: asyncio.ensure_future(asyncio.to_thread(client.blocking.send, Request("GET", "/")))
        await server.exchange()
        client.close()
        assert b"authorization" not in server.head.lower()

    run(scenario, "ada:a%40b@127.0.0.1")


def encoded(encoding, body):
    return HEAD + b"Content-Encoding: %b\r\nContent-Length: %d\r\n\r\n%b" % (encoding, len(body), body)


def test_a_proxy_may_compress_unasked():
    async def scenario(server):
        assert await server.exchange(encoded(b"gzip", gzip.compress(b"ok"))) == b"ok"
        assert await server.exchange(encoded(b"deflate", zlib.compress(b"ok"))) == b"ok"

    run(scenario)


def test_the_error_for_an_unknown_compression_points_to_the_proxy():
    async def scenario(server):
        call = server.ask()
        _, writer = await server.requests.get()
        writer.write(encoded(b"br", b"\x8b\x00\x80{}\x03"))
        with pytest.raises(InternalError, match="no proxy compresses"):
            (await call).json()

    run(scenario)


def test_a_proxy_gets_its_cookies_back_and_the_usual_headers():
    def setting(*cookies):
        return OK.replace(HEAD, HEAD + b"".join(b"Set-Cookie: %s\r\n" % cookie for cookie in cookies))

    async def scenario(server):
        await server.exchange(setting(b"node=a; Path=/; HttpOnly", b"zone=1", b"other=1; Path=/other", b"a,b=1"))
        assert b"\r\naccept: */*\r\naccept-encoding: identity\r\n" in server.head
        await server.exchange(setting(b"node=d", b"zone=; Max-Age=0"))
        assert b"\r\ncookie: node=a; zone=1\r\n" in server.head
        await server.exchange()
        assert b"\r\ncookie: node=d\r\n" in server.head

    run(scenario, "localhost")


async def open_events(server, response):
    """The stream's iterator with the wait for its first event, and the writer of the server's side."""
    events = server.connections.events(server.url, "/events", lambda _: None)
    first = asyncio.ensure_future(anext(events))
    server.head, writer = await server.requests.get()
    writer.write(response)
    return events, first, writer


def test_an_event_stream_has_the_login_and_cookies_and_closes_with_its_reader():
    async def scenario(server):
        await server.exchange(OK.replace(HEAD, HEAD + b"Set-Cookie: node=a\r\n"))
        events, first, writer = await open_events(server, HEAD + b"\r\nid: e1\n\nid: ")
        assert (await first).cursor == "e1"
        for line in (b"accept: text/event-stream", b"Authorization: Basic YWRhOmI=", b"cookie: node=a"):
            assert b"\r\n%b\r\n" % line in server.head
        writer.write(b"e2\n\n")
        assert (await anext(events)).cursor == "e2"
        await events.aclose()
        assert await server.ended.get() is writer

    run(scenario, "ada:b@127.0.0.1")


@pytest.mark.parametrize(
    ("response", "error", "text"),
    [
        (HEAD + b"\r\n", UnavailableError, "lost the event stream: TimeoutError"),
        (OK, UnavailableError, "closed the event stream"),
        (
            b'HTTP/1.1 500 No\r\nContent-Type: application/json\r\nContent-Length: 19\r\n\r\n{"code":"internal"}',
            InternalError,
            "500",
        ),
    ],
)
def test_an_event_stream_ends_with_silence_or_a_whole_response(monkeypatch, response, error, text):
    async def scenario(server):
        _, first, writer = await open_events(server, response)
        with pytest.raises(error, match=text):
            await first
        assert await server.ended.get() is writer

    if "Timeout" in text:
        monkeypatch.setattr(asynchronous, "SILENCE_SECONDS", 0.05)
    run(scenario)


def test_the_spare_connections_of_a_burst_are_closed_while_one_stays_in_use(monkeypatch):
    async def scenario(server):
        calls = [(server.ask(), await server.requests.get()) for _ in range(2)]
        for idle_seconds, (call, (_, writer)) in zip((0, 3600), calls, strict=False):
            monkeypatch.setattr(loop_connection, "IDLE_SECONDS_MAX", idle_seconds)
            writer.write(OK)
            await call
        await server.exchange()
        assert (await server.ended.get(), len(server.writers)) == (server.writers[0], 2)

    run(scenario)


def test_another_protocol_is_named_before_its_connection_ends():
    async def scenario(server):
        with pytest.raises(UnavailableError, match="not an HTTP response: 'junk"):
            await server.exchange(b"junk\r\n")

    run(scenario)


def test_the_error_for_a_web_page_names_its_url():
    async def scenario(server):
        call = server.ask()
        _, writer = await server.requests.get()
        writer.write(HEAD + b"Content-Type: text/html\r\nContent-Length: 6\r\n\r\n<html>")
        with pytest.raises(InternalError, match=f"not valid JSON: {server.url} sent text/html"):
            (await call).json()

    run(scenario)


def test_a_last_try_that_runs_out_of_time_does_not_hide_the_cause():
    tries = Tries(Nodes(["a"]), Request("GET", "/", is_repeatable=True), SECONDS)
    tries.pause_after(UnavailableError("not HTTP", next_step="check the port"))
    tries._ends_at = 0
    with pytest.raises(UnavailableError, match=r"no answer \(the try before: not HTTP\); check the port"):
        tries.pause_after(UnavailableError("no answer"))


ABANDONS_LOOPS = """
import asyncio, gc, weakref
from hive_orchestration import Client
from hive_orchestration.messages.exchange import Request

client, loops = Client(token=""), weakref.WeakSet()

async def ask():
    loops.add(asyncio.get_running_loop())
    part = client.here()
    await part.connections.send(Request("GET", "/"))
    return weakref.ref(part)

kept = asyncio.new_event_loop()
first = kept.run_until_complete(ask())
early = kept.create_task(ask())  # runs before its loop has given the part back
for _ in range(5):
    asyncio.new_event_loop().run_until_complete(ask())
gc.collect()
print(len(loops), kept.run_until_complete(early)() is first())
"""


def test_abandoned_loops_are_freed_and_a_stopped_one_keeps_its_connections():
    with FakeNode(lambda *_: (200, {})) as node:
        assert run_program(ABANDONS_LOOPS, node.url).split() == ["2", "True"]


FORKS_WITH_A_STOPPED_LOOP = """
import asyncio, gc, os
from hive_orchestration import Client
from hive_orchestration.messages.exchange import Request

client = Client(token="")

async def ask():
    await client.here().connections.send(Request("GET", "/"))

loop = asyncio.new_event_loop()
loop.run_until_complete(ask())
asyncio.run(ask())  # from now on, the client does not hold the first loop
if not os.fork():
    del loop
    gc.collect()
    os._exit(0)
assert os.wait()[1] == 0
loop.call_soon_threadsafe(int)
print(bool(loop._selector.select(0)))
loop.run_until_complete(ask())
"""


@pytest.mark.skipif(not hasattr(os, "fork"), reason="there is no fork")
@pytest.mark.sampled
def test_a_stopped_loop_can_be_woken_after_a_forked_process_has_dropped_it():
    with FakeNode(lambda *_: (200, {})) as node:
        assert run_program(FORKS_WITH_A_STOPPED_LOOP, node.url).split() == ["True"]
