"""Compares what durable functions do with today's packages and with those of release 1.2.0."""

import argparse
import difflib
import functools
import hashlib
import json
import os
import shlex
import signal
import sys
from collections import Counter
from pathlib import Path

from compared_programs import generate
from observations import have_same_outcome
from program_recordings import record_programs
from release_packages import ROOT, Packages, released
from runner.stage import NOT_RUN, NOT_SUPPORTED
from scenario_recordings import durable_scenarios, record_scenarios

from hive_orchestration.testing import find_program

RELEASE = "1.2.0"
LANGUAGES = ("plain", "async", "typescript")
PARTS = ("programs", "moves", "scenarios")
_CASES_PER_NODE = 250
_DIFFERENCES_SHOWN = 5
_EPILOG = """\
parts:
  programs   generated programs on today's worker
  moves      the same programs, moving between the release's worker and today's
  scenarios  the durable conformance scenarios

HIVED names another program than build/bin/hived. The exit status is 1 if anything differs.
tests/releases/README.md says what is compared."""


def parse_arguments():
    parser = argparse.ArgumentParser(
        prog="compare-workflows",
        description=__doc__,
        epilog=_EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = parser.add_argument
    add("-l", "--language", action="append", choices=LANGUAGES, help="plain and async are Python; repeatable")
    add("-p", "--part", action="append", choices=PARTS, help="repeatable; default: all")
    add("-n", "--count", type=int, default=1000, help="programs for each language (default: 1000)")
    add("--seed", type=int, action="append", help="only this program, with its code and whole recording; repeatable")
    add("-k", dest="text", default="", help="only the scenarios with TEXT in their name")
    add("--interpreter", type=shlex.split, default=[], metavar="COMMAND", help="runs today's worker, such as 'bun'")
    add("--release-interpreter", type=shlex.split, default=[], metavar="COMMAND", help="runs the release's worker")
    add("--checkout", type=Path, default=ROOT, metavar="FOLDER", help="has the packages to use as today's")
    add("--repeats", type=int, default=3, metavar="N", help="how often a case that differs is repeated (default: 3)")
    arguments = parser.parse_args()
    if arguments.count < 1 or arguments.repeats < 0:
        parser.error("--count must be at least 1, and --repeats at least 0")
    if (arguments.interpreter or arguments.release_interpreter) and not arguments.language:
        parser.error("an interpreter needs --language")
    return arguments


class Reference:
    """The release's recordings. They are cached until the case, the node or the code that records them changes."""

    def __init__(self, record, language, packages):
        self._packages = packages
        self._record = record
        self._language = language
        here = Path(__file__).parent
        sources = [*here.glob("compared_worker.*"), here / "observations.py", here / f"{record.__module__}.py"]
        sources += [*(ROOT / "tests/conformance/drivers").glob("*.*")] if record is record_scenarios else []
        setting = [RELEASE, language, packages.interpreter or sys.version, os.stat(find_program()).st_mtime]
        digest = hashlib.sha256(repr(setting).encode())
        for source in sorted(sources):
            digest.update(source.read_bytes())
        cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
        self._folder = cache / "hive/release-recordings" / digest.hexdigest()[:16]
        self._folder.mkdir(parents=True, exist_ok=True)

    def _path(self, case):
        definition = {name: value for name, value in vars(case).items() if not isinstance(value, frozenset)}
        return self._folder / hashlib.sha256(repr(definition).encode()).hexdigest()[:16]

    def of(self, case):
        """Each course that the release has been seen to take."""
        path = self._path(case)
        return [json.loads(line) for line in path.read_text().splitlines()] if path.exists() else []

    def record(self, cases):
        for case, lines in zip(cases, cases and self._record(cases, self._language, [self._packages]), strict=False):
            if lines not in self.of(case):
                with self._path(case).open("ab", buffering=0) as file:
                    file.write(f"{json.dumps(lines)}\n".encode())

    def allows(self, case, lines):
        return lines in self.of(case) and "> stalled" not in lines


def compare(cases, reference, record, repeats):
    """Yields each case with its verdict, the release's recordings, and today's first one."""
    reference.record([case for case in cases if not reference.of(case)])
    found = {case.title: [lines] for case, lines in zip(cases, record(cases), strict=False)}

    def is_explained(case):
        """A repeat can excuse another order of events, but never a stall, an effect or a result."""
        first = found[case.title][0]
        is_harmless = "> stalled" not in first and any(have_same_outcome(first, one) for one in reference.of(case))
        return is_harmless and any(reference.allows(case, lines) for lines in found[case.title])

    def differing():
        return [case for case in cases if not is_explained(case)]

    for _ in range(repeats):
        reference.record(differing())
        if again := differing():
            for case, lines in zip(again, record(again), strict=False):
                found[case.title].append(lines)
    different = differing()
    for case in cases:
        first = found[case.title][0]
        verdict = "equal" if reference.allows(case, first) else "different" if case in different else "unsteady"
        if verdict == "equal" and {NOT_RUN, NOT_SUPPORTED} & set(first):
            verdict = "not run"
        yield case, verdict, reference.of(case), first


def difference(recordings, lines, context):
    """Against the most similar recording. Without a difference, all lines."""
    diffs = [list(difflib.unified_diff(one, lines, RELEASE, "today", n=context, lineterm="")) for one in recordings]
    return min(diffs, key=len) or lines


def check(part, language, arguments):
    """Prints the differences and a summary. Returns whether the part has passed."""
    packages = [Packages(arguments.checkout.resolve(), tuple(arguments.interpreter))]
    release = Packages(released(RELEASE).checkout, tuple(arguments.release_interpreter))
    packages += [release] if part == "moves" else []
    if part == "scenarios":
        record, cases = record_scenarios, [one for one in durable_scenarios(language) if arguments.text in one.title]
    else:
        seeds = arguments.seed or range(1, arguments.count + 1)
        record, cases = record_programs, [generate(seed, language) for seed in seeds]
    reference = Reference(record, language, release)
    record_today = functools.partial(record, language=language, packages=packages)
    counts = Counter()
    for start in range(0, len(cases), _CASES_PER_NODE):
        some = cases[start : start + _CASES_PER_NODE]
        for case, verdict, recordings, lines in compare(some, reference, record_today, arguments.repeats):
            counts[verdict] += 1
            if arguments.seed:
                print(f"{verdict}: {case}", *difference(recordings, lines, len(lines)), sep="\n    ")
            elif verdict != "equal":
                shown = difference(recordings, lines, 2)[:30] if counts[verdict] <= _DIFFERENCES_SHOWN else []
                print(f"{verdict}: {language} {part}, {case.title}", *(line[:400] for line in shown), sep="\n    ")
        print(f"{language} {part}: {', '.join(f'{count} {verdict}' for verdict, count in counts.items())}", flush=True)
    if not cases:
        print(f"{language} {part}: no scenario matches")
    return bool(cases) and not counts["different"]


def main():
    arguments = parse_arguments()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the nodes and workers are stopped
    parts = arguments.part or (["programs"] if arguments.seed else ["scenarios"] if arguments.text else PARTS)
    passed = [check(part, language, arguments) for language in arguments.language or LANGUAGES for part in parts]
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
