"""Run these tests with scripts/dev/services/test-kubernetes."""

import itertools
import subprocess

import pytest

from containers import REPOSITORY
from control_plane import ControlPlane
from release import Release

NAMESPACES = (f"test-{number}" for number in itertools.count(1))


@pytest.fixture(scope="session")
def plane(tmp_path_factory):
    made = ControlPlane(tmp_path_factory.mktemp("control-plane"))
    try:
        made.start()
        yield made
    finally:
        made.stop()


@pytest.fixture
def release(plane, tmp_path):
    made = Release(plane, next(NAMESPACES), tmp_path)
    yield made
    for log in sorted(tmp_path.glob("*.log")):
        print(log.name, *log.read_text().splitlines()[-6:], sep="\n  ")
    made.kubelet.stop()


@pytest.fixture
def old_chart(tmp_path):
    """The chart of release 1.1.0."""
    releases = (REPOSITORY / "tests/releases/releases.txt").read_text().splitlines()
    (commit,) = (line.split()[1] for line in releases if line.startswith("1.1.0 "))
    archive = subprocess.check_output(["git", "archive", commit, "deploy/kubernetes/hive"], cwd=REPOSITORY)
    subprocess.run(["tar", "-x", "-C", tmp_path], input=archive, check=True)
    return tmp_path / "deploy/kubernetes/hive"
