"""Runs the suites in an assembled checkout, and reads their JUnit reports."""

import dataclasses
import os
import subprocess
import tomllib
import xml.etree.ElementTree as ET
from collections.abc import Callable
from pathlib import Path

from .tree import SetupError
from .verdict import Outcome

# The files of each suite. Their paths begin the ids of its tests.
FILES = {
    "python": ("python/tests/**/test_*.py",),
    "agents": ("python/tests/agents/test_*.py",),
    "typescript": ("typescript/tests/**/*.test.ts",),
    "manual": ("README.md", "CONTRIBUTING.md", "python/README.md", "docs/**/*.md"),
}
PAGE_TEST = "test_the_examples_run"


def select_files(tree: Path, selection: list[str]) -> dict[str, list[str]]:
    """The files of each suite that the selection names. It has names of suites, folders and files."""
    files = {
        suite: sorted(str(file.relative_to(tree)) for pattern in patterns for file in tree.glob(pattern))
        for suite, patterns in FILES.items()
    }
    files["python"] = [file for file in files["python"] if file not in files["agents"]]
    if (moved := tree / "docs/moved.toml").exists():  # a page that only points to its new address has no test
        old = tomllib.loads(moved.read_text(encoding="utf-8"))
        files["manual"] = [file for file in files["manual"] if file.removeprefix("docs/") not in old]

    def selects(word: str, suite: str, file: str) -> bool:
        return word == suite if word in FILES else Path(file).is_relative_to(word)

    for word in selection:
        if not any(selects(word, suite, file) for suite in files for file in files[suite]):
            raise SetupError(
                f"'{word}' selects nothing; name {', '.join(FILES)}, or a test file or page of the release"
            )
    chosen = {
        suite: [file for file in files[suite] if any(selects(word, suite, file) for word in selection or FILES)]
        for suite in files
    }
    return {suite: names for suite, names in chosen.items() if names}


def read_report(report: Path, id_of: Callable[[dict[str, str]], str]) -> list[Outcome]:
    outcomes = []
    for case in ET.parse(report).iter("testcase"):
        failures = [*case.findall("failure"), *case.findall("error")]
        skips = case.findall("skipped")
        parts = [*failures, *case.findall("system-out")] if failures else skips
        message = "\n".join(f"{one.get('message', '')}\n{one.text or ''}" for one in parts)
        outcomes.append(
            Outcome(id_of(case.attrib), "failed" if failures else "skipped" if skips else "passed", message)
        )
    return outcomes


def _python_id(case: dict[str, str]) -> str:
    """The attribute `file` names a decorator's module if there is one, so the id comes from the dotted class name."""
    module = case["classname"] or case["name"]  # a file that does not load has no class name
    return f"python/{module.replace('.', '/')}.py::{case['name']}"


@dataclasses.dataclass(frozen=True)
class Runner:
    tree: Path
    programs: Path
    python: str
    jobs: int
    pattern: str  # selects tests by name; may be empty

    def run(self, suite: str, files: list[str]) -> list[Outcome]:
        report = self.tree / f"{suite}.xml"
        pytest = [self.python, "-B", "-m", "pytest", "-q", "-p", "no:cacheprovider", f"--junitxml={report}"]
        pytest += ["--numprocesses", str(self.jobs), "--continue-on-collection-errors"]
        pytest += ["-o", "junit_logging=system-out"]
        pytest += ["-W", "ignore::pytest.PytestRemovedIn10Warning"]  # the tests were written for an older pytest
        pytest += ["-k", self.pattern] if self.pattern else []
        if suite == "python":
            below = [file.removeprefix("python/") for file in files]
            return self._run([*pytest, "--dist", "loadfile", *below], "python", report, _python_id)
        if suite == "agents":  # their script has another environment, and keeps the libraries off the network
            others = set(select_files(self.tree, [suite])[suite]) - set(files)
            options = [f"--junitxml={report}", "-k", self.pattern, *(f"--ignore={self.tree / one}" for one in others)]
            return self._run(["scripts/dev/suites/test-agents", "-q", *options], ".", report, _python_id)
        if suite == "manual":
            pages = [f"tests/docs/test_examples.py::{PAGE_TEST}[{file}]" for file in files]
            return self._run([*pytest, *pages], ".", report, lambda case: case["name"][len(PAGE_TEST) :].strip("[]"))
        vitest = ["node_modules/.bin/vitest", "run", "--reporter=dot", "--reporter=junit", "--passWithNoTests"]
        vitest += [f"--outputFile.junit={report}", f"--maxWorkers={self.jobs}"]
        vitest += ["-t", self.pattern] if self.pattern else []
        below = [file.removeprefix("typescript/") for file in files]
        return self._run(
            [*vitest, *below], "typescript", report, lambda case: f"typescript/{case['classname']}::{case['name']}"
        )

    def _run(
        self, command: list[str], folder: str, report: Path, id_of: Callable[[dict[str, str]], str]
    ) -> list[Outcome]:
        environment = os.environ | {
            "HIVED": str(self.programs / "hived"),
            "HIVE_BIN": str(self.programs),
            "PYTHON": self.python,
            "PYTHONPATH": str(self.tree / "python/src"),  # ahead of any installed package
        }
        status = subprocess.run(command, cwd=self.tree / folder, env=environment, check=False).returncode
        outcomes = read_report(report, id_of) if report.exists() else []
        has_failure = any(outcome.state == "failed" for outcome in outcomes)
        is_empty = status == 5  # pytest has selected no test
        if status != 0 and not is_empty and not (status == 1 and has_failure):
            outcomes.append(Outcome(report.stem, "failed", f"the test runner ended with status {status}; see above"))
        return outcomes
