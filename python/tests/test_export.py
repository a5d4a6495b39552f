"""hivectl export writes each ending of a task exactly once, whatever interrupts it."""

import json
import os
import shutil
import subprocess
from contextlib import ExitStack, closing, contextmanager

import pytest
from cluster import Cluster, free_ports
from file_rig import Rig, program
from unprefixed import workflow
from waiting_for import SECONDS, eventually

from hive_orchestration import Client, Worker
from hive_orchestration.testing import Server

FAILED_PRECONDITION, RESOURCE_EXHAUSTED, UNAVAILABLE, DATA_LOSS = 14, 15, 16, 20
SHORT_RETENTION = {"HIVE_EVENTS_RETENTION_MS": "1000"}


@pytest.fixture
def node():
    with Server() as started:
        yield started


@pytest.fixture
def rig(node, tmp_path):
    return Rig([node], tmp_path)


@pytest.fixture
def history(tmp_path):
    return tmp_path / "history"


def end_tasks(client, count, payload=None):
    ids = list(client.create_tasks([{"task_type": "job", "payload": payload}] * count))
    for one in ids:
        client.cancel_task(one)
    return ids


def content(folder):
    return b"".join(path.read_bytes() for path in sorted(folder.glob("*.jsonl")))


def lines(folder):
    return [json.loads(line) for line in content(folder).splitlines()]


def exported_ids(folder):
    return [line["event"]["task_id"] for line in lines(folder)]


def wait_for_lines(folder, count):
    eventually(lambda: content(folder).count(b"\n") >= count, f"{count} lines are exported")


def wait_until_events_are_purged(rig):
    eventually(lambda: not rig.ctl("events", "tail", "--no-follow"), "the events are purged")


@contextmanager
def following(rig, folder):
    """Yields the path of the export's messages, and ends it with SIGKILL."""
    log = rig.folder / "export.log"
    with log.open("w") as output:
        command = [program("hivectl"), "export", str(folder), "--follow"]
        process = subprocess.Popen(command, env=rig.environment, stderr=output)
    try:
        yield log
        assert process.poll() is None, log.read_text()
    finally:
        process.kill()
        process.wait()


def test_a_line_has_the_task_with_its_attempts_and_its_whole_journal(node, rig, history):
    @workflow
    def order(ctx):
        sizes = [len(ctx.step("fetch", lambda: "x" * 200_000)) for _ in range(3)]  # several pages
        if ctx.attempt == 1:
            raise RuntimeError("the first attempt fails")
        return sizes

    with Worker(tasks=[order], url=node.url, token="", slots=1):
        created = node.client.create_task("order", max_attempts=2)
        assert node.client.get_task(created, wait=SECONDS).state == "completed"
    node.client.create_task("unfinished")
    published = rig.json("events", "publish", "task.completed", "--task", created)
    assert rig.json("export", history) == {"lines": 1, "seq": published["seq"]}

    (line,) = lines(history)
    assert [path.name for path in history.glob("*.jsonl")] == [line["time"][:10] + ".jsonl"]
    (event, _) = rig.ctl("-o", "json", "events", "tail", "--no-follow", "--name", "task.completed").splitlines()
    assert (line["seq"], line["event"], line["mark"]) == (json.loads(event)["seq"], json.loads(event)["task"], None)
    assert line["task"]["result"]["payload"] == [200_000] * 3
    assert [one["attempt"] for one in line["attempts"]] == [1, 2]
    assert "the first attempt fails" in line["attempts"][0]["text"]
    assert line["attempts"][1]["ended_at"] == line["time"]
    assert [(entry["key"]["count"], entry["value"]) for entry in line["journal"]] == [
        (count, "x" * 200_000) for count in (1, 2, 3)
    ]
    assert rig.json("export", history)["lines"] == 0


def test_steps_and_items_have_lines_of_their_own(rig, history):
    with rig:
        rig.start_worker()
        plan, _ = rig.run("""steps:
          - {name: each, foreach: [1, 2], run: "true"}
          - {name: bad, needs: each, run: "false", retry: {max_attempts: 1}}
          - {name: never, needs: bad, run: "true"}""")
    rig.ctl("export", history)
    found = [(line["task"].get("step_name"), line["event"]["state"], len(line["attempts"])) for line in lines(history)]
    assert found[2:] == [("each", "completed", 0), ("bad", "failed", 1), ("never", "skipped", 0), (None, "failed", 0)]
    assert sorted(line["task"]["item"] for line in lines(history)[:2]) == [1, 2]
    assert exported_ids(history)[-1] == plan
    assert {line["mark"] for line in lines(history)} == {None}


