"""The suites: how to start ctest, pytest or Vitest for each, and how to select one of its tests again."""

import os
import re
from dataclasses import dataclass
from pathlib import Path

CORES = len(os.sched_getaffinity(0))
# Two tests per core, because most tests wait most of the time.
PARALLEL_TESTS = str(2 * CORES)
SCRIPTS = "scripts/dev/suites"


@dataclass(frozen=True)
class Selection:
    build: Path
    length: str  # "short" or "long"; "" is every test at its full size
    share: str  # "INDEX/COUNT", or "" for all
    pattern: str
    options: list[str]  # for the suite's runner


def _literal(name: str) -> str:
    """A regular expression for this text. Unlike re.escape, it leaves spaces readable."""
    return re.sub(r"[][\\^$.|?*+(){}]", r"\\\g<0>", name)


@dataclass(frozen=True)
class Ctest:
    name: str  # "cpp", "packaging", or a test program

    @property
    def target(self) -> str:
        return self.name if "_" in self.name else "all"

    def command(self, selection: Selection, report: Path) -> list[str]:
        # no_proxy keeps the tests' curl on this machine.
        command = ["env", "no_proxy=*", "ctest", "--test-dir", str(selection.build), "-j", PARALLEL_TESTS]
        # The report must hold the end of a test's output, where the reason for a skip is.
        command += ["--output-junit", str(report), "--test-output-size-passed", "1000000"]
        command += ["--output-on-failure", "--no-tests=error"]
        labels = {"short": ["-LE", "long|packaging"], "long": ["-L", "long|shortened"], "": ["-LE", "packaging"]}
        if self.target == "all":
            command += ["-L", "packaging"] if self.name == "packaging" else labels[selection.length]
            command += ["-R", selection.pattern] if selection.pattern else []
        else:
            command += labels["short"] if selection.length == "short" else []  # a program may have no long tests
            command += ["-R", f"^{self.name}:.*({selection.pattern or '.'})"]
        command += ["-I", selection.share.replace("/", ",,")] if selection.share else []
        return command + selection.options

    def selector(self, _group: str, name: str) -> list[str]:
        return ["--", "-R", f"^{_literal(name)}$"]


@dataclass(frozen=True)
class Pytest:
    name: str
    script: str
    folder: str  # where the script starts pytest
    whole: str = ""  # the arguments for a run of the whole suite

    def command(self, selection: Selection, report: Path) -> list[str]:
        chosen = (["-k", selection.pattern] if selection.pattern else []) + selection.options
        return [*f"{SCRIPTS}/{self.script}".split(), f"--junitxml={report}", *(chosen or self.whole.split())]

    def selector(self, group: str, name: str) -> list[str]:
        """`group` is the dotted name of a module and its classes. A module that does not load is in `name` instead."""
        parts = [*group.split("."), name] if group else name.split(".")
        for end in range(1, len(parts) + 1):
            file = "/".join(parts[:end]) + ".py"
            if os.path.isfile(f"{self.folder}/{file}"):
                return ["--", "::".join([file, *parts[end:]])]
        return []


@dataclass(frozen=True)
class Vitest:
    name: str
    script: str
    has_independent_tests: bool  # or else the tests of a file build on each other
    whole: str = ""  # the arguments for a run of the whole suite

    def command(self, selection: Selection, report: Path) -> list[str]:
        reporters = ["--reporter=default", "--reporter=junit", f"--outputFile.junit={report}"]
        chosen = (["-t", selection.pattern] if selection.pattern else []) + selection.options
        return [f"{SCRIPTS}/{self.script}", *reporters, *(chosen or self.whole.split())]

    def selector(self, file: str, name: str) -> list[str]:
        if name == file or not self.has_independent_tests:
            return ["--", file]
        # The report puts " > " after the name of a group, and the filter sees a space there.
        return ["--", file, "-t", _literal(name).replace(" > ", " (> )?")]


Suite = Ctest | Pytest | Vitest

# Every layer once. The suites below contain all of these tests.
SMOKE_SUITES: list[Suite] = [
    Ctest("smoke_tests"),
    Pytest("conformance", "test-python", "python", "tests/conformance/test_conformance.py::test_scenario"),
    Vitest("browser", "test-dashboard", has_independent_tests=False, whole="tests/sub_path.test.ts"),
    Pytest("readme", "test-docs", ".", "tests/docs/test_examples.py::test_the_examples_run[README.md]"),
]
# They start in this order. The last ones are short, so that no core idles at the end.
SHORT_SUITES: list[Suite] = [
    Ctest("cpp"),
    Pytest("python", "test-python", "python", f"-n {PARALLEL_TESTS} --dist loadfile --no-loadscope-reorder"),
    Vitest("dashboard", "test-dashboard", has_independent_tests=False),
    Vitest("typescript", "test-typescript", has_independent_tests=True),
    Pytest("agents", "test-agents", "python"),
    Pytest("docs", "test-docs", "."),
]
LONG_SUITES: list[Suite] = [
    *SHORT_SUITES,
    Pytest("snakemake", f"count-cpu integrations/snakemake/tests {SCRIPTS}/test-snakemake", "integrations/snakemake"),
    Ctest("packaging"),
]
