"""Runs the workflow scenarios and the packages' workflow tests under other runtimes, which it installs."""

import argparse
import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from xml.etree import ElementTree as ET

from runner import scenarios
from runner.__main__ import find_hived, run
from runner.drivers import describe
from runner.errors import UsageError
from runner.stage import NOT_SUPPORTED, PASSED
from runtimes import RUNTIMES, TEST_FILES, Runtime
from summary import Outcomes, summarize

WORKFLOW_FEATURES = {"journal", "digests", "workflows", "branches", "messages"}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="scripts/dev/suites/test-runtimes",
        description=__doc__,
        epilog="Without --scenarios and --tests, both run. HIVED names another hived than the built one.",
    )
    add = parser.add_argument
    add("runtimes", nargs="*", metavar="RUNTIME", help=f"{', '.join(RUNTIMES)}; default: all")
    add("--scenarios", nargs="*", metavar="TEXT", help="run the conformance scenarios, or those with TEXT in the name")
    add("--tests", nargs="*", metavar="FILE", help="run the package's tests, or the files such as workflow_ends")
    add("-j", "--jobs", type=int, default=3, metavar="N", help="how many run at once (default: 3)")
    arguments = parser.parse_args()
    if unknown := set(arguments.runtimes) - set(RUNTIMES):
        parser.error(f"there is no runtime {min(unknown)}; use {', '.join(RUNTIMES)}")
    if arguments.jobs < 1:
        parser.error("--jobs must be at least 1")
    if arguments.scenarios is None and arguments.tests is None:
        arguments.scenarios = arguments.tests = []
    return arguments


def run_scenarios(runtime: Runtime, texts: list[str], jobs: int, variables: dict[str, str]) -> Outcomes:
    chosen = [one for one in scenarios.load() if one.needs & WORKFLOW_FEATURES and not one.is_long]
    chosen = [one for one in chosen if any(text in one.title for text in texts or [""])]
    if not chosen:
        raise UsageError("no workflow scenario matches; see scripts/conformance --list")
    prefix = ["env", *(f"{name}={value}" for name, value in variables.items())]
    drivers = [describe(name, [*prefix, *map(str, command)]) for name, command in runtime.drivers().items()]
    outcomes = Outcomes()
    for scenario in run(chosen, drivers, jobs).as_json()["scenarios"]:
        for driver, verdict in scenario["workers"].items():
            name = f"{scenario['name']} [{driver}]"
            if verdict["outcome"] == PASSED:
                outcomes.passed.append(name)
            elif verdict["outcome"] != NOT_SUPPORTED:  # that depends on the kind of worker, not on the runtime
                outcomes.failed.append(name)
                print(f"\n{name}\n{verdict['reason']}\n{verdict['worker_log']}", flush=True)
    return outcomes


def run_tests(runtime: Runtime, files: list[str], jobs: int, variables: dict[str, str]) -> Outcomes:
    with tempfile.TemporaryDirectory(prefix="hive-runtimes-") as folder:
        report = Path(folder, "junit.xml")
        command = runtime.tests(files or list(TEST_FILES), jobs, report)
        if not command:
            raise UsageError(f"no test file in {runtime.folder.name}/tests matches")
        status = subprocess.call(command, cwd=runtime.folder, env=os.environ | variables, stdin=subprocess.DEVNULL)
        try:
            outcomes = read_junit(report)
        except OSError, ET.ParseError:
            return Outcomes(failed=[f"the test runner exited with status {status}, and left no report"])
    if status != (1 if outcomes.failed else 0):
        outcomes.failed.append(f"the test runner exited with status {status}")
    return outcomes


def read_junit(report: Path) -> Outcomes:
    outcomes = Outcomes()
    for case in ET.parse(report).iter("testcase"):
        name = f"{case.get('classname')}: {case.get('name')}"
        if case.find("failure") is not None or case.find("error") is not None:
            outcomes.failed.append(name)
        elif (skipped := case.find("skipped")) is not None:
            outcomes.skipped.append(f"{name} ({skipped.get('message', 'no reason given')})")
        else:
            outcomes.passed.append(name)
    return outcomes


def run_under(name: str, arguments: argparse.Namespace) -> Iterator[tuple[bool, str]]:
    """Yields the summary of each chosen part. A runtime that cannot be installed or started fails."""
    runtime = RUNTIMES[name]
    for part, run_part in (("scenarios", run_scenarios), ("tests", run_tests)):
        if (selection := getattr(arguments, part)) is None:
            continue
        print(f"test-runtimes: {name}, {part}", flush=True)
        with tempfile.NamedTemporaryFile("r", prefix="hive-runtimes-") as proofs:
            # The conformance runner passes no variable on whose name starts with HIVE_.
            variables = {"TESTED_RUNTIME": name, "TESTED_RUNTIME_PROOFS": proofs.name}
            try:
                outcomes = run_part(runtime, selection, arguments.jobs, variables | runtime.install())
            except (UsageError, subprocess.CalledProcessError) as failure:
                outcomes = Outcomes(failed=[str(failure)])
            yield summarize(name, part, outcomes, proofs.read().split())


def main() -> int:
    arguments = parse_arguments()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the scenarios stop their nodes and workers
    try:
        find_hived()
        summaries = [one for name in arguments.runtimes or RUNTIMES for one in run_under(name, arguments)]
    except UsageError as failure:
        print(f"test-runtimes: {failure}", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        return 130
    print("", *(text for _, text in summaries), sep="\n")
    return 0 if all(has_passed for has_passed, _ in summaries) else 1


if __name__ == "__main__":
    sys.exit(main())