def test_users_data_is_unchanged(node, rig, history):
    deep = "[" * 199 + "]" * 199
    payload = '{"z":123456789012345678901234567890,"a":[1.10,1e999,-0],"a":"é😀\u2028\\n\\u0000","d":' + deep + "}"
    created = rig.json("task", "create", "--type", "job", "--payload", payload)["task_id"]
    node.client.cancel_task(created)
    rig.ctl("export", history)
    assert f'"payload":{payload},'.encode() in content(history)
    assert rig.json("export", history)["lines"] == 0


def test_more_and_larger_tasks_than_fit_one_response(node, rig, history):
    large = end_tasks(node.client, 6, "x" * 1_000_000)
    small = end_tasks(node.client, 210)
    rig.ctl("export", history)
    assert exported_ids(history) == large + small
    assert [len(line["task"]["spec"]["payload"]) for line in lines(history)[:6]] == [1_000_000] * 6


def test_a_purged_or_retried_task_is_marked_and_the_export_goes_on(node, rig, history):
    client = node.client
    purged, waiting = end_tasks(client, 2)
    client.delete_task(purged)
    client.retry_task(waiting)
    again = client.create_task("job", {"n": 1}, max_attempts=1)
    for ending in ("failed", "completed"):
        client.update_task_status(again, "running")
        client.update_task_status(again, ending, ending)
        if ending == "failed":
            client.retry_task(again)
    rig.ctl("export", history)
    found = lines(history)
    assert [(line["event"]["task_id"], line["event"]["state"], line["mark"]) for line in found] == [
        (purged, "canceled", "purged"),
        (waiting, "canceled", "retried"),
        (again, "failed", "retried"),
        (again, "completed", None),
    ]
    assert (found[0]["task"], found[0]["event"]["type"]) == (None, "job")
    assert found[2]["task"]["spec"]["payload"] == {"n": 1}
    assert not {"status", "result"} & set(found[2]["task"])
    assert [[one["attempt"] for one in line["attempts"]] for line in found] == [[], [], [1], [1, 2]]


def test_a_kill_in_mid_line_loses_and_repeats_nothing(node, rig, history):
    end_tasks(node.client, 1)
    rig.ctl("export", history)
    cursor = (history / "cursor").read_bytes()
    end_tasks(node.client, 2)
    rig.ctl("export", history)
    whole = content(history)
    day = max(history.glob("*.jsonl"))
    text = day.read_bytes()
    last = text.rfind(b"\n", 0, -1) + 1
    power_cut = text[:last] + bytes(100)
    for left in [text[:last], text[: last + 3], text[: last + 50], text[:-2], text[:-1], text, power_cut, text[:9]]:
        day.write_bytes(left)
        (history / "cursor").write_bytes(cursor)
        if left == text[:9]:  # as in the first export
            (history / "cursor").unlink()
        rig.ctl("export", history)
        assert content(history) == whole


def test_a_new_day_gets_a_new_file_and_old_files_can_be_moved_away(node, rig, history):
    first = end_tasks(node.client, 1)
    rig.ctl("export", history)
    old = next(history.glob("*.jsonl")).rename(history / "2001-01-01.jsonl")
    (history / "2001-01-02.jsonl").write_text('{"se')
    (history / "cursor").unlink()
    second = end_tasks(node.client, 1)
    rig.ctl("export", history)
    assert exported_ids(history) == first + second
    assert old.read_text().count("\n") == 1

    for path in history.glob("*.jsonl"):
        path.rename(path.with_suffix(".archived"))
    third = end_tasks(node.client, 1)
    rig.ctl("export", history)
    assert exported_ids(history) == third


