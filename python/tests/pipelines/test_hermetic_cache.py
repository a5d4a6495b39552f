"""A cached command gets only what its key covers."""

import json
from contextlib import closing
from typing import Any, TypedDict

import pytest
from file_rig import Rig
from unprefixed import new_app
from waiting_for import eventually

from hive_orchestration import Client, Context, File

Step = dict[str, Any]
OUT = {"out": "out"}


class Loaded(TypedDict):
    data: File
    table: str


def step(name: str, run: str = "true", **more: object) -> Step:
    """A cached step that notes each of its runs."""
    return {"name": name, "run": f"echo {name} >> $RUNS; {run}", "cache": True, **more}


def plan_of(*steps: Step) -> str:
    return "steps: " + json.dumps(steps)


def run_steps(rig: Rig, *steps: Step) -> list[str]:
    plan, ended = rig.run(plan_of(*steps))
    assert rig.state(plan) == "completed", ended
    return rig.runs()


def test_a_variable_is_withheld_unless_it_counts(rig: Rig) -> None:
    rig.write(
        "show.sh",
        "echo $1 $(env | grep -v withheld-from- | grep -oE '^HIVE_(ITEM|STEP|INPUTS)[A-Z_]*' | sort) >> $RUNS",
    )

    def show(name: str, arguments: str = "", **more: object) -> Step:
        run = f"sh {rig.folder}/show.sh {name} {arguments}"
        items = {} if "items_of" in more else {"foreach": [{"id": 1}]}
        return {"name": name, "run": run, "cache": True, **items, **more}

    assert run_steps(
        rig,
        show("column", "${{ item.id }}"),
        show("earlier", "${{ steps.column.item.output }}", items_of="column"),
        show("inputs", "$HIVE_INPUTS_DIR"),
        show("listed", cache={"vary": ["HIVE_ITEM_COUNT", "HIVE_STEP"]}),
        show("named", "$HIVE_ITEM $HIVE_ITEM_INDEX"),
        show("none"),
        show("plain", foreach=[1]),
        show("uncached", cache=False),
    ) == [
        "column",
        "earlier",
        "inputs HIVE_INPUTS_DIR HIVE_INPUTS_INDEX HIVE_ITEM",
        "listed HIVE_ITEM HIVE_ITEM_COUNT HIVE_STEP",
        "named HIVE_ITEM HIVE_ITEM_INDEX",
        "none HIVE_ITEM",
        "plain HIVE_ITEM",
        "uncached HIVE_INPUTS_DIR HIVE_INPUTS_INDEX HIVE_ITEM HIVE_ITEM_COUNT HIVE_ITEM_INDEX HIVE_STEP",
    ]


def test_a_command_that_takes_nothing_from_its_row_gets_and_covers_all_of_it(rig: Rig) -> None:
    script = rig.write("row.sh", 'echo "$HIVE_ITEM" >> $RUNS')
    each = {"name": "each", "title": "row ${{ item.id }}", "run": f"sh {script}", "cache": True}
    assert run_steps(rig, {**each, "foreach": [{"id": 1}, {"id": 2}]}) == ['{"id":1}', '{"id":2}']
    assert run_steps(rig, {**each, "foreach": [{"id": 3}, {"id": 1}]}) == ['{"id":3}']


def test_a_script_that_reads_the_fire_time_fails_and_explain_says_why(rig: Rig) -> None:
    script = rig.write("day.sh", 'echo "${HIVE_FIRE_TIME:?}"')
    named = step("named", f"sh {script}", cache={"vary": ["HIVE_FIRE_TIME"]})
    hidden = step("hidden", f"sh {script}", needs="named", retry={"max_attempts": 1})
    rig.ctl("schedule", "create", "yearly", "--cron", "@yearly", "--plan", rig.write_plan(plan_of(named, hidden)))
    times = "--from", "2024-01-01T00:00:00Z", "--to", "2025-06-01T00:00:00Z"
    for plan in rig.ctl("schedule", "backfill", "yearly", *times).split():
        assert rig.wait(plan)["hidden"]["state"] == "failed"
        assert "the step used HIVE_FIRE_TIME" in rig.explain(plan, "hidden")
    assert rig.runs() == ["hidden", "hidden", "named", "named"]


