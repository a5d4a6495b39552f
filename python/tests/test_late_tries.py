"""Tries that a client has given up on, held back by a proxy or by a frozen follower."""

import asyncio
import socket
import time
import uuid
from contextlib import closing, nullcontext

import pytest
from cluster import Cluster
from frozen_node import frozen
from lossy_proxy import LossyProxy
from raw_http import RawConnection, ask, port_of
from waiting_for import eventually

from hive_orchestration import Client


def is_paused(node, name):
    return next(
        one["queue"]["is_paused"]
        for one in ask(node, "GET", "/queues").json()["queues"]
        if one["queue"]["name"] == name
    )


def new_token(node):
    """A closed socket has no Unix user any more, so without a token the node would refuse its request anyway."""
    return ask(node, "POST", "/tokens", {"role": "admin"}).json()["secret"]


def resume_text(queue, call_id="", token=""):
    header = f"Hive-Call-Id: {call_id}\r\n" if call_id else ""
    header += f"Authorization: Bearer {token}\r\n" if token else ""
    return f"POST /api/v1/queues/{queue}/resume HTTP/1.1\r\nHost: localhost\r\n{header}Content-Length: 0\r\n\r\n"


def resume_and_leave(node, queue, token, meanwhile=nullcontext):
    """Sends a change without a call id, and closes at once. The node drops one that has waited for over a second, so
    this returns whether the machine was quick enough for the node to have read it by then."""
    began_at = time.monotonic()
    with meanwhile(node):
        RawConnection(port_of(node.url), resume_text(queue, token=token)).socket.close()
    ask(node, "GET", "/whoami")
    return time.monotonic() - began_at < 0.5


async def resume_in_a_loop(client):
    await client.resume_queue("payments")


@pytest.mark.parametrize(
    "resume",
    [lambda client: client.resume_queue("payments"), lambda client: asyncio.run(resume_in_a_loop(client))],
    ids=["blocking", "async"],
)
def test_the_first_try_of_the_client_changes_nothing_after_its_call_has_returned(hive_server, resume):
    hive_server.client.pause_queue("payments")
    with LossyProxy(hive_server.url) as proxy, closing(Client(proxy.url, token="")) as client:
        proxy.lose_answers(1)
        resume(client)
        tries = proxy.heard.decode()
    first_try = tries[: len(tries) // 2]
    assert tries == first_try * 2

    hive_server.client.pause_queue("payments")
    with RawConnection(port_of(hive_server.url), first_try) as late:
        assert " 200 " in late.read_through("\r\n")
    assert is_paused(hive_server, "payments")


def test_a_frozen_follower_passes_on_nothing_that_would_undo_a_later_change_even_after_a_failover():
    with Cluster() as cluster:
        leader = cluster.leader()
        follower, other = (node for node in cluster.nodes if node is not leader)
        call_id, token = str(uuid.uuid4()), new_token(leader)
        for queue in ("repeated", "abandoned", "half-closed"):
            follower.client.pause_queue(queue)

        with frozen(follower):
            # The follower cannot see that this client has given up, as in a partition.
            repeated = RawConnection(port_of(follower.url), resume_text("repeated", call_id))
            with RawConnection(port_of(leader.url), resume_text("repeated", call_id)) as second_try:
                assert " 200 " in second_try.read_through("\r\n")
            leader.client.pause_queue("repeated")
            # A client that knows no call ids gives up, and another one only ends its sending side.
            RawConnection(port_of(follower.url), resume_text("abandoned", token=token)).socket.close()
            half_closed = RawConnection(port_of(follower.url), resume_text("half-closed"))
            half_closed.socket.shutdown(socket.SHUT_WR)
            leader.kill()
            stale_at = time.monotonic() + 1.1  # without a call id, only a request that has waited is dropped
            eventually(lambda: time.monotonic() > stale_at, "the requests are stale")

        with repeated, half_closed:
            assert repeated.read_through("\r\n") == "HTTP/1.1 200 OK\r\n"
            assert half_closed.read_through("\r\n") == "HTTP/1.1 200 OK\r\n"
        assert [is_paused(other, queue) for queue in ("repeated", "abandoned", "half-closed")] == [True, True, False]


def test_a_change_is_carried_out_if_its_sender_closes_at_once_without_a_call_id(hive_server):
    token = new_token(hive_server)
    hive_server.client.pause_queue("forgotten")
    # Frozen, so that the node finds the connection closed.
    eventually(lambda: resume_and_leave(hive_server, "forgotten", token, frozen), "the node has read a fresh request")
    eventually(lambda: not is_paused(hive_server, "forgotten"), "the queue is resumed")


@pytest.mark.long
def test_a_follower_without_a_leader_drops_a_call_whose_client_has_given_up():
    queues = ("abandoned", "forgotten", "awaited")
    with Cluster() as cluster:
        leader = cluster.leader()
        follower, other = (node for node in cluster.nodes if node is not leader)
        token = new_token(leader)
        for queue in queues:
            follower.client.pause_queue(queue)
        leader.kill()
        other.kill()
        with RawConnection(port_of(follower.url), resume_text("abandoned", str(uuid.uuid4()), token)):
            eventually(lambda: resume_and_leave(follower, "forgotten", token), "the node has read a fresh request")
            awaited = RawConnection(port_of(follower.url), resume_text("awaited"))
            ask(follower, "GET", "/whoami")  # the node has read the requests
        other.start()
        with awaited:
            assert " 200 " in awaited.read_through("\r\n")
        eventually(lambda: not is_paused(follower, "forgotten"), "the request of the client that left is forwarded")
        assert [is_paused(follower, queue) for queue in queues] == [True, False, False]
