"""A sub-plan for each sample: groups of rows, the names of files, and samples that fail."""

import json
import os
from pathlib import Path
from typing import Any

import pytest
from cluster import Cluster
from file_rig import Rig
from unprefixed import new_app, new_plan
from waiting_for import eventually

from hive_orchestration import InvalidArgumentError

GROUPS = """
params: {rows: {type: list}}
steps: [{name: each, foreach: "${{ params.rows }}", wait: 1ms, %s}]
result: steps.each.items
"""

SAMPLES = """
defaults: {cache: true}
params: {rows: {type: list, columns: {id: string, reads: file}}}
steps:
  - name: sample
    foreach: ${{ params.rows }}
    group_by: id
    max_parallel: 1
    params: {id: "${{ item_name }}", reads: "${{ item.rows.map(r, r.reads) }}"}
    plan:
      steps:
        - name: align
          run: cat ${{ params.reads }} > ${{ params.id }}.bam
          outputs: {bam: "${{ params.id }}.bam"}
        - name: call
          cache: true
          needs: align
          run: test ! -e "$RUNS-bad-"${{ params.id }} || exit 65; basename ${{ steps.align.files.bam }} >> $RUNS
      outputs: {bam: steps.align.files.bam, raw: "params.reads[0]"}
  - {name: early, run: touch early, outputs: {early: early}}
  - {name: join, needs: sample, run: "cat ${{ steps.sample.files.bam }}/*/*.bam > all", outputs: {all: all}}
outputs:
  {bam: steps.sample.files.bam, raw: steps.sample.files.raw, all: steps.join.files.all, early: steps.early.files.early}
"""


def groups_of(rig: Rig, keys: str, rows: list[Any]) -> Any:
    rig.write("values.json", json.dumps({"rows": rows}))
    plan, _ = rig.run(GROUPS % keys, "--params-file", "values.json")
    return json.loads(rig.ctl("task", "result", plan))


def write_samples(rig: Rig, bad: str) -> list[str]:
    for name in "wxyz":
        rig.write(f"{name}.fq", name)
    for name in bad:
        rig.write(f"runs-bad-{name}", "")
    rig.write("sheet.csv", "id,reads\n" + "".join(f"{name},{name}.fq\n" for name in "wxyz"))
    return ["-p", "rows=@sheet.csv", "--output-dir", "results"]


def results(rig: Rig) -> list[str]:
    folder = rig.folder / "results"
    paths = (path for path in folder.rglob("*") if path.is_file() and ".hive-outputs" not in path.parts)
    return sorted(str(path.relative_to(folder)) for path in paths)


def test_groups_and_their_rows_do_not_depend_on_the_order_of_the_sheet(bare_rig: Rig) -> None:
    ten, other, two = {"id": "b", "lane": 10, "a": 1}, {"id": "a", "lane": 1, "a": 1}, {"id": "b", "lane": 2, "a": 2}
    for rows in ([ten, other, two], [two, ten, other]):
        for keys, ordered in (("group_by: id", [ten, two]), ("group_by: id, order_by: lane", [two, ten])):
            assert groups_of(bare_rig, keys, rows) == [{"id": "a", "rows": [other]}, {"id": "b", "rows": ordered}]
    assert groups_of(bare_rig, "group_by: id", []) == []
    assert len(groups_of(bare_rig, "group_by: [id, lane], name_by: '${{ item.id }}-${{ item.lane }}'", rows)) == 3


def test_thousands_of_rows_are_grouped_within_the_ordinary_work_limit(bare_rig: Rig) -> None:
    groups = groups_of(bare_rig, "group_by: id", [{"id": n % 100, "n": n} for n in range(3000)])
    assert [[row["n"] for row in group["rows"]] for group in groups] == [list(range(n, 3000, 100)) for n in range(100)]


def test_mistakes_in_groups_are_named(bare_rig: Rig) -> None:
    rows = 'rows=[{"sample": "a", "sex": "f"}, {"sample": "a", "sex": "m"}]'
    for keys, message in {
        "group_by: [sample, sex]": "the rows of 'a' differ in 'sex'",
        "group_by: sampel": "has no column 'sampel'",
        "group_by: sample, order_by: lane": "has no column 'lane'",
        "group_by: sample, include: [1]": "the item at index 2 must be a record",
        "group_by: rows": "rename that column",
        "group_by: []": "must not be empty",
        "group_by: '${{ item.sample }}'": "takes the names of columns",
        "order_by: sex": "needs group_by",
    }.items():
        ended = bare_rig.try_submit(GROUPS % keys, "-p", rows, "--wait")
        assert ended.returncode != 0
        assert message in (ended.stdout + ended.stderr).replace('"', "'")
    assert "not a range" in bare_rig.try_submit("steps: [{name: a, array: 1-2, group_by: id, argv: [date]}]").stderr