def test_an_uncached_need_makes_a_step_run_unless_it_hands_over_a_file_or_lists_the_items(rig: Rig) -> None:
    needs: list[Step] = [
        {"name": "load", "run": "echo [1] | tee out", "outputs": OUT},
        {"name": "sum", "needs": "load", "run": "echo 1"},
        {"name": "gate", "needs": "load"},
        {"name": "empty"},
        {"name": "skipped", "needs": "load", "if": "false", "run": "echo ${{ steps.load.output }}"},
        {"name": "array", "foreach": [1], "run": "true"},
        {"name": "inner", "plan": {"steps": [{"name": "a", "run": "true"}]}},
        {"name": "pause", "wait": "1ms"},
    ]
    repeated = [
        *(step(f"after_{name}", needs=name) for name in ("load", "gate", "array", "inner", "pause", "after_load")),
        step("after_skipped", needs="skipped", when="none_failed"),
        step("state", "echo ${{ steps.load.state }}", needs="load"),
        step("condition", needs="load", **{"if": "steps.load.json == [1]"}),
        step("continued", items_of="array"),
        {"name": "below", "needs": "load", "foreach": [1], "plan": {"steps": [step("below")]}},
        step("checksum", "echo ${{ steps.sum.output }}", needs="sum"),
    ]
    once = [
        step("file", needs="load", files={"in": "${{ steps.load.files.out }}"}),
        step("listed", needs="load", foreach="${{ steps.load.json }}"),
        {"name": "cached", "plan": {"steps": [step("cached")]}},
        step("after_hits", needs=["file", "listed", "cached", "empty"]),
    ]
    assert run_steps(rig, *needs, *repeated, *once) == sorted(one["name"] for one in [*repeated, *once])
    assert run_steps(rig, *needs, *repeated, *once) == sorted(one["name"] for one in repeated)


def test_the_forecast_and_explain_name_the_need_that_makes_a_step_run(rig: Rig) -> None:
    text = plan_of({"name": "load", "run": "true"}, step("count", needs="load"))
    plan, _ = rig.run(text)
    forecast = rig.json("plan", "submit", "--dry-run", rig.write_plan(text))["forecast"]["steps"][1]
    assert forecast["outcome"] == "run"
    assert forecast["reason"].startswith('"load" runs first')
    rerun = rig.try_ctl("-o", "json", "plan", "rerun", plan, "--from", "load", "--wait")
    assert "can still hit the cache" not in rerun.stderr
    assert rig.runs() == ["count", "count"]
    assert "runs again after each run of 'load'" in rig.explain(json.loads(rerun.stdout)["id"], "count")


