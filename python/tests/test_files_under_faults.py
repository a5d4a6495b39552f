"""A pipeline over many files, on a cluster whose leader, a worker and the file store are killed.

scripts/dev/stress/test-files runs it with 2,000 files, and against an S3 server.
"""

import os
from contextlib import closing

import pytest
import waiting_for
from cluster import Cluster
from file_rig import Rig
from file_stores import FolderStore, SeaweedStore
from waiting_for import eventually

COUNT = int(os.environ.get("HIVE_TEST_FILES", "24"))
HOLD_SECONDS = 2 if COUNT < 100 else 60  # longer than the first upload takes

# Items wait at three gates, so that each fault comes while work is under way.
PIPELINE = """params: {source: {type: object, required: true}}
defaults: {retry: {max_attempts: 5, backoff: 10ms}}
steps:
  - name: shout
    foreach: ${{ params.source }}
    files: {in: "${{ item }}"}
    run: |
      while [ -e "$RUNS.gate-$((HIVE_ITEM_INDEX * 4 / HIVE_ITEM_COUNT))" ]; do sleep 0.05; done
      echo shout ${{ item.path }} >> "$RUNS"
      tr a-z A-Z < in > loud
    outputs: {loud: loud}
    cache: true
  - name: join
    needs: shout
    files: {parts: "${{ steps.shout.files.loud }}"}
    run: echo join >> "$RUNS"; cat parts/*/loud > all
    outputs: {all: all}
    cache: true
  - {name: aside, run: echo aside >> "$RUNS", cache: true}
"""


@pytest.mark.long
def test_a_pipeline_survives_faults_reruns_only_what_changed_and_leaves_an_empty_store(tmp_path, monkeypatch):
    monkeypatch.setattr(waiting_for, "SECONDS", max(30, COUNT / 4))
    source = tmp_path / "source"
    source.mkdir()
    for number in range(COUNT):
        (source / f"{number:04}.txt").write_text(f"line {number}\n")
    gates = [tmp_path / f"runs.gate-{number}" for number in (1, 2, 3)]
    for gate in gates:
        gate.touch()
    store = SeaweedStore(tmp_path) if "HIVE_TEST_WEED" in os.environ else FolderStore(tmp_path)
    cluster = Cluster({**store.settings, "HIVE_FILES_HOLD_MS": f"{HOLD_SECONDS}000", "HIVE_WORKERS_GRACE_MS": "1500"})
    with closing(store), cluster, Rig(cluster.nodes, tmp_path) as rig:
        store.start()
        doomed = rig.start_worker()
        rig.start_worker()
        plan = rig.submit(PIPELINE, "-p", f"source=@{source}")

        def reach(quarter):
            eventually(
                lambda: rig.steps(plan)["shout"].get("items", {}).get("completed", 0) >= COUNT * quarter // 4, "a gate"
            )

        reach(1)
        gates[0].unlink()
        cluster.kill_leader()
        reach(2)
        gates[1].unlink()
        doomed.kill()
        rig.start_worker()
        reach(3)
        store.kill()
        gates[2].unlink()
        eventually(lambda: rig.totals().get("trouble"), "the node misses the store")
        store.start()
        assert {step["state"] for step in rig.wait(plan, waiting_for.SECONDS).values()} == {"completed"}
        expected = [f"LINE {number}\n" for number in range(COUNT)]
        assert rig.ctl("file", "get", f"{plan}/join/all", "-") == "".join(expected)
        assert len(set(rig.runs())) == COUNT + 2

        (source / "0007.txt").write_text("changed\n")
        expected[7] = "CHANGED\n"
        again = rig.submit(PIPELINE, "-p", f"source=@{source}")
        assert rig.wait(again, waiting_for.SECONDS)["aside"]["reason"] == "cached"
        assert rig.runs() == ["join", "shout 0007.txt"]
        assert rig.ctl("file", "get", f"{again}/join/all", "-") == "".join(expected)
        assert "missing or damaged: 0" in rig.ctl("file", "check", seconds=waiting_for.SECONDS)
        rig.check_tables()

        assert len(store.objects()) > 2 * COUNT
        rig.ctl("task", "purge", plan, again)
        rig.ctl("cache", "drop", "--all")
        for total in ("trees", "pieces", "pieces_to_remove"):
            rig.wait_for_total(total, 0)
        assert store.objects() == []
        rig.check_tables()
