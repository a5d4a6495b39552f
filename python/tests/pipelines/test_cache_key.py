"""Which edits make a cached step run again."""

import json

import pytest
from file_rig import Rig


def step(name: str, run: str = "true", **more: object) -> dict[str, object]:
    """A cached step that notes each of its runs."""
    return {"name": name, "run": f"echo {name} >> $RUNS; {run}", "cache": True, **more}


def cached(name: str, run: str = "true", **more: object) -> dict[str, object]:
    """A need that notes nothing. Without the cache, it would make the steps after it run every time."""
    return {"name": name, "run": run, "cache": True, **more}


def run_steps(rig: Rig, *steps: dict[str, object]) -> list[str]:
    plan, ended = rig.run("steps: " + json.dumps(steps))
    assert rig.state(plan) == "completed", ended
    return rig.runs()


def test_steps_for_different_workers_do_not_share_a_result(bare_rig: Rig) -> None:
    for arch in ("x86", "arm"):
        bare_rig.start_worker("--label", f"arch={arch}")
        plan, _ = bare_rig.run("steps: " + json.dumps([step("build", worker_labels={"arch": arch})]))
        assert bare_rig.runs() == ["build"]
    assert "the key differs in: worker_labels." in bare_rig.explain(plan, "build")


@pytest.mark.long
def test_swapping_the_names_of_two_needs_misses(rig: Rig) -> None:
    use = step("use", "cat $HIVE_INPUTS_DIR/a >> $RUNS", needs=["a", "b"])
    assert run_steps(rig, cached("a", "echo 1"), cached("b", "echo 2"), use) == ["1", "use"]
    assert run_steps(rig, cached("b", "echo 1"), cached("a", "echo 2"), use) == ["2", "use"]


@pytest.mark.long
def test_a_variable_counts_only_if_it_is_named_or_listed(rig: Rig) -> None:
    def run(items: list[str], suffix: str = "") -> list[str]:
        steps = [
            step("plain", "true $HIVE_TASK_ID $HIVE_ATTEMPT $HIVE_TEMP_DIR"),
            step("index", "true ${HIVE_ITEM_INDEX}"),
            step("count", env={"READ": "HIVE_ITEM_COUNT"}),
            step("listed", cache={"vary": ["HIVE_ITEM_COUNT"]}),
            step("step", "true $HIVE_STEP"),
        ]
        return run_steps(rig, *({**one, "name": f"{one['name']}{suffix}", "foreach": items} for one in steps))

    run(["a", "b"])
    assert run(["b", "a"]) == ["index", "index"]
    assert run(["a"]) == ["count", "listed"]
    assert run(["a"], suffix="2") == ["step"]
    refused = rig.try_submit("steps: " + json.dumps([step("a", cache={"vary": ["HIVE_ATTEMPT"]})]))
    assert "cannot be part of the key; choose from HIVE_ITEM, " in refused.stderr


@pytest.mark.long
def test_a_need_without_outputs_contributes_its_own_key(rig: Rig) -> None:
    def run(version: int) -> list[str]:
        work = {"run": f"true {version}", "cache": True}
        inner = {"steps": [{"name": "work", **work}]}
        needs: dict[str, dict[str, object]] = {
            "cached": work,
            "array": {**work, "foreach": [1, 2]},
            "sub_plan": {"plan": inner},
            "sub_plans": {"plan": inner, "foreach": [1, 2]},
            "gate": {"needs": "the_cached"},
            "skipped": {"needs": "the_cached", "if": "false", "run": "true"},
            "same_file": {"run": f"true {version} > out", "cache": True, "outputs": {"out": "out"}},
            "other_file": {"run": f"echo {version} > out", "cache": True, "outputs": {"out": "out"}},
        }
        return run_steps(
            rig,
            *({"name": f"the_{name}", **need} for name, need in needs.items()),
            *(step(name, needs=f"the_{name}", when="none_failed") for name in needs if "file" not in name),
            *(
                step(name, "cat ${{ steps.the_" + name + ".files.out }}", needs=f"the_{name}")
                for name in ("same_file", "other_file")
            ),
            {"name": "caller", "needs": "the_cached", "plan": {"steps": [step("inside")]}},
        )

    everything = run(1)
    assert len(everything) == 9
    assert run(1) == []
    assert run(2) == [name for name in everything if name != "same_file"]


@pytest.mark.long
def test_a_new_first_item_runs_alone_unless_a_stage_reads_positions_or_all_items(rig: Rig) -> None:
    def run(items: list[str]) -> list[str]:
        files = {"needs": "first", "foreach": "${{ steps.first.files.out }}"}
        return run_steps(
            rig,
            step("first", "echo $HIVE_ITEM > out", foreach=items, outputs={"out": "out"}),
            step("files", "cat in", files={"in": "${{ item }}"}, **files),
            step("results", "true ${{ item.output }}", needs="files", foreach="${{ steps.files.results }}"),
            step("earlier", "true ${{ steps.files.item.output }}", items_of="files"),
            step("template", "cat ${{ item }}; true ${{ item.path }}", **files),
            step("variable", 'true "$HIVE_ITEM"', **files),
            step("listed", cache={"vary": ["HIVE_ITEM"]}, **files),
            step("whole", "ls $HIVE_INPUTS_DIR", **files),
        )

    run(["b", "c"])
    assert run(["b", "c"]) == []
    assert run(["a", "b", "c"]) == sorted(
        ["first", "files", "results", "earlier", *3 * ["template", "variable", "listed", "whole"]]
    )


