"""One node for all tests of a file. No test may reach a real model."""

import pytest
from pydantic_ai import models

from hive_orchestration import set_client
from hive_orchestration.testing import Server

models.ALLOW_MODEL_REQUESTS = False


@pytest.fixture
def anyio_backend():
    return "asyncio"


@pytest.fixture(scope="module")
def node():
    """The default client and all workers of the file talk to this node."""
    patient = {"HIVE_WORKERS_GRACE_MS": "60000"}  # on a busy machine, a lost worker would repeat its steps
    with Server(environment=patient) as server, pytest.MonkeyPatch.context() as patch:
        patch.setenv("HIVE_URL", server.url)
        patch.delenv("HIVE_TOKEN", raising=False)
        set_client(None)
        yield server
        set_client(None)
