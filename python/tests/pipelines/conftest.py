"""A node, hive-workers and hivectl in a temporary folder."""

import pytest
from file_rig import Rig

from hive_orchestration.testing import Server


@pytest.fixture
def bare_rig(tmp_path):
    """A node without workers. Its tables are checked after the test."""
    with Server() as node, Rig([node], tmp_path) as made:
        yield made
        assert node.client.check()["violations"] == []


@pytest.fixture
def rig(bare_rig):
    """A node with one hive-worker that has four slots."""
    bare_rig.start_worker()
    return bare_rig
