"""hivectl storage compact and repair, on folders that a real node has written."""

import json
import os
import random
import shutil
import subprocess
from pathlib import Path
from typing import Any, Dict, Iterator, NamedTuple, Tuple

import pytest
from cluster import Cluster
from file_rig import Rig, program
from outgoing_peers import api
from programs import hivectl
from stored_rows import checked_rows, flip
from waiting_for import SECONDS

from hive_orchestration import UnavailableError
from hive_orchestration.testing import Server

NOT_FOUND, UNAVAILABLE, DATA_LOSS = 12, 16, 20
TWO_BITS = 0b11
PADDING = "x" * 600
PLAN = f"""
steps:
  - {{name: first, type: busy}}
  - {{name: second, type: later, needs: [first], payload: MARK-step{PADDING}}}
"""


class Original(NamedTuple):
    folder: Path
    ids: Dict[str, str]
    tasks: Dict[str, Any]


def storage(action: str, folder: Path, *options: str, status: int = 0) -> Tuple[Any, str]:
    """The command's report and its errors."""
    command = [program("hivectl"), "-o", "json", "storage", action, "--data-dir", str(folder), *options]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=SECONDS, check=False)
    assert ended.returncode == status, ended.stdout + ended.stderr
    return json.loads(ended.stdout or "null"), ended.stderr


def create(node: Server, kind: str, payload: str, **spec: Any) -> str:
    return str(api(node, "POST", "/tasks", {"type": kind, "payload": payload, **spec})["task_id"])


def read_tasks(node: Server, ids: Dict[str, str]) -> Dict[str, Any]:
    tasks = {name: node.client.get_task(task_id) for name, task_id in ids.items()}
    return {name: (task.status, task.payload, task.result) for name, task in tasks.items() if task is not None}


def content(folder: Path) -> object:
    return {name: [(row.key, row.stored) for row in rows] for name, rows in checked_rows(folder).items()}


def damage(folder: Path, table: str, mark: str, bits: int = TWO_BITS) -> None:
    row = next(row for row in checked_rows(folder)[table] if mark.encode() in row.stored)
    flip(folder, row.stored_offset + row.stored.index(mark.encode()), bits)


@pytest.fixture(scope="module")
def original(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Original]:
    with Server() as node:
        rig = Rig([node], tmp_path_factory.mktemp("plans"))
        ids = {
            "queued": create(node, "mail", f"MARK-queued{PADDING}"),
            "keyed": create(node, "mail", "MARK-keyed", idempotency_key="order-1", labels={"team": "web"}),
            "running": create(node, "busy", f"MARK-running{PADDING}"),
            "done": create(node, "mail", "y" * 5000),
            "array": create(node, "busy", "MARK-array", fan_out={"items": [1, 2, 3]}),
            "plan": rig.submit(PLAN),
        }
        end = {"state": "completed", "force": True, "result": "MARK-result", "message": "MARK-status"}
        api(node, "PATCH", f"/tasks/{ids['done']}", end)
        node.client.signal_task(ids["queued"], "paid", "MARK-signal")
        worker = {"name": "w", "slots": 5, "task_types": ["busy"], "grace_ms": 60_000}
        session = api(node, "POST", "/sessions", worker)["session_id"]
        assert api(node, "POST", f"/sessions/{session}/claim?wait=10s", {})["tasks"]
        rig.ctl("schedule", "create", "nightly", "--cron", "0 0 29 2 *", "--", "echo", "MARK-schedule")
        rig.ctl("plan", "define", rig.write_plan(PLAN))
        api(node, "POST", "/tasks", [{"type": "other", "idempotency_key": f"key-{i}"} for i in range(200)])
        api(node, "POST", "/events", [{"task": {"name": "my.last"}}])
        tasks = read_tasks(node, ids)
        node.stop()
        yield Original(node.folder / "data", ids, tasks)


@pytest.fixture
def folder(original: Original, tmp_path: Path) -> Path:
    return Path(shutil.copytree(original.folder, tmp_path / "data"))


