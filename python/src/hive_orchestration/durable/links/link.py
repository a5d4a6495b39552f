"""How an attempt's records reach the node."""

import logging
import threading
import time
import weakref
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Protocol

from ...base.running_loop import separate_loop
from ...errors import HiveError
from ...messages.entries import Key, page_request, with_later_pages
from ...messages.exchange import QueryValue, Steps, once
from ...reports.advice import REPLAY, STOP_ATTEMPT
from ...reports.encoding import Report
from .cache import Collector, JournalCache

_NUMBER_MAX = 2**32 - 1
_CHECK_SECONDS = 0.25

_log = logging.getLogger("hive_orchestration.worker")

Item = Mapping[str, Any]
"""The node's answer to one report: ``journal``, or ``status`` and ``advice`` if it was refused."""


class Answer:
    """The answer to a report that is on its way. Unlike a Future, it needs no lock unless a thread waits."""

    __slots__ = ("_callback", "_is_second", "_observe", "_outcome")

    def __init__(self, observe: Callable[[Item], object] | None = None) -> None:
        """``observe`` sees the answer first, on the thread that delivers it."""
        self._observe = observe
        self._outcome: Item | Exception | None = None
        self._is_second = [True, False]  # of the outcome and the callback, whichever comes second makes the call

    def done(self) -> bool:
        """Whether the answer is there."""
        return self._outcome is not None

    def item(self) -> Item:
        """Like :meth:`result`, but a report that could not be sent counts as refused."""
        return refusal_of(self._outcome) if isinstance(self._outcome, HiveError) else self.result()

    def result(self) -> Item:
        """The answer, once it is there. Raises the HiveError of a report that could not be sent."""
        assert self._outcome is not None
        if isinstance(self._outcome, Exception):
            raise self._outcome
        return self._outcome

    def add_done_callback(self, callback: Callable[[Any], object], /) -> None:
        """Calls ``callback`` with this object when the answer is there, or at once. Call it only once."""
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
        """Delivers the error of a report that could not be sent."""
        self._outcome = failure
        if self._is_second.pop():
            self._call_back()

    def _call_back(self) -> None:
        try:
            self._callback(self)
        except Exception:  # it must not cost other tasks their answers
            _log.exception("a journal could not take the node's answer")


class Link(Protocol):
    """The way from one attempt to the node. Any thread may call it. Failures are HiveErrors."""

    def ask(self, report: bytes) -> Item:
        """Sends a report and waits for the answer."""

    def ask_soon(self, report: bytes) -> Answer:
        """Sends a report, in order with the others, without waiting for the answer."""

    def read(self, query: Mapping[str, QueryValue]) -> Mapping[str, Any]:
        """Fetches a page of the journal."""

    def is_draining(self) -> bool:
        """Whether the worker wants to stop."""

    def is_full(self) -> bool:
        """Whether the worker has no free slot."""

    def introduce(self, key: Key, child: Any) -> None:
        """Names the function behind a call, for a link that runs children itself."""

    def skip_time(self, awaited: Sequence[Key]) -> Mapping[str, Any] | None:
        """Ends the earliest of these waits, if the link keeps the time itself. Returns a page that says so."""


class HoldingLink(Protocol):
    """What a link with a node can do besides."""

    def hold(self, report: bytes, mark: Mapping[str, Any], /) -> Answer:
        """Keeps a step's end for the next report. Later reports get ``mark`` as their ``after_step``."""

    def release(self, *, is_blocking: bool = False) -> None:
        """Sends that end now, if it is still held. ``is_blocking``: the caller may then block its event loop."""


@dataclass(frozen=True)
class Services:
    """The functions and the cache that a worker offers to the links of all its attempts."""

    ask: Callable[[Any, bytes], Item]
    ask_soon: Callable[[Any, bytes, Answer], None]
    hold: Callable[[Any, bytes, Answer, Mapping[str, Any]], None]
    release: Callable[[Any, bool], None]
    fetch: Callable[[Steps[Any]], Any]
    is_draining: Callable[[], bool]
    is_full: Callable[[], bool]
    holds_leases: Callable[[], bool]
    cache: JournalCache | None = None


