"""The package's own fixtures, as if it were installed."""

import gc
import subprocess
from collections import Counter
from pathlib import Path
from unittest.mock import patch

import pytest

pytest_plugins = ["hive_orchestration.pytest_plugin", "cpu_report", "run_length"]

# Files that take long for their number of tests. The summary of scripts/test lists the slowest files.
LONG_FILES = {
    "test_ageing.py",
    "test_conformance.py",
    "test_durable_conformance.py",
    "test_durable_programs.py",
    "test_edited_pipelines.py",
    "test_edited_programs.py",
    "test_files_under_faults.py",
    "test_generated_clients.py",
    "test_messages_under_kills.py",
    "test_paired_reads_example.py",
    "test_slow_links.py",
}


@pytest.fixture(autouse=True)
def patient_apps(request):
    """On a busy machine, a node can need longer than the 5 seconds that an app's submit waits."""
    defaults = {"submit_timeout": None} if "hive_server" in request.fixturenames else {}
    with patch.dict("hive_orchestration.authoring.defaults.FUNCTION_DEFAULTS", defaults):
        yield


@pytest.hookimpl(hookwrapper=True)
def pytest_collection():
    """The modules and tests live until the end, so the garbage collector would search them in vain."""
    gc.disable()
    yield
    gc.freeze()
    gc.enable()


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config, items):
    """A parallel run starts with the long files and ends with the small ones, so that no core idles at its end."""
    if hasattr(config, "workerinput"):
        sizes = Counter(item.path for item in items)
        items.sort(key=lambda item: (item.path.name not in LONG_FILES, -sizes[item.path], item.path))


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport():
    """Some tests log lone surrogates, which pytest-xdist cannot send between its processes."""
    report = (yield).get_result()
    report.sections = [(title, text.encode(errors="backslashreplace").decode()) for title, text in report.sections]


@pytest.fixture
def small_disk(tmp_path):
    """A file system of 1 MiB, in the mount namespace of a process that only waits."""
    script = 'mount -t tmpfs -o size=1m none "$0" && echo mounted && exec cat'
    (tmp_path / "disk").mkdir()
    command = ["unshare", "--map-root-user", "--mount", "sh", "-c", script, tmp_path / "disk"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        if not holder.stdout.readline():
            pytest.skip("needs a mount namespace")
        yield Path(f"/proc/{holder.pid}/root{tmp_path}/disk")
