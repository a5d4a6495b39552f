"""Tests the logic of scripts/dev/releases/test-release, without running a release's tests."""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "scripts/dev/releases"))
from release_tests.public import PythonSurface, prune_python, prune_typescript
from release_tests.suites import read_report, select_files
from release_tests.tree import (
    FROM_RELEASE,
    FROM_TODAY,
    SetupError,
    add_flat_scripts,
    check_versions,
    remove_internal_tests,
)
from release_tests.verdict import Outcome, judge, read_exceptions

SURFACE = PythonSurface.read("python Client\npython Handle.result\npython models.task.Task\n", "self._engine")
PYTHON = """import pytest
from hive_orchestration import Client, worker_run
from hive_orchestration.handles import Handle, Hidden
from hive_orchestration.models.task import Task

CASES = [Hidden(1)]

@pytest.fixture
def hidden():
    return Hidden()

@pytest.mark.parametrize("case", CASES)
def test_by_constant(case): ...
def test_by_fixture(hidden): ...
def test_by_module(): worker_run.start()
def test_by_member(): Client()._engine.stop()
def test_by_patch(monkeypatch): monkeypatch.setattr("hive_orchestration.retries.LIMIT", 1)
def test_public():
    hidden = Handle(Client(), Task())
    return hidden._asdict()
"""
TYPESCRIPT = """import { Client } from "hive-orchestration";
import { Session } from "../src/worker/registration.js";

test("public", async () => {
  new Client();
});

test.each([
  [1],
])("internal %s", () => {
  new Session();
});
"""
EXCEPTIONS = """
[[corrected]]
test = "a.py::test_wrong"
wrong_result = "It gave 1."
failure = "2 != 1"

[[outgrown]]
test = "c.py::test_all"
addition = "A new header."
failure = "untested"

[[not_public]]
test = "b.py"
reason = "It reads the source."
"""


class PruningTest(unittest.TestCase):
    def test_an_internal_class_is_not_taken_for_its_public_namesake(self):
        source = "class Request:\n    pass\nclass Request(Base):\n"
        surface = PythonSurface.read("python Request\n", source, "from .requests import Request")
        text = "from hive_orchestration.exchange import Request\ndef test_a(): Request()\n"
        assert prune_python(text, surface).left_out == {"test_a": "hive_orchestration.exchange.Request"}
        assert not prune_python(text.replace("exchange", "requests"), surface).left_out

    def test_python_tests_of_internals_are_removed_and_the_rest_keeps_its_lines(self):
        pruned = prune_python(PYTHON, SURFACE)
        assert pruned.left_out == {
            "test_by_constant": "hive_orchestration.handles.Hidden",
            "test_by_fixture": "hive_orchestration.handles.Hidden",
            "test_by_module": "hive_orchestration.worker_run",
            "test_by_member": "_engine",
            "test_by_patch": "hive_orchestration.retries.LIMIT",
        }
        lines = pruned.text.splitlines()
        assert lines[1:4] == [
            "from hive_orchestration import Client",
            "from hive_orchestration import Handle",
            "from hive_orchestration.models.task import Task",
        ]
        assert not any(lines[4:-3])
        assert lines[-3:] == PYTHON.splitlines()[-3:]
        assert len(lines) == len(PYTHON.splitlines())

    def test_typescript_tests_that_import_from_the_source_are_removed(self):
        pruned = prune_typescript(TYPESCRIPT)
        assert pruned.left_out == {"internal %s": "Session"}
        assert pruned.text.split() == " ".join(TYPESCRIPT.splitlines()[i] for i in (0, 3, 4, 5)).split()

    def test_a_typescript_group_keeps_its_public_tests(self):
        internal = 'test("a", () => {\n    run();\n    new Session();\n  });'
        group = 'describe("group", () => {\n  ' + internal + '\n\n  test("b", () => run());\n});\n'
        pruned = prune_typescript('import { Session } from "../src/session.js";\n' + group)
        assert (pruned.left_out, pruned.text) == ({"a": "Session"}, "\n" + group.replace(internal, "\n" * 3))

    def test_an_autouse_fixture_belongs_to_every_test(self):
        text = "@pytest.fixture(autouse=True)\ndef reset(client): client._engine\ndef test_it(): ...\n"
        assert prune_python(text, SURFACE).left_out == {"test_it": "_engine"}

    def test_a_mark_can_name_a_fixture(self):
        text = 'def reset(client): client._engine\n@pytest.mark.usefixtures("reset")\ndef test_it(): ...\n'
        assert prune_python(text, SURFACE).left_out == {"test_it": "_engine"}

    def test_a_public_module_has_internal_names(self):
        names = ["models.task", "models.task.Task", "models.task.LIMIT", "models.base"]
        assert [SURFACE.is_internal(f"hive_orchestration.{name}") for name in names] == [False, False, True, True]

    def test_typescript_tests_that_use_the_source_through_a_function_are_removed(self):
        public = 'test("open a Session", () => client.open());\n'
        pruned = prune_typescript(
            'import { Session } from "../../src/worker/registration.js";\n'
            'test("indirect", () => open());\n'
            "function open() {\n  return new Session();\n}\n" + public
        )
        assert (pruned.left_out, pruned.text) == ({"indirect": "Session"}, "\n" * 5 + public)