@pytest.mark.parametrize(("policy", "remedy"), [("", ["retry"]), ("failure_policy: continue", ["rerun", "--failed"])])
def test_the_other_samples_finish_before_the_plan_fails(rig: Rig, policy: str, remedy: list[str]) -> None:
    ended = rig.try_submit(policy + SAMPLES, *write_samples(rig, bad="wy"))
    assert ended.returncode == 3
    assert "4 items: 2 failed (w, y)" in ended.stdout
    assert rig.runs() == ["x.bam", "z.bam"]
    assert results(rig) == ["HIVE-OUT-OF-DATE.txt", "bam/x/x.bam", "bam/z/z.bam", "raw/x/x.fq", "raw/z/z.fq"]

    for name in "wy":
        (rig.folder / f"runs-bad-{name}").unlink()
    plan = next(word for word in rig.ctl("plan", *remedy, ended.stdout.split()[1]).split() if word.startswith("task-"))
    rig.wait(plan)
    rig.ctl("plan", "outputs", plan, "--output-dir", "results")
    assert rig.runs() == ["w.bam", "y.bam"]
    assert (rig.folder / "results/all").read_text() == "wxyz"
    assert results(rig)[:2] == ["all", "bam/w/w.bam"]


def test_no_sample_waits_for_a_slower_one(rig: Rig) -> None:
    text = SAMPLES.replace("max_parallel: 1", "").replace(
        "run: cat ${{ params.reads }}", "run: test ${{ params.id }} != w || cat $RUNS-gate; cat ${{ params.reads }}"
    )
    write_samples(rig, bad="")
    gate, runs = rig.folder / "runs-gate", rig.write("runs", "")
    os.mkfifo(gate)
    plan = rig.submit(text, "-p", "rows=@sheet.csv")
    eventually(lambda: len(runs.read_text().split()) == 3, "three samples have reached their last step")
    assert rig.runs() == ["x.bam", "y.bam", "z.bam"]
    gate.write_text("")
    assert (rig.wait(plan)["join"]["state"], rig.runs()) == ("completed", ["w.bam"])


def test_only_the_first_failed_samples_are_named(bare_rig: Rig) -> None:
    text = """
        steps:
          - name: sample
            array: 10-30
            name_by: s${{ item }}
            max_failures: ALLOWED
            plan: {steps: [{name: a, end_plan: failed}]}
    """
    failed = bare_rig.try_submit(text.replace("max_failures: ALLOWED", ""), "--wait")
    assert f"21 failed ({', '.join(f's{n}' for n in range(10, 20))}, ...)" in failed.stdout
    tolerated = bare_rig.try_submit(text.replace("ALLOWED", "21"), "--wait")
    assert (tolerated.returncode, tolerated.stderr.count("a result is missing")) == (0, 20)
    assert "21 items failed in all" in tolerated.stderr


def test_a_sample_that_times_out_stops_no_other(rig: Rig) -> None:
    hang = "{name: hang, if: params.id == 'w', run: tail -f /dev/null, timeouts: {run: 50ms}, retry: {max_attempts: 1}}"
    text = SAMPLES.replace("- name: call", f"- {hang}\n        - name: call")
    ended = rig.try_submit(text, *write_samples(rig, bad=""))
    assert ended.returncode == 3
    assert "4 items: 1 failed (w)" in ended.stdout
    assert "cause: sample[w]/hang failed" in ended.stderr
    assert [path for path in results(rig) if path.startswith("bam/")] == ["bam/x/x.bam", "bam/y/y.bam", "bam/z/z.bam"]


def test_a_cancel_stops_the_running_sample_and_the_cache_keeps_the_finished_ones(rig: Rig) -> None:
    text = SAMPLES.replace("exit 65", '{ echo $$ "$PWD" > "$RUNS-hanging"; exec tail -f /dev/null; }')
    arguments = write_samples(rig, bad="x")
    plan = rig.submit(text, "-p", "rows=@sheet.csv")
    hanging = rig.folder / "runs-hanging"
    eventually(lambda: hanging.exists() and hanging.read_text(), "the second sample runs")
    process, folder = hanging.read_text().strip().split(" ", 1)
    rig.ctl("plan", "cancel", plan)
    rig.wait(plan)
    eventually(lambda: not Path("/proc", process).exists() and not Path(folder).exists(), "its command is cleaned up")
    assert (rig.state(plan), rig.runs()) == ("canceled", ["w.bam"])

    (rig.folder / "runs-bad-x").unlink()
    assert rig.try_submit(text, *arguments).returncode == 0
    assert rig.runs() == ["x.bam", "y.bam", "z.bam"]
    assert (rig.folder / "results/all").read_text() == "wxyz"


