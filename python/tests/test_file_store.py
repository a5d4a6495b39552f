"""A file store that is incomplete, restored or full."""

import hashlib
import os
import shutil
from contextlib import closing

import pytest
from file_rig import MIB, Rig, objects_in
from file_stores import FolderStore, SeaweedStore
from raw_http import ask
from waiting_for import eventually

from hive_orchestration.errors import ResourceExhaustedError
from hive_orchestration.files.transfer import Transfer
from hive_orchestration.testing import Server

DATA_LOSS = 20
READ_PLAN = """params: {source: {type: object}}
steps: [{name: read, files: {in: "${{ params.source }}"}, run: cat in/a in/b, retry: {max_attempts: 1}}]"""


def back_up_a_waiting_plan(tmp_path):
    """Restores a backup, without its store. Returns the node, not started, and a plan that reads two files."""
    (tmp_path / "source").mkdir()
    for name in "ab":
        (tmp_path / "source" / name).write_text(f"{name}\n")
    with Server() as node, Rig([node], tmp_path) as rig:
        plan = rig.submit(READ_PLAN, "-p", "source=@source")
        rig.ctl("backup", "backup")
        shutil.copytree(rig.store, tmp_path / "copy")
    restored = Server()
    rig.ctl("restore", "backup", "--data-dir", restored.folder / "data")
    return restored, plan


def test_a_piece_that_is_put_back_is_whole_again(tmp_path):
    with Server() as node, Rig([node], tmp_path) as rig:
        tree = rig.put("file", b"the only copy\n")
        (piece,) = objects_in(rig.store)
        piece.rename(tmp_path / "aside")
        assert rig.try_ctl("file", "check").returncode == DATA_LOSS
        assert rig.totals().get("pieces_to_remove", 0) == 0
        (tmp_path / "aside").rename(piece)
        assert "missing or damaged: 0" in rig.ctl("file", "check")
        assert rig.ctl("file", "get", tree, "-") == "the only copy\n"
        assert objects_in(rig.store) == [piece]
        rig.check_tables()


def test_an_upload_replaces_pieces_whose_loss_no_read_has_noticed(tmp_path):
    (tmp_path / "source").mkdir()
    for name in "abc":
        (tmp_path / "source" / name).write_text(f"{name}\n")
    with Server() as node, Rig([node], tmp_path) as rig:
        tree = rig.ctl("file", "put", "source").strip()
        deleted, truncated, whole = objects_in(rig.store)
        deleted.unlink()
        truncated.write_text("x")
        written_at = whole.stat().st_mtime_ns
        rig.ctl("file", "put", "source")
        assert rig.ctl("file", "get", tree, "-") == "a\nb\nc\n"
        assert whole.stat().st_mtime_ns == written_at
        rig.check_tables()


@pytest.mark.long
def test_steps_of_a_restored_node_wait_while_its_store_is_copied(tmp_path):
    restored, plan = back_up_a_waiting_plan(tmp_path)
    with restored, Rig([restored], tmp_path) as rig:
        rig.start_worker()
        eventually(lambda: "lacks this cluster's mark" in rig.explain(plan, "read"), "the step waits for the store")
        assert "the file store is unavailable" in rig.ctl("status")
        late = objects_in(tmp_path / "copy")[0]
        shutil.copytree(tmp_path / "copy", rig.store, ignore=shutil.ignore_patterns(late.name))
        eventually(lambda: "finish copying the store" in rig.explain(plan, "read"), "the step waits for the piece")
        shutil.copy(late, rig.store / late.parent.name)
        assert rig.wait(plan)["read"]["state"] == "completed"
        assert rig.ctl("task", "outputs", f"{plan}/read") == "a\nb\n"
        assert "0 files are missing" in rig.ctl("file", "adopt")
        assert "warning" not in rig.ctl("status")


