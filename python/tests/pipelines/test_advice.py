"""Where hivectl puts advice about a correct command, and warnings of a wrong result."""

import json
import pty
import subprocess

from file_rig import program

LOAD = """
defaults: {cache: true}
steps:
  - {name: load, run: date}
  - {name: count, needs: load, run: "echo ${{ steps.load.output }}", cache: false}
"""
ADVICE = "it reads step load, which has no outputs and is cached"
LIMITS = "limits: {api: {rate: 9/1m, keys: {acme: {max_running: 5}}}}"
LIMIT_ADVICE = "key acme has no rate"


def test_advice_about_a_plan_is_on_stderr_unless_it_is_in_the_json(bare_rig):
    file = bare_rig.write_plan(LOAD)
    for command in (
        ("plan", "submit", file),
        ("plan", "define", file),
        ("schedule", "create", "s", "--every", "1h", "--plan", file),
    ):
        table, data = (bare_rig.try_ctl(*command, "--dry-run", "-o", form) for form in ("table", "json"))
        assert (table.returncode, table.stderr.count(ADVICE), data.stderr) == (0, 1, "")
        (advice,) = json.loads(data.stdout)["advice"]
        assert ADVICE in advice


def test_a_script_gets_the_advice_of_apply_on_stderr_only_if_it_is_about_a_plan(bare_rig):
    for file, words in ((bare_rig.write_plan(LOAD), ADVICE), (bare_rig.write("settings.yaml", LIMITS), LIMIT_ADVICE)):
        table, data = (bare_rig.try_ctl("apply", "-f", file, "--dry-run", "-o", form) for form in ("table", "json"))
        assert (table.returncode, words in table.stderr, data.stderr) == (0, words == ADVICE, "")
        (advice,) = json.loads(data.stdout)["advice"]
        assert words in advice


def test_a_terminal_shows_advice(bare_rig):
    command = [program("hivectl"), "apply", "--dry-run", "-f", bare_rig.write("settings.yaml", LIMITS)]
    ends = pty.openpty()
    with open(ends[0], "rb") as screen, open(ends[1], "wb", buffering=0) as terminal:
        subprocess.run(command, env=bare_rig.environment, stderr=terminal, timeout=60, check=True)
        terminal.write(b"end\n")
        assert sum(LIMIT_ADVICE in line.decode() for line in iter(screen.readline, b"end\r\n")) == 1


def test_a_rerun_gets_advice_without_a_terminal(bare_rig):
    bare_rig.write("x", "1")
    plan = bare_rig.submit("steps: [{name: a, files: {x: {local: x}}, argv: [date]}]")
    bare_rig.ctl("plan", "cancel", plan)
    bare_rig.wait(plan)
    rerun = ("plan", "rerun", plan, "--all", "--dry-run")
    assert bare_rig.try_ctl(*rerun).stderr.count("warning: the rerun uses the earlier upload") == 1
    ended = bare_rig.try_ctl(*rerun, "-o", "json")
    assert (len(json.loads(ended.stdout)["advice"]), ended.stderr) == (1, "")


def test_a_schedule_of_a_definition_gets_advice(bare_rig):
    bare_rig.ctl("plan", "define", bare_rig.write_plan("params: {n: 1}\nsteps: [{name: a, argv: [date]}]"))
    bare_rig.ctl("schedule", "create", "s", "--cron", "@yearly", "--definition", "test", "-p", "n=2")
    for command, words in (
        (("update", "s", "--definition", "test"), " drops "),
        (("backfill", "s", "--from", "2024-01-01", "--to", "2024-01-02"), " runs for 2024-01-01"),
    ):
        ended = bare_rig.try_ctl("schedule", *command)
        assert (ended.returncode, ended.stderr.count(words)) == (0, 1), ended.stderr


def test_a_warning_of_a_wrong_result_always_appears(bare_rig):
    bare_rig.write("run.sh", "echo $HIVE_FIRE_TIME")
    plan = "steps: [{name: a, files: [{local: run.sh}], run: sh run.sh, cache: true}]"
    for form in ("table", "json"):
        assert bare_rig.try_submit(plan, "--dry-run", "-o", form).stderr.count("names HIVE_FIRE_TIME") == 1


def test_advice_follows_the_error_if_there_is_no_json(bare_rig):
    ended = bare_rig.try_submit(LOAD, "-p", "unknown=1", "-o", "json")
    assert ended.stderr.startswith("error:")
    assert ADVICE in ended.stderr
