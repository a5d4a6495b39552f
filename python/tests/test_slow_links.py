"""File transfers of hivectl and hive-worker on a slow link."""

import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from file_rig import MIB, Rig, port_of
from slow_proxy import SlowProxy

from hive_orchestration.testing import Server


@pytest.fixture
def rig(tmp_path):
    with Server() as node, Rig([node], tmp_path) as made:
        yield made


@pytest.mark.long
def test_a_piece_may_take_longer_than_the_timeouts_of_heartbeats_and_pings(rig, tmp_path):
    stored, new = os.urandom(4 * MIB), os.urandom(4 * MIB)
    tree = rig.put("stored", stored)
    (tmp_path / "new").write_bytes(new)
    commands = [("file", "put", "new"), ("file", "get", tree, "copy"), ("backup", "backup", "--with-files")]
    # A piece takes at least 6 s. A busy machine can only make that longer, or cause a retry.
    with closing(SlowProxy(port_of(rig.nodes[0], "clients"), 4 * MIB / 6)) as link, ThreadPoolExecutor(3) as pool:
        printed = list(pool.map(lambda words: rig.ctl(*words, "--endpoint", link.endpoint, seconds=120), commands))
    rig.ctl("file", "get", printed[0].strip(), "uploaded")
    assert (tmp_path / "uploaded").read_bytes() == new
    assert (tmp_path / "copy").read_bytes() == stored
    assert stored in (tmp_path / "backup").read_bytes()


def test_a_workers_heartbeats_never_share_a_connection_with_file_content(rig, tmp_path):
    (tmp_path / "source").write_text("content of the input")
    with closing(SlowProxy(port_of(rig.nodes[0], "clients"), 10 * MIB)) as link:
        rig.start_worker("--endpoint", link.endpoint)
        plan, _ = rig.run(
            """params: {source: {required: true}}
steps:
  - {name: shout, run: tr a-z A-Z < in > out, files: {in: "${{ params.source }}"}, outputs: {out: out}}""",
            *("-p", "source=@source"),
        )
    assert rig.ctl("file", "get", f"{plan}/shout/out", "-") == "CONTENT OF THE INPUT"
    traffic = [bytes(sent + received) for sent, received in link.connections]
    registrations, downloads, uploads = (
        {number for number, data in enumerate(traffic) if text in data}
        for text in (b"RegisterWorkerRequest", b"content of the input", b"CONTENT OF THE INPUT")
    )
    assert all([registrations, downloads, uploads])
    assert registrations.isdisjoint(downloads | uploads)


def test_a_worker_transfers_files_although_the_node_refuses_its_second_connection(rig):
    with closing(SlowProxy(port_of(rig.nodes[0], "clients"), MIB, connections_max=1)) as link:
        rig.start_worker("--endpoint", link.endpoint)
        plan, _ = rig.run("steps: [{name: make, run: echo data > out, outputs: {out: out}}]")
        assert rig.ctl("file", "get", f"{plan}/make/out", "-") == "data\n"