def test_compact_refuses_a_running_node_and_shrinks_the_file_of_a_killed_one(tmp_path: Path) -> None:
    storage("compact", tmp_path, status=NOT_FOUND)
    assert list(tmp_path.iterdir()) == []
    with Server() as node:
        rig = Rig([node], tmp_path)
        for task in [create(node, "large", "x" * 500_000) for _ in range(4)]:
            rig.ctl("task", "cancel", task)
            rig.ctl("task", "purge", task)
        rig.ctl("backup", "copy")  # makes a checkpoint
        ids = {"newest": create(node, "mail", "only in the redo log")}
        data = node.folder / "data"
        assert "stop the node first" in storage("compact", data, status=UNAVAILABLE)[1]
        node.kill()
        report, _ = storage("compact", data)
        assert report["bytes_after"] * 10 < report["bytes_before"]
        assert read_tasks(node.start(), ids) == {"newest": ("queued", "only in the redo log", None)}


def test_compact_on_a_full_disk_asks_for_a_work_folder_and_succeeds_with_one(folder: Path, tmp_path: Path) -> None:
    apart = ["unshare", "--map-root-user", "--mount", "sh", "-ec"]
    mount = "mkdir -p disk; mount -t tmpfs -o size=8m none disk"
    if subprocess.run([*apart, mount], cwd=tmp_path, capture_output=True, check=False).returncode != 0:
        pytest.skip("needs a mount namespace")
    with (folder / "data.mdb").open("ab") as file:
        file.write(b"unused" * 100_000)
    work = "w" * 200  # a link to it needs a block
    script = f"""{mount}; mkdir {work}; cp data/* disk; cat /dev/zero > disk/filler || true
        "$0" storage compact --data-dir disk || echo "refused with $?"
        "$0" storage compact --data-dir disk --work-dir {work}
        cp disk/data.mdb ."""
    ended = subprocess.run([*apart, script, program("hivectl")], cwd=tmp_path, capture_output=True, check=False)
    assert ended.returncode == 0, ended.stderr
    assert b"refused with 15" in ended.stdout
    assert b"add --work-dir" in ended.stderr
    assert content(tmp_path) == content(folder)


def test_compact_keeps_the_link_to_a_data_file_on_another_disk(folder: Path, tmp_path: Path) -> None:
    elsewhere = (folder / "data.mdb").rename(tmp_path / "moved.mdb")
    (folder / "data.mdb").symlink_to(elsewhere)
    before = elsewhere.stat().st_size
    storage("compact", folder, "--work-dir", str(tmp_path))
    assert (folder / "data.mdb").resolve() == elsewhere
    assert elsewhere.stat().st_size < before


def test_compact_leaves_a_damaged_file_and_names_the_repair(folder: Path) -> None:
    damage(folder, "task_payload", "MARK-queued")
    before = (folder / "data.mdb").read_bytes()
    assert "hivectl storage repair" in storage("compact", folder, status=DATA_LOSS)[1]
    assert (folder / "data.mdb").read_bytes() == before


def test_repair_restores_a_flipped_bit_in_any_table_exactly(folder: Path) -> None:
    first = int(os.environ.get("HIVE_PROPERTY_SEED", "1"))
    before = checked_rows(folder)
    assert {"meta", "event", "plan_step", "array", "lease", "idempotency"} <= before.keys()
    for seed in range(first, first + int(os.environ.get("HIVE_PROPERTY_SEQUENCES", "5"))):
        print("seed", seed)
        chance = random.Random(seed)
        for rows in before.values():
            row = chance.choice(rows)
            offset, part = chance.choice([(row.key_offset, row.key), (row.stored_offset, row.stored)])
            flip(folder, offset + chance.randrange(len(part)), 1 << chance.randrange(8))
        report, _ = storage("repair", folder)
        assert (len(report["corrected_rows"]), report["damaged_rows"]) == (len(before), [])
        assert checked_rows(folder) == before


def test_a_node_that_finds_a_flipped_key_at_its_start_names_the_repair(folder: Path) -> None:
    flip(folder, checked_rows(folder)["task_spec"][0].key_offset, 0x80)
    node = Server(data_dir=folder)
    with pytest.raises(UnavailableError, match="hivectl storage repair --data-dir"):
        node.start()
    node.close()


