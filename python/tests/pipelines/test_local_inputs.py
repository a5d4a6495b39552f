"""The local files that a plan file names, and the links in uploaded folders."""

import pytest
from file_rig import objects_in

from hive_orchestration import HiveError

SCRIPTED = """
steps:
  - {name: a, files: {s.sh: {local: s.sh}, env.yml: {local: env.yml}}, run: sh s.sh, cache: true}
"""
EACH = """
params: {folder: {type: object}}
steps:
  - {name: each, foreach: "${{ params.folder }}", files: {in: "${{ item }}"}, run: cat in >> $RUNS}
"""


def write_project(rig, word):
    rig.write_plan(SCRIPTED, "ops/job.yaml")
    rig.write("ops/env.yml", "dependencies: [python]\n")
    rig.write("ops/s.sh", f"echo {word} >> $RUNS")


def runs_of(rig, *command):
    plan = rig.ctl(*command).split()[0]
    rig.wait(plan)
    assert rig.state(plan) == "completed"
    return rig.runs()


def test_a_local_file_is_relative_to_its_plan_file_and_part_of_the_key(rig):
    write_project(rig, "one")
    outer = rig.write_plan("steps: [{name: inner, plan: ops/job.yaml}]", "outer.yaml")
    first = rig.ctl("plan", "submit", outer).split()[0]
    rig.wait(first)
    assert rig.runs() == ["one"]
    assert runs_of(rig, "plan", "submit", outer) == []
    rig.write("ops/env.yml", "dependencies: [perl]\n")
    assert runs_of(rig, "plan", "submit", outer) == ["one"]
    write_project(rig, "two")
    assert runs_of(rig, "plan", "rerun", first, "--failed", "--file", outer) == ["two"]


@pytest.mark.long
def test_definitions_schedules_and_apply_upload_local_files(rig):
    schedule = ("schedule", "create", "nightly", "--every", "300d", "--plan", "ops/job.yaml")
    for word, store, start in [
        ("defined", ("plan", "define", "ops/job.yaml"), ("plan", "run", "job")),
        ("applied", ("apply", "-f", "ops"), ("plan", "run", "job")),
        ("scheduled", schedule, ("schedule", "trigger", "nightly")),
    ]:
        write_project(rig, word)
        pieces = rig.totals().get("pieces")
        rig.ctl(*store, "--dry-run")
        assert rig.totals().get("pieces") == pieces
        rig.ctl(*store)
        write_project(rig, "edited later")
        assert runs_of(rig, *start) == [word]
    write_project(rig, "applied")
    assert "unchanged" in rig.ctl("apply", "-f", "ops")
    rig.write("ops/stray.yml", "dependencies: []\n")
    assert "stray.yml:1" in rig.try_ctl("apply", "-f", "ops").stderr


def test_a_local_file_is_refused_over_http_or_if_it_is_missing(bare_rig):
    write_project(bare_rig, "one")
    with pytest.raises(HiveError, match="cannot name local files"):
        bare_rig.nodes[0].client.submit_plan_file(bare_rig.folder / "ops/job.yaml")
    (bare_rig.folder / "ops/s.sh").unlink()
    message = bare_rig.try_ctl("plan", "submit", "ops/job.yaml").stderr
    assert "ops/job.yaml:3" in message
    assert "cannot read ops/s.sh" in message


def test_a_link_that_foreach_would_skip_is_refused(rig):
    rig.write("in/a", "a\n")
    (rig.folder / "in/b").symlink_to("a")
    rig.ctl("plan", "define", rig.write_plan(EACH, "each.yaml"))
    outer = 'params: {f: {type: object}}\nsteps: [{name: s, plan: each.yaml, params: {folder: "${{ params.f }}"}}]'
    assert 'step "s/each": foreach skips the link "b"' in rig.try_submit(outer, "-p", "f=@in", "--dry-run").stderr
    for command in (("submit", "each.yaml"), ("run", "each")):
        ended = rig.try_ctl("plan", *command, "-p", "folder=@in")
        assert ended.returncode != 0
        assert 'skips the link "b"' in ended.stderr


