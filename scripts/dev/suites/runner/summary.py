"""Reads the JUnit XML reports of ctest, pytest and Vitest, and prints the summary of scripts/test."""

import re
import shlex
from collections import defaultdict
from dataclasses import dataclass, field
from pathlib import Path
from xml.etree import ElementTree

from .pool import Job
from .suites import Suite

# Written by tests/test_main.cpp.
SKIP_REASON = re.compile(r"^Skipped: (.+)$", re.MULTILINE)
SLOW_S = 5
SLOWEST_SHOWN = 5
OUTPUTS_SHOWN = 20
OUTPUT_LINES_MAX = 120


@dataclass
class Failure:
    name: str
    output: str
    command: list[str]  # repeats it


@dataclass
class Results:
    passed: int = 0
    failed: list[Failure] = field(default_factory=list)
    skipped: list[str] = field(default_factory=list)
    test_seconds: dict[str, float] = field(default_factory=dict)
    cpu_seconds: dict[str, float] = field(default_factory=dict)

    def counts(self) -> str:
        return f"{self.passed} passed, {len(self.failed)} failed, {len(self.skipped)} skipped"

    def add(self, case: ElementTree.Element, suite: Suite, command: list[str]) -> None:
        test, group = case.get("name", ""), case.get("classname", "")
        name = f"{suite.name}: {test}" if group in ("", test) else f"{suite.name}: {group}: {test}"
        self.test_seconds[name] = float(case.get("time") or 0)
        skip = case.find("skipped")
        message = "" if skip is None else skip.get("message", "")
        # ctest also writes <skipped> for a test that it could not start.
        is_missing = case.get("status") == "notrun" and not message.startswith("SKIP_")
        if is_missing or case.find("failure") is not None or case.find("error") is not None:
            output = "\n".join(part.text or part.get("message") or "" for part in case)
            self.failed.append(Failure(name, output, command + suite.selector(group, test)))
        elif skip is not None or case.get("status") == "disabled":
            reasons = SKIP_REASON.findall(case.findtext("system-out", ""))
            self.skipped.append(f"{name} ({'; '.join(reasons) or message or 'disabled or not selected'})")
        else:
            self.passed += 1


def read_results(suite: Suite, job: Job, report: Path, command: list[str]) -> Results:
    """`command` repeats the whole suite. A runner that broke or ran no test counts as one failure."""
    results = Results(cpu_seconds=sum_cpu_seconds(Path(f"{report}.cpu")))
    problem = f"the runner exited with status {job.status}" if job.status else ""
    try:
        for case in ElementTree.parse(report).iter("testcase"):
            results.add(case, suite, command)
    except (OSError, ElementTree.ParseError) as error:
        problem = f"the runner left no readable report (exit status {job.status}): {error}"
    if job.status is None:
        problem = "did not run, because an install or a build failed"
    if (problem or not results.test_seconds) and not results.failed:
        results.failed.append(Failure(f"{suite.name}: {problem or 'no test ran'}", job.output(), command))
    return results


def sum_cpu_seconds(path: Path) -> dict[str, float]:
    """The file has a line "SECONDS<tab>FILE" for each measurement. It is rewritten with a sum for each test file."""
    seconds: dict[str, float] = defaultdict(float)
    if path.exists():
        for line in path.read_text().splitlines():
            taken, file, *_ = line.split("\t")
            seconds[file] += float(taken)
        ranked = sorted(seconds.items(), key=lambda item: -item[1])
        path.write_text("".join(f"{taken:.2f}\t{file}\n" for file, taken in ranked))
    return seconds


def print_slowest(title: str, seconds: dict[str, float]) -> None:
    slow = sorted(((taken, name) for name, taken in seconds.items() if taken >= SLOW_S), reverse=True)
    if slow:
        print(f"\nSlowest {title}, of {sum(seconds.values()):.0f} s in total:")
    for taken, name in slow[:SLOWEST_SHOWN]:
        print(f"  {taken:4.0f} s  {name}")


def print_output(name: str, output: str) -> None:
    """Prints the beginning and end of a failure's output, where the first error and the verdict are."""
    lines = output.strip().splitlines()
    if len(lines) > OUTPUT_LINES_MAX:
        lines[OUTPUT_LINES_MAX // 2 : -OUTPUT_LINES_MAX // 2] = ["[the log has more lines here]"]
    print(f"\nFAILED {name}", *lines, sep="\n  ")


def summarize(suites: dict[str, Results]) -> bool:
    """Prints the slowest, skipped and failed tests, the counts, and how to repeat each failure. True if none failed."""
    total = Results()
    for results in suites.values():
        total.passed += results.passed
        total.failed += results.failed
        total.skipped += results.skipped
        total.test_seconds |= results.test_seconds
        total.cpu_seconds |= results.cpu_seconds
    print_slowest("files by CPU time", total.cpu_seconds)
    print_slowest("tests by elapsed time", total.test_seconds)
    if total.skipped:
        print("\nSkipped:", *total.skipped, sep="\n  ")
    for failure in total.failed[:OUTPUTS_SHOWN]:
        print_output(failure.name, failure.output)
    print()
    for suite, results in suites.items():
        print(f"  {suite:<20} {results.counts()}")
    print(total.counts())
    if total.failed:
        commands = dict.fromkeys(shlex.join(failure.command) for failure in total.failed)
        print("\nRepeat the failed tests with:", *commands, sep="\n  ")
    return not total.failed
