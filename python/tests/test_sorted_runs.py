"""Random idempotency keys and labels, which a node keeps in sorted runs, survive every way of moving its data."""

import random
import re
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Dict, List, Sequence

import pytest
from cluster import free_ports
from file_rig import Rig

from hive_orchestration import Client
from hive_orchestration.testing import Server

# Their numbers in core/tables/table.hpp.
TABLES = {"idempotency": 10, "task_label": 75}
# A run is written only above a B-tree of some hundreds of pages. Long keys and several labels fill those sooner.
SEED_BATCHES = 14
BATCH = 500
KEY_BYTES = 64
UNIQUE_LABELS = ("order", "invoice", "parcel", "payment")


def runs_begun(database: Path) -> Dict[str, int]:
    """For each table that has sorted runs, how many it has ever begun.

    Finds the LMDB node of the table's list of runs: sizes and flags, the key, the checksum, the next run id, and the
    first run."""
    content = database.read_bytes()
    begun = {}
    for name, number in TABLES.items():
        node = rb"\x00{4}\x01\x00\x%02x.{4}\x%02x\x00{5}(..)\x%02x\x00{5}" % (number, number, number)
        if found := re.findall(node, content, re.DOTALL):
            begun[name] = int.from_bytes(max(found), "big")
    return begun


class Orders:
    """Tasks with random keys and labels, and the ids that they were given."""

    def __init__(self) -> None:
        self._random = random.Random(1)
        self.specs: List[Dict[str, Any]] = []
        self.ids: List[str] = []

    def add_batch(self, client: Client) -> None:
        keys = [self._random.randbytes(KEY_BYTES).hex() for _ in range(BATCH)]
        batch = {"batch": str(len(self.ids) // BATCH)}
        specs = [
            {"task_type": "pay", "idempotency_key": key, "labels": {**batch, **dict.fromkeys(UNIQUE_LABELS, key[:12])}}
            for key in keys
        ]
        self.ids += client.create_tasks(specs)
        self.specs += specs

    def add_until_new_runs(self, client: Client, rig: Rig, before: Dict[str, int]) -> Dict[str, int]:
        """Leaves a backup with runs of both tables in the file ``copy``. A backup also makes a checkpoint."""
        for _ in range(12):
            self.add_batch(client)
            (rig.folder / "copy").unlink(missing_ok=True)
            rig.ctl("backup", "copy")
            begun = runs_begun(rig.folder / "copy")
            if all(begun.get(name, 0) > before.get(name, 0) for name in TABLES):
                return begun
        raise AssertionError(f"too few runs were written: {begun}, after {before}")

    def purge_batch(self, client: Client, rig: Rig, batch: int) -> None:
        """Checks that its keys and labels are gone, and creates its tasks again."""
        rig.ctl("task", "cancel", "--label", f"batch={batch}")
        rig.ctl("task", "purge", "--label", f"batch={batch}")
        assert listed_ids(client, {"batch": str(batch)}) == []
        span = slice(batch * BATCH, (batch + 1) * BATCH)
        again = list(client.create_tasks(self.specs[span]))
        assert not set(again) & set(self.ids)
        self.ids[span] = again

    def check(self, client: Client) -> None:
        """The newest batch is in a run, and most others are in the B-trees."""
        total = len(self.ids)
        picked = self._random.sample(range(total - BATCH), 100) + self._random.sample(range(total - BATCH, total), 100)
        assert list(client.create_tasks(self.specs[i] for i in picked)) == [self.ids[i] for i in picked]
        for i in picked[::10]:
            assert listed_ids(client, self.specs[i]["labels"]) == [self.ids[i]]
        newest = {"batch": str(total // BATCH - 1)}
        expected = sorted(self.ids[-BATCH:])
        assert listed_ids(client, newest) == expected
        assert listed_ids(client, newest, newest_first=True) == expected[::-1]


def listed_ids(client: Client, labels: Dict[str, str], newest_first: bool = False) -> List[str]:
    return [task["id"] for task in client.list_tasks(labels=labels, newest_first=newest_first)]


def member(number: int, endpoints: Sequence[str]) -> Server:
    endpoint = endpoints[number - 1]
    cluster = {"HIVE_CLUSTER_NAME": "tests", "HIVE_CLUSTER_NODE_ID": str(number), "HIVE_CLUSTER_ENDPOINT": endpoint}
    return Server(environment={"HIVE_NODE_LISTEN": endpoint, **cluster})


@pytest.mark.long
def test_keys_and_labels_survive_a_kill_a_restore_a_snapshot_and_a_failover(tmp_path: Path) -> None:
    orders = Orders()
    with Server() as single:
        for _ in range(SEED_BATCHES):
            orders.add_batch(single.client)
        rig = Rig([single], tmp_path)
        rig.ctl("backup", "seed")
        begun = orders.add_until_new_runs(single.client, rig, {})
        single.kill()
        orders.check(single.start().client)

    endpoints = [f"127.0.0.1:{port}" for port in free_ports(3)]
    with ExitStack() as stack:
        first, *others = nodes = [member(number, endpoints) for number in (1, 2, 3)]
        for node in nodes:
            stack.callback(node.close)
        rig.ctl("restore", "copy", "--data-dir", first.folder / "data")  # it runs the checker
        for node in nodes:
            node.start()
        rig = Rig([first], tmp_path)
        rig.ctl("cluster", "init")
        orders.check(first.client)

        for number, node in enumerate(others, 2):
            rig.ctl("cluster", "add", number, endpoints[number - 1])
            assert "the leader's state is in place" in node.log()
            assert runs_begun(node.folder / "data" / "data.mdb").keys() == TABLES.keys()

        orders.add_batch(first.client)
        first.kill()
        rig = Rig(others, tmp_path)
        client = Client(",".join(node.url for node in others), token="")
        stack.callback(client.close)
        orders.check(client)
        orders.purge_batch(client, rig, SEED_BATCHES)
        orders.add_until_new_runs(client, rig, begun)
        orders.check(client)
        rig.ctl("debug", "check")
