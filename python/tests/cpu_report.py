"""A pytest plugin that appends "SECONDS<tab>TEST FILE" to the file that HIVE_TEST_CPU names, after each test.

The seconds are CPU time. A child process counts once it has ended and its parent has waited for it.
"""

import os
from pathlib import Path
from typing import Iterator

import pytest

_ROOT = Path(__file__).resolve().parents[2]
_REPORT = os.environ.get("HIVE_TEST_CPU")


def _cpu_seconds() -> float:
    used = os.times()
    return used.user + used.system + used.children_user + used.children_system


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Iterator[None]:
    before = _cpu_seconds()
    yield
    if _REPORT:
        with open(_REPORT, "a") as report:
            report.write(f"{_cpu_seconds() - before:.2f}\t{os.path.relpath(item.path, _ROOT)}\n")