@pytest.mark.long
def test_the_samples_go_on_after_a_killed_worker_and_a_failover(tmp_path: Path) -> None:
    text = SAMPLES.replace("exit 65", '{ rm "$RUNS-bad-x"; exec tail -f /dev/null; }')
    with Cluster({"HIVE_FILES_STORE": str(tmp_path / "store")}) as cluster, Rig(cluster.nodes, tmp_path) as rig:
        worker = rig.start_worker("--name", "w")
        arguments = write_samples(rig, bad="x")
        plan = rig.submit(text, "-p", "rows=@sheet.csv")
        eventually(lambda: not (tmp_path / "runs-bad-x").exists(), "the second sample runs")
        worker.kill()
        cluster.kill_leader()
        rig.start_worker("--name", "w")
        assert rig.wait(plan)["join"]["state"] == "completed"
        assert rig.try_submit(text, *arguments).returncode == 0
        assert rig.runs() == ["w.bam", "x.bam", "y.bam", "z.bam"]
        assert (tmp_path / "results/all").read_text() == "wxyz"
        rig.check_tables()


def test_a_written_fail_fast_stops_the_other_samples(rig: Rig) -> None:
    assert rig.try_submit("failure_policy: fail_fast" + SAMPLES, *write_samples(rig, bad="w")).returncode == 3
    assert rig.runs() == []
    assert results(rig) == ["HIVE-OUT-OF-DATE.txt"]


def test_an_apps_plan_groups_rows_and_goes_on_after_a_failure(rig: Rig) -> None:
    inner = new_plan(parameters=[{"name": "lanes"}])
    code = "test ${{ params.lanes[0] }} != 0 || exit 65; echo ${{ params.lanes }} >> $RUNS"
    inner.step("work", "process", {"argv": ["bash", "-c", code]}, has_templates=True)
    rows = [{"id": "b", "lane": 2}, {"id": "a", "lane": 0}, {"id": "b", "lane": 1}]
    plan = new_app("lab").plan()
    lanes = {"lanes": "${{ item.rows.map(r, r.lane) }}"}
    plan.sub_plan("sample", inner, lanes, items=rows, group_by="id", order_by=["lane"], max_parallel=1)
    assert rig.wait(plan.submit(client=rig.nodes[0].client).plan_id)["sample"]["state"] == "failed"
    assert rig.runs() == ["1 2"]

    plan.sub_plan("single", inner, group_by="id")
    with pytest.raises(InvalidArgumentError, match="only applies to arrays"):
        plan.document()


def test_an_apps_plan_takes_external_inputs_and_lists_of_files(rig: Rig, tmp_path: Path) -> None:
    for name in ("a1", "a2", "b1", "ref"):
        (tmp_path / name).write_text(name)
    app = new_app("lab")
    inner = app.plan(parameters=[{"name": "reads"}])
    merge = {"argv": ["bash", "-c", "cat [ab]? > all"]}
    options: dict[str, Any] = {"cache": True, "has_templates": True}
    inner.step("merge", "process", merge, files=["${{ params.reads }}"], outputs={"all": "all"}, **options)
    align = {"argv": ["bash", "-c", "echo $(cat ref all) >> $RUNS"]}
    files = {"all": "${{ steps.merge.files.all }}", "ref": {"external": tmp_path / "ref"}}
    inner.step("align", "process", align, needs="merge", files=files, **options)
    columns = [{"name": "id", "type": "string"}, {"name": "reads", "type": "string", "external": "metadata"}]
    rows = [{"id": name[0], "reads": str(tmp_path / name)} for name in ("a2", "b1", "a1")]
    plan = app.plan(parameters=[{"name": "rows", "type": "list", "columns": columns}], arguments={"rows": rows})
    reads = {"reads": "${{ item.rows.map(r, r.reads) }}"}
    plan.sub_plan("sample", inner, reads, items="${{ params.rows }}", group_by="id")

    def run() -> list[str]:
        assert rig.wait(plan.submit(client=rig.nodes[0].client).plan_id)["sample"]["state"] == "completed"
        return rig.runs()

    assert run() == ["refa1a2", "refb1"]
    (tmp_path / "b1").write_text("new")
    assert run() == ["refnew"]
    plan.step("plain", "process", merge, files=["a1"])
    with pytest.raises(InvalidArgumentError, match="a list of templates"):
        plan.document()
