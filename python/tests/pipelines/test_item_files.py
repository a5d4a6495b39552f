"""`steps.NAME.item_files[ITEM]`, and the summary that names the items which ran."""

import json
import re

import pytest
from file_rig import Rig

PAIRS = """
params:
  sheet: {type: list, columns: {id: string, reads: external, normal: {type: string, optional: true}}}
defaults: {cache: true}
steps:
  - name: align
    foreach: ${{ params.sheet }}
    name_by: id
    run: echo ${{ item.reads }} > a.bam
    outputs: {bam: a.bam}
  - name: compare
    needs: align
    foreach: ${{ params.sheet.filter(row, row.normal != null) }}
    name_by: id
"""
TUMOR, NORMAL = "${{ steps.align.item_files[item.id].bam }}", "${{ steps.align.item_files[item.normal].bam }}"
# A file of `align` only names the reads, so it stays the same when they change.
COMPARE = "cat {} {} | xargs cat > calls; echo $(<calls) >> $RUNS"
COMMAND = f"""
    run: {COMPARE.format(TUMOR, NORMAL)}
    outputs: {{calls: calls}}
"""
SUB_PLAN = f"""
    params: {{a: "{TUMOR}", b: "{NORMAL}"}}
    plan:
      steps:
        - name: call
          run: {COMPARE.format("${{ params.a }}", "${{ params.b }}")}
          outputs: {{calls: calls}}
"""
FIRST = """
steps:
  - name: first
    foreach: [a, b]
    max_failures: 1
    run: test ${{ item }} = a && echo ${{ item }} > out
    retry: {max_attempts: 1}
    outputs: {out: out, spare: {path: spare, optional: true}}
"""


def write_sheet(rig: Rig) -> None:
    rig.write("sheet.csv", "id,reads,normal\nt1,t1.fq,n1\nt2,t2.fq,n2\nn1,n1.fq,\nn2,n2.fq,\n")
    for name in ("t1", "t2", "n1", "n2"):
        rig.write(f"{name}.fq", name)


def summary(rig: Rig, text: str) -> dict[str, str]:
    printed = rig.ctl("plan", "submit", "--wait", rig.write_plan(text), "-p", "sheet=@sheet.csv")
    return dict(re.findall(r"^(\w+(?: \w+)?)  +(.*)$", printed, re.MULTILINE))


@pytest.mark.parametrize("work", [COMMAND, SUB_PLAN], ids=["command", "sub-plan"])
def test_a_changed_sample_reruns_only_its_own_pair(rig: Rig, work: str) -> None:
    text = PAIRS + work
    write_sheet(rig)
    assert summary(rig, text)["work"] == "6 ran"
    assert rig.runs() == ["t1n1", "t2n2"]
    rig.write("n2.fq", "new")
    lines = summary(rig, text)
    assert rig.runs() == ["t2new"]
    assert (lines["work"], lines["ran for"]) == ("2 ran, 4 cached", "n2, t2")
    lines = summary(rig, text)
    assert (lines["work"], "ran for" in lines, rig.runs()) == ("0 ran, 6 cached", False, [])


def test_a_plain_step_and_a_foreach_receive_the_inputs_of_the_items_that_they_read(rig: Rig) -> None:
    text = PAIRS[: PAIRS.index("  - name: compare")]
    text += """
  - name: one
    needs: align
    run: xargs sed 's/.*/one &\\n/' < ${{ steps.align.item_files.t1.bam }} >> $RUNS
    cache: true
  - name: some
    needs: align
    foreach: ${{ ['n1'].map(id, steps.align.item_files[id].bam) }}
    run: xargs sed 's/.*/some &\\n/' < ${{ item }} >> $RUNS
    cache: true
"""
    write_sheet(rig)
    summary(rig, text)
    assert rig.runs() == ["one t1", "some n1"]
    # A `foreach` that reads items depends on all of them.
    for name, expected in (("t2", ["some n1"]), ("t1", ["one new", "some n1"]), ("n1", ["some new"])):
        rig.write(f"{name}.fq", "new")
        summary(rig, text)
        assert rig.runs() == expected


def test_explain_and_the_report_say_what_ran_and_why(rig: Rig) -> None:
    text = PAIRS + COMMAND
    write_sheet(rig)
    summary(rig, text)
    rig.write("n1.fq.fai", "index")
    rig.write("t2.fq", "new")
    plan = summary(rig, text)["id"]

    def explained(step: str, item: str) -> str:
        tasks = rig.json("task", "list", "--array", rig.steps(plan)[step]["task_id"])["tasks"]
        return " ".join(rig.ctl("task", "explain", next(t["id"] for t in tasks if t["item_name"] == item)).split())

    assert f"have changed: {rig.folder}/t2.fq." in explained("align", "t2")
    assert f"have changed: {rig.folder}/n1.fq (only a sidecar or a name)." in explained("align", "n1")
    assert f"that it needs have changed: {rig.folder}/n1.fq (only" in explained("compare", "t1")
    work = rig.read(f"/plans/{plan}", with_work="true")["work"]
    assert [(one["step_name"], one["item_name"]) for one in work if one.get("cached")] == [
        ("align", "t1"),
        ("align", "n2"),
    ]
    assert len(work) == 6


def test_a_rerun_reads_the_items_of_a_reused_array(rig: Rig) -> None:
    text = (
        FIRST.replace("[a, b]", "[a]")
        + "  - {name: sub, plan: {steps: [{name: s, foreach: [1, 2, 3], run: 'true'}]}}\n"
    )
    text += "  - {name: last, needs: first, run: 'cat ${{ steps.first.item_files[0].out }} >> $RUNS'}"
    plan, _ = rig.run(text)
    for _ in range(2):
        assert rig.runs() == ["a"]
        printed = rig.ctl("plan", "rerun", plan, "--from", "last", "--wait")
        assert re.search(r"^work +1 ran, 4 reused$", printed, re.MULTILINE), printed
        plan = re.findall(r"^id +(\S+)", printed, re.MULTILINE)[0]


def test_a_failed_item_or_a_missing_output_is_null(rig: Rig) -> None:
    text = FIRST + "  - {name: never, if: 'false', foreach: [a], run: 'true', outputs: {out: out}}\n"
    files = ["first.item_files[0].spare", "first.item_files[1].out", "never.item_files[0].out"]
    plan, _ = rig.run(text + f'result: "[{", ".join("steps." + one for one in files)}]"')
    assert json.loads(rig.ctl("task", "result", plan)) == [None, None, None]


@pytest.mark.parametrize(
    ("written", "message"),
    [
        ("first.item_files[2].out", 'step "first" has no item "2"'),
        ("first.item_files['a'].out", 'has no item "a"; give that step a name_by'),
        ("first.item_files[null].out", "cannot index item_files with null"),
        ("first.item_files", "needs the name of an item"),
        ("first.item_files.a.ou", "has no output 'ou'"),
        ("plain.item_files[0].out", "step 'plain' has no items"),
    ],
)
def test_a_wrong_reference_says_what_is_wrong(rig: Rig, written: str, message: str) -> None:
    last = {"name": "last", "needs": ["first", "plain"], "run": "cat ${{ steps." + written + " }}"}
    text = FIRST.replace("[a, b]", "[a]") + f"  - {{name: plain, run: 'true'}}\n  - {json.dumps(last)}"
    ended = rig.try_submit(text, "--wait")
    assert ended.returncode != 0
    assert message in ended.stderr + ended.stdout
