"""What makes a rerun repeat a step."""

import json
from urllib.request import Request, urlopen

import pytest
from unprefixed import workflow

from hive_orchestration import Worker

EACH = """
defaults: {retry: {max_attempts: 1}}
steps:
  - name: each
    array: 1-3
    max_failures: 1
    run: echo $HIVE_ITEM > out; test $HIVE_ITEM != 2 -o -e $RUNS.mended
    outputs: {out: out}
"""
JOIN = """
  - name: join
    needs: each
    files: {parts: "${{ steps.each.files.out }}"}
    run: echo join $(cat parts/*/out) >> $RUNS
"""


def rerun(rig, plan, *arguments):
    rig.runs()
    return rig.json("plan", "rerun", plan, "--failed", "--wait", *arguments)["id"]


def retry(rig, plan):
    rig.ctl("plan", "retry", plan)
    rig.wait(plan)


@pytest.mark.long
def test_a_step_runs_again_only_if_retried_items_have_changed_its_inputs(rig):
    plan, _ = rig.run(EACH + JOIN)
    retry(rig, plan)
    rerun(rig, plan)
    assert rig.runs() == []
    rig.write("runs.mended", "")
    retry(rig, plan)
    again = rerun(rig, plan)
    assert rig.runs() == ["join 1 2 3"]
    rerun(rig, again)
    assert rig.runs() == []


@pytest.mark.long
def test_an_array_that_kept_its_items_across_a_retry_runs_again(rig):
    later = """
  - name: later
    needs: each
    foreach: ${{ steps.each.files.out }}
    files: {in: "${{ item }}"}
    run: cat in >> $RUNS; test -e $RUNS.mended
"""
    plan, _ = rig.run(EACH + later)
    rig.write("runs.mended", "")
    retry(rig, plan)
    rerun(rig, plan)
    assert rig.runs() == ["1", "2", "3"]


@pytest.mark.long
def test_a_sub_plan_runs_again_if_one_of_its_steps_had_stale_inputs(rig):
    rig.write_plan(EACH + JOIN + "  - {name: last, needs: join, run: test -e $RUNS.mended}", "inner.yaml")
    plan, _ = rig.run("steps: [{name: inner, plan: inner.yaml, retry: {max_attempts: 1}}]")
    rig.write("runs.mended", "")
    retry(rig, plan)
    assert rig.state(plan) == "completed"
    rerun(rig, plan)
    assert rig.runs() == ["join 1 2 3"]


FIELDS = """
labels: {team: red}
params: {file: a}
steps:
  - {name: path, run: touch a b, outputs: {out: "${{ params.file }}"}}
  - {name: glob, run: touch c, outputs: {out: c}}
  - {name: local, run: cat tool, files: {tool: {local: one}}}
  - {name: named, foreach: [{x: a, y: b}], name_by: x, run: "true"}
  - {name: team, run: "echo ${{ plan.labels.team }}"}
"""


@pytest.mark.long
def test_a_rerun_notices_each_field_that_changes_the_work(rig):
    rig.write("one", "1")
    rig.write("two", "2")
    plan, _ = rig.run(FIELDS)

    def running(*arguments):
        choice = rig.json("plan", "rerun", plan, "--failed", "--dry-run", *arguments)
        return {step["name"] for step in choice["steps"] if step["action"] == "run"}

    assert running() == set()
    assert running("-p", "file=b") == {"path"}
    for old, new, expected in [
        ("name: glob,", "name: glob, cache: true, queue: other, resources: {cpus: 1},", set()),
        ("name: glob,", "name: glob, worker_labels: {a: b},", {"glob"}),
        ("out: c", "out: {glob: c}", {"glob"}),
        ("local: one", "local: two", {"local"}),
        ("name_by: x", "name_by: y", {"named"}),
        ("red", "blue", {"team"}),
    ]:
        assert running("--file", rig.write_plan(FIELDS.replace(old, new))) == expected, new


