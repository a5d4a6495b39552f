"""Large requests and responses must not occupy the HTTP thread, which serves every connection."""

import json
import socket
from collections import Counter
from contextlib import suppress
from pathlib import Path

import pytest
from raw_http import ask, port_of

from hive_orchestration.testing import Server

NAMES = [f"{'s' * 100}{i}" for i in range(3_000)]
DRY_RUN = {
    "file": {"name": "plan.yaml", "text": "steps:\n" + "".join(f"- {{name: {name}}}\n" for name in NAMES)},
    "is_dry_run": True,
}
NUMBERS = list(range(10_000))


@pytest.fixture
def node():
    with Server() as server:
        yield server


def cpu_by_thread(node):
    """Nanoseconds."""
    used = Counter()
    for thread in Path(f"/proc/{node._process.pid}/task").iterdir():
        with suppress(OSError):  # it has ended
            used[thread.name] = int((thread / "schedstat").read_text().split()[0])
    return used


def find_http_thread(node):
    before = cpu_by_thread(node)
    for _ in range(50):
        ask(node, "GET", "/whoami")
    return (cpu_by_thread(node) - before).most_common(1)[0][0]


def dry_run(_):
    return "POST", "/plan_files", DRY_RUN


def task_list(node):
    ask(node, "POST", "/tasks", [{"type": "t", "title": "x" * 100}] * 1_000)
    return "GET", "/tasks?limit=1000", None


def event_page(node):
    for _ in range(5):
        published = ask(node, "POST", "/events", [{"workflow": {"name": "numbers", "data": NUMBERS[:5_000]}}] * 10)
        assert published.status < 300, published
    return "GET", "/events?limit=1000", None


def claim(node):
    ask(node, "POST", "/tasks", [{"type": "t", "payload": NUMBERS}] * 20)
    session = ask(node, "POST", "/sessions", {"name": "w", "slots": 20, "grace_ms": 60_000}).json()["session_id"]
    return "POST", f"/sessions/{session}/claim", {}


def api_document(_):
    return "GET", "/openapi.json", None


@pytest.mark.parametrize("prepare", [dry_run, task_list, event_page, claim, api_document])
@pytest.mark.sampled
def test_the_http_thread_does_little_of_the_work_for_a_large_response(node, prepare):
    http_thread = find_http_thread(node)
    request = prepare(node)
    before = cpu_by_thread(node)
    answer = ask(node, *request)
    used = cpu_by_thread(node) - before
    assert answer.status < 300
    assert len(answer.content) > 200_000
    assert used[http_thread] < sum(used.values()) / 3, used


def test_a_small_response_does_not_overtake_a_large_one_on_its_connection(node):
    body = json.dumps(DRY_RUN)
    large = f"POST /api/v1/plan_files HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n{body}"
    small = "GET /api/v1/whoami HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
    with socket.create_connection(("127.0.0.1", port_of(node.url)), timeout=60) as connection:
        connection.sendall((large + small).encode())
        with connection.makefile("rb") as responses:
            _, first, second = responses.read().split(b"HTTP/1.1 ")
    assert f'"{NAMES[-1]}"'.encode() in first
    assert b'"operations"' in second