def test_a_need_that_has_run_spares_a_step_only_through_its_files(rig: Rig) -> None:
    optional = {"out": "out", "none": {"path": "none", "optional": True}}
    needs: list[Step] = [
        {"name": "load", "run": "echo [1] | tee out", "outputs": optional},
        {"name": "skipped", "needs": "load", "if": "false", "run": "touch out", "outputs": OUT},
        {"name": "unused", "needs": "load", "if": "false", "run": "cp ${{ steps.load.files.out }} .", "outputs": OUT},
        {"name": "empty", "needs": "load", "foreach": "${{ [] }}", "run": "touch out", "outputs": OUT},
        {"name": "tables", "needs": "load", "run": "echo [1]"},
        {"name": "partial", "foreach": [1], "run": "exit 65", "max_failures": 1, "retry": {"max_attempts": 1}},
        {"name": "fix", "items_of": "partial", "run": "touch out", "outputs": OUT},
        {"name": "found", "needs": "load", "run": "cat ${{ steps.load.files.out }}"},
        {"name": "array", "foreach": [1], "run": "echo 1 > out", "outputs": optional},
        {
            "name": "inner",
            "plan": {
                "steps": [{"name": "a", "run": "touch out", "outputs": OUT}],
                "outputs": {"out": "steps.a.files.out"},
            },
        },
    ]
    repeated = [
        step("value", ": ${{ steps.load.output }}", needs="load"),
        step("input", 'cat "$HIVE_INPUTS_DIR/load"', needs="load"),
        step("ancestor", ": ${{ steps.load.output }} ${{ steps.file.files.out }}", needs="file"),
        step("missing", ": ${{ steps.load.files.none }}", needs="load"),
        step("earlier_value", ": ${{ steps.array.item.output }}", items_of="array"),
        step("earlier_missing", ": ${{ steps.array.item.files.none }}", items_of="array"),
        step("results", ": ${{ steps.array.results[0].output }}", needs="array"),
        step("all_missing", ": ${{ steps.array.files.none }}", needs="array"),
        step("not_run", ": ${{ steps.skipped.files.out }}", needs="skipped", when="none_failed"),
        step("item_not_run", ": ${{ steps.fix.item.files.out }}", items_of="fix", when="ended"),
        step("no_items", ": ${{ steps.empty.files.out }}", needs="empty"),
        step("each_table", needs="tables", foreach="${{ steps.tables.json }}"),
        {
            "name": "unread",
            "needs": "load",
            "params": {"log": "${{ steps.load.files.out }}"},
            "plan": {"steps": [step("unread")]},
        },
        step("inner_value", ": ${{ steps.inner.output }}", needs="inner"),
        {
            "name": "below",
            "needs": "load",
            "params": {"x": "${{ steps.load.output }}"},
            "plan": {"steps": [step("below")]},
        },
    ]
    once = [
        step("file", "cp ${{ steps.load.files.out }} out; : ${{ steps.load.output }}", needs="load", outputs=OUT),
        step("hit_value", ": ${{ steps.file.output }}", needs="file"),
        step("listed", needs="load", foreach="${{ steps.load.json }}"),
        step("earlier_file", ": ${{ steps.array.item.files.out }}", items_of="array"),
        step("inner_file", ": ${{ steps.inner.files.out }}", needs="inner"),
        step("all_files", ": ${{ steps.array.files.out }}", needs="array"),
        step("option", ": ${{ steps.unused.files.out }}", needs="unused", when="none_failed"),
        step("both", ": ${{ steps.skipped.files.out }} ${{ steps.load.files.out }}", needs="skipped", when="ended"),
        step("each_found", needs="found", foreach="${{ steps.found.json }}"),
    ]
    steps = [*needs, *repeated, *once]
    assert run_steps(rig, *steps) == sorted(one["name"] for one in [*repeated, *once])
    assert run_steps(rig, *steps) == sorted(one["name"] for one in repeated)


def test_a_finally_step_needs_all_other_steps(rig: Rig) -> None:
    load = {"name": "load", "run": "echo 1 > out", "outputs": OUT}
    last = json.dumps([step("count"), step("file", "cat ${{ steps.load.files.out }}")])
    for expected in (["count", "file"], ["count"]):
        rig.run(f"{plan_of(load)}\nfinally: {last}")
        assert rig.runs() == expected


def test_a_step_that_can_hit_after_an_uncached_load_gets_advice(rig: Rig) -> None:
    def advice(*steps: Step) -> str:
        load = {"name": "load", "run": "echo [1]", "cache": False}
        text = plan_of(load, *steps) + "\nparams: {db: {type: external}}\ndefaults: {cache: true}"
        return rig.try_submit(text, "--dry-run").stderr

    query = step("query", "touch out", needs="load", outputs=OUT)
    reader = "cat ${{ steps.query.files.out }}"
    by_default = {"name": "count", "run": reader, "needs": "query", "outputs": OUT}
    assert "give it 'cache: true', and otherwise add load to its 'needs'" in advice(query, by_default)
    assert "old result" not in advice(query, {**by_default, "cache": True})
    assert "old result" not in advice(query, {**by_default, "needs": ["query", "load"]})
    assert "in a separate step" in advice(step("count", needs="load", foreach="${{ steps.load.json }}"))
    fill = {"name": "fill", "run": "touch out", "outputs": OUT, "cache": False}
    count = step("count", "cat ${{ steps.fill.files.out }} ${{ params.db }}", needs="fill")
    assert "has changed the external input db" in advice(fill, count)
    tables = {"name": "tables", "needs": "load", "run": "echo [1]", "cache": False}
    assert "old result" not in advice(tables, step("count", needs="tables", foreach="${{ steps.tables.json }}"))


