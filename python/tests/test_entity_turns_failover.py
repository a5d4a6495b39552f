"""Busy entities share a few slots while a cluster loses its leader."""

import json
import threading
from contextlib import ExitStack, closing
from pathlib import Path
from types import SimpleNamespace
from typing import Optional, Union

import pytest
from cluster import Cluster
from durable_scene import Scene
from raw_http import hivectl
from waiting_for import SECONDS, eventually

from hive_orchestration import Client, Context
from hive_orchestration.durable.machine import core

Seen = list[Union[int, str]]

SLOTS = 2
KEYS = [f"old:{number}" for number in range(4 * SLOTS)]


def test_busy_entities_take_turns_across_a_failover(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(core, "TURN_SECONDS", 0)
    may_rest = threading.Event()
    reached = dict.fromkeys(KEYS, 0)

    def is_last(key: str, number: int) -> bool:
        reached[key] = number
        return may_rest.is_set()

    async def counter(ctx: Context, key: str, state: Optional[Seen] = None) -> None:
        async def count(ctx: Context, seen: Seen, number: int) -> None:
            seen.append(number)
            if await ctx.step("is last", is_last, key, number):
                seen.append("end")
            else:  # so the inbox is never empty
                await ctx.send(counters.keyed(key, key), "count", number + 1)

        async def read(ctx: Context, seen: Seen, _: None) -> Seen:
            return seen

        await ctx.serve(state or [], {"count": count, "read": read}, restart_every=3)

    def wait_for_turns() -> None:
        before = dict(reached)
        eventually(lambda: all(reached[key] >= before[key] + 2 for key in KEYS), "every entity has had more turns")

    def seen_by(key: str) -> Seen:
        return counters.keyed(key, key).request("read", timeout=SECONDS)

    with Cluster() as cluster, closing(Client(cluster.url)) as client, ExitStack() as stack:
        scene = Scene(SimpleNamespace(url=cluster.url, client=client), "async", tmp_path, stack)
        counters = scene.workflow(counter).with_options(client=client, submit_timeout=SECONDS)
        for key in KEYS:
            counters.keyed(key, key).signal("count", 0)
        scene.work(SLOTS)
        stack.callback(may_rest.set)
        wait_for_turns()

        leader = cluster.leader()
        leader.kill()
        wait_for_turns()
        assert seen_by("new") == []

        leader.start()
        for node in cluster.nodes:  # while entities are queued
            assert json.loads(hivectl(node, "debug", "check", "-o", "json"))["violations"] == []

        may_rest.set()
        eventually(lambda: all("end" in seen_by(key) for key in KEYS), "every entity has stopped counting")
        for key in KEYS:
            assert seen_by(key) == [*range(reached[key] + 1), "end"]
