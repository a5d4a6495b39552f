"""Files in sub-plans and reruns, with hivectl and hive-worker."""

import pytest
from cluster import Cluster
from file_rig import Rig
from waiting_for import eventually

from hive_orchestration import Client
from hive_orchestration.testing import Server

SHOUT = """params: {text: {type: object}, end: "!"}
steps:
  - name: upper
    run: echo upper >> $RUNS; tr a-z A-Z < in > out; echo ${{ params.end }} >> out
    files: {in: "${{ params.text }}"}
    outputs: {out: out}
outputs: {loud: steps.upper.files.out}
"""

PIPELINE = """params: {source: {type: object}, lines: {type: integer}}
steps:
  - {name: one, plan: shout.yaml, params: {text: "${{ params.source }}"}}
  - {name: each, foreach: [a, b], plan: shout.yaml, params: {text: "${{ params.source }}", end: "${{ item }}"}}
  - name: join
    needs: [one, each]
    run: "echo join >> $RUNS; cat one each/*/out | head -n ${{ params.lines == null ? 9 : params.lines }}"
    files: {one: "${{ steps.one.files.loud }}", each: "${{ steps.each.files.loud }}"}
result: steps.join.output
"""


@pytest.fixture
def rig(tmp_path):
    (tmp_path / "shout.yaml").write_text(SHOUT)
    (tmp_path / "in.txt").write_text("hi\n")
    with Server() as node, Rig([node], tmp_path) as made:
        made.start_worker()
        yield made
        made.check_tables()


def result_of(rig, plan):
    rig.wait(plan)
    return rig.ctl("task", "result", plan).strip()


def test_files_pass_through_sub_plans_and_outlive_the_plan_that_a_rerun_reused(rig):
    first = rig.submit(PIPELINE, "-p", "source=@in.txt")
    assert result_of(rig, first) == r'"HI\n!\nHI\na\nHI\nb"'
    assert rig.runs() == ["join", "upper", "upper", "upper"]

    listed = rig.ctl("plan", "rerun", first, "--failed", "-p", "lines=2", "--dry-run").splitlines()
    assert listed[-2].split(maxsplit=2) == ["join", "run", 'parameter "lines" has changed']
    assert listed[-1] == "2 reused, 1 to run; nothing was submitted"

    rig.stop_workers()
    second = rig.json("plan", "rerun", first, "--only", "join", "--key", "once")["plan_id"]
    assert rig.json("plan", "rerun", first, "--only", "join", "--key", "once")["plan_id"] == second
    rig.ctl("task", "purge", first)
    rig.start_worker()
    assert result_of(rig, second) == r'"HI\n!\nHI\na\nHI\nb"'
    assert rig.runs() == ["join"]

    (rig.folder / "in.txt").write_text("ho\n")
    third = rig.json("plan", "rerun", second, "--failed", "--param", "source=@in.txt", "-p", "lines=1")["plan_id"]
    assert result_of(rig, third) == '"HO"'


@pytest.mark.long
def test_a_rerun_repeats_a_set_up_that_finally_removed_although_it_is_cached(rig):
    text = """defaults: {retry: {max_attempts: 1}}
steps:
  - {name: setup, run: touch $RUNS.db, cache: true}
  - {name: use, needs: setup, run: test -e $RUNS.db -a -e $RUNS.fixed}
finally: [{name: tidy, run: rm -f $RUNS.db}]
"""
    plan, _ = rig.run(text)
    (rig.folder / "runs.fixed").touch()
    rig.ctl("plan", "retry", plan)
    assert rig.wait(plan)["use"]["state"] == "failed"
    rig.ctl("plan", "rerun", plan, "--from", "setup", "--wait")
    rig.ctl("plan", "rerun", plan, "--all", "--watch")
    rig.ctl("plan", "rerun", plan, "--failed", "--file", rig.write_plan(text.replace("-e $RUNS.db -a ", "")), "--wait")
    assert "choose one of" in rig.try_ctl("plan", "rerun", plan).stderr


def test_the_node_reads_included_files_from_the_request(rig):
    client = Client(rig.nodes[0].url)
    text = "steps: [{name: a, plan: lib/child.yaml}]"
    created = client.submit_plan_file("ci/main.yaml", text=text, includes={"ci/lib/child.yaml": "steps: [{name: b}]"})
    assert client.get_execution_plan_status(created.plan_id, wait=20).status == "completed"
    client.close()


@pytest.mark.long
def test_sub_plans_and_signal_waits_survive_a_failover(tmp_path):
    with Cluster() as cluster, Rig(cluster.nodes, tmp_path) as rig:
        plan = rig.submit("steps: [{name: each, foreach: [1, 2], plan: {steps: [{name: go, wait: {signal: go}}]}}]")
        eventually(lambda: len(rig.json("plan", "list")["plans"]) == 3, "both sub-plans have started")
        cluster.kill_leader()
        for child in rig.json("plan", "list", "--name-contains", "each")["plans"]:
            rig.ctl("task", "signal", child["id"], "go", "1")
        assert rig.wait(plan)["each"]["state"] == "completed"
