"""Backups with files, and restores that wait for an operator."""

import gzip
import os
import shlex
import shutil
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from cluster import Cluster
from file_rig import MIB, Rig, objects_in, port_of
from lossy_proxy import LossyProxy
from outgoing_peers import Peer, api
from unprefixed import task
from waiting_for import SECONDS, eventually

from hive_orchestration import InvalidArgumentError, Worker
from hive_orchestration.testing import Server

CONTENTS = {"large": os.urandom(5 * MIB), "small": b"small\n"}
PIECES = 3
DATA_LOSS = 20
LMDB_MAGIC = (0xBEEFC0DE).to_bytes(4, "little")


def put_files(rig):
    return {name: rig.put(name, content) for name, content in CONTENTS.items()}


def read_files(rig, references):
    for name, reference in references.items():
        rig.ctl("file", "get", reference, f"{name}.back")
    return {name: (rig.folder / f"{name}.back").read_bytes() for name in references}


@pytest.fixture
def rig(tmp_path):
    with Server() as node, Rig([node], tmp_path) as made:
        yield made


def test_a_backup_with_files_restores_a_node_that_owns_them(rig, tmp_path):
    references = put_files(rig)
    made = rig.json("backup", "copy", "--with-files")
    assert (made["file_bytes"], made["pieces_missing"]) == (5 * MIB + 6, 0)
    assert made["bytes"] == (tmp_path / "copy").stat().st_size

    node = Server()
    restored = rig.json("restore", "copy", "--data-dir", node.folder / "data")
    assert (restored["pieces_restored"], restored["pieces_missing"]) == (PIECES, 0)
    with node:
        again = Rig([node], tmp_path)
        assert read_files(again, references) == CONTENTS
        again.put("new", b"new")
        again.ctl("file", "check")
        assert "trouble" not in again.totals()
        again.check_tables()


def test_a_restore_warns_that_revoked_tokens_work_again(rig):
    rig.ctl("backup", "without")
    assert "token list" not in rig.ctl("restore", "without", "--data-dir", "first")
    rig.ctl("token", "create", "ci", "--role", "reader", "--type", "ci.*")
    rig.ctl("backup", "with")
    warning = "The backup has 1 API token. Tokens that were revoked after the backup work again"
    assert warning in rig.ctl("restore", "with", "--data-dir", "second")
    assert rig.json("restore", "with", "--data-dir", "third")["tokens"] == 1


@pytest.mark.long
def test_a_backup_of_a_cluster_restores_its_files_into_a_named_store(tmp_path):
    (tmp_path / "old").mkdir()
    with Cluster({"HIVE_FILES_STORE": str(tmp_path / "old")}) as cluster:
        rig = Rig(cluster.nodes, tmp_path)
        references = put_files(rig)
        rig.ctl("backup", "copy", "--with-files")
    shutil.rmtree(tmp_path / "old")

    node = Server(environment={"HIVE_FILES_STORE": str(tmp_path / "new")})
    assert "Set files.store to new" in rig.ctl(
        "restore", "copy", "--data-dir", node.folder / "data", "--files-dir", "new"
    )
    with node:
        assert read_files(Rig([node], tmp_path), references) == CONTENTS


@pytest.mark.long
def test_a_restore_repairs_a_store_in_use_and_leaves_its_mark(rig):
    references = put_files(rig)
    rig.ctl("backup", "copy", "--with-files")
    mark = (rig.store / "hive-mark").read_text()
    first, second, _ = objects_in(rig.store)
    first.unlink()
    second.write_bytes(b"damaged")

    assert "hivectl file adopt" in rig.ctl("restore", "copy", "--data-dir", "data", "--files-dir", rig.store)
    assert (rig.store / "hive-mark").read_text() == mark
    assert read_files(rig, references) == CONTENTS


@pytest.mark.long
def test_a_backup_has_more_pieces_than_one_page_lists(rig, tmp_path):
    (tmp_path / "many").mkdir()
    for number in range(1001):
        (tmp_path / "many" / str(number)).write_text(str(number))
    rig.ctl("file", "put", "many", seconds=300)
    rig.ctl("backup", "copy", "--with-files")
    rig.ctl("restore", "copy", "--data-dir", "data")
    assert [path.name for path in objects_in(tmp_path / "data/files")] == [path.name for path in objects_in(rig.store)]