def test_a_load_that_is_cached_through_defaults_gets_advice(rig: Rig) -> None:
    def has_advice(is_reader_cached: bool = False, **more: object) -> bool:
        load = {"name": "load", "run": "echo t | tee out", **more}
        count = step("count", ": ${{ steps.load.output }}", needs="load", cache=is_reader_cached)
        submitted = rig.try_submit(plan_of(load, count) + "\ndefaults: {cache: true}", "--dry-run")
        assert submitted.returncode == 0, submitted.stderr
        return "step count: it reads step load, which has no outputs and is cached" in submitted.stderr

    assert has_advice()
    assert not has_advice(cache=True)
    assert not has_advice(cache=False)
    assert not has_advice(outputs=OUT)
    assert not has_advice(is_reader_cached=True)


def test_a_file_in_a_functions_result_spares_the_steps_that_get_it(rig: Rig) -> None:
    app = new_app(url=rig.nodes[0].url)
    data = rig.write("data", "1")

    @app.task(prefix=False)
    def load(version: int) -> Loaded:
        return {"data": File(data), "table": "orders" * bool(version)}

    def run(version: int) -> list[str]:
        return run_steps(
            rig,
            {"name": "load", "type": "load", "payload": {"version": version}},
            step("file", "cat ${{ steps.load.json.data }}", needs="load"),
            step("table", ": ${{ steps.load.json.table }}", needs="load"),
        )

    with app:
        assert run(1) == ["file", "table"]
        assert run(2) == ["table"]
        rig.write("data", "22")
        assert run(2) == ["file", "table"]


def test_a_reader_of_an_uncached_value_is_forecast_to_run(rig: Rig) -> None:
    steps = (
        {"name": "load", "run": "echo [1]"},
        {"name": "sum", "run": "touch out", "outputs": OUT},
        step("listed", needs="load", foreach="${{ steps.load.json }}"),
        step("file", ": ${{ steps.sum.files.out }}", needs="sum"),
        step("count", ": ${{ steps.load.output }}", needs="load"),
    )
    path = rig.write_plan(plan_of(*steps))
    forecast = {one["name"]: one for one in rig.json("plan", "submit", "--dry-run", path)["forecast"]["steps"]}
    assert [forecast[name]["outcome"] for name in ("listed", "file", "count")] == ["unknown", "unknown", "run"]
    assert forecast["count"]["reason"] == '"load" runs first, and hands the step no file'


def test_the_keys_stay_as_released(rig: Rig) -> None:
    """The queue, the commands and the results are fixed, and no key here covers the id of a task."""
    last = {"name": "last", "run": "cat ${{ params.file }}", "cache": True}
    passed = {"file": "${{ steps.file.files.out }}"}
    _, steps = rig.run(
        plan_of(
            {"name": "file", "run": "echo 1 > out", "outputs": OUT, "cache": True},
            {
                "name": "value",
                "needs": "file",
                "run": ": ${{ steps.file.output }} ${{ steps.file.files.out }}",
                "cache": True,
            },
            {"name": "input", "needs": "file", "run": "ls $HIVE_INPUTS_DIR ${{ steps.file.files.out }}", "cache": True},
            {"name": "inner", "needs": "file", "params": passed, "plan": {"steps": [last]}},
        )
    )
    steps.update(rig.steps(steps["inner"]["sub_plan_id"]))
    tasks = {name: rig.json("task", "get", steps[name]["task_id"]) for name in ("file", "value", "input", "last")}
    keys = {name: task["status"]["cache"]["key"][:16] for name, task in tasks.items()}
    assert keys == {
        "file": "3944aa6b09d3c354",
        "input": "52c1cdb0abd7ef75",
        "last": "483478ed54d9277a",
        "value": "bdaf77e1f2d01bbb",
    }


def test_a_column_counts_only_where_it_can_be_read(rig: Rig) -> None:
    def run(*rows: dict[str, str]) -> list[str]:
        items = {"foreach": rows, "name_by": "id"}
        write = step("inner", "echo ${{ params.row.id }} > out", outputs=OUT)
        inner = {"params": {"row": {"type": "object"}}, "steps": [write], "outputs": {"out": "steps.inner.files.out"}}
        return run_steps(
            rig,
            step("column", "echo ${{ item.id }}", **items),
            step("row", 'echo "$HIVE_ITEM"', **items),
            {"name": "sample", "plan": inner, "params": {"row": "${{ item }}"}, **items},
            step("join", needs=["sample", "column"], files={"all": "${{ steps.sample.files.out }}"}),
            step("records", "cat $HIVE_INPUTS_DIR/column.jsonl", needs="column"),
        )

    run({"id": "a"}, {"id": "b"})
    assert run({"id": "b"}, {"id": "a"}) == ["records"]
    assert run({"id": "b"}, {"id": "a", "note": "new"}) == ["records", "row"]
    assert run({"id": "c"}, {"id": "b"}, {"id": "a"}) == ["column", "inner", "join", "records", "row"]


