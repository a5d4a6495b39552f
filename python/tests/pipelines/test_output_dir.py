"""--output-dir, and hivectl plan outputs."""

import fcntl
import itertools
import json
import os
import shutil
import subprocess

import pytest
from file_rig import objects_in, program

NOTICE = "HIVE-OUT-OF-DATE.txt"


def plan_of(script, name="out"):
    return f"""
        steps:
          - {{name: a, run: "{script}", outputs: {{out: {{path: out, optional: true}}}}, retry: {{max_attempts: 1}}}}
        outputs: {{"{name}": steps.a.files.out}}"""


def produce(rig, script, name="out"):
    return rig.try_submit(plan_of(script, name), "--wait", "--output-dir", "results")


def content_of(folder):
    def describe(path):
        if path.is_symlink():
            return f"-> {path.readlink()}"
        return "folder" if path.is_dir() else path.read_text().strip() + "*" * (path.stat().st_mode >> 6 & 1)

    return {
        str(one.relative_to(folder)): describe(one) for one in folder.rglob("*") if ".hive-outputs" not in one.parts
    }


def test_only_changes_are_written_and_stale_results_go(rig):
    results = rig.write("results/out/notes", "mine").parents[1]
    produce(rig, "mkdir -p out/old; echo 1 | tee out/same out/changed out/old/gone out/deleted")
    before = (results / "out/same").stat()
    (results / "out/deleted").unlink()
    ended = produce(rig, "mkdir out; echo 1 | tee out/same out/deleted; echo 2 > out/changed")
    assert "results: 2 written, 1 unchanged, 1 removed" in ended.stderr
    assert content_of(results / "out") == {"notes": "mine", "same": "1", "changed": "2", "deleted": "1"}
    assert (results / "out/same").stat().st_ctime_ns == before.st_ctime_ns
    shutil.copytree(results.rename(rig.folder / "original"), results)
    assert produce(rig, "echo 3 > out", "qc/report.txt").returncode == 0
    assert content_of(results) == {"out": "folder", "out/notes": "mine", "qc": "folder", "qc/report.txt": "3"}


def test_the_results_of_earlier_batches_are_moved_aside(rig):
    produce(rig, "mkdir -p out/jan; echo 1 | tee out/jan/a out/sum")
    ended = rig.try_submit(plan_of("mkdir out; echo 2 | tee out/feb out/sum"), "--output-dir", "results", "-o", "json")
    moved = "moved 1 earlier result (2 B) that this run did not produce to .hive-earlier-results/1"
    assert json.loads(ended.stdout)["advice"] == [moved]
    assert content_of(rig.folder / "results/out") == {"feb": "2", "sum": "2"}
    assert produce(rig, "echo 3 > out").stderr.splitlines() == [
        "note: moved 2 earlier results (4 B) that this run did not produce to .hive-earlier-results/2",
        "results: 1 written, 0 unchanged, 2 removed",
    ]
    assert produce(rig, "echo 4 > out").returncode == 0
    earlier = rig.folder / ".hive-earlier-results"
    kept = {str(path.relative_to(earlier)): path.read_text() for path in earlier.rglob("*") if path.is_file()}
    assert kept == {"1/out/jan/a": "1\n", "2/out/feb": "2\n", "2/out/sum": "2\n"}


def plans_that_withdraw_a_sample(rig):
    return [rig.run(plan_of(f"mkdir out; cd out; touch {names}"))[0] for names in ("kept withdrawn", "kept")]


def withdrawn_samples(folder):
    return sorted(str(path.parents[1].relative_to(folder)) for path in folder.rglob("withdrawn"))


def test_removed_results_go_beside_the_real_folder_and_stay_private(rig):
    plans = plans_that_withdraw_a_sample(rig)
    results = rig.folder / "disk/results"
    results.mkdir(0o700, parents=True)
    (rig.folder / "link").symlink_to(results)
    for spelling in (".", "../results/", "out/..", rig.folder / "link"):
        for plan in plans:
            command = [program("hivectl"), "plan", "outputs", plan, "--output-dir", spelling]
            subprocess.run(command, env=rig.environment, cwd=results, timeout=60, check=True)
    assert withdrawn_samples(results.parent) == [f".hive-earlier-results/{number}" for number in (1, 2, 3, 4)]
    assert (results.parent / ".hive-earlier-results").stat().st_mode & 0o777 == 0o700


