"""`foreach` over an external folder."""

import json
import os

import pytest
from file_rig import Rig
from test_step_workers import post
from waiting_for import eventually

PARAMS = "params: {inbox: {type: external, default: inbox}}\n"
EACH = '{name: each, foreach: "${{ params.inbox }}", run: "cat ${{ item }} >> $RUNS", cache: true}'


def ran(rig: Rig, text: str) -> list[str]:
    rig.ctl("plan", "submit", "--wait", rig.write_plan(text))
    return rig.runs()


@pytest.mark.parametrize("is_nested", [False, True])
def test_only_new_and_changed_files_run(rig: Rig, is_nested: bool) -> None:
    inner = f"{{params: {{inbox: {{type: external}}}}, steps: [{EACH}]}}"
    step = f'{{name: sub, params: {{inbox: "${{{{ params.inbox }}}}"}}, plan: {inner}}}' if is_nested else EACH
    text = f"{PARAMS}steps: [{step}]"
    (rig.folder / "inbox").mkdir()
    assert ran(rig, text) == []
    for name in ("b", "it's c", "deep/d", ".hidden", ".git/e"):
        rig.write(f"inbox/{name}", name + "\n")
    assert ran(rig, text) == ["b", "deep/d", "it's c"]
    rig.write("inbox/a", "a\n")
    rig.write("inbox/deep/d", "changed\n")
    (rig.folder / "inbox/b").unlink()
    assert ran(rig, text) == ["a", "changed"]
    assert ran(rig, text) == []


def test_other_inputs_in_the_folder_are_no_items(rig: Rig) -> None:
    for name in ("b", "a", "deep/c", ".more/d"):
        rig.write(f"inbox/{name}", name + "\n")
    paths = {"inbox": "inbox", "deep": "inbox/deep", "one": "inbox/a", "more": "inbox/.more"}
    params = json.dumps({name: {"type": "external", "default": path} for name, path in paths.items()})
    plan, _ = rig.run(f"""
        params: {params}
        steps: [{EACH}, {{name: more, foreach: "${{{{ params['more'] }}}}", run: 'true'}}]
        result: steps.each.items + steps.more.items
    """)
    expected = [f"{rig.folder}/inbox/{name}" for name in ("a", "b", "deep/c", ".more/d")]
    assert json.loads(rig.ctl("task", "result", plan)) == expected


def test_a_rerun_lists_the_folder_again_and_a_retry_keeps_its_items(rig: Rig) -> None:
    rig.write("inbox/a", "a\n")
    last = f"{{name: last, needs: each, run: 'test -e {rig.folder}/go', retry: {{max_attempts: 1}}}}"
    plan, _ = rig.run(f"{PARAMS}steps: [{EACH}, {last}]")
    rig.write("go", "")
    rig.ctl("plan", "retry", plan)
    assert rig.wait(plan)["last"]["state"] == "completed"
    assert rig.runs() == ["a"]
    rig.write("inbox/b", "b\n")
    rig.ctl("plan", "rerun", plan, "--from", "last", "--wait")
    assert rig.runs() == ["b"]


@pytest.mark.parametrize(("text", "state"), [("a\n", "completed"), ("b\n", "failed")])
def test_a_retry_compares_each_listed_file(rig: Rig, text: str, state: str) -> None:
    os.utime(rig.write("inbox/a", "a\n"), (10**9, 10**9))
    last = f"{{name: last, needs: each, run: 'test -e {rig.folder}/go', retry: {{max_attempts: 1}}}}"
    plan, _ = rig.run(f"{PARAMS}steps: [{EACH}, {last}]")
    rig.write("go", "")
    rig.write("inbox/a", text)
    rig.ctl("plan", "retry", plan)
    assert rig.wait(plan)["hive.inputs"]["state"] == state
    assert (rig.state(plan), rig.runs()) == (state, ["a"])


def test_a_broken_link_is_skipped_with_a_warning(rig: Rig) -> None:
    rig.write("inbox/a", "a\n")
    (rig.folder / "inbox/latest").symlink_to("gone")
    plan, _ = rig.run(f"{PARAMS}steps: [{EACH}]")
    assert (rig.state(plan), rig.runs()) == ("completed", ["a"])
    assert f"skips the broken links in {rig.folder}/inbox: latest" in rig.try_ctl("plan", "status", plan).stderr


def test_a_failure_names_the_file_that_has_changed_in_a_folder(rig: Rig) -> None:
    for name in ("a", "logs/tool.log"):
        rig.write(f"inbox/{name}", "")
    write = "{name: write, run: 'echo 1 >> ${{ params.inbox }}/logs/tool.log', cache: true}"
    _, steps = rig.run(f"{PARAMS}steps: [{write}]")
    assert "its most recently changed file is logs/tool.log" in steps["write"]["reason_text"]


@pytest.mark.parametrize("listed", ["inbox/a", "elsewhere", None])
def test_a_missing_or_wrong_listing_is_no_empty_folder(bare_rig: Rig, listed: str | None) -> None:
    rig = bare_rig
    rig.write("inbox/a", "a\n")
    worker = {"name": "own", "features": ["external_inputs", "guarded_inputs"], "grace_ms": 600_000}
    session = post(rig, "/sessions", worker)["session_id"]
    plan = rig.submit(f"{PARAMS}steps: [{EACH}]")
    (task,) = post(rig, f"/sessions/{session}/claim?wait=20s", {})["tasks"]
    assert "guarded_inputs" in task["spec"]["worker_features"]
    long, short = "0" * 16, "0" * 8
    text = f"{long} {short} {short}\n\n{rig.folder}/{listed}\t\t{long}\t{short}\n= {short}\n" if listed else "none"
    completed = {"result": text, "content_type": "text/plain"}
    report = {"task_id": task["task_id"], "attempt": task["attempt"], "completed": completed}
    post(rig, f"/sessions/{session}/reports", {"reports": [report]})
    if listed == "inbox/a":
        eventually(lambda: rig.steps(plan)["each"].get("items", {}).get("total") == 1, "the file is an item")
    else:
        assert "cannot list this external input" in rig.wait(plan)["each"]["reason_text"]
