"""Compares the outcomes of a release's tests with the list of exceptions, tests/releases/exceptions/RELEASE.toml."""

import dataclasses
import tomllib
from collections.abc import Iterable
from typing import Literal


@dataclasses.dataclass(frozen=True)
class Outcome:
    test: str  # FILE::NAME, or a page of the manual
    state: Literal["passed", "failed", "skipped"]
    message: str = ""


@dataclasses.dataclass(frozen=True)
class Listed:
    test: str  # a test, or all cases of a test with parameters, or all tests of a file
    reason: str
    failure: str = ""  # text in the message of an expected failure
    may_pass: bool = False  # the old test has a race, and fails only sometimes

    def covers(self, test: str) -> bool:
        return test == self.test or test.startswith((f"{self.test}[", f"{self.test}::"))


@dataclasses.dataclass(frozen=True)
class Exceptions:
    corrected: list[Listed]
    outgrown: list[Listed]  # tests that check their own coverage of a product that has grown since
    not_public: list[Listed]


def read_exceptions(text: str) -> Exceptions:
    """Raises ValueError for an entry that lacks a key or has an unknown one."""
    keys = {
        "corrected": ("test", "wrong_result", "failure"),
        "outgrown": ("test", "addition", "failure"),
        "not_public": ("test", "reason"),
    }
    listed: dict[str, list[Listed]] = {kind: [] for kind in keys}
    for kind, entries in tomllib.loads(text).items():
        if kind not in keys:
            raise ValueError(f"unknown table '{kind}'; use one of {', '.join(keys)}")
        for entry in entries:
            may_pass = entry.pop("may_pass", False)
            if not isinstance(may_pass, bool):
                raise ValueError(f"may_pass must be true or false: {entry}")  # noqa: TRY004 - a fault in the file
            if set(entry) != set(keys[kind]) or not all(isinstance(one, str) and one for one in entry.values()):
                raise ValueError(f"each [[{kind}]] needs text for exactly {', '.join(keys[kind])}: {entry}")
            test, reason, *failure = (entry[key] for key in keys[kind])
            listed[kind].append(Listed(test, reason, "".join(failure), may_pass))
    return Exceptions(**listed)


@dataclasses.dataclass
class Verdict:
    passed: int = 0
    expected_failures: list[str] = dataclasses.field(default_factory=list)
    skipped: list[str] = dataclasses.field(default_factory=list)
    not_public: list[str] = dataclasses.field(default_factory=list)
    errors: list[str] = dataclasses.field(default_factory=list)


def _first_line(text: str) -> str:
    return text.strip().partition("\n")[0][:200]


def judge(outcomes: list[Outcome], exceptions: Exceptions, whole_paths: Iterable[str]) -> Verdict:
    """All tests below `whole_paths` have run, so a listed test there that has no outcome does not exist."""
    verdict = Verdict()
    failing = exceptions.corrected + exceptions.outgrown
    for outcome in outcomes:
        internal = next((entry for entry in exceptions.not_public if entry.covers(outcome.test)), None)
        expected = next((entry for entry in failing if entry.covers(outcome.test)), None)
        if internal:
            verdict.not_public.append(f"{outcome.test}: {internal.reason}")
        elif outcome.state == "skipped":
            verdict.skipped.append(f"{outcome.test}: {_first_line(outcome.message)}")
        elif outcome.state == "passed" and expected and not expected.may_pass:
            verdict.errors.append(f"{outcome.test}: passed, but is listed as an expected failure")
        elif outcome.state == "passed":
            verdict.passed += 1
        elif expected and expected.failure in outcome.message:
            verdict.expected_failures.append(f"{outcome.test}: {expected.reason}")
        else:
            how = f"failed without the listed text '{expected.failure}'" if expected else "failed"
            verdict.errors.append(f"{outcome.test}: {how}: {_first_line(outcome.message)}")
    paths = tuple(whole_paths)
    for entry in failing + exceptions.not_public:
        if entry.test.startswith(paths) and not any(entry.covers(outcome.test) for outcome in outcomes):
            verdict.errors.append(f"{entry.test}: is listed, but there is no such test")
    return verdict
