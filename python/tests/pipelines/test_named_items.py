"""Arrays that name their items, and arrays that continue the items of earlier ones."""

import json
import os
from typing import Any

import pytest
from file_rig import Rig

PIPELINE = """
params: {samples: {type: list}}
steps:
  - name: align
    foreach: ${{ params.samples }}
    name_by: id
    run: echo align-${{ item_name }} >> $RUNS; echo ${{ item.reads }} > ${{ item.id }}.bam; echo index > bai; echo 7
    outputs: {bam: "${{ item.id }}.bam", bai: bai}
    cache: true
  - name: call
    items_of: align
    files: {a: "${{ steps.align.item.files.bam }}", b: "${{ steps.align.item.files.bai }}"}
    run: echo call-${{ item_name }} >> $RUNS; cat a b > vcf; echo ${{ item.id }} ${{ steps.align.item.json + 1 }} >> vcf
    outputs: {vcf: vcf}
    cache: true
  - name: pack
    items_of: [call, align]
    files: {a: "${{ steps.align.item.files.bam }}", b: "${{ steps.call.item.files.vcf }}"}
    run: echo pack-${{ item_name }} >> $RUNS; cat a b > all
    outputs: {all: all}
    cache: true
"""


def samples(*names: object) -> str:
    return "samples=" + json.dumps([{"id": name, "reads": f"r{name}"} for name in names])


def paths(rig: Rig, file: str) -> list[str]:
    return [entry["path"] for entry in rig.json("file", "list", file)["entries"]]


def items(rig: Rig, array: str) -> Any:
    return rig.json("task", "list", "--array", array)["tasks"]


def test_names_reach_paths_lists_and_later_stages(rig: Rig) -> None:
    plan, steps = rig.run(PIPELINE, "-p", samples("b", "007", "b-2", "0"))
    assert paths(rig, f"{plan}/align/bam") == ["0/0.bam", "007/007.bam", "b-2/b-2.bam", "b/b.bam"]
    for name in ("b", "007", "b-2", "0"):
        assert rig.content(f"{plan}/pack[{name}]/all") == f"r{name}\nr{name}\nindex\n{name} 8\n"
    assert rig.try_ctl("file", "list", f"{plan}/pack[1]/all").returncode != 0
    assert [item["item_name"] for item in items(rig, steps["pack"]["task_id"])] == ["b", "007", "b-2", "0"]
    assert "call[b-2] " in rig.ctl("task", "list", "--array", steps["call"]["task_id"])


@pytest.mark.long
def test_a_new_first_sample_runs_only_its_own_items(rig: Rig) -> None:
    """HIVE_SAMPLES=10000 runs this at full size."""
    names = [f"s{number}" for number in range(int(os.environ.get("HIVE_SAMPLES", "40")))]
    for given, new in ((names, names), (["a", *names], ["a"])):
        rig.write("sheet.csv", "id,reads\n" + "".join(f"{name},r{name}\n" for name in given))
        plan = rig.submit(PIPELINE, "-p", "samples=@sheet.csv")
        rig.wait(plan, seconds=60 + len(names))
        assert rig.runs() == sorted(f"{step}-{name}" for step in ("align", "call", "pack") for name in new)
        assert rig.content(f"{plan}/call/vcf") == "".join(f"r{name}\nindex\n{name} 8\n" for name in sorted(given))


@pytest.mark.long
def test_a_rerun_keeps_the_names_and_files_of_reused_items(rig: Rig) -> None:
    plan, _ = rig.run(PIPELINE.replace("cache: true", ""), "-p", samples("b", "a"))
    rig.runs()
    again = rig.json("plan", "rerun", plan, "--from", "pack", "--wait")["id"]
    assert rig.runs() == ["pack-a", "pack-b"]
    assert rig.content(f"{again}/pack[a]/all") == "ra\nra\nindex\na 8\n"


@pytest.mark.long
def test_bad_names_are_refused_with_their_item(rig: Rig) -> None:
    for name, fault in [
        ("ok", '0 and 1 are both named "ok"'),
        ("../x", 'index 1: its name "../x" contains a slash'),
        ("..", "starts with a dot"),
        ("", "is empty"),
        ("a\nb", "control character"),
        ("x" * 129, "more than 128 bytes"),
        (None, "must be a string or a number"),
    ]:
        assert fault in rig.try_submit(PIPELINE, "-p", samples("ok", name)).stderr
    _, steps = rig.run("""
        steps:
          - {name: scan, run: "echo [1,2,1]"}
          - {name: each, needs: scan, foreach: "${{ steps.scan.json }}", name_by: "${{ item }}", run: echo x >> $RUNS}
        """)
    assert 'name_by: the items at index 0 and 2 are both named "1"' in steps["each"]["reason_text"]
    assert rig.runs() == []


@pytest.mark.long
def test_mistakes_in_a_plan_are_refused(bare_rig: Rig) -> None:
    for old, new, fault in [
        ("name_by: id", "name_by: idd", 'has no field "idd"'),
        ("name_by: id", "name_by: ${{ plan.id }}", "only item and item_index"),
        ("name_by: id", "", "there is no 'item_name'"),
        ("items_of: align", "items_of: alig", "did you mean"),
        ("items_of: align", "items_of: align\n    array: 1-2", "cannot be combined with 'items_of'"),
        ("[call, align]", "call", "'align' in items_of"),
        ("item.files.bai", "item.files.bay", "has no output 'bay'"),
        ("item.json", "item.count", "steps.align.item has no field 'count'"),
    ]:
        assert fault in bare_rig.try_submit(PIPELINE.replace(old, new), "-p", samples("a")).stderr


