"""Warnings that only a plan file shows, so that hivectl must print them itself."""


def test_every_command_that_reads_a_plan_file_warns_of_an_ignored_interpreter(bare_rig):
    file = bare_rig.write("lax.yaml", "{steps: [{name: a, run: x, if: 'false'}], defaults: {interpreter: [bash, -e]}}")
    first = bare_rig.json("plan", "submit", file, "--wait")["id"]
    for command in (
        ("apply", "-f", file),
        ("plan", "define", file, "--name", "other"),
        ("plan", "rerun", first, "--all", "--file", file),
        ("schedule", "create", "yearly", "--every", "300d", "--plan", file),
    ):
        ended = bare_rig.try_ctl(*command)
        assert (ended.returncode, ended.stderr.count("'run' ignores")) == (0, 1), (command, ended.stderr)