def test_a_file_that_an_editor_has_saved_is_continued_or_left_alone(node, rig, history):
    end_tasks(node.client, 1)
    rig.ctl("export", history)
    (day,) = history.glob("*.jsonl")
    text = day.read_text()
    reformatted = json.dumps(json.loads(text), sort_keys=True)
    for saved in ["\ufeff" + text, text.replace("\n", "\r\n"), text + "\n \n", reformatted]:
        day.write_bytes(saved.encode())
        assert rig.json("export", history)["lines"] == 0
        assert day.read_bytes().startswith(saved.encode())
    for foreign in [text.encode("utf-16"), (text + "a note").encode(), (text + '{"seq":9,"ti\n').encode()]:
        day.write_bytes(foreign)
        ended = rig.try_ctl("export", history)
        assert (ended.returncode, day.read_bytes()) == (DATA_LOSS, foreign)
        assert f"the last line of {day}" in ended.stderr
    day.write_text(text)
    (history / "cursor").write_text("")
    assert "cursor is unreadable: delete it" in rig.try_ctl("export", history).stderr


def test_an_expired_cursor_stops_the_export_until_the_gap_is_accepted(tmp_path, history):
    with Server(environment=SHORT_RETENTION, data_dir=tmp_path / "data") as node:
        (node.folder / "data").symlink_to(tmp_path / "data")
        rig = Rig([node], tmp_path)
        assert rig.json("export", history) == {"lines": 0, "seq": 0}
        end_tasks(node.client, 1)
        last = rig.json("events", "publish", "a.b")["seq"]
        wait_until_events_are_purged(rig)
        assert rig.json("export", "new") == {"lines": 0, "seq": last}
        lost = rig.json("events", "publish", "a.b")["seq"]
        wait_until_events_are_purged(rig)

    with Server(data_dir=tmp_path / "data") as node:
        (node.folder / "data").symlink_to(tmp_path / "data")
        rig = Rig([node], tmp_path)
        kept = end_tasks(node.client, 1)
        for folder, first in [(history, 1), (tmp_path / "new", lost)]:
            for options in [(), ("--follow",)]:
                ended = rig.try_ctl("export", folder, *options)
                assert (ended.returncode, content(folder)) == (FAILED_PRECONDITION, b"")
                assert f"events {first} to {lost} were purged" in ended.stderr
                assert "--accept-gap" in ended.stderr
            rig.ctl("export", folder, "--accept-gap")
            rig.ctl("export", folder)
            assert exported_ids(folder) == kept
            assert json.loads((folder / "gaps").read_text()) == {"first_seq": first, "last_seq": lost}

        # A last line that is older than the log is no gap, if the export has read the events behind it.
        (history / "2001-01-01.jsonl").write_text('{"seq":1}\n')
        max(history.glob("*.jsonl")).unlink()
        (history / "cursor").write_text(json.dumps({"seq": lost, "last_line_seq": 1}))
        assert rig.json("export", history)["lines"] == 1


def test_a_folder_that_is_ahead_of_the_cluster_is_refused(rig, history):
    history.mkdir()
    (history / "2001-01-01.jsonl").write_text('{"seq":500}\n')
    ended = rig.try_ctl("export", history, "--accept-gap")
    assert ended.returncode == FAILED_PRECONDITION
    assert "export into a new folder" in ended.stderr


def test_another_cluster_is_refused_even_if_it_has_purged_its_events(node, rig, history, tmp_path):
    ids = end_tasks(node.client, 1)
    rig.ctl("export", history)
    with Server(environment=SHORT_RETENTION) as other:
        emptied = Rig([other], tmp_path)
        end_tasks(other.client, 3)
        wait_until_events_are_purged(emptied)
        end_tasks(other.client, 1)
        for _ in ("with the cursor", "without it"):
            ended = emptied.try_ctl("export", history, "--accept-gap")
            assert (ended.returncode, exported_ids(history)) == (FAILED_PRECONDITION, ids)
            assert "the history of another cluster" in ended.stderr
            (history / "cursor").unlink(missing_ok=True)


