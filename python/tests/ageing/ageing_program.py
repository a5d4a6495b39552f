"""One run of the ageing test. test_ageing.py starts it in a private mount namespace, with its settings as JSON."""

import json
import os
import random
import sys
import time
from pathlib import Path

import small_disks
import waiting_for
from acknowledged import Model
from aged_nodes import PATIENCE_SECONDS, Nodes, data_dir, metrics
from ageing_load import MIB, TURNOVER_SECONDS, Load
from ageing_operator import Operator
from cluster import Cluster

from hive_orchestration import testing


def age(nodes: Nodes, seed: int, minutes: int) -> None:
    """Fills the database once. Then every operation happens once, or once per ten minutes."""
    model, moments, began_at = Model(), random.Random(seed), time.monotonic()
    load = Load(nodes, model, seed, is_paced=minutes > 0)
    operator = Operator(nodes, model, load, seed)
    turnovers = max(2, minutes * 60 / TURNOVER_SECONDS) if minutes else 21
    operations = operator.operations() * max(1, minutes // 10)
    plan = [(moments.uniform(1, turnovers), operation, moments.choice(nodes.members)) for operation in operations]

    def report(what: str, node: testing.Server) -> None:
        figures = metrics(node)
        sizes = ", ".join(f"{name} {figures[f'storage_{name}_bytes'] / MIB:.0f}" for name in ("used", "file", "limit"))
        print(
            f"{time.monotonic() - began_at:5.0f} s, filled {load.turnovers:4.1f} times by {len(model.tasks)} tasks: "
            f"{what}, node {nodes.id_of(node)} of {len(nodes.members)} ({sizes} MiB)"
        )

    def load_until(moment: float) -> None:
        verified_at = load.turnovers
        while load.turnovers < moment:
            load.step()
            if minutes and load.turnovers > verified_at + 0.6:  # before the node purges what was never compared
                model.verify(nodes)
                verified_at = load.turnovers

    load.fill()
    for moment, operation, node in sorted(plan, key=lambda planned: planned[0]):
        load_until(moment)
        report(operation.__name__, node)
        operation(node)
        operator.verify(node)
    load_until(turnovers)
    for node in nodes.members:
        operator.verify(node)
        report("verified", node)


def show_logs(nodes: Nodes) -> None:
    for node in nodes.members:
        print(f"The log of node {nodes.id_of(node)} ends with:", *node.log().splitlines()[-25:], sep="\n")
        if folder := os.environ.get("HIVE_TEST_LOGS"):
            Path(folder).mkdir(parents=True, exist_ok=True)
            Path(folder, f"ageing-{nodes.id_of(node)}-of-{len(nodes.members)}.log").write_text(node.log())


def main(*, shape: str, seed: int, minutes: int, file_system: str, disk_mib: int) -> None:
    waiting_for.SECONDS = testing._READY_SECONDS = testing._END_SECONDS = PATIENCE_SECONDS
    rig = Cluster() if shape == "cluster" else testing.Server()
    nodes = Nodes(rig.nodes if isinstance(rig, Cluster) else [rig])
    for node in nodes.members:
        small_disks.mount(file_system, data_dir(node), disk_mib)
    with rig:
        try:
            age(nodes, seed, minutes)
        except BaseException:
            show_logs(nodes)
            raise


if __name__ == "__main__":
    main(**json.loads(sys.argv[1]))