@pytest.mark.long
def test_adopting_an_empty_store_counts_the_missing_files_and_an_upload_brings_them_back(tmp_path):
    restored, _ = back_up_a_waiting_plan(tmp_path)
    with restored, Rig([restored], tmp_path) as rig:
        assert "2 files are missing" in rig.ctl("file", "adopt")
        assert rig.json("file", "adopt") == {"pieces": 2, "files_missing": 2}
        tree = rig.ctl("file", "put", "source").strip()
        assert rig.ctl("file", "get", tree, "-") == "a\nb\n"
        rig.check_tables()


@pytest.mark.long
def test_an_old_backup_finds_its_pieces_in_a_newer_store(tmp_path):
    store = SeaweedStore(tmp_path) if "HIVE_TEST_WEED" in os.environ else FolderStore(tmp_path)
    with closing(store):
        store.start()
        with Server(environment={**store.settings, "HIVE_FILES_HOLD_MS": "4000"}) as node, Rig([node], tmp_path) as rig:
            rig.start_worker()
            text = "steps: [{name: make, run: echo same > f, outputs: {f: f}}]"
            plan, _ = rig.run(text)
            rig.ctl("backup", "backup")
            rig.ctl("task", "purge", plan)
            eventually(lambda: not store.objects(), "the store is empty")
            rig.run(text)  # stores the same piece under a new name
        restored = Server(environment=store.settings)
        rig.ctl("restore", "backup", "--data-dir", restored.folder / "data")
        with restored, Rig([restored], tmp_path) as rig:
            assert rig.ctl("file", "get", f"{plan}/make/f", "-") == "same\n"
            assert rig.json("file", "adopt") == {"pieces": 1, "files_missing": 0}
            assert len(store.objects()) == 2


def make_large_file(path):
    with path.open("wb") as file:
        for number in range(18):  # more than older clients announced at a time
            file.write(bytes([number]) * 4 * MIB)


def make_many_files(path):
    path.mkdir()
    for number in range(1_100):
        (path / str(number)).write_text(f"{number:01000}")


@pytest.mark.parametrize(("make", "bytes_max"), [(make_large_file, 70 * MIB), (make_many_files, MIB)])
@pytest.mark.long
def test_a_refused_upload_takes_no_space(tmp_path, make, bytes_max):
    make(tmp_path / "large")
    with Server(environment={"HIVE_FILES_BYTES_MAX": str(bytes_max)}) as node, Rig([node], tmp_path) as rig:
        refusal = rig.try_ctl("file", "put", "large").stderr
        assert f"the whole store holds only {bytes_max}; raise files.bytes_max" in refusal
        with pytest.raises(ResourceExhaustedError), Transfer(node.client.settings) as transfer:
            transfer.put(tmp_path / "large")
        assert rig.totals().get("bytes", 0) == 0
        assert "the file store is full" in rig.ctl("status")
        rig.put("fits", b"x" * MIB)
        assert "the file store is full" not in rig.ctl("status")
        assert ("FULL" in rig.ctl("status")) == (bytes_max == MIB)


@pytest.mark.long
def test_a_piece_above_the_limit_is_refused_at_once():
    with Server() as node:
        for size in (4 * MIB + 1, 40 * MIB):
            piece = "x" * size
            answer = ask(node, "PUT", f"/pieces/{hashlib.sha256(piece.encode()).hexdigest()}?timeout=15s", piece)
            assert answer.status == 400
            assert b"a piece holds at most 4194304 bytes" in answer.content


def test_restored_pieces_take_their_modes_from_the_shared_folder(tmp_path):
    shared = tmp_path / "shared"
    shared.mkdir()
    shared.chmod(0o2770)
    with Server() as node, Rig([node], tmp_path) as rig:
        rig.put("file", b"content")
        rig.ctl("backup", "backup", "--with-files")
    rig.ctl("restore", "backup", "--data-dir", "data", "--files-dir", shared)
    (piece,) = objects_in(shared)
    modes = [path.stat().st_mode & 0o7770 for path in (piece.parent, piece, shared / "hive-mark")]
    assert modes == [0o2770, 0o660, 0o660]
