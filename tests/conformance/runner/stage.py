"""Runs scenarios on a node and workers that they share.

All kinds of worker take each step together, so a slow fault of the node is staged once. A kind that fails a step drops
out, and the others go on.
"""

import itertools
import json
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from hive_orchestration import HiveError

from . import steps
from .drivers import Driver
from .errors import StepError, UnavailableError
from .nodes import Nodes
from .scenarios import Scenario
from .subject import Subject
from .waiting import pause

PASSED, FAILED, NOT_SUPPORTED, NOT_RUN = "passed", "failed", "not supported", "not run"
_START_SECONDS = 120  # for a worker to start and register
# Starting a cluster fails with AssertionError.
_STAGE_FAILURES = (StepError, HiveError, OSError, subprocess.CalledProcessError, AssertionError)


@dataclass(frozen=True)
class Verdict:
    outcome: str
    reason: str = ""
    worker_log: str = ""


Report = Callable[[Scenario, dict[str, Verdict], float], None]
Observe = Callable[[Scenario, Subject], None]


def group_by_stage(scenarios: list[Scenario]) -> Iterator[list[Scenario]]:
    """A cluster serves one scenario, because a fault moves its leader and its workers."""
    for (_, setup), group in itertools.groupby(scenarios, lambda scenario: (scenario.group, scenario.setup)):
        neighbors = list(group)
        yield from ([one] for one in neighbors) if setup.cluster else [neighbors]


class Stage:
    """Nodes and workers start when a scenario first needs them, and are replaced after a failure."""

    def __init__(self, scenarios: list[Scenario], drivers: list[Driver], observe: Observe | None = None) -> None:
        """`observe` is called for each driver after a scenario that all have passed, before its tasks are canceled."""
        self._observe = observe
        self._scenarios = scenarios
        self._drivers = drivers
        self._has_link = any(name in ("link", "lose_response") for one in scenarios for name, _ in one.steps)
        self._stack = ExitStack()
        self._folder = Path()
        self._nodes: Nodes | None = None
        self._subjects: dict[str, Subject] = {}

    def run(self, report: Report) -> None:
        """Calls `report` after each scenario, with the verdict of each driver and the seconds that it took."""
        with self._stack:
            for scenario in self._scenarios:
                pause(0)
                began = time.monotonic()
                report(scenario, self._judge(scenario), time.monotonic() - began)

    def _judge(self, scenario: Scenario) -> dict[str, Verdict]:
        verdicts = {}
        for driver in self._drivers:
            if missing := scenario.needs - driver.features:
                verdicts[driver.name] = Verdict(NOT_SUPPORTED, f"needs {', '.join(sorted(missing))}")
        playing = [driver for driver in self._drivers if driver.name not in verdicts]
        rest = Verdict(PASSED)
        try:
            if playing:
                self._play(scenario, [self._subject(driver, scenario) for driver in playing], verdicts)
        except UnavailableError as failure:
            rest = Verdict(NOT_RUN, str(failure))
        except _STAGE_FAILURES as failure:
            rest = Verdict(FAILED, f"the scenario could not be staged: {failure}")
        verdicts = {driver.name: verdicts.get(driver.name, rest) for driver in self._drivers}
        if any(verdict.outcome in (FAILED, NOT_RUN) for verdict in verdicts.values()):
            self._stack.close()
            self._nodes, self._subjects = None, {}
        return verdicts

    def _subject(self, driver: Driver, scenario: Scenario) -> Subject:
        if self._nodes is None:
            self._folder = Path(tempfile.mkdtemp(prefix="hive-conformance-"))
            self._stack.callback(shutil.rmtree, self._folder, ignore_errors=True)
            self._nodes = Nodes(scenario.setup, self._folder, self._stack)
        if driver.name not in self._subjects:
            home = self._folder / f"worker-{len(self._subjects)}"
            self._subjects[driver.name] = Subject(driver, scenario.setup, self._nodes, home, has_link=self._has_link)
            self._stack.callback(self._subjects[driver.name].close)
        return self._subjects[driver.name]

    def _play(self, scenario: Scenario, subjects: list[Subject], verdicts: dict[str, Verdict]) -> None:
        for subject in subjects:
            subject.begin()
        playing, is_starting = list(subjects), True
        for number, (name, argument) in enumerate([("expect", {"workers": ["active"]}), *scenario.steps]):
            deadline = time.monotonic() + max(scenario.timeout_s, _START_SECONDS if is_starting else 0)
            # The first expectation after the start of a worker may have to wait for its imports.
            is_starting = (name == "worker" and "start" in argument) or (is_starting and name != "expect")
            if name in steps.FOR_ALL:
                steps.FOR_ALL[name](self._nodes, argument, deadline)
                continue
            for subject in list(playing):
                try:
                    steps.FOR_EACH[name](subject, subject.expand(argument), deadline)
                except StepError as failure:
                    step = (
                        f"step {number}, {name}: {json.dumps(argument)[:200]}" if number else "waiting for the worker"
                    )
                    verdicts[subject.driver.name] = Verdict(FAILED, f"{step}\n{failure}", subject.log_tail())
                    playing.remove(subject)
            if not playing:
                return
        if playing == subjects:  # otherwise everything is replaced
            for subject in subjects:
                if self._observe:
                    self._observe(scenario, subject)
                subject.end()
