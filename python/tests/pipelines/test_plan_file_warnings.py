"""Mistakes that only a plan file shows, so that hivectl must find them itself."""


def test_every_command_that_reads_a_plan_file_refuses_an_ignored_interpreter(bare_rig):
    steps = "steps: [{name: a, run: x, if: 'false'}]\n"
    first = bare_rig.json("plan", "submit", bare_rig.write_plan(steps), "--wait")["id"]
    file = bare_rig.write_plan(steps + "defaults: {interpreter: [bash, -e]}")
    for command in (
        ("apply", "-f", file),
        ("plan", "define", file, "--name", "other"),
        ("plan", "rerun", first, "--all", "--file", file),
        ("schedule", "create", "yearly", "--every", "300d", "--plan", file),
    ):
        ended = bare_rig.try_ctl(*command)
        assert (ended.returncode != 0, ended.stderr.count("'run' ignores")) == (True, 1), (command, ended.stderr)
