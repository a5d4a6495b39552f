"""Limits, queues and holds: what keeps tasks waiting besides workers."""

from __future__ import annotations

from typing import Any, Dict, Mapping, Optional, Tuple

from ..messages.durations import Duration
from ..messages.exchange import change, get, in_path, milliseconds, text_of
from ..messages.node_warnings import log_warnings
from ..messages.records import Items, Record
from ..messages.specs import Retention, retention_fields
from ..transport.calls import Calls

Rate = Optional[Tuple[int, Duration]]
"""So many in so many seconds."""


class LimitCalls(Calls):
    """The part of :class:`Client` that deals with limits, queues and holds."""

    def set_limit(
        self,
        name: str,
        *,
        max_running: int = 0,
        rate: Rate = None,
        burst: int = 0,
        keys: Optional[Mapping[str, Mapping[str, Any]]] = None,
        total: int = 0,
        reserve_after: Optional[Duration] = None,
    ) -> Record:
        """Makes a limit, or replaces all its settings. What runs goes on.

        ``max_running``: units that tasks of one key hold at a time; 0: any number. ``rate``: ``(100, 60)`` lets 100
        start in a minute, evenly; ``burst`` so many at once after a pause. ``keys``: the same settings for single keys:
        ``{"acme": {"max_running": 1}}``. ``total``: units that tasks of all keys together hold at a time.
        ``reserve_after``: seconds for which smaller requests may overtake a task before freed units are reserved for
        it; the default is 10.
        """
        own = [{"key": key, **_settings(**settings)} for key, settings in (keys or {}).items()]
        limit = {"name": text_of(name, "name"), **_settings(max_running, rate, burst), "keys": own, "total": total}
        if reserve_after is not None:
            limit["reserve_after_ms"] = max(1, milliseconds(reserve_after, "reserve_after"))
        return self.ask(change("POST", "/limits", limit, is_repeatable=True), _limit_of)

    def delete_limit(self, name: str) -> Record:
        """The limit holds up nothing any more. Raises NotFoundError if nobody has set it."""
        return self.ask(change("DELETE", f"/limits/{in_path(name, 'name')}"), _limit_of)

    def hold_limit(self, name: str, key: str = "", *, seconds: Duration, message: str = "") -> Record:
        """Nothing that asks for this key starts for so long; 0 ends that. The hold that ends last counts."""
        body = {"key": key, "duration_ms": milliseconds(seconds, "seconds"), "message": message}
        return self.ask(change("POST", f"/limits/{in_path(name, 'name')}/hold", body, is_repeatable=True), Record)

    def list_limits(self) -> Items[Record]:
        """Limits by name, 1,000 at most: what tasks hold of them, and how many wait."""
        return self.ask(get("/limits", {"limit": 1000}), lambda answer: Items(map(Record, answer["limits"])))

    def get_limit(self, name: str) -> Record:
        """A limit with its keys, and the tasks that hold them."""
        return self.ask(get(f"/limits/{in_path(name, 'name')}", {"limit": 1000}), Record)

    def set_queue(
        self,
        name: str,
        *,
        max_running: int = 0,
        rate: Rate = None,
        burst: int = 0,
        max_queued: int = 0,
        weight: int = 0,
        aging: Duration = 0.0,
        max_attempts: int = 0,
        backoff: Duration = 0.0,
        queue_timeout: Duration = 0.0,
        run_timeout: Duration = 0.0,
        total_timeout: Duration = 0.0,
        retention: Retention = 0.0,
        reserve_after: Duration = 0.0,
    ) -> Record:
        """Makes a queue, or replaces its settings, as of :meth:`set_limit`. Whether it is paused stays.

        Once ``max_queued`` tasks wait new ones are refused with ResourceExhaustedError. Queues share slots by ``weight``
        once any has one. A task's priority grows by 1 each time it has waited ``aging`` seconds. The others are what tasks
        have that say nothing of it themselves, in seconds. ``retention``: how long its finished tasks are kept,
        as one duration or a dict with any of ``completed``, ``failed`` and ``canceled``.
        ``reserve_after``: how long smaller tasks may overtake one before a worker is reserved for it; the default is 10.
        """
        queue = {
            "name": text_of(name, "name"),
            **_settings(max_running, rate, burst),
            "max_queued": max_queued,
            "weight": weight,
            "aging_ms": milliseconds(aging, "aging"),
            "retry": {"max_attempts": max_attempts, "backoff_initial_ms": milliseconds(backoff, "backoff")},
            "timeouts": {
                "queue_ms": milliseconds(queue_timeout, "queue_timeout"),
                "run_ms": milliseconds(run_timeout, "run_timeout"),
                "total_ms": milliseconds(total_timeout, "total_timeout"),
            },
        }
        if reserve_after:
            queue["reserve_after_ms"] = max(1, milliseconds(reserve_after, "reserve_after"))
        if isinstance(retention, Mapping):
            queue.update({"retention": retention_fields(retention)} if retention else {})
        elif retention:
            queue["retention_ms"] = milliseconds(retention, "retention")
        return self.ask(change("POST", "/queues", queue, is_repeatable=True), _queue_of)

    def pause_queue(self, name: str, message: str = "") -> Record:
        """Nothing of the queue starts, until :meth:`resume_queue`. What runs goes on."""
        return self._change_queue(name, "pause", message)

    def resume_queue(self, name: str, message: str = "") -> Record:
        """The queue goes on."""
        return self._change_queue(name, "resume", message)

    def delete_queue(self, name: str) -> Record:
        """Forgets the settings of a queue. Its tasks stay. Raises NotFoundError if it has none."""
        return self.ask(change("DELETE", f"/queues/{in_path(name, 'name')}"), _queue_of)

    def list_queues(self) -> Items[Record]:
        """Queues by name, 1,000 at most: what waits, since when, and what runs."""
        return self.ask(get("/queues", {"limit": 1000}), lambda answer: Items(map(Record, answer["queues"])))

    def create_hold(self, name: str, message: str = "") -> Record:
        """Nothing starts of what the name says, until :meth:`release_hold`: ``"queue:night"`` (as :meth:`pause_queue`),
        ``"type:resize"`` or ``"label:team=web"``. What runs goes on."""
        body = {"name": text_of(name, "name"), "message": message}
        return self.ask(change("POST", "/holds", body, is_repeatable=True), _hold_of)

    def release_hold(self, name: str, message: str = "") -> Record:
        """What was held starts again. Returns the hold that has ended."""
        return self.ask(
            change("DELETE", f"/holds/{in_path(name, 'name')}", {"message": message}, is_repeatable=True), _hold_of
        )

    def list_holds(self) -> Items[Record]:
        """What is held, 1,000 at most, with who holds it and why."""
        return self.ask(get("/holds", {"limit": 1000}), lambda answer: Items(map(Record, answer["holds"])))

    def _change_queue(self, name: str, action: str, message: str) -> Record:
        path = f"/queues/{in_path(name, 'name')}/{action}"
        return self.ask(change("POST", path, {"message": message}, is_repeatable=True), _queue_of)


def _settings(max_running: int = 0, rate: Rate = None, burst: int = 0) -> Dict[str, Any]:
    settings: Dict[str, Any] = {"max_running": max_running}
    if rate is not None:
        count, seconds = rate
        settings["rate"] = {"count": count, "per_ms": milliseconds(seconds, "rate"), "burst": burst}
    return settings


def _limit_of(answer: Any) -> Record:
    log_warnings(f"limit {answer['limit'].get('name')}", answer, is_advice=True)
    return Record(answer["limit"])


def _queue_of(answer: Any) -> Record:
    log_warnings(f"queue {answer['queue'].get('name')}", answer, is_advice=True)
    return Record(answer["queue"])


def _hold_of(answer: Any) -> Record:
    return Record(answer["hold"])
