"""Tests the summary of scripts/test. Usage: summarize_tests_test.py CTEST PROGRAM (built from outcomes.cpp)"""

import contextlib
import io
import os
import shlex
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "scripts/dev/suites"))
from runner.pool import Job
from runner.suites import Ctest, Pytest, Vitest
from runner.summary import read_results, summarize

CTEST, OUTCOMES = sys.argv[1:]
PASSED = '<testcase classname="a" name="works"/>'


class Summary(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.environment = {name: value for name, value in os.environ.items() if name != "HIVE_TEST_DATA"}

    def summarize(self, *suites):
        results = {
            suite.name: read_results(suite, Job(suite.name, [], None, status=status), report, ["again"])
            for suite, status, report in suites
        }
        with contextlib.redirect_stdout(io.StringIO()) as printed:
            has_passed = summarize(results)
        summary, _, commands = printed.getvalue().partition("\nRepeat the failed tests with:\n")
        self.commands = [shlex.split(line) for line in commands.splitlines()]
        return int(not has_passed), summary.splitlines()

    def suite(self, name, status, cases):
        (self.folder / name).write_text(f"<testsuites><testsuite>{cases}</testsuite></testsuites>")
        return Vitest(name, "test-typescript", has_independent_tests=True), status, self.folder / name

    def ctest(self, *names, program=OUTCOMES, options=()):
        tests = (
            f'add_test("{n}" "{program}" "{n}")\nset_tests_properties("{n}" PROPERTIES SKIP_RETURN_CODE 4)\n'
            for n in names
        )
        (self.folder / "CTestTestfile.cmake").write_text("".join(tests))
        report = self.folder / "ctest.xml"
        command = [CTEST, "--test-dir", self.folder, "--output-junit", report, *options]
        done = subprocess.run(command, env=self.environment, capture_output=True, check=False)
        return self.summarize((Ctest("cpp"), done.returncode, report))

    def test_a_skipped_cpp_test_is_listed_with_its_reason(self):
        status, lines = self.ctest("passes", "skips")
        assert (status, lines[-1]) == (0, "1 passed, 0 failed, 1 skipped"), lines
        assert "  cpp: skips (needs root)" in lines

    def test_a_failure_never_counts_as_a_skip(self):
        status, lines = self.ctest("fails_then_skips", "fails_four_times")
        assert (status, lines[-1]) == (1, "0 passed, 2 failed, 0 skipped"), lines

    def test_a_missing_test_program_is_a_failure(self):
        status, lines = self.ctest("passes", program=self.folder / "missing")
        assert (status, lines[-1]) == (1, "0 passed, 1 failed, 0 skipped"), lines

    def test_a_test_that_reads_data_is_skipped_without_it(self):
        assert "  cpp: reads_data (HIVE_TEST_DATA is not set)" in self.ctest("reads_data")[1]
        self.environment["HIVE_TEST_DATA"] = str(self.folder)
        assert f"  cpp: reads_data (there is no folder {self.folder}/samples)" in self.ctest("reads_data")[1]
        (self.folder / "samples").mkdir()
        assert self.ctest("reads_data")[1][-1] == "1 passed, 0 failed, 0 skipped"

    def test_the_total_adds_up_all_suites(self):
        skipped = '<testcase classname="a" name="forks"><skipped message="no fork"/></testcase>'
        failed = '<testcase name="b"><failure/></testcase><testcase name="c"><error/></testcase>'
        status, lines = self.summarize(self.suite("python", 0, PASSED + skipped), self.suite("ui", 1, PASSED + failed))
        assert status == 1
        assert "  python: a: forks (no fork)" in lines
        assert lines[-3:] == [
            "  python               1 passed, 0 failed, 1 skipped",
            "  ui                   1 passed, 2 failed, 0 skipped",
            "2 passed, 2 failed, 1 skipped",
        ]

    def test_slow_tests_and_their_files_are_listed_slowest_first(self):
        cases = (f'<testcase classname="a" name="t{seconds}" time="{seconds}"/>' for seconds in (6, 1, 20))
        (self.folder / "ui.cpu").write_text("0.5\tb\n4\ta\n3\ta\tt20\n")
        _, lines = self.summarize(self.suite("ui", 0, "".join(cases)))
        assert [line.strip() for line in lines if " s  " in line] == ["7 s  a", "20 s  ui: a: t20", "6 s  ui: a: t6"]
        assert (self.folder / "ui.cpu").read_text() == "7.00\ta\n0.50\tb\n"

    def test_counting_cpu_time_keeps_the_output_and_status_of_a_command(self):
        command = [Path(sys.path[0], "count-cpu"), "a b", "sh", "-c", "echo out; echo error >&2; exit 3"]
        self.environment["HIVE_TEST_CPU"] = str(self.folder / "ui.cpu")
        done = subprocess.run(command, env=self.environment, capture_output=True, text=True, check=False)
        assert (done.returncode, done.stdout, done.stderr) == (3, "out\n", "error\n")
        self.summarize(self.suite("ui", 0, PASSED))
        assert (self.folder / "ui.cpu").read_text().split("\t")[1:] == ["a b\n"]

    def test_the_printed_command_repeats_exactly_the_failed_cpp_test(self):
        names = ("it's [a+b] (c)?", "it's [a+b] (c)? and more")
        self.ctest(*names, program="false")
        _, lines = self.ctest(*names, program="false", options=self.commands[0][2:])
        assert [line for line in lines if line.startswith("FAILED")] == [f"FAILED cpp: {names[0]}"], lines

    def test_the_printed_commands_name_pytest_cases_and_files_that_do_not_load(self):
        (self.folder / "tests").mkdir()
        (self.folder / "tests/test_a.py").touch()
        cases = '<testcase classname="tests.test_a.Group" name="test_b[x.md y]"><failure>why</failure></testcase>'
        _, *ended = self.suite("python", 1, cases + '<testcase classname="" name="tests.test_a"><error/></testcase>')
        assert "  why" in self.summarize((Pytest("python", "", str(self.folder)), *ended))[1]
        assert self.commands == [
            ["again", "--", "tests/test_a.py::Group::test_b[x.md y]"],
            ["again", "--", "tests/test_a.py"],
        ]

    def test_a_runner_that_broke_is_a_failure(self):
        for suite in (
            self.suite("crashed", 2, PASSED),
            self.suite("empty", 0, ""),
            (Ctest("lost"), 0, self.folder / "none"),
            (Ctest("unbuilt"), None, self.folder / "none"),
        ):
            status, lines = self.summarize(suite)
            assert status == 1, lines
            assert ", 1 failed, " in lines[-1]


unittest.main(argv=sys.argv[:1])