def test_a_source_hash_counts_only_if_both_plans_have_one(rig):
    def document(source_hash):
        task = {"type": "process", "payload": {"argv": ["true"]}, "cache": {"source_hash": source_hash}}
        return {"document": {"steps": [{"name": "a", "task": task}]}}

    def post(path, body):
        request = Request(
            f"{rig.nodes[0].url}/api/v1{path}", json.dumps(body).encode(), {"Content-Type": "application/json"}
        )
        with urlopen(request, timeout=60) as response:
            answer = json.load(response)
        rig.wait(answer["plan_id"])
        return answer

    plan = post("/plans", document(""))["plan_id"]
    for source_hash, reason in [("one", "it is unchanged"), ("two", "its function has changed")]:
        answer = post(f"/plans/{plan}/reruns", {"failed": True, **document(source_hash)})
        assert answer["steps"][0]["reason"] == reason
        plan = answer["plan_id"]


@workflow
def charge(ctx, fails):
    ctx.step("pay", lambda: 1 / (not fails), max_attempts=1)


FAILING = "{name: pay, type: charge, payload: {fails: true}}"


@pytest.mark.parametrize(
    ("steps", "is_refused"),
    [
        (FAILING, True),
        (f"{{name: outer, plan: {{steps: [{FAILING}]}}}}", True),
        ("{name: a, run: exit 1}, {name: pay, needs: a, type: charge, payload: {fails: false}}", True),
        ("{name: pay, type: charge, payload: {fails: false}}, {name: a, needs: pay, run: exit 1}", False),
    ],
    ids=["failed", "in a sub-plan", "not begun", "reused"],
)
@pytest.mark.long
def test_a_plan_cannot_be_retried_after_a_rerun_has_repeated_its_workflow(rig, steps, is_refused):
    with Worker(tasks=[charge], url=rig.nodes[0].url, token=""):
        plan, _ = rig.run(f"defaults: {{retry: {{max_attempts: 1}}}}\nsteps: [{steps}]")
        rig.ctl("plan", "rerun", plan, "--failed", "--dry-run")
        retry(rig, plan)
        again = rig.json("plan", "rerun", plan, "--failed")["plan_id"]
        rig.wait(again)
        ended = rig.try_ctl("plan", "retry", plan)
        assert (ended.returncode != 0, f"the plan was rerun as {again}" in ended.stderr) == (is_refused, is_refused)
        retry(rig, again)


READERS = """
params: {kept: {type: external, default: kept}, data: {type: external, required: true}}
steps:
  - {name: free, run: "cat ${{ params.kept }} >> $RUNS"}
  - {name: read, run: "cat ${{ params.data }} >> $RUNS"}
  - {name: last, needs: [free, read], run: "true"}
"""


@pytest.mark.parametrize("first_type", ["string", "external"])
def test_a_step_that_only_has_reused_unchecked_runs_in_a_later_rerun(rig, first_type):
    rig.write("kept", "kept\n")
    data = rig.write("data", "old\n")
    plan, _ = rig.run(READERS.replace("external, required", f"{first_type}, required"), "-p", f"data={data}")
    rig.write("data", "newer\n")
    file = rig.write_plan(READERS)
    for _ in range(3):
        plan = rig.json("plan", "rerun", plan, "--only", "last", "--file", file, "--wait")["id"]
    plan = rerun(rig, plan)
    assert rig.runs() == (["newer"] if first_type == "string" else ["kept", "newer"])
    rerun(rig, plan)
    assert rig.runs() == []


@pytest.mark.parametrize(
    ("reader", "is_warned"),
    [
        ("run: 'echo ${{ steps.load.output }}'", False),
        ("foreach: '${{ steps.load.json }}', run: 'echo ${{ item }}'", True),
    ],
)
def test_a_rerun_warns_of_unseen_work_only_if_the_reader_can_hit(rig, reader, is_warned):
    steps = f"[{{name: load, run: 'echo [1]'}}, {{name: read, needs: load, cache: true, {reader}}}]"
    plan, _ = rig.run(f"steps: {steps}")
    ended = rig.try_ctl("plan", "rerun", plan, "--from", "load", "--dry-run")
    assert (ended.returncode, "can still hit the cache" in ended.stderr) == (0, is_warned)
