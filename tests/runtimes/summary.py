"""Judges one part of the suite under one runtime, by its outcomes, its proofs and the runtime's known limits."""

import re
import tomllib
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path


@dataclass
class Outcomes:
    """The names of scenarios or tests. A skipped one is followed by the reason."""

    passed: list[str] = field(default_factory=list)
    failed: list[str] = field(default_factory=list)
    skipped: list[str] = field(default_factory=list)


def limits_of(runtime: str) -> dict[str, str]:
    """For each test that may fail under the runtime, the check that is missing."""
    limits = tomllib.loads(Path(__file__).with_name("limits.toml").read_text()).get("limit", [])
    return {test: limit["check"] for limit in limits if runtime in limit["runtimes"] for test in limit["tests"]}


def summarize(runtime: str, part: str, outcomes: Outcomes, proofs: list[str]) -> tuple[bool, str]:
    """Whether the part has passed, and the text that says so. `proofs` has what each worker ran under."""
    limits = limits_of(runtime)
    problems = [name for name in outcomes.failed if name not in limits]
    problems += [f"a worker ran under {one}" for one in set(proofs) if not re.match(rf"{re.escape(runtime)}\b", one)]
    if not proofs:
        problems.append("no worker has recorded its runtime")
    missing = Counter(limits[name] for name in outcomes.failed if name in limits)
    seen = ", ".join(f"{one} ({count} records)" for one, count in Counter(proofs).items())
    lines = [f"{runtime}, {part}: {len(outcomes.passed)} passed, {len(problems)} failed, under {seen or 'nothing'}"]
    lines += [f"  NOT OFFERED ({count}) {check}" for check, count in missing.items()]
    lines += [f"  LISTED, BUT PASSED {name}" for name in outcomes.passed if name in limits]
    lines += [f"  SKIPPED {one}" for one in outcomes.skipped]
    lines += [f"  FAILED {one}" for one in problems]
    return not problems, "\n".join(lines)
