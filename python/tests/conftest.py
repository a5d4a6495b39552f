"""The package's own fixtures, as if it were installed."""

import pytest

pytest_plugins = ["hive_orchestration.pytest_plugin"]
pytest.register_assert_rewrite("release_scene")


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport():
    """Some tests log lone surrogates, which pytest-xdist cannot send between its processes."""
    report = (yield).get_result()
    report.sections = [(title, text.encode(errors="backslashreplace").decode()) for title, text in report.sections]