def test_removed_results_stay_inside_until_the_place_beside_can_be_written(rig):
    before, after = plans_that_withdraw_a_sample(rig)
    obstacle = rig.write("disk/.hive-earlier-results", "")
    write = ("plan", "outputs", "--output-dir", "disk/results")
    rig.ctl(*write, before)
    ended = rig.try_ctl(*write, after)
    assert ended.returncode == 0
    assert "to disk/results/.hive-outputs/earlier/1, which is inside the output folder: cannot create" in ended.stderr
    assert withdrawn_samples(rig.folder / "disk") == ["results/.hive-outputs/earlier/1"]
    assert rig.try_ctl(*write, after).stderr == ""

    obstacle.unlink()
    rig.write("disk/.hive-earlier-results/1/out/withdrawn", "")
    moved = "moved disk/results/.hive-outputs/earlier/1 to disk/.hive-earlier-results/2"
    assert rig.try_ctl(*write, after).stderr == f"note: {moved}\n"
    assert withdrawn_samples(rig.folder / "disk") == [".hive-earlier-results/1", ".hive-earlier-results/2"]


@pytest.mark.long
def test_every_kind_of_output_replaces_every_other(rig):
    made = []
    for script in (
        "true",
        "echo 1 > out",
        "mkdir out",
        "mkdir out; echo 1 > out/x; chmod +x out/x",
        "mkdir -p out/x/empty; touch out/x/y",
        "mkdir -p out/z; ln -s z out/x",
    ):
        local = rig.folder / f"local-{len(made)}"
        local.mkdir()
        subprocess.run(["sh", "-c", script], cwd=local, check=True)
        made.append((rig.run(plan_of(script))[0], content_of(local)))
    for first, second in itertools.combinations(made, 2):
        for plan, expected in (first, second, first):
            rig.ctl("plan", "outputs", plan, "--output-dir", "results")
            assert content_of(rig.folder / "results") == expected


@pytest.mark.long
def test_own_and_edited_files_stop_the_update_before_any_change(rig):
    produce(rig, "mkdir out; echo 1 | tee out/edited out/stale out/other")
    out = rig.folder / "results/out"
    before = (out / "edited").stat()
    for name in ("edited", "stale", "own", "folder/own"):
        rig.write(f"results/out/{name}", "x\n")
    os.utime(out / "edited", ns=(before.st_atime_ns, before.st_mtime_ns))
    expected = content_of(out)
    ended = produce(rig, "mkdir out; echo 2 | tee out/edited out/own out/other out/folder")
    assert ended.returncode not in (0, 3)
    assert "results/out/edited, results/out/folder, results/out/own, results/out/stale; move" in ended.stderr
    assert content_of(out) == expected
    assert (out.parent / NOTICE).exists()
    out.rename(rig.folder / "saved")
    advice = ended.stderr.split("hivectl ")[-1].split()
    assert rig.json(*advice) == {"written": 4, "unchanged": 0, "removed": 0}


def test_an_own_file_that_equals_an_output_is_never_removed(rig):
    own = rig.write("results/out", "1\n")
    assert produce(rig, "echo 1 > out").returncode == 0
    assert "the output 'out' is null" in produce(rig, "true").stderr
    assert own.read_text() == "1\n"


def test_nothing_is_written_or_removed_through_a_link(rig):
    produce(rig, "mkdir out; echo 1 > out/a")
    elsewhere = (rig.folder / "results/out").rename(rig.folder / "elsewhere")
    (rig.folder / "results/out").symlink_to(elsewhere)
    assert "results/out; move it away" in produce(rig, "mkdir out; echo 2 > out/b").stderr
    assert produce(rig, "true").returncode == 0
    assert content_of(elsewhere) == {"a": "1"}


@pytest.mark.long
def test_a_failed_plan_or_download_marks_the_earlier_results(rig):
    results = rig.folder / "results"
    produce(rig, "echo 1 > out")
    assert produce(rig, "exit 1").returncode == 3
    failed = next(word for word in (results / NOTICE).read_text().split() if word.startswith("task-"))
    assert rig.try_ctl("plan", "outputs", failed, "--output-dir", "results").returncode == 3
    produce(rig, "echo 1 > out")
    assert content_of(results) == {"out": "1"}
    plan, _ = rig.run(plan_of("echo 2 > out"))
    for piece in objects_in(rig.store):
        piece.write_text("?\n")
    assert rig.try_ctl("plan", "outputs", plan, "--output-dir", "results").returncode != 0
    assert content_of(results).keys() == {"out", NOTICE}
    assert content_of(results)["out"] == "1"


def test_unfit_names_and_folders_are_refused_before_the_plan_starts(bare_rig):
    rig = bare_rig
    for name, message in {"../x": "contains '..'", ".hive-outputs/x": "reserved", NOTICE: "reserved"}.items():
        assert message in produce(rig, "true", name).stderr
    assert "has no outputs" in rig.try_submit("steps: [{name: a, run: 'true'}]", "--output-dir", "results").stderr
    with rig.write("results/.hive-outputs/lock", "").open() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        assert "another hivectl is using results" in produce(rig, "true").stderr
    rig.write("results/.hive-outputs/written", "damaged")
    assert "cannot read results/.hive-outputs/written" in produce(rig, "true").stderr
    assert not rig.json("plan", "list").get("plans")


