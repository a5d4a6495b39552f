"""Reruns of plans that release 1.1.0 stored. HIVE_RELEASE_HIVED names its node. Run by scripts/dev/test-upgrade."""

import os
from contextlib import contextmanager

from file_rig import Rig
from pipeline_generator import MACHINES, Pipeline
from test_edited_pipelines import History, write_inputs
from test_rerun_inputs import EACH, JOIN, rerun, retry

from hive_orchestration.testing import Server

NESTED = "steps: [{name: outer, foreach: [1], plan: {steps: [{name: a, run: echo a >> $RUNS, cache: true}]}}]"


@contextmanager
def started(data):
    with Server(data_dir=data) as node:
        (node.folder / "data").symlink_to(data)  # where the rig looks for the ports
        with Rig([node], data.parent) as rig:
            for machine in MACHINES:
                rig.start_worker("--name", machine, "--label", f"machine={machine}")
            yield rig


def test_a_rerun_after_the_upgrade_repeats_only_the_step_with_stale_inputs(tmp_path, monkeypatch):
    data, results = tmp_path / "data", {}
    with monkeypatch.context() as patch:
        patch.setenv("HIVED", os.environ["HIVE_RELEASE_HIVED"])
        with started(data) as rig:
            for pipeline in map(Pipeline, range(10)):
                history = History(rig, f"seed-{pipeline.seed}", is_cached=pipeline.seed % 2 == 0, is_rerun=True)
                write_inputs(rig, pipeline)
                results[pipeline, history], _ = history.run(pipeline)
            nested, _ = rig.run(NESTED)
            stale, _ = rig.run(EACH + JOIN)
            rig.write("runs.mended", "")
            retry(rig, stale)
    with started(data) as rig:
        rerun(rig, stale)
        assert rig.runs() == ["join 1 2 3"]
        rerun(rig, nested, "--file", rig.write_plan(NESTED))
        assert rig.runs() == []
        for (pipeline, history), expected in results.items():
            history.rig = rig
            write_inputs(rig, pipeline)
            rerun(rig, history.plan)
            assert history.run(pipeline) == (expected, [])
        rig.check_tables()
