"""The cache of steps, with hivectl and hive-worker."""

import pytest
from file_rig import Rig
from waiting_for import eventually

from hive_orchestration import InvalidArgumentError
from hive_orchestration.testing import Server

PIPELINE = """params: {word: one, noise: a}
steps:
  - name: build
    run: echo build >> $RUNS; echo ${{ params.word }} > app; echo ${{ params.noise }} >&2
    outputs: {app: app}
    cache: {ttl: 1h}
  - name: test
    needs: build
    files: {app: "${{ steps.build.files.app }}"}
    run: echo test >> $RUNS; cat app
    cache: true
"""


@pytest.fixture
def rig(tmp_path):
    with Server() as node, Rig([node], tmp_path) as made:
        made.start_worker()
        yield made
        made.check_tables()


def test_a_hit_needs_no_worker_and_outlives_the_first_plan(rig):
    first, steps = rig.run(PIPELINE)
    assert rig.runs() == ["build", "test"]
    rig.stop_workers()
    rig.ctl("task", "purge", first)
    second, again = rig.run(PIPELINE.replace("name: test", "name: check"))
    assert [step["reason"] for step in again.values()] == ["cached", "cached"]
    assert steps["build"]["task_id"] in rig.explain(second, "build")
    assert rig.ctl("file", "get", f"{second}/build/app", "-") == "one\n"
    assert rig.ctl("task", "outputs", f"{second}/check") == "one\n"
    assert "\nhive_cache_hits_total 2" in rig.metrics()


@pytest.mark.long
def test_a_step_that_gives_equal_files_lets_those_behind_it_hit_and_explain_names_the_difference(rig):
    rig.run(PIPELINE)
    rig.runs()
    plan, _ = rig.run(PIPELINE, "-p", "noise=b")
    assert rig.runs() == ["build"]
    assert "the key differs in: payload." in rig.explain(plan, "build")
    plan, _ = rig.run(PIPELINE, "-p", "word=two")
    assert rig.runs() == ["build", "test"]
    assert "the key differs in: files." in rig.explain(plan, "test")


def test_no_cache_and_drop_make_steps_run_again(rig):
    rig.run(PIPELINE)
    rig.runs()
    _, steps = rig.run(PIPELINE, "--no-cache=test")
    assert rig.runs() == ["test"]
    assert [one["task_id"] for one in rig.json("cache", "list", "--step", "test")] == [steps["test"]["task_id"]]
    rig.run(PIPELINE, "--no-cache")
    assert rig.runs() == ["build", "test"]
    assert "no step 'tset'" in rig.try_ctl("plan", "submit", rig.write_plan(PIPELINE), "--no-cache=tset").stderr
    assert rig.ctl("cache", "drop", "--step", "build") == "entries dropped: 1\n"
    rig.run(PIPELINE)
    assert rig.runs() == ["build"]
    assert rig.ctl("cache", "drop", rig.json("cache", "list")[0]["key"]) == "entries dropped: 1\n"
    assert rig.ctl("cache", "drop", "--all") == "entries dropped: 1\n"


@pytest.mark.long
def test_a_definition_or_a_plan_file_can_be_run_without_the_cache(rig):
    client, path = rig.nodes[0].client, rig.write_plan(PIPELINE)
    client.define_plan(path)
    rig.ctl("plan", "run", "test", "--wait")
    rig.runs()
    for options, runs in [([], []), (["--no-cache=test"], ["test"]), (["--no-cache"], ["build", "test"])]:
        rig.ctl("plan", "run", "test", "--wait", *options)
        assert rig.runs() == runs
    client.run_definition("test", no_cache=True).result(30)
    assert rig.runs() == ["build", "test"]
    client.submit_plan_file(path, no_cache=["test"]).result(30)
    assert rig.runs() == ["test"]
    assert "no step 'tset'" in rig.try_ctl("plan", "run", "test", "--no-cache=tset").stderr
    with pytest.raises(InvalidArgumentError, match="no step 'tset'"):
        client.submit_plan_file(path, no_cache="tset")


@pytest.mark.long
def test_of_equal_steps_one_runs_and_the_next_takes_over_if_it_fails(rig):
    gate = rig.folder / "gate"
    text = f"""steps:
      - name: a
        run: echo a >> $RUNS; until [ -e {gate} ]; do sleep 0.02; done; [ $(wc -l < $RUNS) = 2 ]
        retry: {{max_attempts: 1}}
        cache: true"""
    plans = [rig.submit(text) for _ in range(3)]
    eventually(lambda: rig.steps(plans[0])["a"]["state"] == "running", "the first runs")
    assert "does the same work" in rig.explain(plans[2], "a")
    gate.touch()
    ends = [(rig.wait(plan)["a"]["state"], rig.steps(plan)["a"].get("reason", "")) for plan in plans]
    assert [state for state, _ in ends] == ["failed", "completed", "completed"]
    assert ends[2][1] == "cached"
    assert rig.runs() == ["a", "a"]
