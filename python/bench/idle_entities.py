#!/usr/bin/env python3
"""Measures what idle entities add to a node's resident memory, right after their creation and after a restart.

Each entity is started by a request to its key, publishes its state, replies and is suspended. For speed, this program
plays the worker over HTTP, in batches. The kernel can drop mapped file pages, so they are shown apart from anonymous
memory. HIVED names the node's program, and TMPDIR selects the disk.
"""

import asyncio
import sys
import time
from pathlib import Path
from typing import Any

import aiohttp
from rounds import PATIENCE_SECONDS, SOURCE, Figures, add_size, check, hive_worker, new_parser, run_rounds

sys.path.insert(0, SOURCE)

from workflows import counter

from hive_orchestration import set_client
from hive_orchestration.testing import Server

BATCH = 1000
SENDERS = 100
CHECKED_ENTITIES = 20
TYPE = "bench.counter"
REQUEST: dict[str, Any] = {
    "name": "add",
    "value": 1,
    "is_request": True,
    "start": {"type": TYPE, "payload": {"state": {"total": 0}}},
}
SESSION = {
    "name": "bench",
    "slots": BATCH,
    "task_types": [TYPE],
    "journal_level": 23,
    "workflows": [{"type": TYPE, "is_structured": True, "is_guarded": True, "keeps_limits": True}],
}
FIRST_SIGNAL = {"kind": "signal", "name": "add", "count": 1}
TAKEN = {"taken_signals": [FIRST_SIGNAL]}


def record_of(name: str, **fields: object) -> dict[str, Any]:
    """An entry that the entity makes for its first message."""
    key = {"kind": "step", "name": f"add.{name}:1", "count": 1}
    return {"key": key, "seen_number": 1, "position": 1, "is_shielded": True, "is_quiet": True, **fields}


# The reports that the Python worker sends for the workflow `counter`, without the digests.
REPORTS: list[dict[str, Any]] = [
    {"started": {}},
    {
        "record": record_of("initial", step={"outcome": "completed", "value": {"total": 0}}),
        "journal": {**TAKEN, "published": [{"name": "state", "value": {"total": 1}}], "published_position": 1},
    },
    {"record": record_of("state", step={"outcome": "completed", "value": {"total": 1}})},
    {"record": record_of("reply", reply={"request": FIRST_SIGNAL, "value": 1}, known_number=1)},
    {
        "suspended": {"awaited": [{**FIRST_SIGNAL, "count": 2}], "seen_number": 4, "position": 4, "cached_number": 4},
        "journal": TAKEN,
    },
]


class MeasuredServer(Server):
    """A node that tells its memory."""

    def memory(self) -> Figures:
        """Resident megabytes. The pages of a database on tmpfs count as shared memory."""
        assert self._process is not None
        lines = Path(f"/proc/{self._process.pid}/status").read_text().splitlines()
        sizes = {line.split(":")[0]: int(line.split()[1]) * 1024 / 1e6 for line in lines if line.startswith("Rss")}
        return {"anonymous memory": sizes["RssAnon"], "mapped file pages": sizes["RssFile"] + sizes["RssShmem"]}


async def post(http: aiohttp.ClientSession, path: str, body: object) -> Any:
    """Raises if the call or any item of its batch is refused."""
    async with http.post("/api/v1" + path, json=body) as response:
        answer = await response.json(content_type=None)
    if not response.ok or any("status" in item for item in answer.get("items", [])):
        raise RuntimeError(f"POST {path} failed: {answer!s:.500}")
    return answer


async def send_requests(http: aiohttp.ClientSession, numbers: range) -> None:
    """Starts an entity for each number. The API has no batch of signals."""
    left = iter(numbers)

    async def sender() -> None:
        for number in left:
            sent = await post(http, "/signals", {**REQUEST, "unique_key": f"entity-{number}"})
            check(f"has_started of entity-{number}", sent.get("has_started"), True)

    await asyncio.gather(*(sender() for _ in range(SENDERS)))


async def play_worker(http: aiohttp.ClientSession, session: str, count: int) -> None:
    """Answers and suspends ``count`` queued entities."""
    while count > 0:
        tasks = (await post(http, f"{session}/claim?wait={PATIENCE_SECONDS // 2}s", {"max": BATCH}))["tasks"]
        check("whether the claim got tasks", bool(tasks), True)
        held = [{"task_id": task["task_id"], "attempt": task["attempt"]} for task in tasks]
        for report in REPORTS:
            await post(http, f"{session}/reports", {"reports": [{**one, **report} for one in held]})
        count -= len(held)


async def create_entities(url: str, count: int) -> None:
    """Works in batches, so that no backlog of queued tasks adds to the memory."""
    async with aiohttp.ClientSession(url, timeout=aiohttp.ClientTimeout(total=PATIENCE_SECONDS)) as http:
        session = "/sessions/" + (await post(http, "/sessions", SESSION))["session_id"]
        for first in range(0, count, BATCH):
            numbers = range(first, min(first + BATCH, count))
            await send_requests(http, numbers)
            await play_worker(http, session, len(numbers))
        async with http.delete("/api/v1" + session, raise_for_status=True):
            pass


def check_entities(node: Server, count: int) -> None:
    """All must be idle, and a real worker must be able to continue a sample of them."""
    states = {state: size for state, size in node.client.get_status()["tasks"][0]["by_state"].items() if size}
    check("the states of the entities", states, {"blocked": count})
    set_client(node.client)
    with hive_worker(node.url, 1):
        for number in range(0, count, max(count // CHECKED_ENTITIES, 1)):
            entity = counter.keyed(f"entity-{number}", state={"total": 0})
            check(f"the state of {entity.key}", entity.published("state"), {"total": 1})
            check(f"the reply of {entity.key}", entity.request("add", 1, timeout=PATIENCE_SECONDS), 2)


def measure_round(count: int) -> Figures:
    """One round with a new node. The added memory is relative to that node when it was empty."""
    node = MeasuredServer(environment={"HIVE_WORKERS_GRACE_MS": str(PATIENCE_SECONDS * 1000)})
    with node:
        empty = node.memory()
        began = time.monotonic()
        asyncio.run(create_entities(node.url, count))
        figures = {"entities created, 1/s": count / (time.monotonic() - began)}
        figures.update({f"added {kind} after the load, MB": size - empty[kind] for kind, size in node.memory().items()})
        node.stop()
        node.start()
        figures.update(
            {f"added {kind} after a restart, MB": size - empty[kind] for kind, size in node.memory().items()}
        )
        figures["database, MB"] = node.client.get_status()["storage_used_bytes"] / 1e6
        check_entities(node, count)
    return figures


def main() -> None:
    """Prints the figures."""
    parser = new_parser(__doc__)
    add_size(parser, "--entities", 1_000_000, "Entities to create")
    options = parser.parse_args()
    run_rounds({"hive": lambda: measure_round(options.entities)}, options)


if __name__ == "__main__":
    main()