@pytest.mark.long
def test_items_that_read_all_their_inputs_cover_the_step_that_lists_them(rig: Rig) -> None:
    def run(items: str) -> list[str]:
        listed = {"needs": ["numbers", "settings"], "foreach": "${{ steps.numbers.json }}"}
        return run_steps(
            rig,
            {"name": "numbers", "argv": ["echo", items]},
            cached("settings", "echo 1"),
            step("all", "grep -r . $HIVE_INPUTS_DIR", **listed),
            step("both", "cat $HIVE_INPUTS_DIR/settings; grep -r . $HIVE_INPUTS_DIR", **listed),
            step("computed", "echo settings; n=num; cat $HIVE_INPUTS_DIR/${n}bers", **listed),
            step("one", "cat $HIVE_INPUTS_DIR/settings", **listed),
            step("quoted", 'cat "${HIVE_INPUTS_DIR}"/settings "$HIVE_INPUTS_DIR/settings"', **listed),
        )

    run("[2]")
    assert run("[1,2]") == ["all", "all", "both", "both", "computed", "computed", "one", "quoted"]


@pytest.mark.long
def test_a_name_that_the_command_can_extend_counts_as_the_listing_step(rig: Rig) -> None:
    def run(items: str) -> list[str]:
        listed = {"needs": ["numbers", "num"], "foreach": "${{ steps.numbers.json }}"}
        return run_steps(
            rig,
            {"name": "numbers", "argv": ["echo", items]},
            cached("num", "echo 1"),
            step("glob", 'cat "$HIVE_INPUTS_DIR/num"*', **listed),
            step("suffix", 'x=bers; cat "$HIVE_INPUTS_DIR/num"$x', **listed),
            step("variable", "f=$HIVE_INPUTS_DIR/num; cat ${f}bers", **listed),
        )

    run("[2]")
    assert run("[1,2]") == ["glob", "glob", "suffix", "suffix", "variable", "variable"]


@pytest.mark.long
def test_an_item_covers_the_key_of_its_own_earlier_item(rig: Rig) -> None:
    def run(changed: str) -> list[str]:
        load = cached("load", "true ${{ item }} ${{ item == '" + changed + "' }}", foreach=["a", "b"])
        return run_steps(rig, load, step("use", "echo $HIVE_ITEM >> $RUNS", items_of="load"))

    run("none")
    assert run("b") == ["b", "use"]


@pytest.mark.long
def test_a_step_behind_reused_needs_has_the_key_of_a_fresh_plan(rig: Rig) -> None:
    steps = [
        cached("one", "true 1"),
        cached("many", foreach=[1, 2]),
        {"name": "inner", "plan": {"steps": [cached("work", "true 2")]}},
        step("last", "true ${{ params.n }}", needs=["one", "many", "inner"]),
    ]
    text = "params: {n: 1}\nsteps: " + json.dumps(steps)
    plan, _ = rig.run(text)
    rig.ctl("plan", "rerun", plan, "--failed", "-p", "n=2", "--wait")
    assert rig.runs() == ["last", "last"]
    rig.run(text, "-p", "n=2")
    assert rig.runs() == []


@pytest.mark.long
def test_reruns_of_a_sub_plan_still_cover_the_needs_of_its_calling_step(rig: Rig) -> None:
    def rerun(plan: str, number: int) -> str:
        printed = rig.ctl("-o", "json", "plan", "rerun", plan, "--failed", "-p", f"n={number}", "--wait")
        return json.loads(printed)["id"]

    inner = {"params": {"n": 1}, "steps": [step("use", "true ${{ params.n }}")]}
    for version in (1, 2):
        steps = [{"name": "fetch", "run": f"true {version}"}, {"name": "inner", "needs": "fetch", "plan": inner}]
        _, ended = rig.run("steps: " + json.dumps(steps))
        last = rerun(rerun(ended["inner"]["sub_plan_id"], 2), 3)
        assert rig.runs() == ["use", "use", "use"]
        rerun(last, 1)
        assert rig.runs() == []


@pytest.mark.long
def test_of_many_equal_items_one_runs_and_the_status_counts_the_rest(rig: Rig) -> None:
    plan, steps = rig.run("steps: " + json.dumps([step("each", foreach=[1] * 1500)]))
    assert rig.runs() == ["each"]
    assert steps["each"]["items"]["cached"] == 1499
    assert "1499 items" in rig.ctl("plan", "status", plan)
    assert "1500 of 1500 done, 1499 cached" in rig.ctl("plan", "status", "--steps", plan)


@pytest.mark.long
def test_a_rerun_warns_that_the_cache_cannot_see_the_new_work_of_a_step_without_outputs(rig: Rig) -> None:
    use = step("use", "touch o", needs="fetch", foreach="${{ steps.fetch.json }}", outputs={"o": "o"})
    steps = [step("fetch", "echo [1]"), use, step("last", needs="use")]
    plan, _ = rig.run("steps: " + json.dumps(steps))
    command = ["plan", "rerun", plan, "--dry-run", "--from", "fetch"]
    assert 'step "use" can still hit the cache' in rig.try_ctl(*command).stderr
    assert rig.try_ctl(*command, "--from", "use").stderr == ""
