"""Collects the verdicts, and prints progress, the table and JSON."""

import sys
import textwrap
import threading
from collections import Counter
from dataclasses import asdict
from typing import Any

from .drivers import Driver
from .scenarios import Scenario
from .stage import FAILED, NOT_RUN, NOT_SUPPORTED, PASSED, Verdict

_OUTCOMES = (PASSED, FAILED, NOT_SUPPORTED, NOT_RUN)


def _summarize(verdicts: list[Verdict]) -> str:
    counts = Counter(verdict.outcome for verdict in verdicts)
    return ", ".join(f"{counts[outcome]} {outcome}" for outcome in _OUTCOMES if counts[outcome])


class Results:
    """Stages add to it from their threads."""

    def __init__(self, scenarios: list[Scenario], drivers: list[Driver]) -> None:
        self._scenarios = scenarios
        self._drivers = drivers
        self._verdicts: dict[str, dict[str, Verdict]] = {}
        self._lock = threading.Lock()

    def add(self, scenario: Scenario, verdicts: dict[str, Verdict], seconds: float) -> None:
        with self._lock:
            self._verdicts[scenario.title] = verdicts
            each = list(verdicts.values())
            outcome = _summarize(each) if len(each) > 1 else each[0].outcome
            count = f"[{len(self._verdicts)}/{len(self._scenarios)}]"
            print(f"{count} {scenario.title}: {outcome} ({seconds:.1f} s)", file=sys.stderr, flush=True)

    @property
    def has_failure(self) -> bool:
        return any(one.outcome == FAILED for verdicts in self._verdicts.values() for one in verdicts.values())

    def as_json(self) -> dict[str, Any]:
        workers = {}
        for driver in self._drivers:
            counts = Counter(verdict.outcome for verdict in self._of(driver))
            totals = {outcome.replace(" ", "_"): counts[outcome] for outcome in _OUTCOMES}
            workers[driver.name] = {"features": sorted(driver.features), **totals}
        scenarios = [
            {"name": one.title, "workers": {name: asdict(said) for name, said in self._verdicts[one.title].items()}}
            for one in self._scenarios
        ]
        return {"workers": workers, "scenarios": scenarios}

    def as_text(self) -> str:
        totals = [f"{driver.name}: {_summarize(self._of(driver))}" for driver in self._drivers]
        return "\n\n".join([self._table(), *self._problems(), "\n".join(totals)])

    def _of(self, driver: Driver) -> list[Verdict]:
        return [verdicts[driver.name] for verdicts in self._verdicts.values()]

    def _cell(self, verdict: Verdict) -> str:
        if verdict.outcome == NOT_SUPPORTED and len(self._drivers) == 1:
            return f"{NOT_SUPPORTED} ({verdict.reason})"
        return "FAILED" if verdict.outcome == FAILED else verdict.outcome

    def _table(self) -> str:
        rows = [["SCENARIO", *(driver.name for driver in self._drivers)]]
        rows += [[one.title, *map(self._cell, self._verdicts[one.title].values())] for one in self._scenarios]
        widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
        return "\n".join("  ".join(map(str.ljust, row, widths, strict=False)).rstrip() for row in rows)

    def _problems(self) -> list[str]:
        problems = []
        for scenario in self._scenarios:
            for name, verdict in self._verdicts[scenario.title].items():
                if verdict.outcome in (FAILED, NOT_RUN):
                    log = (
                        verdict.worker_log
                        and f"\nthe worker's last output:\n{textwrap.indent(verdict.worker_log, '  ')}"
                    )
                    details = textwrap.indent(verdict.reason + log, "  ")
                    problems.append(f"{verdict.outcome.upper()} {name}: {scenario.title}\n{details}")
        return problems