@pytest.mark.long
def test_definitions_and_reruns_write_outputs_but_another_plan_does_not_remove_them(rig):
    rig.ctl("plan", "define", rig.write_plan(plan_of("echo $HIVE_TASK_ID > out")))
    first = rig.json("plan", "run", "test", "--output-dir", "results")["id"]
    assert [one["name"] for one in rig.json("plan", "outputs", first)] == ["out"]
    second = rig.json("plan", "rerun", first, "--all", "--output-dir", "results")["id"]
    other = rig.write_plan(plan_of("touch out", "different"), "other.yaml")
    assert "of another plan, 'test'" in rig.try_ctl("plan", "submit", other, "--output-dir", "results").stderr
    assert content_of(rig.folder / "results") == {"out": rig.steps(second)["a"]["task_id"]}


CHAIN = """
params: {v: 1, data: {type: object}}
steps:
  - {name: a, run: "echo ${{ params.v }} > o", outputs: {o: o}}
  - {name: b, needs: a, files: {i: "${{ steps.a.files.o }}"}, run: cp i o, outputs: {o: o}}
outputs: {a: steps.a.files.o, b: steps.b.files.o}
"""


@pytest.mark.long
def test_a_partial_plan_neither_removes_other_results_nor_passes_them_off_as_current(rig):
    file = rig.write_plan(CHAIN)
    rig.ctl("plan", "define", file)
    rig.ctl("plan", "submit", file, "--output-dir", "results")
    target = ("--target", "a", "-p", "v=2")
    partial = rig.json("plan", "submit", file, *target, "--output-dir", "part")["id"]
    for command in (
        ("outputs", partial),
        ("submit", file, *target),
        ("run", "test", *target),
        ("rerun", partial, "--from", "a"),
    ):
        ended = rig.try_ctl("plan", *command, "--output-dir", "results")
        assert ended.returncode != 0
        assert "did not produce results/b" in ended.stderr
        content = content_of(rig.folder / "results")
        assert bool(content.pop(NOTICE, None)) == (command[0] != "outputs")
        assert content == {"a": "1", "b": "1"}
        rig.ctl("plan", *command, "--output-dir", "part")
        assert content_of(rig.folder / "part") == {"a": "2"}


@pytest.mark.long
def test_a_rerun_of_only_one_step_says_how_to_get_outputs(rig):
    only = rig.json("plan", "rerun", rig.run(CHAIN)[0], "--only", "a", "-p", "v=2", "--wait")["id"]
    for options in ((), ("--output-dir", "results")):
        assert f"plan rerun {only} --failed" in rig.try_ctl("plan", "outputs", only, *options).stderr
    rig.ctl("plan", "rerun", only, "--failed", "--output-dir", "results")
    assert content_of(rig.folder / "results") == {"a": "2", "b": "2"}


@pytest.mark.long
def test_a_folder_within_an_upload_is_refused_before_anything_is_created(rig):
    texts = rig.write("texts/a", "1").parent
    rig.write("linking/a", "1").with_name("link").symlink_to(texts)
    file = rig.write_plan(CHAIN)
    rig.ctl("plan", "define", file)
    first = rig.json("plan", "submit", file, "-p", "data=@texts", "--output-dir", "texts-out")["id"]
    for command in (("submit", file), ("rerun", first, "--all"), ("run", "test")):
        for data, out in (("texts/", "texts/x/y"), ("texts", "linking/link"), ("linking", "texts/x")):
            ended = rig.try_ctl("plan", *command, "-p", f"data=@{data}", "--follow-links", "--output-dir", out)
            assert f"{out} is in the uploaded folder {data}" in ended.stderr
    assert [path.name for path in texts.iterdir()] == ["a"]
    assert len(rig.json("plan", "list")["plans"]) == 1


@pytest.mark.long
def test_every_command_refuses_unfit_outputs_before_it_starts_a_plan(rig):
    produce(rig, "echo 1 > out")
    for text, message in {
        "steps: [{name: a, wait: 1ms}]": "has no outputs",
        plan_of("touch out", NOTICE): "reserved",
        plan_of("touch out", "different"): "of another plan, 'test'",
    }.items():
        file = rig.write_plan(text, "other.yaml")
        rig.ctl("plan", "define", file)
        first = rig.json("plan", "submit", file, "--wait")["id"]
        for command in (("run", "other"), ("rerun", first, "--all"), ("rerun", first, "--all", "--file", file)):
            assert message in rig.try_ctl("plan", *command, "--output-dir", "results").stderr
            assert rig.json("plan", "list")["plans"][0]["id"] == first, command
