"""Server-sent events: names, ids, and the memory of streams that nobody reads."""

import json
from contextlib import ExitStack

import pytest
from raw_http import NodeUsage, ask, event_stream, port_of

from hive_orchestration.testing import Server


def publish(server, name, data="", count=1):
    assert ask(server, "POST", "/events", [{"task": {"name": name, "data": data}}] * count).status == 200


@pytest.mark.parametrize("name", ["end", "status"])
def test_a_published_event_cannot_pass_for_one_of_the_streams_own(hive_server, name):
    publish(hive_server, name)
    with event_stream(port_of(hive_server.url), f"after=e0&name={name}") as stream:
        stream.read_through("event: ")
        assert stream.read_through("data: ") == f"published:{name}\ndata: "
        assert json.loads(stream.read_through("\n"))["task"]["name"] == name


@pytest.mark.parametrize("events_before", [0, 3])
def test_every_stream_begins_with_an_id(hive_server, events_before):
    port = port_of(hive_server.url)
    for _ in range(events_before):
        publish(hive_server, "my.old")
    cursor = ask(hive_server, "GET", "/events").json()["last_cursor"]
    with ExitStack() as streams:
        # A new subscription, a client that joins it, and one that resumes.
        for query in ("name=my.*", "name=my.*", f"name=my.new&after={cursor}"):
            stream = streams.enter_context(event_stream(port, query))
            stream.socket.settimeout(8)  # less than the interval of the periodic ids
            assert stream.read_through("\n\n") == "retry: 1000\n\n"
            assert stream.read_through("\n\n") == f"id: {cursor}\n\n"


@pytest.mark.long
def test_unread_streams_share_one_memory_budget():
    def run(streams):
        """Returns the growth of the node's memory."""
        with Server(["--set", "http.stream_bytes_max=8388608"]) as server, ExitStack() as unread:
            port = port_of(server.url)
            for i in range(streams):
                # Different filters, so that the streams share nothing.
                unread.enter_context(event_stream(port, f"after=e0&name=my.big,other.n{i}", receive_buffer=4096))
            reader = unread.enter_context(event_stream(port, "after=e0&name=my.big"))

            def publish_and_read():
                for _ in range(60):
                    publish(server, "my.big", "x" * 60_000)
                    reader.read_through("\ndata: ")

            growth = NodeUsage(server).peak_growth(publish_and_read)
            assert ("disconnected slow HTTP streams" in server.log()) == (streams > 0)
            return growth

    assert run(streams=20) - run(streams=0) < 3 * 8388608  # 144 MB are written to the streams and their histories
