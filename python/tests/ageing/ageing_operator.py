"""What happens to a node in a year, and what the manual tells its operator to do then."""

import json
import random
import re
import shutil
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from typing import Any

from acknowledged import Model, Task, has_payload
from aged_nodes import PATIENCE_SECONDS, Nodes, NotNowError, cluster_status, data_dir, hivectl, metrics, patiently
from ageing_load import MIB, Load
from raw_http import ask
from waiting_for import eventually

from hive_orchestration.errors import UnavailableError
from hive_orchestration.testing import Server


class Operator:
    """Each operation takes the node that it affects, and leaves all nodes running."""

    def __init__(self, nodes: Nodes, model: Model, load: Load, seed: int) -> None:
        self._nodes, self._model, self._load = nodes, model, load
        self._random = random.Random(seed)

    def operations(self) -> list[Callable[[Server], None]]:
        of_members = [self.stop_for_long, self.replace] if self._nodes.is_cluster else []
        return [self.back_up_and_restore, self.crash, self.compact, self.flip_bit, *of_members]

    def verify(self, node: Server) -> None:
        """The node leads meanwhile, so that the answers come from its own disk."""
        self._nodes.make_leader(node)
        self._verify_content(self._nodes, time.monotonic())
        patiently(lambda: hivectl(node, "debug", "check"))

    def back_up_and_restore(self, node: Server) -> None:
        self._nodes.make_leader(node)
        with closing(Server()) as restored:
            backup, began_at = restored.folder / "backup.mdb", time.monotonic()
            self._under_load(lambda: hivectl(node, "backup", backup))
            hivectl(None, "restore", backup, "--data-dir", data_dir(restored))
            self._verify_content(Nodes([restored.start()]), began_at)
            new_id = restored.client.create_task("manual")
            assert new_id not in self._model.tasks, f"the restored node has used {new_id} again"

    def crash(self, node: Server) -> None:
        node.kill()
        node.start()

    def stop_for_long(self, node: Server) -> None:
        """The member needs a snapshot afterwards, and must return without help."""
        _stop(node)
        missed = self._fresh_status()["log_last"] + 1
        stopped_at = self._load.turnovers
        others = [one for one in self._nodes.members if one is not node]
        while any(cluster_status(one)["log_first"] <= missed for one in others):
            assert self._load.turnovers < stopped_at + 5, "the log is kept without a bound"
            self._load.step()
        node.start()
        goal = self._fresh_status()["commit_index"]

        def catch_up() -> None:
            if (status := cluster_status(node))["applied_index"] < goal:
                raise NotNowError(f"the member does not catch up: {status}")

        self._under_load(catch_up)

    def replace(self, node: Server) -> None:
        node.kill()
        for path in data_dir(node).iterdir():
            if path.is_dir():
                shutil.rmtree(path)
            else:
                path.unlink()
        node.start()
        leader = self._nodes.leader()
        self._under_load(lambda: hivectl(leader, "cluster", "replace", self._nodes.id_of(node)))

    def compact(self, node: Server) -> None:
        used = metrics(node)["storage_used_bytes"]
        _stop(node)
        file = data_dir(node) / "data.mdb"
        before = file.stat().st_size
        _rewrite_storage(node, "compact")
        after = file.stat().st_size
        # The rows may have grown a little between the measurement and the stop.
        assert after < used * 1.1 + 2 * MIB, f"compacting took the file from {before} to {after} bytes"
        node.start()

    def flip_bit(self, node: Server) -> None:
        while not self._load.waiting:
            self._load.step()
        task = self._random.choice(self._load.waiting)
        self._nodes.make_leader(node)  # so it has applied the task
        _stop(node)
        self._damage(node, task)
        logged = len(node.log())
        # A node that has already found the damage may refuse to start or to lead.
        with suppress(UnavailableError, NotNowError):
            node.start()
            if self._nodes.is_cluster:
                hivectl(self._nodes.leader(), "cluster", "transfer", self._nodes.id_of(node), timeout="5s")
            answer = ask(node, "GET", f"/tasks/{task.id}/payload")
            assert answer.status >= 500 or answer.content == task.payload.encode(), f"damage was handed out: {task}"
        way_out = f"cluster replace {self._nodes.id_of(node)}" if self._nodes.is_cluster else "storage repair"
        scan_seconds = self._load.capacity / MIB
        eventually(lambda: way_out in node.log()[logged:], f"the node names {way_out}", PATIENCE_SECONDS + scan_seconds)
        if self._nodes.is_cluster:
            self._load.step()
            assert has_payload(self._nodes, task), f"lost: {task}"
            self.replace(node)
        else:
            self._repair(node, task)

    def _fresh_status(self) -> dict[str, Any]:
        """The leader's status from after this call began. A node caches its status, so this waits for another one."""
        leader = self._nodes.leader()
        cached = cluster_status(leader)["commit_index"]
        deadline = time.monotonic() + PATIENCE_SECONDS
        while (status := cluster_status(leader))["commit_index"] == cached:
            assert time.monotonic() < deadline, f"the leader commits nothing: {status}"
            self._load.step()
        return status

    def _damage(self, node: Server, task: Task) -> None:
        """Free pages and the log can hold the payload too, so the same bit flips in every copy of it."""
        offset, bit = self._random.randrange(len(task.mark)), 1 << self._random.randrange(7)
        with (data_dir(node) / "data.mdb").open("r+b") as file:
            places = [found.start() + offset for found in re.finditer(task.payload[:32].encode(), file.read())]
            assert places, f"the file lacks the payload of {task}"
            for place in places:
                file.seek(place)
                file.write(bytes([ord(task.payload[offset]) ^ bit]))

    def _repair(self, node: Server, task: Task) -> None:
        node.stop()
        report = json.loads(_rewrite_storage(node, "repair"))
        node.start()
        if not has_payload(self._nodes, task):
            assert task.id in str(report["lost_tasks"]), f"the repair has removed {task}, but reports {report}"
            task.deleted_at = time.monotonic()
            self._load.waiting.remove(task)

    def _verify_content(self, nodes: Nodes, since: float) -> None:
        held = self._model.verify(nodes, since)
        assert held > self._load.capacity / 2, f"only {held} bytes are left, where {self._load.capacity} fit"

    def _under_load(self, attempt: Callable[[], object]) -> None:
        with ThreadPoolExecutor(1) as thread:
            operation = thread.submit(patiently, attempt)
            while not operation.done():
                self._load.step()
            operation.result()


def _stop(node: Server) -> None:
    process = node._process
    node.stop()
    assert process.returncode == 0, f"the node stopped with status {process.returncode}"


def _rewrite_storage(node: Server, command: str) -> str:
    """Uses another disk only if hivectl asks for one."""
    words = ["storage", command, "--data-dir", data_dir(node), "-o", "json"]
    try:
        return hivectl(None, *words)
    except NotNowError as refusal:
        if "--work-dir" not in str(refusal):
            raise
    with tempfile.TemporaryDirectory() as other_disk:
        return hivectl(None, *words, "--work-dir", other_disk)
