"""Results carry the fingerprints of the external inputs that they may name, and no others."""

import pytest
from file_rig import Rig

HEAD = """
params:
  data: {type: external, default: data.fa}
  rows: {type: list, columns: {id: string, reads: external, spare: external}}
defaults: {cache: true}
steps:
"""
LIST = '- {name: list, run: "echo ${{ params.data }} > l; echo [1]", outputs: {l: l}}\n'
EACH = """
- name: each
  foreach: ${{ params.rows }}
  name_by: id
  run: echo ${{ item.reads }} | tee l | sed s/.fq$//
  outputs: {l: l}
"""


@pytest.fixture(autouse=True)
def _inputs(rig: Rig) -> None:
    for name in ("data.fa", "a.fq", "b.fq", "spare"):
        rig.write(name, name + "\n")
    rig.write("sheet.csv", "id,reads,spare\nA,a.fq,spare\nB,b.fq,spare\n")


def ran(rig: Rig, steps: str) -> list[str]:
    """What a plan that completes has written to $RUNS."""
    rig.ctl("plan", "submit", "--wait", rig.write_plan(HEAD + steps), "-p", "rows=@sheet.csv")
    return rig.runs()


def test_equal_outputs_stop_the_reruns_unless_an_input_has_changed(rig: Rig) -> None:
    steps = """
      - {name: list, run: "echo list >> $RUNS; echo ${{ params.data }} > l; : EDIT", outputs: {l: l}}
      - {name: free, run: "echo free >> $RUNS; echo after > o; : EDIT", outputs: {o: o}}
      - {name: read, needs: list, files: {l: "${{ steps.list.files.l }}"}, run: "xargs cat < l >> $RUNS", cache: true}
      - {name: after, needs: free, files: {o: "${{ steps.free.files.o }}"}, run: "cat o >> $RUNS", cache: true}
    """
    assert ran(rig, steps) == ["after", "data.fa", "free", "list"]
    assert ran(rig, steps.replace("EDIT", "edited")) == ["free", "list"]
    rig.write("data.fa", "new\n")
    assert ran(rig, steps) == ["list", "new"]


def test_items_and_sub_plans_receive_inputs_from_the_steps_that_they_read(rig: Rig) -> None:
    steps = """
- {name: beside, needs: list, foreach: "${{ steps.list.json }}", cache: true, run: "READ"}
- {name: idle, needs: list, foreach: "${{ steps.list.json }}", cache: true, run: touch o, outputs: {o: o}}
- {name: indirect, needs: idle, cache: true, run: "READ"}
- {name: stem, run: "echo ${{ params.data }} | sed s/.fa$//"}
- {name: by_stem, needs: stem, foreach: "${{ [steps.stem.output] }}", cache: true, run: "cat ${{ item }}.f? >> $RUNS"}
- name: sub
  needs: list
  params: {l: "${{ steps.list.files.l }}"}
  plan: {steps: [{name: s, cache: true, run: "cat $(<${{ params.l }}) >> $RUNS"}]}
""".replace("READ", "xargs cat < ${{ steps.list.files.l }} >> $RUNS")
    assert ran(rig, LIST + steps) == ["data.fa"] * 4
    rig.write("data.fa", "new\n")
    assert ran(rig, LIST + steps) == ["new"] * 4
    assert ran(rig, LIST + steps) == []


def test_an_item_receives_the_inputs_of_its_maker_unless_a_lister_names_its_own(rig: Rig) -> None:
    steps = """
- {name: names, run: "basename ${{ params.data }}"}
- {name: bare, needs: names, foreach: "${{ [steps.names.output] }}", cache: true, run: "cat DIR/${{ item }} >> $RUNS"}
- {name: each, foreach: "${{ params.rows }}", run: "basename ${{ params.data }}"}
- name: results
  needs: each
  foreach: ${{ steps.each.results }}
  cache: true
  run: "cat DIR/${{ item.output }} >> $RUNS; : ${{ item.item.id }}"
- {name: paths, run: "echo ${{ params.data }} ${{ params.rows[0].reads }}"}
- {name: own, needs: paths, foreach: "${{ steps.paths.output.split(' ') }}", cache: true, run: "cat ${{item}} >> $RUNS"}
""".replace("DIR", str(rig.folder))
    assert ran(rig, steps) == ["a.fq"] + ["data.fa"] * 4
    rig.write("data.fa", "new\n")
    assert ran(rig, steps) == ["new"] * 4


