"""The worker adds no Sentry event for a failure that the program has reported, and none at all with sentry=False."""

import json
import os
import subprocess
import sys
from collections import Counter
from pathlib import Path
from typing import Any

import pytest

pytestmark = pytest.mark.usefixtures("hive_server")

MODES = {
    "threads": {},
    "fork": {"processes": 1, "start_method": "fork"},
    "spawn": {"processes": 1, "start_method": "spawn"},
}
REPORTED = ["captures", "logs_exception", "logs_text", "logs_and_refuses", "wraps", "wraps_async", "in_own_scope"]
REPORTED += ["in_hook", "in_async_hook", "on_last_attempt", "times_out", "in_group"]


def count_events(folder: Path, options: dict[str, Any], names: list[str]) -> tuple[Counter[str], Counter[str]]:
    """The numbers of the program's events and of the worker's, by task type."""
    command = [sys.executable, Path(__file__).with_name("sentry_reporting_program.py"), json.dumps(options), *names]
    environment = {name: value for name, value in os.environ.items() if not name.startswith("SENTRY_")}
    environment["PYTHONPATH"] = os.pathsep.join(sys.path)
    subprocess.run(command, cwd=folder, env=environment, timeout=180, check=True)
    own: Counter[str] = Counter()
    added: Counter[str] = Counter()
    for name, logger in map(json.loads, (folder / "events").read_text().splitlines()):
        (added if logger == "hive_orchestration.worker" else own)[name] += 1
    return own, added


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.long
def test_the_worker_reports_only_what_the_program_has_not(tmp_path: Path, mode: str) -> None:
    unreported = ["silent", "reports_another", "in_failure_hook"]
    own, added = count_events(tmp_path, MODES[mode], REPORTED + unreported)
    assert sorted(added.elements()) == sorted(unreported)
    assert own == Counter([*REPORTED, "reports_another", "reports_another"])


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.sampled
def test_the_workers_events_can_be_turned_off(tmp_path: Path, mode: str) -> None:
    names = ["silent", "silent_after_retry", "wraps", "in_failure_hook"]
    own, added = count_events(tmp_path, {**MODES[mode], "sentry": False}, names)
    assert (own, added) == (Counter(["wraps", "in_failure_hook"]), Counter())
