"""The thread that writes a worker's messages."""

import logging
import threading
import time
from collections.abc import Iterator
from types import SimpleNamespace

import pytest
from waiting_for import SECONDS, eventually

from hive_orchestration.worker import background_log as module
from hive_orchestration.worker.background_log import background_log

_log = logging.getLogger("hive_orchestration.worker")


@pytest.fixture
def slow_logging(monkeypatch) -> Iterator[None]:
    """Logging that counts as stalled, and comes back once a flush waits for it."""
    monkeypatch.setattr(module, "_STALL_SECONDS", 0.0)
    monkeypatch.setattr(module, "_FLUSH_SECONDS", SECONDS)
    is_awaited = threading.Event()
    background_log.put(is_awaited.wait)
    eventually(lambda: background_log.is_stalled, "it counts as stalled")
    monkeypatch.setattr(module, "time", SimpleNamespace(monotonic=time.monotonic, sleep=lambda _: is_awaited.set()))
    yield
    is_awaited.set()


def test_a_flush_waits_for_a_slow_handler(slow_logging, caplog) -> None:
    background_log.cover(_log.warning, "the last words")
    background_log.flush()
    assert caplog.messages == ["the last words"]


def test_messages_are_written_although_no_thread_can_start(caplog, monkeypatch) -> None:
    def refuse(_: threading.Thread) -> None:
        raise RuntimeError("can't start new thread")

    background_log.flush()
    monkeypatch.setattr(threading.Thread, "start", refuse)
    background_log.cover(lambda: [_log.warning(text) for text in ("first", "second")])
    assert caplog.messages == ["first", "second"]