@pytest.mark.long
def test_sources_match_by_name_or_else_by_position_and_value(rig: Rig) -> None:
    _, steps = rig.run("""
        failure_policy: continue
        steps:
          - {name: one, foreach: [a, b, c], name_by: "${{ item }}", run: "true"}
          - {name: two, foreach: [b, a], name_by: "${{ item }}", run: echo two-$HIVE_ITEM}
          - {name: plain, foreach: [a, c, b], run: echo plain-$HIVE_ITEM}
          - {name: x, items_of: [one, two], run: "echo $HIVE_ITEM ${{ steps.two.item.output }} >> $RUNS"}
          - {name: y, items_of: [one, plain], run: "echo $HIVE_ITEM ${{ steps.plain.item.output }} >> $RUNS"}
          - {name: z, needs: two, run: "echo ${{ steps.two.results[0].name }} >> $RUNS"}
        """)
    assert rig.runs() == ["a plain-a", "a two-a", "b", "b two-b"]
    assert 'step "two" has no item named "c"' in items(rig, steps["x"]["task_id"])[2]["status"]["reason_text"]
    assert steps["y"]["items"]["failed"] == 2


@pytest.mark.long
def test_an_item_behind_a_failed_one_is_skipped(rig: Rig) -> None:
    plan, steps = rig.run("""
        steps:
          - {name: one, array: 01-03, max_failures: 1, retry: {max_attempts: 1}, run: test $HIVE_ITEM != 02}
          - {name: two, items_of: one, run: echo two-$HIVE_ITEM >> $RUNS}
          - name: three
            items_of: two
            params: {n: "n${{ item }}"}
            plan: {params: {n: {type: string}}, steps: [{name: s, run: "echo ${{ params.n }} >> $RUNS"}]}
          - {name: all, items_of: one, when: ended, run: "echo ${{ steps.one.item.state }} >> $RUNS"}
        """)
    assert rig.state(plan) == "completed"
    assert rig.runs() == ["completed", "completed", "failed", "n01", "n03", "two-01", "two-03"]
    assert items(rig, steps["two"]["task_id"])[1]["status"]["reason_text"] == "one[1] did not complete"


@pytest.mark.long
def test_a_rerun_brings_back_the_item_behind_a_retried_one(rig: Rig) -> None:
    plan, _ = rig.run("""
        steps:
          - {name: one, array: 1-2, max_failures: 1, retry: {max_attempts: 1}, run: test $HIVE_ITEM = 1 -o -e $RUNS.ok}
          - {name: two, items_of: one, run: echo $HIVE_ITEM >> $RUNS, cache: true}
        """)
    assert rig.runs() == ["1"]
    rig.write("runs.ok", "")
    rig.ctl("plan", "retry", plan)
    rig.wait(plan)
    rig.ctl("plan", "rerun", plan, "--failed", "--wait")
    assert rig.runs() == ["2"]


@pytest.mark.long
def test_the_input_of_an_item_is_its_earlier_item_and_counts_in_its_key(rig: Rig) -> None:
    text = """
        params: {more: {type: integer}}
        steps:
          - {name: one, foreach: [3, 9000], run: "seq ${{ item + params.more }}"}
          - {name: two, items_of: one, run: cat $HIVE_INPUTS_DIR/one* | grep -c . >> $RUNS, cache: true}
          - {name: three, items_of: one, run: cat $HIVE_INPUTS_DIR/one* | grep -c . >> $RUNS}
        """
    for more in (0, 1):
        rig.run(text, "-p", f"more={more}")
        assert rig.runs() == [str(count + more) for count in (3, 3, 9000, 9000)]


def test_an_array_outside_a_plan_names_its_items(rig: Rig) -> None:
    rig.write("items.json", '[{"id": "x y"}, {"id": 3.10}]')
    array = rig.ctl("task", "create", "--from-json", "items.json", "--name-by", "id", "--", "echo", "hi").split()[0]
    rig.ctl("task", "wait", array)
    assert [item["item_name"] for item in items(rig, array)] == ["x y", "3.10"]
    assert "[x y] hi" in rig.ctl("task", "logs", array)


def test_a_client_names_the_items_of_an_array(rig: Rig) -> None:
    array = rig.nodes[0].client.create_task("process", {"argv": ["true"]}, items=[{"id": "a"}], name_by="id")
    rig.ctl("task", "wait", array)
    assert [item["item_name"] for item in items(rig, array)] == ["a"]


@pytest.mark.long
def test_a_scheduled_array_names_its_items(rig: Rig) -> None:
    rig.write("items.json", '[{"id": "a", "lane": "b"}]')
    for command, name in (
        (["schedule", "create", "s", "--every", "300d", "--name-by", "id"], "a"),
        (["schedule", "update", "s", "--name-by", "lane"], "b"),
    ):
        rig.ctl(*command, "--from-json", "items.json", "--", "true")
        array = rig.ctl("schedule", "trigger", "s").split()[0]
        rig.ctl("task", "wait", array)
        assert [item["item_name"] for item in items(rig, array)] == [name]