def test_the_whole_row_counts_for_a_function(bare_rig: Rig) -> None:
    app, notes = new_app(url=bare_rig.nodes[0].url), []

    @app.task(prefix=False)
    def read(ctx: Context, name: str) -> None:
        notes.append(f"{name} {ctx.item['note']}")

    each = {"name": "each", "type": "read", "payload": {"name": "${{ item.id }}"}, "cache": True}
    with app:
        for note in ("old", "old", "new"):
            run_steps(bare_rig, {**each, "foreach": [{"id": "a", "note": note}]})
    assert notes == ["a old", "a new"]


def test_the_queue_counts(rig: Rig) -> None:
    def key(**more: str) -> str:
        plan = rig.submit(plan_of({"name": "a", "type": "a", "cache": True, **more}))
        return str(rig.json("task", "get", rig.steps(plan)["a"]["task_id"])["status"]["cache"]["key"])

    assert key() == key() != key(queue="other")


@pytest.mark.long
def test_editing_a_referenced_need_counts_unless_it_declares_outputs(rig: Rig) -> None:
    def run(version: int) -> list[str]:
        work = {"run": f"true {version}", "cache": True}
        return run_steps(
            rig,
            {"name": "a", **work},
            {"name": "b", "foreach": [1], **work},
            {"name": "c", "plan": {"steps": [{"name": "work", **work}]}},
            {"name": "d", "run": f"echo {version}; touch out", "outputs": OUT},
            step("single", "echo ${{ steps.a.output }}", needs="a"),
            step("array", "echo ${{ steps.b.results[0].output }}", needs="b"),
            step("sub_plan", "echo ${{ steps.c.output }}", needs="c"),
            step("file", needs="d", files={"in": "${{ steps.d.files.out }}"}),
        )

    run(1)
    assert run(1) == []
    assert run(2) == ["array", "single", "sub_plan"]


@pytest.mark.long
def test_a_rerun_of_a_sub_plan_covers_the_runs_before_its_calling_step(rig: Rig) -> None:
    load = {"name": "load", "run": "true"}
    edited = rig.write_plan(plan_of(step("edited")))
    for _ in range(2):
        _, steps = rig.run(plan_of(load, {"name": "in", "needs": "load", "plan": {"steps": [step("read")]}}))
        for _ in range(2):
            rig.ctl("plan", "rerun", steps["in"]["sub_plan_id"], "--failed", "--file", edited, "--wait")
        assert rig.runs() == ["edited", "read"]


def test_explain_names_the_input_files_that_differ(rig: Rig) -> None:
    for name in ("src/same.py", "src/old.py", "edited", "same"):
        rig.write(name, "1")
    text = plan_of(step("read", files=[{"local": name} for name in ("src", "edited", "same")]))
    earlier, _ = rig.run(text)
    (rig.folder / "src/old.py").unlink()
    for name in ("src/deep/new.py", "edited"):
        rig.write(name, "2")
    plan, _ = rig.run(text)
    assert "These input files differ: edited, src (deep/new.py, old.py)." in rig.explain(plan, "read")
    token = rig.json("token", "create", "scoped", "--role", "submitter", "--type", "process")["secret"]
    with closing(Client(rig.nodes[0].url, token=token)) as client:
        created = client.submit_plan_file(rig.write_plan(plan_of(step("read"))))
        scoped = str(client.explain_task(rig.wait(created.plan_id)["read"]["task_id"]))
    assert "the key differs in: files." in scoped
    assert "edited" not in scoped
    rig.ctl("task", "purge", earlier)
    eventually(lambda: "These input files" not in rig.explain(plan, "read"), "the earlier step is purged")
