"""Files, the cache, sub-plans and reruns in combination, with hivectl and hive-worker."""

import hashlib
import json

import pytest
from file_rig import Rig, objects_in

from hive_orchestration.testing import Server

ONCE = "defaults: {retry: {max_attempts: 1}}\n"

TWO_STAGES = """params: {source: {type: object}}
steps:
  - name: first
    foreach: ${{ params.source }}
    files: {in: "${{ item }}"}
    run: echo first $(cat in) >> $RUNS; cat in in | tee out
    outputs: {out: out}
    cache: true
  - name: second
    needs: first
    foreach: ${{ steps.first.files.out }}
    files: {in: "${{ item }}"}
    run: echo second $(cat in) >> $RUNS
    cache: true
"""


@pytest.fixture
def rig(tmp_path):
    with Server() as node, Rig([node], tmp_path) as made:
        made.start_worker()
        yield made
        made.check_tables()


def rerun(rig, plan, *arguments):
    """The lines that the steps of a successful rerun have written."""
    rig.ctl("plan", "rerun", plan, "--wait", *arguments)
    return rig.runs()


def test_a_rerun_with_one_changed_or_added_input_runs_only_its_items_in_every_stage(rig):
    source = rig.folder / "source"
    source.mkdir()
    for name in "bcd":
        (source / name).write_text(name)
    plan, _ = rig.run(TWO_STAGES, "-p", "source=@source")
    assert len(rig.runs()) == 6
    (source / "c").write_text("x")
    assert rerun(rig, plan, "--failed", "-p", "source=@source") == ["first x", "second xx"]
    (source / "e").write_text("e")
    assert rerun(rig, plan, "--failed", "-p", "source=@source") == ["first e", "second ee"]


@pytest.mark.long
def test_an_item_ignores_the_rest_of_its_list_but_not_other_output(rig):
    text = """params: {all: "1,2", mode: a}
steps:
  - {name: list, run: "echo [${{ params.all }}]"}
  - {name: mode, run: "echo ${{ params.mode }}"}
  - {name: both, argv: [echo, '{"items": [1], "mode": "${{ params.mode }}"}']}
  - {name: whole, needs: [list, mode], foreach: "${{ steps.list.json }}", run: echo $HIVE_ITEM >> $RUNS, cache: true}
  - {name: part, needs: both, foreach: "${{ steps.both.json.items }}", run: echo part >> $RUNS, cache: true}
"""
    plan, _ = rig.run(text)
    assert rig.runs() == ["1", "2", "part"]
    assert rerun(rig, plan, "--failed", "-p", "all=3,1,2") == ["3"]
    assert rerun(rig, plan, "--failed", "-p", "mode=b") == ["1", "2", "part"]


@pytest.mark.long
def test_bypassing_the_cache_reaches_into_sub_plans(rig):
    text = """steps:
  - {name: a, plan: {steps: [{name: deep, plan: {steps: [{name: work, run: echo a >> $RUNS, cache: true}]}}]}}
  - {name: b, foreach: [1], plan: {steps: [{name: work, run: echo b >> $RUNS, cache: true}]}}
"""
    plan, _ = rig.run(text)
    assert rig.runs() == ["a", "b"]
    assert rerun(rig, plan, "--all") == ["a", "b"]
    assert rerun(rig, plan, "--from", "a") == ["a"]
    rig.run(text, "--no-cache=b")
    assert rig.runs() == ["b"]


@pytest.mark.long
def test_a_rerun_of_the_failed_steps_makes_a_lost_file_again(rig):
    text = """steps:
  - {name: make, run: echo make >> $RUNS; echo fragile > f, outputs: {f: f}}
  - {name: other, run: echo other >> $RUNS}
  - {name: use, needs: make, run: test -e $RUNS.fixed && cat f >> $RUNS, files: {f: "${{ steps.make.files.f }}"}}
failure_policy: continue
"""
    plan, _ = rig.run(ONCE + text)
    assert rig.runs() == ["make", "other"]
    (piece,) = rig.store.glob("*/" + hashlib.sha256(b"fragile\n").hexdigest() + "-*")
    piece.unlink()
    assert "rerun make" in rig.try_ctl("file", "get", f"{plan}/make/f", "-").stderr
    (rig.folder / "runs.fixed").touch()
    assert "has lost one of its outputs" in rig.ctl("plan", "rerun", plan, "--failed", "--dry-run")
    assert rerun(rig, plan, "--failed") == ["fragile", "make"]


@pytest.mark.long
def test_a_retry_and_a_rerun_name_the_command_that_restores_what_finally_removed(rig):
    text = """steps:
  - {name: unrelated, run: "true"}
  - {name: setup, run: touch $RUNS.db}
  - {name: use, needs: setup, run: test -e $RUNS.db -a -e $RUNS.fixed}
finally: [{name: tidy, run: rm -f $RUNS.db}]
"""
    plan, _ = rig.run(ONCE + text)
    (rig.folder / "runs.fixed").touch()
    advice = f"hivectl plan rerun {plan} --from "
    assert advice + "STEP" in rig.try_ctl("plan", "retry", plan).stderr
    assert rig.wait(plan)["use"]["state"] == "failed"
    assert advice + "STEP" in rig.explain(plan, "use")
    assert advice + "setup" in rig.try_ctl("plan", "rerun", plan, "--failed", "--dry-run").stderr
    mended = rig.try_ctl("plan", "rerun", plan, "--from", "setup", "--wait")
    assert (mended.returncode, "warning" in mended.stderr) == (0, False)


@pytest.mark.long
def test_a_plan_keeps_the_files_that_its_text_and_its_approvals_name_until_it_is_purged(tmp_path):
    text = """steps:
  - {name: go, wait: {signal: go}}
  - {name: ask, wait: {approval: {prompt: Which}}}
  - {name: each, needs: go, foreach: [ITEM], files: {f: "${{ item }}"}, run: cat f >> $RUNS}
  - {name: answer, needs: [go, ask], files: {f: "${{ steps.ask.json.data }}"}, run: cat f >> $RUNS}
  - name: inner
    needs: go
    params: {f: ARGUMENT}
    plan: {params: {f: {type: object}}, steps: [{name: a, files: {f: "${{ params.f }}"}, run: cat f >> $RUNS}]}
"""
    with Server(environment={"HIVE_FILES_HOLD_MS": "3000"}) as node, Rig([node], tmp_path) as rig:

        def reference(word):
            return json.dumps({"$file": rig.put(word, f"{word}\n".encode()), "bytes": len(word) + 1})

        plan = rig.submit(text.replace("ITEM", reference("item")).replace("ARGUMENT", reference("argument")))
        rig.ctl("plan", "approve", plan, "ask", "--data", reference("answer"))
        reference("unused")  # its hold is the last to end
        rig.wait_for_total("trees", 3)
        rig.start_worker()
        rig.ctl("task", "signal", plan, "go", "1")
        rig.wait(plan)
        assert rig.runs() == ["answer", "argument", "item"]
        rig.check_tables()
        rig.ctl("task", "purge", plan)
        rig.wait_for_total("pieces", 0)
        rig.wait_for_total("pieces_to_remove", 0)
        assert objects_in(rig.store) == []