def test_a_node_on_a_disk_snapshot_continues_an_export_only_once_it_is_accepted(history, tmp_path):
    with Server(data_dir=tmp_path / "data") as node:
        end_tasks(node.client, 1)
    shutil.copytree(tmp_path / "data", tmp_path / "snapshot")
    with Server(data_dir=tmp_path / "data") as node:
        (node.folder / "data").symlink_to(tmp_path / "data")
        end_tasks(node.client, 1)
        Rig([node], tmp_path).ctl("export", history)
    with Server(data_dir=tmp_path / "snapshot") as node:
        (node.folder / "data").symlink_to(tmp_path / "snapshot")
        end_tasks(node.client, 3)
        rig = Rig([node], tmp_path)
        ended = rig.try_ctl("export", history)
        assert (ended.returncode, len(lines(history))) == (FAILED_PRECONDITION, 2)
        assert "has started on an older copy of its data" in ended.stderr
        rig.ctl("export", history, "--accept-gap")
        assert rig.json("export", history)["lines"] == 0
    assert "restored_after_seq" in (history / "gaps").read_text()


def test_an_export_that_follows_stops_when_its_node_comes_back_on_a_disk_snapshot(history, tmp_path):
    with Server(data_dir=tmp_path / "data") as node:
        end_tasks(node.client, 1)
    shutil.copytree(tmp_path / "data", tmp_path / "snapshot")
    with Server(data_dir=tmp_path / "snapshot") as node:
        end_tasks(node.client, 5)
    address = {"HIVE_NODE_LISTEN": f"127.0.0.1:{free_ports(1)[0]}"}
    command = [program("hivectl"), "export", str(history), "--follow"]
    environment = {"HIVE_ENDPOINT": address["HIVE_NODE_LISTEN"]}
    with ExitStack() as stack:
        with Server(data_dir=tmp_path / "data", environment=address) as node:
            end_tasks(node.client, 1)
            process = stack.enter_context(subprocess.Popen(command, env=environment, stderr=subprocess.PIPE, text=True))
            stack.callback(process.kill)
            wait_for_lines(history, 2)
            wait_for_cursor(history)
        with Server(data_dir=tmp_path / "snapshot", environment=address):
            assert "has started on an older copy of its data" in process.communicate(timeout=SECONDS)[1]
    assert (process.returncode, len(lines(history))) == (FAILED_PRECONDITION, 2)


def test_a_folder_without_a_cluster_id_gets_one_with_a_warning(node, rig, history):
    end_tasks(node.client, 1)
    assert rig.try_ctl("export", history).stderr == ""
    known = (history / "cluster-id").read_text()
    (history / "cluster-id").unlink()
    ended = rig.try_ctl("export", history)
    assert (ended.returncode, (history / "cluster-id").read_text()) == (0, known)
    assert "the folder has no cluster id" in ended.stderr


def test_an_export_that_follows_a_new_node_learns_its_cluster_id(node, rig, history):
    with following(rig, history) as log:
        eventually((history / "cursor").exists, "the export has read the empty log")
        end_tasks(node.client, 1)
        wait_for_lines(history, 1)
        assert ((history / "cluster-id").exists(), log.read_text()) == (True, "")


def test_a_restored_copy_continues_an_export_only_once_it_is_accepted(node, rig, history, tmp_path):
    created = node.client.create_task("job")
    rig.ctl("export", "behind")
    rig.ctl("backup", "backup")
    node.client.cancel_task(created)
    seq = rig.json("export", history)["seq"]
    rig.ctl("restore", "backup", "--data-dir", "data")
    with Server(data_dir=tmp_path / "data") as restored:
        (restored.folder / "data").symlink_to(tmp_path / "data")
        after = Rig([restored], tmp_path)
        assert after.try_ctl("export", history).returncode == FAILED_PRECONDITION
        restored.client.update_task_status(created, "running")
        restored.client.update_task_status(created, "completed")
        assert after.try_ctl("export", "behind").returncode == FAILED_PRECONDITION
        ended = after.try_ctl("export", history)
        assert (ended.returncode, len(lines(history))) == (FAILED_PRECONDITION, 1)
        assert "is a restored or recovered copy" in ended.stderr
        after.ctl("export", history, "--accept-gap")
        after.ctl("export", history)
    assert [line["event"]["state"] for line in lines(history)] == ["canceled", "completed"]
    assert json.loads((history / "gaps").read_text()) == {"restored_after_seq": seq}


