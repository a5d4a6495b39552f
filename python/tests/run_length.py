"""A pytest plugin that divides the tests between ``scripts/test --all`` and ``scripts/test --long``.

HIVE_TEST_LENGTH is ``short`` or ``long``. Without it, every test runs at its full size.
HIVE_TEST_SHARE, such as ``3/8``, keeps only that share of the tests.
"""

import os
import zlib
from collections import defaultdict

import pytest

LENGTH = os.environ.get("HIVE_TEST_LENGTH", "")
_SHARE, _SHARES = map(int, (os.environ.get("HIVE_TEST_SHARE") or "1/1").split("/"))


def size[Size](*, short: Size, full: Size) -> Size:
    """The value for this run. Mark the test as ``sized``, or the long run leaves it out."""
    return short if LENGTH == "short" else full


def long_case(*values: object) -> object:
    """Parameters that only the long run tests."""
    return pytest.param(*values, marks=pytest.mark.long)


def pytest_configure(config: pytest.Config) -> None:
    if LENGTH not in ("", "short", "long"):
        raise pytest.UsageError(f"HIVE_TEST_LENGTH must be short or long, not {LENGTH!r}")
    config.addinivalue_line("markers", "long: only in the long run")
    config.addinivalue_line("markers", "sampled: one case in the short run, and the others in the long run")
    config.addinivalue_line("markers", "sized: in both runs, with a smaller size in the short one")


def _mark_other_cases_long(items: list[pytest.Item]) -> None:
    """The test's name picks its short case, so that tests with the same parameters try different ones."""
    tests = defaultdict(list)
    for item in items:
        if item.get_closest_marker("sampled"):
            tests[item.parent, item.name.partition("[")[0]].append(item)
    for (_, name), cases in tests.items():
        del cases[zlib.crc32(name.encode()) % len(cases)]
        for case in cases:
            case.add_marker("long")


def _is_selected(item: pytest.Item) -> bool:
    if zlib.crc32(item.nodeid.encode()) % _SHARES != _SHARE - 1:
        return False
    if item.get_closest_marker("long"):
        return LENGTH != "short"
    return LENGTH != "long" or item.get_closest_marker("sized") is not None


@pytest.hookimpl(tryfirst=True)  # before -k removes cases
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    _mark_other_cases_long(items)
    config.hook.pytest_deselected(items=[item for item in items if not _is_selected(item)])
    items[:] = filter(_is_selected, items)