class VerdictTest(unittest.TestCase):
    def judge(self, *outcomes, whole_paths=()):
        return judge([Outcome(*one) for one in outcomes], read_exceptions(EXCEPTIONS), whole_paths)

    def test_listed_failures_are_no_errors(self):
        verdict = self.judge(
            ("a.py::test_wrong[case]", "failed", "assert 2 != 1"),
            ("a.py::test_right", "passed"),
            ("a.py::test_as_root", "skipped", "needs root"),
            ("b.py::test_layout", "failed"),
            ("c.py::test_all", "failed", "untested: header"),
            whole_paths=[""],
        )
        assert (verdict.passed, verdict.errors) == (1, [])
        assert verdict.expected_failures == ["a.py::test_wrong[case]: It gave 1.", "c.py::test_all: A new header."]
        assert verdict.skipped == ["a.py::test_as_root: needs root"]
        assert verdict.not_public == ["b.py::test_layout: It reads the source."]

    def test_every_other_difference_from_the_list_is_an_error(self):
        for outcome, error in [
            (("a.py::test_wrong_too", "failed", "2 != 1"), "failed: 2 != 1"),
            (("a.py::test_wrong", "passed"), "passed, but is listed as an expected failure"),
            (("a.py::test_wrong", "failed", "timeout"), "failed without the listed text '2 != 1': timeout"),
        ]:
            assert self.judge(outcome).errors == [f"{outcome[0]}: {error}"]

    def test_a_listed_test_must_exist_if_its_file_has_run(self):
        assert self.judge(whole_paths=["a.py"]).errors == ["a.py::test_wrong: is listed, but there is no such test"]

    def test_an_entry_needs_its_reason(self):
        unclear = EXCEPTIONS + 'may_pass = "no"'
        for text in (EXCEPTIONS.replace("It gave 1.", ""), EXCEPTIONS.replace("reason", "why"), "[[flaky]]", unclear):
            with self.assertRaises(ValueError):  # noqa: PT027 - these tests do not need pytest
                read_exceptions(text)

    def test_the_lists_of_the_releases_are_valid(self):
        lists = list((Path(__file__).parents[1] / "releases/exceptions").glob("*.toml"))
        assert lists
        for file in lists:
            read_exceptions(file.read_text())


class SetupTest(unittest.TestCase):
    def setUp(self):
        self.tree = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_no_source_comes_from_the_release(self):
        assert {"python/src", "typescript/src", "typescript/dist"} <= set(FROM_TODAY)
        assert not [(new, old) for new in FROM_TODAY for old in FROM_RELEASE if Path(new).is_relative_to(old)]

    def test_a_test_is_removed_with_the_function_that_it_imports_from_another_file(self):
        folder = self.tree / "python/tests"
        folder.mkdir(parents=True)
        (folder / "test_a.py").write_text("from test_b import gone, kept\ndef test_it(): gone()\n")
        (folder / "test_b.py").write_text("def gone(client): client._engine\ndef kept(): ...\n")
        assert remove_internal_tests(SURFACE, self.tree) == {"python/tests/test_a.py::test_it": "uses test_b.gone"}
        assert (folder / "test_a.py").read_text() == "from test_b import kept\n\n"

    def test_a_script_that_is_called_by_its_former_path_runs_in_its_own_place(self):
        script = self.tree / "setup/tool"
        script.parent.mkdir()
        script.write_text('#!/bin/sh\necho "$0: $1"\n')
        script.chmod(0o755)
        add_flat_scripts(self.tree)
        assert subprocess.check_output([self.tree / "tool", "a b"], text=True) == f"{script}: a b\n"

    def test_the_programs_of_the_release_are_refused(self):
        (self.tree / "hived").write_text("#!/bin/sh\necho hived 1.1.0\n")
        (self.tree / "hived").chmod(0o755)
        with self.assertRaisesRegex(SetupError, "but found: hived 1.1.0"):  # noqa: PT027
            check_versions(self.tree, self.tree, sys.executable)

    def test_parts_are_selected_by_suite_folder_or_file(self):
        for name in ("python/tests/test_a.py", "python/README.md", "docs/use/a.md", "docs/start/b.md"):
            (self.tree / name).parent.mkdir(parents=True, exist_ok=True)
            (self.tree / name).touch()
        assert select_files(self.tree, ["python", "docs/use"]) == {
            "python": ["python/tests/test_a.py"],
            "manual": ["docs/use/a.md"],
        }
        assert len(select_files(self.tree, [])["manual"]) == 3
        (self.tree / "docs/moved.toml").write_text('"use/a.md" = "start/b.md"')
        assert select_files(self.tree, ["docs"]) == {"manual": ["docs/start/b.md"]}
        with self.assertRaisesRegex(SetupError, "'docs/us' selects nothing"):  # noqa: PT027
            select_files(self.tree, ["docs/us"])

    def test_a_failure_that_depends_on_timing_may_pass(self):
        listed = read_exceptions(EXCEPTIONS.replace('"2 != 1"', '"2 != 1"\nmay_pass = true'))
        verdict = judge([Outcome("a.py::test_wrong", "passed")], listed, [])
        assert (verdict.passed, verdict.errors) == (1, [])

    def test_an_error_in_a_fixture_counts_as_a_failure(self):
        cases = '<testcase name="a"/><testcase name="b"><error message="m">t</error></testcase>'
        (self.tree / "report.xml").write_text(f'<suite>{cases}<testcase name="c"><skipped/></testcase></suite>')
        outcomes = read_report(self.tree / "report.xml", lambda case: case["name"])
        assert [(one.test, one.state) for one in outcomes] == [("a", "passed"), ("b", "failed"), ("c", "skipped")]
        assert outcomes[1].message == "m\nt"


if __name__ == "__main__":
    unittest.main()