@pytest.mark.long
def test_a_lost_piece_is_reported_and_the_rest_is_saved(rig):
    put_files(rig)
    objects_in(rig.store)[0].unlink()
    ended = rig.try_ctl("backup", "copy", "--with-files")
    assert ended.returncode == DATA_LOSS
    assert "the backup was written, but the file store lacks 1 piece" in ended.stderr
    restored = rig.json("restore", "copy", "--data-dir", "data")
    assert (restored["pieces_restored"], restored["pieces_missing"]) == (PIECES - 1, 1)


@pytest.mark.long
def test_a_rerun_does_not_reuse_an_output_that_a_backup_has_found_lost(rig):
    rig.start_worker()
    plan, _ = rig.run("""steps:
  - {name: make, run: "echo make >> $RUNS; echo content > out", outputs: {out: out}}
  - {name: use, needs: make, run: exit 1, files: {in: "${{ steps.make.files.out }}"}, retry: {max_attempts: 1}}""")
    assert rig.runs() == ["make"]
    objects_in(rig.store)[0].unlink()
    assert rig.try_ctl("backup", "copy", "--with-files").returncode == DATA_LOSS
    rig.wait(rig.ctl("plan", "rerun", plan, "--failed").split()[0])
    assert rig.runs() == ["make"]


def test_a_backup_without_its_store_does_not_blame_the_connection(rig):
    put_files(rig)
    shutil.rmtree(rig.store)
    refusal = rig.try_ctl("backup", "copy", "--with-files").stderr
    assert "the file store is unavailable" in refusal
    assert "is hived running" not in refusal


@pytest.mark.long
def test_a_damaged_piece_in_a_backup_leaves_the_folder_unchanged(rig, tmp_path):
    put_files(rig)
    rig.ctl("backup", "copy", "--with-files")
    content = bytearray((tmp_path / "copy").read_bytes())
    content[-MIB] ^= 1
    (tmp_path / "copy").write_bytes(content)
    ended = rig.try_ctl("restore", "copy", "--data-dir", "data")
    assert ended.returncode == DATA_LOSS
    assert not (tmp_path / "data").exists()


