"""Plans on the node of release 1.1.0, which HIVE_RELEASE_HIVED names. Run by scripts/dev/releases/test-upgrade."""

import os
from contextlib import contextmanager

from file_rig import Rig
from pipeline_generator import MACHINES, Pipeline
from test_edited_pipelines import History, write_inputs
from test_rerun_inputs import EACH, JOIN, rerun, retry
from test_scheduled_time import DAYS, backfill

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


def test_hivectl_prints_each_warning_of_the_older_node_once(tmp_path, monkeypatch):
    text = """
    params: {word: a}
    steps:
      - {name: wrapped, interpreter: [micromamba, run, bash], script: "echo ${{ params.word }}"}
      - {name: python, interpreter: [python3], script: "print(${{ params.word }})"}
    """
    monkeypatch.setenv("HIVED", os.environ["HIVE_RELEASE_HIVED"])
    with Server() as node:
        monkeypatch.undo()
        warnings = Rig([node], tmp_path).try_submit(text).stderr
    assert [warnings.count(f"{name} would run any code") for name in ("micromamba", "python3")] == [1, 1]


def test_running_plans_keep_their_keys_and_a_new_plan_runs_each_step_once_more(tmp_path, monkeypatch):
    text = """
    steps:
      - {name: each, foreach: [a, b], run: echo $HIVE_ITEM | tee -a $RUNS > o, outputs: {o: o}, cache: true}
      - name: join
        needs: each
        requires: [late]
        files: {in: "${{ steps.each.files.o }}"}
        run: echo in/*/o >> $RUNS
        cache: true
    """
    data, join = tmp_path / "data", "in/0000/o in/0001/o"
    with monkeypatch.context() as patch:
        patch.setenv("HIVED", os.environ["HIVE_RELEASE_HIVED"])
        with started(data) as rig:
            twins = [rig.submit(text), rig.submit(text)]
            for plan in twins:
                rig.ctl("task", "wait", rig.steps(plan)["each"]["task_id"])
            assert rig.runs() == ["a", "b"]
    with started(data) as rig:
        rig.start_worker("--capability", "late")
        assert [rig.wait(plan)["join"]["state"] for plan in twins] == ["completed", "completed"]
        assert rig.runs() == [join]
        for expected in (["a", "b", join], []):
            rig.run(text)
            assert rig.runs() == expected
        rig.check_tables()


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


def test_a_running_scheduled_plan_passes_its_time_to_sub_plans_only_in_a_rerun(tmp_path, monkeypatch):
    text = """
    steps:
      - {name: first, requires: [late], run: "true"}
      - {name: outer, needs: first, plan: {steps: [{name: a, run: echo at $HIVE_FIRE_TIME >> $RUNS}]}}
    """
    with monkeypatch.context() as patch:
        patch.setenv("HIVED", os.environ["HIVE_RELEASE_HIVED"])
        with started(tmp_path / "data") as rig:
            plans = backfill(rig, "--plan", rig.write_plan(text))
    with started(tmp_path / "data") as rig:
        rig.start_worker("--capability", "late")
        rig.ctl("task", "wait", *plans)
        assert rig.runs() == ["at", "at"]
        rig.ctl("plan", "rerun", plans[0], "--from", "outer", "--wait")
        assert rig.runs() == [f"at {DAYS[0]}"]
        rig.check_tables()
