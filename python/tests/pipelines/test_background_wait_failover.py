"""A step waits for a background writer while its cluster loses the leader."""

import pytest
from cluster import Cluster
from file_rig import Rig
from test_background_processes import plan_of
from test_background_wait_faults import WRITER, awaited_writer
from waiting_for import is_alive

PLAN = plan_of(run=f'echo started >> "$RUNS.starts"; {WRITER}', outputs={"o": "o"}, cache=True)


@pytest.mark.parametrize("outlasts_failover", [False, True])
@pytest.mark.sampled
def test_the_step_runs_once_and_caches_its_whole_output(tmp_path, outlasts_failover):
    with Cluster({"HIVE_FILES_STORE": str(tmp_path / "store")}) as cluster, Rig(cluster.nodes, tmp_path) as rig:
        rig.start_worker("--grace", "1h")
        plan = rig.submit(PLAN)
        writer = awaited_writer(rig)
        cluster.kill_leader()
        twins = []
        if outlasts_failover:
            twins.append(rig.submit(PLAN))
            assert rig.run(plan_of(run="true"))[1]["a"]["state"] == "completed"  # the worker has found the new leader
            assert is_alive(writer)
            assert [rig.steps(one)["a"]["state"] for one in (plan, *twins)] == ["running", "blocked"]
        rig.write("runs.go", "")

        assert rig.wait(plan)["a"]["state"] == "completed"
        assert rig.content(f"{plan}/a/o") == "attempt 1\nwhole\n"
        for twin in (*twins, rig.submit(PLAN)):
            assert rig.wait(twin)["a"]["reason"] == "cached"
            assert rig.content(f"{twin}/a/o") == "attempt 1\nwhole\n"
        assert (tmp_path / "runs.starts").read_text() == "started\n"
        rig.check_tables()