@pytest.mark.long
def test_a_backup_that_was_not_copied_whole_is_refused_with_the_cause(rig, tmp_path):
    put_files(rig)
    rig.ctl("backup", "copy", "--with-files")
    whole = (tmp_path / "copy").read_bytes()
    state = rig.json("restore", "copy", "--data-dir", "whole")["bytes"]
    truncated = "bad contains files, but does not end with its checksum"
    for content, cause in [
        (whole[:-1], truncated),
        (whole[:-4096], truncated),
        (whole[: state + 10], f"cut it to its first {state} bytes"),
        (whole + b"\n", truncated),
        (whole[:state] + whole[-4096:], "checksum does not match"),
        (whole[: state // 2], "check that it was copied completely"),
        (gzip.compress(whole, 1), "if it is compressed or in an archive, unpack it first"),
        (b"", "bad is empty"),
    ]:
        (tmp_path / "bad").write_bytes(content)
        ended = rig.try_ctl("restore", "bad", "--data-dir", "data")
        assert ended.returncode == DATA_LOSS
        assert ended.stderr.startswith("error: data_loss: bad ")
        assert cause in ended.stderr
        assert not (tmp_path / "data").exists()

    (tmp_path / "state").write_bytes(whole[:state])
    assert rig.json("restore", "state", "--data-dir", "data")["pieces_missing"] == PIECES


def test_the_suggested_command_quotes_a_folder_with_spaces(rig):
    rig.ctl("backup", "my copy")
    suggested = rig.ctl("restore", "my copy", "--data-dir", "Ann's data").splitlines()[-1]
    assert shlex.split(suggested) == ["next:", "hived", "--data-dir", "Ann's data"]


@pytest.mark.long
def test_a_purge_during_a_backup_takes_no_file_from_it(tmp_path):
    is_open, is_purged = threading.Event(), threading.Event()

    def delay_the_state(answer):
        if LMDB_MAGIC in answer:  # hivectl asks for the pieces only after it has the state
            is_open.set()
            is_purged.wait(SECONDS)

    with Server(environment={"HIVE_FILES_HOLD_MS": "1000"}) as node, Rig([node], tmp_path) as rig:
        rig.start_worker()
        plan, _ = rig.run("steps:\n- {name: make, run: echo kept > f, outputs: {f: f}}")
        with LossyProxy(f"127.0.0.1:{port_of(node, 'clients')}") as proxy, ThreadPoolExecutor() as pool:
            proxy.on_answer = delay_the_state
            delayed = Rig([node], tmp_path)
            delayed.environment["HIVE_ENDPOINT"] = proxy.url.removeprefix("http://")
            backup = pool.submit(delayed.ctl, "backup", "copy", "--with-files")
            assert is_open.wait(SECONDS)
            rig.ctl("task", "purge", plan)
            rig.wait_for_total("pieces_to_remove", 1)
            # The node removes unused pieces twice a second.
            canary = node.client.create_task("canary", delay=1)
            eventually(lambda: node.client.get_task(canary).status == "queued", "the delay has ended")
            assert len(objects_in(rig.store)) == 1
            is_purged.set()
            backup.result()
        eventually(lambda: not objects_in(rig.store), "the piece is removed after the backup")

    node = Server()
    rig.ctl("restore", "copy", "--data-dir", node.folder / "data")
    with node:
        assert Rig([node], tmp_path).ctl("file", "get", f"{plan}/make/f", "-") == "kept\n"


@pytest.mark.long
def test_without_files_both_commands_say_where_the_store_must_go(rig):
    put_files(rig)
    assert f"copy the file store separately ({rig.store}" in rig.ctl("backup", "copy")
    assert "store to data/files" in rig.ctl("restore", "copy", "--data-dir", "data")
    assert rig.json("backup", "other")["file_bytes_left_out"] == 5 * MIB + 6
    refused = rig.try_ctl("restore", "copy", "--data-dir", "more", "--files-dir", "store")
    assert "was made without --with-files" in refused.stderr


def test_a_paused_restore_does_nothing_until_it_is_released(tmp_path):
    ran = []

    @task
    def pay(who):
        ran.append(who)

    private = ["--set", "webhooks.allow_private_addresses=true"]
    with Peer() as peer:
        with Server(private) as node:
            rig = Rig([node], tmp_path)
            paid, unpaid = (node.client.create_task("pay", {"who": who}) for who in ("paid", "unpaid"))
            api(node, "POST", "/webhooks", {"name": "chat", "url": peer.url, "filter": {"names": ["my.*"]}})
            rig.ctl("schedule", "create", "often", "--every", "1s", "--", "true")
            rig.ctl("backup", "copy")
            with pytest.raises(InvalidArgumentError, match="only hivectl restore"):
                node.client.create_hold("restore")

        node = Server(private)
        assert "hold release restore" in rig.ctl("restore", "copy", "--data-dir", node.folder / "data", "--paused")
        with node:
            node.kill()
            node.start()
            rig, client = Rig([node], tmp_path), node.client
            before = rig.json("schedule", "show", "often")["schedule"]["status"]
            with Worker(tasks=[pay], url=node.url, token=""):
                api(node, "POST", "/events", [{"task": {"name": "my.event"}}])
                client.cancel_task(paid)
                # Timers still fire. This one is due after the schedule, and after several rounds of the webhook sender.
                canary = client.create_task("pay", {"who": "canary"}, delay=1.5)
                eventually(lambda: client.get_task(canary).status == "queued", "the delay has ended")
                assert (ran, peer.posts) == ([], [])
                assert rig.json("schedule", "show", "often")["schedule"]["status"] == before
                assert "hivectl hold release restore" in rig.ctl("task", "explain", unpaid)
                assert "hivectl hold release restore" in rig.ctl("schedule", "explain", "often")
                assert "hivectl hold release restore" in rig.ctl("status")
                rig.check_tables()

                rig.ctl("hold", "release", "restore")
                for one in (unpaid, canary):
                    assert client.get_task(one, wait=SECONDS).status == "completed"
            assert sorted(ran) == ["canary", "unpaid"]
            eventually(lambda: peer.posts, "the webhook is sent")
            eventually(
                lambda: rig.json("schedule", "show", "often")["schedule"]["status"] != before, "the schedule fires"
            )
            assert not rig.json("status").get("is_paused")
