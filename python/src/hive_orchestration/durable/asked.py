"""The answer to a report that is on its way."""

from __future__ import annotations

import logging
import threading
from collections.abc import Mapping
from typing import Any, Callable, Protocol

_log = logging.getLogger("hive_orchestration.worker")

Item = Mapping[str, Any]
"""The node's answer to one report: ``journal``, or ``status`` and ``advice`` if it was refused."""


class Asked(Protocol):
    """The part of ``concurrent.futures.Future`` that a journal needs."""

    def done(self) -> bool:
        """Whether the answer is there."""

    def result(self) -> Item:
        """The answer, once it is there. Raises the HiveError of a report that could not be sent."""

    def add_done_callback(self, callback: Callable[[Any], object], /) -> None:
        """Calls ``callback`` with this object when the answer is there, or at once. Call it only once."""


class Answer:
    """An :class:`Asked` that needs no lock unless a thread waits. A Future for each step would be expensive."""

    __slots__ = ("_callback", "_is_second", "_observe", "_outcome")

    def __init__(self, observe: Callable[[Item], object] | None = None) -> None:
        """``observe`` sees the answer first, on the thread that delivers it."""
        self._observe = observe
        self._outcome: Item | Exception | None = None
        self._is_second = [True, False]  # of the outcome and the callback, whichever comes second makes the call

    def done(self) -> bool:
        return self._outcome is not None

    def result(self) -> Item:
        assert self._outcome is not None
        if isinstance(self._outcome, Exception):
            raise self._outcome
        return self._outcome

    def add_done_callback(self, callback: Callable[[Any], object], /) -> None:
        self._callback = callback
        if self._is_second.pop():
            self._call_back()

    def wait(self) -> Item:
        """Blocks until :meth:`result` is there. This takes the place of a done callback."""
        if self._outcome is None:
            arrived = threading.Event()
            self.add_done_callback(lambda _: arrived.set())
            arrived.wait()
        return self.result()

    def set_result(self, item: Item) -> None:
        """Delivers the answer. Any thread may call it."""
        if self._observe is not None:
            self._observe(item)
        self._outcome = item
        if self._is_second.pop():
            self._call_back()

    def set_exception(self, failure: Exception) -> None:
        """The report could not be sent."""
        self._outcome = failure
        if self._is_second.pop():
            self._call_back()

    def _call_back(self) -> None:
        try:
            self._callback(self)
        except Exception:  # it must not cost other tasks their answers
            _log.exception("a journal could not take the node's answer")
