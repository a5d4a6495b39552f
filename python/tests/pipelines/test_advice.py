"""Where hivectl puts advice about a correct command, and warnings of a wrong result."""

import json
import pty
import subprocess

from file_rig import program

PIPE = "steps: [{name: a, plan: {steps: [{name: b, run: 'date | cat'}]}}]\n"
ADVICE = "a command that fails before a '|'"


def test_a_script_gets_advice_only_in_json(bare_rig):
    file = bare_rig.write_plan(PIPE)
    limits = bare_rig.write("settings.yaml", "limits: {api: {rate: 9/1m, keys: {acme: {max_running: 5}}}}")
    for command, words in (
        (("plan", "submit", file), ADVICE),
        (("plan", "define", file), ADVICE),
        (("schedule", "create", "s", "--every", "1h", "--plan", file), ADVICE),
        (("apply", "-f", file), ADVICE),
        (("apply", "-f", limits), "key acme has no rate"),
    ):
        table, data = (bare_rig.try_ctl(*command, "--dry-run", "-o", form) for form in ("table", "json"))
        assert (table.returncode, table.stderr, data.stderr) == (0, "", "")
        (advice,) = json.loads(data.stdout)["advice"]
        assert words in advice


def test_a_terminal_shows_advice(bare_rig):
    command = [program("hivectl"), "plan", "submit", "--dry-run", bare_rig.write_plan(PIPE)]
    ends = pty.openpty()
    with open(ends[0], "rb") as screen, open(ends[1], "wb", buffering=0) as terminal:
        subprocess.run(command, env=bare_rig.environment, stderr=terminal, timeout=60, check=True)
        terminal.write(b"end\n")
        assert sum(ADVICE in line.decode() for line in iter(screen.readline, b"end\r\n")) == 1


def test_a_plan_with_an_edition_gets_advice_without_a_terminal(bare_rig):
    bare_rig.write("x", "1")
    for head, count in (("", 0), ("edition: 2027\n", 1)):
        plan = bare_rig.submit(head + "steps: [{name: a, files: {x: {local: x}}, argv: [date]}]")
        bare_rig.ctl("plan", "cancel", plan)
        bare_rig.wait(plan)
        rerun = ("plan", "rerun", plan, "--all", "--dry-run")
        assert bare_rig.try_ctl(*rerun).stderr.count("warning: the rerun uses the earlier upload") == count
        ended = bare_rig.try_ctl(*rerun, "-o", "json")
        assert (len(json.loads(ended.stdout)["advice"]), ended.stderr) == (1, "")


def test_a_schedule_gets_advice_by_the_edition_of_its_definition(bare_rig):
    for name, head, count in (("bare", "", 0), ("safe", "edition: 2027\n", 1)):
        plan = f"name: {name}\n{head}" + "params: {n: 1}\nsteps: [{name: a, argv: [date]}]"
        bare_rig.ctl("plan", "define", bare_rig.write(f"{name}.yaml", plan))
        bare_rig.ctl("schedule", "create", name, "--cron", "@yearly", "--definition", name, "-p", "n=2")
        for command, words in (
            (("update", name, "--definition", name), " drops "),
            (("backfill", name, "--from", "2024-01-01", "--to", "2024-01-02"), " runs for 2024-01-01"),
        ):
            ended = bare_rig.try_ctl("schedule", *command)
            assert (ended.returncode, ended.stderr.count(words)) == (0, count), ended.stderr


def test_a_warning_of_a_wrong_result_always_appears(bare_rig):
    plan = "steps: [{name: a, foreach: [1, 2], run: 'date | cat > shared'}]"
    for form in ("table", "json"):
        (warning,) = bare_rig.try_submit(plan, "--dry-run", "-o", form).stderr.splitlines()
        assert "can overwrite each other's" in warning


def test_advice_follows_the_error_if_there_is_no_json(bare_rig):
    ended = bare_rig.try_submit(PIPE, "-p", "unknown=1", "-o", "json")
    assert ended.stderr.startswith("error:")
    assert ADVICE in ended.stderr