def test_an_item_receives_no_inputs_of_other_items(rig: Rig) -> None:
    steps = """
- {name: next, needs: each, items_of: each, cache: true, run: "xargs cat < ${{ steps.each.item.files.l }} >> $RUNS"}
- {name: results, needs: each, foreach: "${{ steps.each.results }}", cache: true, run: "cat ${{item.output}}.* >>$RUNS"}
- name: sub
  needs: each
  foreach: ${{ steps.each.files.l }}
  params: {l: "${{ item }}"}
  plan: {steps: [{name: s, cache: true, run: "cat $(<${{ params.l }}) >> $RUNS"}]}
- name: lookup
  foreach: [a, b]
  cache: true
  run: cat ${{ params.rows.filter(r, r.reads.endsWith(item + '.fq'))[0].reads }} >> $RUNS
"""
    assert ran(rig, EACH + steps) == ["a.fq"] * 4 + ["b.fq"] * 4
    rig.write("b.fq", "new\n")
    assert ran(rig, EACH + steps) == ["new"] * 4


@pytest.mark.long
def test_an_unread_column_reaches_only_the_steps_that_get_whole_results(rig: Rig) -> None:
    steps = """
- {name: join, needs: each, cache: true, run: "ls ${{ steps.each.files.l }}; echo join >> $RUNS"}
- name: pick
  needs: each
  run: grep -m1 -o '/[^"]*/spare' $HIVE_INPUTS_DIR/each.jsonl > l
  outputs: {l: l}
- {name: read, needs: pick, cache: true, run: "xargs cat < ${{ steps.pick.files.l }} >> $RUNS"}
"""
    assert ran(rig, EACH + steps) == ["join", "spare"]
    rig.write("spare", "new\n")
    assert ran(rig, EACH + steps) == ["new"]


@pytest.mark.long
def test_a_listed_path_runs_alone_if_its_sub_plan_declares_it(rig: Rig) -> None:
    steps = """
- {name: list, run: "cat ${{ params.data }}"}
- name: sub
  needs: list
  foreach: ${{ steps.list.output.split(' ') }}
  params: {reads: "${{ item }}"}
  plan: {params: {reads: {type: external}}, steps: [{name: s, cache: true, run: "cat ${{ params.reads }} >> $RUNS"}]}
"""
    for names in (["a.fq"], ["a.fq", "b.fq"]):
        rig.write("data.fa", " ".join(str(rig.folder / name) for name in names))
        assert ran(rig, steps) == names[-1:]


@pytest.mark.long
def test_reruns_of_a_sub_plan_do_not_trust_the_inputs_that_were_carried_into_it(rig: Rig) -> None:
    steps = """
- name: sub
  needs: list
  params: {l: "${{ steps.list.files.l }}"}
  plan:
    steps:
      - {name: first, run: "echo same > o", outputs: {o: o}}
      - {name: s, needs: first, cache: true, run: ": ${{ steps.first.files.o }}; cat $(<${{ params.l }}) >> $RUNS"}
"""
    plan = rig.run(HEAD + LIST + steps, "-p", "rows=@sheet.csv")[1]["sub"]["sub_plan_id"]
    assert rig.runs() == ["data.fa"]
    for content in ("new", "newer", "newest"):
        rig.write("data.fa", content)
        plan = rig.json("plan", "rerun", plan, "--wait", "--from", "first")["id"]
        assert rig.runs() == [content]


