"""The build refuses a field of the schema that lacks an option, or has one that cannot work."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

PROTO = Path(__file__).parents[2] / "proto"


def generate_with(folder, head, line):
    """Runs the build's generator on a copy of the schema in which this line follows the head."""
    copy = shutil.copytree(PROTO, folder / "proto")
    [path] = [path for path in copy.glob("hive/v1/*.proto") if head in path.read_text()]
    path.write_text(path.read_text().replace(head, f"{head}{line}\n"))
    command = [sys.executable, copy / "generator/generate_cpp.py", "protoc", folder]
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)


def generate(folder, message, field):
    """The same for a message with one more field."""
    return generate_with(folder, f"message {message} {{\n", f"bool novel = 900 {field};")


@pytest.mark.parametrize(
    ("message", "options", "complaint"),
    [
        ("ListTasksRequest", "", "needs (since)"),
        ("TaskSpec", "[(role) = WORK]", "needs (since)"),
        ("Timeouts", "[(since) = 23]", "is a field of a task, so it needs (role)"),
        ("Timeouts", "[(since) = 23, (role) = HINT]", "cannot be a HINT"),
    ],
)
def test_a_new_field_with_a_missing_or_wrong_option_fails_the_build(tmp_path, message, options, complaint):
    run = generate(tmp_path, message, options)
    assert run.returncode == 1
    assert f"{message}.novel {complaint}" in run.stderr


def test_a_new_field_with_its_options_is_refused_for_older_nodes_and_ignored_by_reruns(tmp_path):
    generate(tmp_path, "TaskSpec", "[(since) = 23, (role) = SCHEDULING]").check_returncode()
    code = (tmp_path / "schema_fields.cpp").read_text()
    assert 'if (newest.level < 23 && one.novel() != 0) newest = {23, "novel"};' in code
    assert "one.clear_novel();" in code


def test_an_enum_value_alone_raises_the_newest_level(tmp_path):
    first = "STEP_TRIGGER_UNSPECIFIED = 0;\n"
    generate_with(tmp_path, first, "STEP_TRIGGER_NOVEL = 900 [(value_since) = 99];").check_returncode()
    assert "newest_field_level = 99;" in (tmp_path / "schema_constants.hpp").read_text()