@pytest.mark.long
def test_a_run_of_a_definition_names_skipped_links_once_and_before_the_upload(bare_rig):
    rig = bare_rig
    rig.write("in/a", "a\n").with_name("b").symlink_to("a")
    rig.ctl("plan", "define", rig.write_plan(EACH))
    for options in (["--dry-run"], []):
        ended = rig.try_ctl("plan", "run", "test", "-p", "folder=@in", *options)
        assert (ended.returncode != 0, ended.stderr.count('skips the link "b"')) == (True, 1), ended.stderr
    assert not objects_in(rig.store)


def test_a_schedule_of_a_task_names_the_parameter_option_that_it_refuses(bare_rig):
    for option, value in (("--param", "a=1"), ("--params-file", "v.yaml")):
        ended = bare_rig.try_ctl("schedule", "create", "s", "--every", "300d", option, value, "--", "true")
        assert f"add --plan or --definition (field: {option})" in ended.stderr


@pytest.mark.long
def test_links_in_the_output_of_a_step_are_reported_when_foreach_starts(rig):
    text = """steps:
- {name: make, run: mkdir d; touch d/a; ln -s a d/b, outputs: {d: d}}
- {name: each, needs: make, foreach: "${{ steps.make.files.d }}", run: "true"}
"""
    each = rig.run(text)[1]["each"]
    assert each["state"] == "failed"
    assert 'skips the link "b"' in each["reason_text"]


def test_follow_links_uploads_targets_and_refuses_loops_and_broken_links(rig):
    rig.write("in/a", "a\n")
    (rig.folder / "in/file").symlink_to(rig.write("far/b", "b\n"))
    (rig.folder / "in/folder").symlink_to("../far")
    submit = ("plan", "submit", rig.write_plan(EACH), "-p", "folder=@in")
    assert "add --follow-links" in rig.try_ctl(*submit).stderr
    assert runs_of(rig, *submit, "--follow-links") == ["a", "b", "b"]
    for target, message in (("../in", "leads back"), ("gone", "cannot follow the link in/folder/bad")):
        (rig.folder / "far/bad").symlink_to(target)
        assert message in rig.try_ctl("file", "put", "in", "--follow-links").stderr
        (rig.folder / "far/bad").unlink()


@pytest.mark.long
def test_every_command_takes_a_parameter_file_and_follows_links(rig):
    (rig.folder / "in").mkdir()
    (rig.folder / "in/link").symlink_to(rig.write("target", "first\n"))
    rig.write_plan(EACH, "each.yaml")
    rig.write_plan("steps: [{name: a, files: {in: {local: in}}, run: cat in/link >> $RUNS}]", "local.yaml")
    rig.write("v.yaml", "folder: '@in'")
    rig.ctl("plan", "define", "each.yaml")
    first = rig.json("plan", "submit", "each.yaml", "--params-file", "v.yaml", "--follow-links", "--wait")["id"]
    assert rig.runs() == ["first"]
    cases = [
        ("", "plan run each --params-file v.yaml --follow-links"),
        ("", f"plan rerun {first} --failed --params-file v.yaml --follow-links"),
        ("plan define local.yaml --follow-links", "plan run local"),
        ("apply -f local.yaml --follow-links", "plan run local"),
        ("schedule create s --every 300d --plan each.yaml --params-file v.yaml --follow-links", "schedule trigger s"),
        ("schedule update s --plan each.yaml --params-file v.yaml --follow-links", "schedule trigger s"),
    ]
    for number, (store, start) in enumerate(cases):
        rig.write("target", f"{number}\n")
        if store:
            rig.ctl(*store.split())
        assert runs_of(rig, *start.split()) == [str(number)], (store, start)


def test_a_rerun_names_the_earlier_uploads_that_it_uses(rig):
    rig.write("x", "1")
    file = rig.write_plan("""
        params: {data: {type: object}, n: 1}
        steps:
          - {name: a, files: {a.sh: {local: x}, data: "${{ params.data }}"}, argv: ["true"]}
          - {name: b, plan: {steps: [{name: c, files: {c.sh: {local: x}}, argv: ["true"]}]}}
        """)
    plan = rig.json("plan", "submit", file, "-p", "data=@x", "--wait")["id"]

    def warnings(*options):
        return rig.json("plan", "rerun", plan, "--failed", "--wait", *options)["advice"]

    scripts, data = warnings()
    assert 'earlier upload of "a.sh", "c.sh"; after an edit, add --file' in scripts
    assert 'earlier uploads for parameter "data"; after an edit, add -p' in data
    assert warnings("--file", file) == [data]
    assert warnings("-p", "data=@x") == [scripts]