@pytest.mark.parametrize(
    ("table", "mark", "owner"),
    [
        ("task_payload", "MARK-queued", "queued"),
        ("task_payload", "MARK-running", "running"),
        ("task_payload", "MARK-step", "plan"),
        ("plan_step", "second", "plan"),
        ("task_spec", "MARK-keyed", "keyed"),
        ("task_spec", "order-1", "keyed"),
        ("journal", "MARK-signal", "queued"),
        ("task_result", "MARK-result", "done"),
        ("task_status", "MARK-status", "done"),
        ("array_value", "MARK-array", "array"),
    ],
)
def test_repair_removes_only_the_owner_of_a_row_that_it_cannot_correct(
    original: Original, folder: Path, table: str, mark: str, owner: str
) -> None:
    damage(folder, table, mark)
    report, _ = storage("repair", folder)
    assert (report["lost_tasks"], report["lost_rows"]) == ([original.ids[owner]], [])
    wrong = (chr(ord(mark[0]) ^ TWO_BITS) + mark[1:]).encode()
    assert wrong in Path(report["saved_file"]).read_bytes()
    assert [name for name, rows in checked_rows(folder).items() if any(wrong in row.stored for row in rows)] == []
    with Server(data_dir=folder) as node:
        assert read_tasks(node, original.ids) == {name: task for name, task in original.tasks.items() if name != owner}


def test_repair_leaves_only_the_saved_rows_in_its_work_folder(original: Original, folder: Path, tmp_path: Path) -> None:
    work = tmp_path / "work"
    work.mkdir()
    damage(folder, "task_payload", "MARK-queued")
    report, _ = storage("repair", folder, "--work-dir", str(work))
    assert report["lost_tasks"] == [original.ids["queued"]]
    assert list(work.iterdir()) == [Path(report["saved_file"])]
    assert not (folder / "data.mdb").is_symlink()


def test_repair_removes_a_damaged_schedule_and_definition(folder: Path) -> None:
    damage(folder, "schedule_work", "MARK-schedule")
    damage(folder, "definition_version", "MARK-step")
    report, _ = storage("repair", folder)
    assert (report["lost_schedules"], report["lost_definitions"], report["lost_tasks"]) == (["nightly"], ["test"], [])
    assert checked_rows(folder).keys().isdisjoint({"schedule", "definition_version"})


@pytest.mark.parametrize(("mark", "kept"), [("mail", ["my.last"]), ("my.last", [])])
def test_repair_purges_the_events_up_to_a_damaged_one(folder: Path, mark: str, kept: object) -> None:
    damage(folder, "event", mark)
    report, _ = storage("repair", folder)
    with Server(data_dir=folder) as node:
        assert [event["task"]["name"] for event in api(node, "GET", "/events?name=my.last")["events"]] == kept
        create(node, "mail", "new")
        assert api(node, "GET", "/events")["events"][0]["seq"] == report["lost_events_before_seq"]


@pytest.mark.parametrize("table", ["meta", "signature"])
def test_repair_changes_nothing_if_a_row_has_no_safe_treatment(folder: Path, table: str) -> None:
    flip(folder, checked_rows(folder)[table][0].stored_offset, TWO_BITS)
    before = (folder / "data.mdb").read_bytes()
    report, errors = storage("repair", folder, status=DATA_LOSS)
    assert not report["is_repaired"]
    assert "restore a backup" in errors
    assert (folder / "data.mdb").read_bytes() == before


def test_the_only_member_of_a_cluster_loses_only_the_damaged_task() -> None:
    with Cluster() as cluster:
        member = cluster.leader()
        ids = {"damaged": create(member, "mail", f"MARK{PADDING}"), "intact": create(member, "mail", "kept")}
        others = [number for number, node in enumerate(cluster.nodes, 1) if node is not member]
        for number in others:
            hivectl(member, "cluster", "remove", str(number), "--force")
        member.stop()
        data = member.folder / "data"
        damage(data, "task_payload", "MARK")
        assert storage("repair", data)[0]["lost_tasks"] == [ids["damaged"]]
        assert member.start().client.create_task("mail") not in ids.values()
        assert read_tasks(member, ids) == {"intact": ("queued", "kept", None)}


def test_a_member_keeps_its_log_and_vote_and_gets_only_exact_corrections() -> None:
    with Cluster() as cluster:
        member = cluster.leader()
        create(member, "mail", f"MARK{PADDING}")
        member.stop()
        data = member.folder / "data"
        before = content(data)
        damage(data, "task_payload", "MARK")
        assert "replace this member" in storage("repair", data, status=DATA_LOSS)[1]
        damage(data, "task_payload", "NARK", bits=1)  # leaves one wrong bit
        assert len(storage("repair", data)[0]["corrected_rows"]) == 1
        storage("compact", data)
        assert content(data) == before
        member.start()