class NodeLink:
    """The link of an attempt in the worker's own process."""

    def __init__(self, services: Services, run: Any) -> None:
        self._services = services
        self._run: Callable[[], Any] = weakref.ref(run)  # the run owns its link, and whoever reports holds the run
        self._task_id = run._assignment.get("task_id", "")
        self._checks_at = 0.0
        self.has_reported = False
        """Whether the link has sent a report. Any report starts the attempt, if the node accepts it."""
        self._is_whole = False
        self._collector: Collector | None = None
        if services.cache is not None:
            self._collector = Collector(services.cache, run._assignment)

    def ask(self, report: bytes) -> Item:
        self.has_reported = True
        return self._collect(self._services.ask(self._run(), report))

    def ask_soon(self, report: bytes) -> Answer:
        self.has_reported = True
        answer = Answer(self._collect)
        self._services.ask_soon(self._run(), report, answer)
        return answer

    def hold(self, report: bytes, mark: Mapping[str, Any]) -> Answer:
        answer = Answer(self._collect)
        self._services.hold(self._run(), report, answer, mark)
        return answer

    def release(self, *, is_blocking: bool = False) -> None:
        self._services.release(self._run(), is_blocking)

    def read(self, query: Mapping[str, QueryValue]) -> Mapping[str, Any]:
        page: Mapping[str, Any] = self._services.fetch(once(page_request(self._task_id, query)))["journal"]
        if self._collector is not None:
            self._collector.add(page.get("entries", ()))
        return page

    def is_draining(self) -> bool:
        return self._services.is_draining()

    def is_full(self) -> bool:
        return self._services.is_full()

    def introduce(self, key: Key, child: Any) -> None:
        """Does nothing, because the node finds the child's function."""

    def skip_time(self, awaited: Sequence[Key]) -> None:
        """Does nothing, because the node keeps the time."""

    def whole(self, first: Mapping[str, Any]) -> Mapping[str, Any]:
        """The whole journal: the assignment's ``first`` page, completed from the cache and the node."""
        if self._is_whole:
            return first
        page, fetch, task_id = first, self._services.fetch, self._task_id
        if self._has_missed(first):
            page = fetch(once(page_request(task_id, {})))["journal"]
        if page.get("next_page_token"):
            page = fetch(with_later_pages(task_id, page))
        self._is_whole = True
        page = {name: value for name, value in page.items() if name != "cached_number"}
        return page if self._collector is None else self._collector.completed(page)

    def must_fetch(self, first: Mapping[str, Any]) -> bool:
        """Whether :meth:`whole` has to ask the node."""
        return bool(first.get("next_page_token")) or self._has_missed(first)

    def can_cache(self) -> bool:
        """Whether the worker has a cache that is large enough for this journal."""
        return self._collector is not None and self._collector.fits

    def cached_bytes(self) -> int:
        """The size of this journal in the worker's cache."""
        return 0 if self._collector is None else self._collector.size

    def resume(self, first: Mapping[str, Any]) -> None:
        """Collects the new entries for a kept entity, in place of :meth:`whole`. It still has the cached ones."""
        assert self._collector is not None
        self._collector.add_first(first.get("entries", ()))

    def cache_entries(self, suspended: Report) -> Report:
        """Keeps the closed entries for the next attempt, and returns a report that says so."""
        if self._collector is not None and (number := self._collector.keep()):
            return suspended.replace(body={**suspended.body, "cached_number": number})
        return suspended

    def check_cancel(self, undo: Callable[[int], object], stop: Callable[[], None]) -> None:
        """Asks the node what a cancel notice means, without waiting. Calls ``undo`` with the journal's last number if
        the function is to be told, and ``stop`` if the attempt is over. Skips notices that repeat too soon."""
        if time.monotonic() < self._checks_at:
            return
        self._checks_at = time.monotonic() + _CHECK_SECONDS

        def heed(answered: Answer) -> None:
            item = answered.item()
            if "status" in item and item["advice"]["action"] != REPLAY:  # a replay learns of the cancel
                stop()
            elif item.get("journal", {}).get("is_cancel_pending"):
                undo(item["journal"].get("last_number", 0))

        self.ask_soon(Report("record", {"known_number": _NUMBER_MAX}).encode(self._run().name)).add_done_callback(heed)

    def _has_missed(self, first: Mapping[str, Any]) -> bool:
        return bool(first.get("cached_number")) and not (self._collector is not None and self._collector.is_hit)

    def _collect(self, item: Item) -> Item:
        if self._collector is not None and (answer := item.get("journal")):
            closed, entry = answer.get("closed", ()), answer.get("entry", {})
            if closed or entry.get("number"):
                self._collector.add([*closed, entry])
        return item


def in_background(name: str, work: Callable[[], object]) -> None:
    """Runs ``work`` on a thread that does not keep the process alive."""

    def run() -> None:
        separate_loop()
        work()

    threading.Thread(target=run, name=name, daemon=True).start()


def refusal_of(failure: HiveError) -> Item:
    """The answer that stands for a request that could not be made."""
    return {"status": {"code": "not_found", "message": str(failure)}, "advice": {"action": STOP_ATTEMPT}}
