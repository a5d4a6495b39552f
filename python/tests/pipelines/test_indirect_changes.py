"""Changes that reach a step without changing its own command."""

import pytest
from waiting_for import eventually

ITEMS = """
params: {codes: [+49, .5]}
steps:
  - {name: each, foreach: "${{ params.codes }}", run: "echo ${{ item }} >> $RUNS"}
"""
RECORDS = """
params: {codes: [{n: +49}, {n: .5}]}
steps:
  - {name: each, array: 0-1, run: "echo ${{ params.codes[item].n }} >> $RUNS"}
"""


@pytest.mark.parametrize("text", [ITEMS, RECORDS], ids=["items", "records"])
@pytest.mark.sampled
def test_a_rerun_notices_how_a_number_inside_a_parameter_is_written(rig, text):
    plan, _ = rig.run(text)
    assert rig.runs() == ["+49", ".5"]
    for arguments in ([], ["--file", rig.write_plan(text)]):
        rig.ctl("plan", "rerun", plan, "--failed", "--wait", *arguments)
        assert rig.runs() == []
    rig.ctl("plan", "rerun", plan, "--failed", "--wait", "--file", rig.write_plan(text.replace("+49", "49")))
    assert rig.runs() == [".5", "49"]


@pytest.mark.parametrize(
    "repeat",
    [
        '{until: "round + 1 >= params.rounds", every: 1ms, max: 9}',
        "{until: 'false', every: 1ms, max: N, on_max: complete}",
    ],
    ids=["until", "max"],
)
@pytest.mark.long
def test_the_step_after_a_loop_without_outputs_sees_its_rounds_every_time(rig, repeat):
    text = f"""
params: {{rounds: N}}
steps:
  - {{name: clear, run: "rm -f $RUNS.shared"}}
  - {{name: loop, needs: clear, run: "echo x >> $RUNS.shared", repeat: {repeat}}}
  - {{name: count, needs: loop, run: "wc -l < $RUNS.shared >> $RUNS", cache: true}}
"""
    for rounds, expected in [("2", ["2"]), ("2", ["2"]), ("3", ["3"])]:
        rig.run(text.replace(": N", f": {rounds}"))
        assert rig.runs() == expected


@pytest.mark.long
def test_the_number_of_polls_does_not_count_for_the_next_step(rig):
    text = """
steps:
  - name: poll
    run: if test -e $RUNS.ready; then echo ready; else touch $RUNS.ready; fi; touch o
    outputs: {o: o}
    repeat: {until: "output.contains('ready')", every: 1ms, max: 9}
  - {name: work, needs: poll, run: "echo work >> $RUNS; cat ${{ steps.poll.files.o }}", cache: true}
"""
    rig.run(text)
    rig.run(text)
    assert rig.runs() == ["work"]


@pytest.mark.long
def test_an_approval_is_asked_again_if_a_guarded_step_gets_another_try_of_an_allowed_failure(rig):
    plan = rig.submit("""
steps:
  - {name: ask, wait: {approval: {prompt: Ship it}}}
  - {name: build, run: "false", allow_failure: true, retry: {max_attempts: 1}}
  - {name: ship, needs: [ask, build], run: "true"}
""")
    eventually(lambda: rig.steps(plan)["ask"].get("reason") == "waits_for_approval", "the plan asks")
    rig.ctl("plan", "approve", plan, "ask")
    rig.wait(plan)
    steps = rig.json("plan", "rerun", plan, "--dry-run", "--from", "build")["steps"]
    reasons = {step["name"]: step["reason"] for step in steps}
    assert reasons["ask"] == 'it guards "ship", which gets a new result from "build"'