def test_a_step_of_a_sub_plan_receives_what_stands_behind_its_parameters(rig: Rig) -> None:
    steps = """
- {name: sum, run: "echo ${{ params.data }} > l", outputs: {l: l}, cache: true}
- name: outer
  needs: sum
  foreach: ${{ [steps.sum.files.l] }}
  params: {made: "${{ steps.sum.files.l }}", listed: "${{ item }}", free: text}
  plan:
    steps:
      - {name: free, cache: true, run: "echo free >> $RUNS; : ${{ params.free }}"}
      - {name: all, cache: true, run: "xargs cat < ${{ params[params.free == '' ? 'free' : 'made'] }} >> $RUNS"}
      - {name: item, cache: true, run: "xargs cat < ${{ params.listed }} >> $RUNS; : item"}
      - name: inner
        params: {far: "${{ params.made }}", other: "${{ params.free }}"}
        plan:
          steps:
            - {name: far, cache: true, run: "xargs cat < ${{ params.far }} >> $RUNS; : far"}
            - {name: other, cache: true, run: "echo other >> $RUNS; : ${{ params.other }}"}
"""
    assert ran(rig, steps) == ["data.fa"] * 3 + ["free", "other"]
    rig.write("data.fa", "changed\n")
    assert ran(rig, steps) == ["changed"] * 3


def test_an_edited_path_reaches_only_the_steps_of_a_sub_plan_that_read_it(rig: Rig) -> None:
    steps = """
- name: outer
  foreach: [text]
  params: {prefix: "${{ params.data.replace('.fa', '') }}", free: "${{ item.upperAscii() }}"}
  plan:
    steps:
      - {name: free, cache: true, run: "echo free >> $RUNS; : ${{ params.free }}"}
      - {name: map, cache: true, run: "cat ${{ params.prefix }}.fa >> $RUNS; echo ${{ params.prefix }}"}
      - {name: later, needs: map, cache: true, run: "cat ${{ steps.map.output }}.fa >> $RUNS"}
      - {name: each, foreach: ["${{ params.prefix }}"], cache: true, run: "cat ${{ item }}.fa >> $RUNS; : each"}
      - name: inner
        params: {far: "${{ params.prefix }}", other: "${{ params.free }}"}
        plan:
          steps:
            - {name: far, cache: true, run: "cat ${{ params.far }}.fa >> $RUNS; : far"}
            - {name: other, cache: true, run: "echo other >> $RUNS; : ${{ params.other }}"}
"""
    assert ran(rig, steps) == ["data.fa"] * 4 + ["free", "other"]
    rig.write("data.fa", "changed\n")
    assert ran(rig, steps) == ["changed"] * 4


def test_item_files_bring_only_the_inputs_of_the_items_that_they_name(rig: Rig) -> None:
    steps = """
- {name: one, needs: each, cache: true, run: "xargs cat < ${{ steps.each.item_files['A'].l }} >> $RUNS; :"}
- {name: two, needs: each, cache: true, run: "xargs cat < ${{ steps.each.item_files['B'].l }} >> $RUNS; :"}
- {name: all, needs: each, foreach: [A, B], cache: true, run: "xargs cat < ${{steps.each.item_files[item].l}} >>$RUNS"}
- name: sub
  needs: each
  foreach: [A, B]
  params: {l: "${{ steps.each.item_files[item].l }}"}
  plan: {steps: [{name: s, cache: true, run: "cat $(<${{ params.l }}) >> $RUNS"}]}
"""
    assert ran(rig, EACH + steps) == ["a.fq"] * 3 + ["b.fq"] * 3
    rig.write("b.fq", "changed\n")
    assert ran(rig, EACH + steps) == ["changed"] * 3


def test_taking_the_fingerprints_of_a_sub_plan_is_no_run(rig: Rig) -> None:
    steps = """
- {name: path, run: "echo DIR/own", cache: true}
- name: sub
  needs: path
  params: {own: "${{ steps.path.output }}"}
  plan: {params: {own: {type: external}}, steps: [{name: s, cache: true, run: "cat ${{ params.own }}"}]}
- {name: after, needs: sub, cache: true, run: "echo ${{ steps.sub.json.s }} >> $RUNS"}
""".replace("DIR", str(rig.folder))
    for content in ("old", "new"):
        rig.write("own", content)
        assert ran(rig, steps) == [content]
        assert ran(rig, steps) == []
