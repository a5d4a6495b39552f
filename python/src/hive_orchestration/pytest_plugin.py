"""The fixtures ``hive_server`` and ``hive_eager``. pytest finds them by itself once the package is installed."""

from __future__ import annotations

from typing import Iterator

import pytest


@pytest.fixture
def hive_server(monkeypatch: pytest.MonkeyPatch) -> Iterator[object]:
    """A :class:`hive_orchestration.testing.Server` that the test's default client, and its child processes, talk to."""
    from .client import set_client  # not before a test wants it: the plugin is loaded in every run of pytest
    from .testing import Server

    with Server() as server:
        monkeypatch.setenv("HIVE_URL", server.url)
        monkeypatch.delenv("HIVE_TOKEN", raising=False)
        monkeypatch.delenv("HIVE_CLIENT_TOKEN_FILE", raising=False)
        set_client(None)
        yield server
        set_client(None)


@pytest.fixture
def hive_eager() -> Iterator[None]:
    """``submit`` and ``map`` of task functions run in place, without a node."""
    from .worker.eager import eager

    with eager():
        yield
