"""What a run tells its user: the warnings of its steps, the work that ran, and unintended inputs."""

import json
import os
import re
from pathlib import Path

import pytest
from file_rig import Rig

PARAMS = "params: {data: {type: external, default: data}, x: {type: string}}"
DATA = "${{ params.data }}"


def plan_of(*steps: dict[str, object]) -> str:
    return f"{PARAMS}\nsteps: {json.dumps(steps)}\n"


def summary(rig: Rig, text: str, *arguments: str) -> dict[str, str]:
    printed = rig.ctl("plan", "submit", "--wait", rig.write_plan(text), *arguments)
    return dict(re.findall(r"^(\w+(?: \w+)?)  +(.*)$", printed, re.MULTILINE))


@pytest.mark.parametrize("is_nested", [False, True])
def test_the_warning_of_an_uncached_step_is_in_the_summary_and_the_report(rig: Rig, is_nested: bool) -> None:
    rig.write("data", "a\n")
    step: dict[str, object] = {"name": "s", "run": f": > {DATA}"}
    if is_nested:
        inner = {"params": {"data": {"type": "external"}, "x": {"type": "string"}}, "steps": [step]}
        step = {"name": "sub", "params": {"data": DATA}, "plan": inner}
    ended = rig.try_submit(plan_of(step), "--wait", "-o", "json")
    assert ended.returncode == 0, ended.stderr
    plan = json.loads(ended.stdout)
    (found,) = plan["status"]["cache_warnings"]
    assert (found["step_name"], "an external input changed" in found["message"]) == ("s", True)
    assert f"warning: {found['message']}" in ended.stderr
    assert rig.json("report", plan["id"])["plan"]["status"]["cache_warnings"] == [found]


def test_writing_through_a_link_fails_an_uncached_step(rig: Rig) -> None:
    rig.write("data", "a\n")
    _, steps = rig.run(plan_of({"name": "s", "files": [DATA], "run": "echo s >> $RUNS; : > data"}))
    assert (steps["s"]["state"], rig.runs()) == ("failed", ["s"])
    assert "'data' is a link, so writing to it changes the original" in steps["s"]["reason_text"]


def test_a_step_that_only_reads_has_no_warning(rig: Rig) -> None:
    rig.write("data", "a\n")
    ended = rig.try_submit(plan_of({"name": "s", "files": [DATA], "run": f"cmp data {DATA}"}), "--wait")
    assert (ended.returncode, ended.stderr) == (0, "")


@pytest.mark.parametrize("command", ["submit", "files", "run", "rerun"])
def test_results_in_an_external_folder_are_refused(rig: Rig, command: str) -> None:
    rig.write("data/a", "a\n")
    (rig.folder / "link").symlink_to("data")
    step = {"name": "s", "run": f"ls {DATA} > o", "outputs": {"o": "o"}}
    text = plan_of(step)
    if command == "files":
        step |= {"run": "ls in > o", "files": {"in": {"external": "data"}}}
        text = f"steps: [{json.dumps(step)}]\n"
    text += "outputs: {o: '${{ steps.s.files.o }}'}"
    start = ["submit", str(rig.write_plan(text))]
    if command == "run":
        rig.ctl("plan", "define", start[1])
        start = ["run", "test"]
    elif command == "rerun":
        start = ["rerun", rig.run(text)[0], "--all"]
    assert "external input" not in rig.try_ctl("plan", *start, "--output-dir", "data-out").stderr
    ended = rig.try_ctl("plan", *start, "--output-dir", "link/results")
    assert f"link/results is in the external input {rig.folder}/data," in ended.stderr
    assert (ended.returncode == 0, (rig.folder / "data/results").exists()) == (False, False)


def test_an_upload_that_gitignore_has_emptied_is_refused(rig: Rig) -> None:
    for name in ("a.fq", "deep/b.fq", ".gitkeep"):
        rig.write(f"reads/{name}", name)
    rig.write("reads/.gitignore", "*.fq\n")
    text = "params: {d: {type: file}}\nsteps: [{name: s, foreach: '${{ params.d }}', run: 'true'}]"
    ended = rig.try_submit(text, "--wait", "-p", "d=@reads")
    assert ended.returncode != 0
    assert ".gitignore leaves out all its files (a.fq, deep/b.fq); move those rules" in ended.stderr
    (rig.folder / "reads/.gitignore").rename(rig.folder / ".gitignore")
    assert summary(rig, text, "-p", "d=@reads")["work"] == "2 ran"


@pytest.mark.parametrize(("kind", "value"), [("external", "in"), ("file", "@in")])
def test_the_summary_names_the_files_of_a_folder_that_ran(rig: Rig, kind: str, value: str) -> None:
    for name in ("aa", "ab", "deep/aa"):
        rig.write(f"in/{name}", name)
    step = {"name": "s", "foreach": "${{ params.d }}", "run": "cat ${{ item }}", "cache": True}
    text = f"params: {{d: {{type: {kind}}}}}\nsteps: [{json.dumps(step)}]"
    lines = summary(rig, text, "-p", f"d={value}")
    assert (lines["work"], lines["ran for"]) == ("3 ran", "aa, ab, deep/aa")
    rig.write("in/deep/aa", "new")
    lines = summary(rig, text, "-p", f"d={value}")
    assert (lines["work"], lines["ran for"]) == ("1 ran, 2 cached", "deep/aa")


def test_explain_names_only_the_inputs_that_reach_a_step(rig: Rig) -> None:
    text = """
        params: {all: {type: external, default: in}, one: {type: external, default: in/a}}
        defaults: {cache: true}
        steps:
          - {name: unrelated, run: 'ls ${{ params.all }}'}
          - {name: first, run: 'cat ${{ params.one }} > o', outputs: {o: o}}
          - {name: second, needs: first, run: 'cat ${{ steps.first.files.o }} > o', outputs: {o: o}}
          - {name: join, needs: second, cache: true, run: 'wc ${{ steps.second.files.o }}'}
    """
    for content in ("old", "newer"):
        rig.write("in/a", content)
        plan, _ = rig.run(text)
    assert f"of the steps that it needs have changed: {rig.folder}/in/a." in " ".join(rig.explain(plan, "join").split())


def test_a_cached_run_over_large_inputs_reads_none_of_them(rig: Rig) -> None:
    for index in range(1000):
        os.truncate(rig.write(f"data/{index}", ""), 10**10)
    text = plan_of({"name": "s", "foreach": DATA, "run": "test -s ${{ item }}", "cache": True})
    rig.wait(rig.submit(text), seconds=600)

    def bytes_read() -> int:
        """Counts the worker's threads, and its children that have ended."""
        return int(Path(f"/proc/{rig.workers[0].pid}/io").read_text().split()[1])

    before = bytes_read()
    assert summary(rig, text)["work"] == "0 ran, 1000 cached"
    assert bytes_read() - before < 1_000_000  # one block of each input would be four times as much