def wait_for_cursor(folder):
    """Waits until the cursor has passed the lines, after which none of them is repeated."""
    seq = lines(folder)[-1]["seq"]
    cursor = folder / "cursor"
    eventually(lambda: cursor.exists() and json.loads(cursor.read_text())["seq"] >= seq, "the cursor is written")


@pytest.mark.parametrize("rotate", [os.unlink, lambda day: os.truncate(day, 0)], ids=["compress", "copytruncate"])
def test_an_export_that_follows_goes_on_behind_a_rotated_file(node, rig, history, rotate):
    old = end_tasks(node.client, 1)
    rig.ctl("export", history)
    next(history.glob("*.jsonl")).rename(history / "2001-01-01.jsonl")
    (history / "cursor").unlink()
    with following(rig, history) as log:
        end_tasks(node.client, 1)
        wait_for_lines(history, 2)
        wait_for_cursor(history)
        rotate(max(history.glob("*.jsonl")))
        new = end_tasks(node.client, 2)
        wait_for_lines(history, 3)
        assert "was moved or changed by another program" in log.read_text()
    assert exported_ids(history) == old + new


def test_an_export_stops_when_its_folder_is_replaced(node, rig, history):
    ids = end_tasks(node.client, 1)
    command = [program("hivectl"), "export", str(history), "--follow"]
    with subprocess.Popen(command, env=rig.environment, stderr=subprocess.PIPE, text=True) as process:
        try:
            wait_for_lines(history, 1)
            wait_for_cursor(history)
            history.rename(history.with_suffix(".old"))
            history.mkdir()
            ids += end_tasks(node.client, 1)
            assert "was moved, deleted or replaced" in process.communicate(timeout=SECONDS)[1]
        finally:
            process.kill()
    assert (process.returncode, list(history.iterdir())) == (FAILED_PRECONDITION, [])
    rig.ctl("export", history)
    assert exported_ids(history) == ids


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_an_export_or_backup_by_root_leaves_its_files_to_the_folders_owner(node, rig, history):
    end_tasks(node.client, 1)
    history.mkdir()
    os.chown(history, 65534, 65534)
    rig.ctl("export", history)
    rig.ctl("backup", history, "--keep", 1)
    assert [path.stat().st_uid for path in history.iterdir()] == [65534] * 4


def test_a_second_export_into_a_folder_is_refused_until_the_first_is_killed(node, rig, history):
    ids = end_tasks(node.client, 1)
    with following(rig, history):
        wait_for_lines(history, 1)
        second = rig.try_ctl("export", history)
        assert second.returncode == UNAVAILABLE
        assert "is in use by another backup or export" in second.stderr
    ids += end_tasks(node.client, 1)
    rig.ctl("export", history)
    assert exported_ids(history) == ids


def test_a_full_disk_ends_an_export_and_only_delays_one_that_follows(node, rig, small_disk):
    history = small_disk / "history"
    (small_disk / "filler").write_bytes(bytes(800_000))
    ids = end_tasks(node.client, 5, "x" * 100_000)
    ended = rig.try_ctl("export", history)
    assert ended.returncode == RESOURCE_EXHAUSTED
    assert "free some disk space" in ended.stderr
    assert exported_ids(history) == ids[:2]
    with following(rig, history) as log:
        eventually(lambda: "No space left on device; retrying" in log.read_text(), "the export warns")
        (small_disk / "filler").unlink()
        wait_for_lines(history, 5)
    assert exported_ids(history) == ids


@pytest.mark.long
def test_an_export_follows_through_a_failover_and_kills(tmp_path, history):
    with Cluster() as cluster, closing(Client(cluster.url, token="")) as client:
        rig = Rig(cluster.nodes, tmp_path)
        with following(rig, history):
            ids = end_tasks(client, 30)
            wait_for_lines(history, 1)
            cluster.kill_leader()
            ids += end_tasks(client, 30)
            wait_for_lines(history, 60)
        for _ in range(5):
            ids += end_tasks(client, 20, "x" * 100_000)
            size = len(content(history))
            with following(rig, history):
                eventually(lambda size=size: len(content(history)) > size, "the export writes")
        rig.ctl("export", history)
    assert exported_ids(history) == ids
    assert {line["mark"] for line in lines(history)} == {None}
