"""Notices that a load balancer sends a worker's requests to nodes that do not have its session.

typescript/src/worker/routing.ts does the same.
"""

import logging
from collections.abc import Callable

from ..errors import HiveError, NotFoundError

_log = logging.getLogger("hive_orchestration")

_YOUNG_SECONDS = 5.0
_MISSES_TO_SUSPECT = 2
_MISSES_TO_WARN = 3
_CHECK_REQUESTS = 12
_FAILED_CHECKS_TO_GIVE_UP_TASKS = 6
_PAUSE_AFTER_MISS = 0.5
_PAUSE_FIRST = 0.1
_PAUSE_MAX = 15.0


class Routing:
    """What has become of a worker's latest sessions."""

    def __init__(self) -> None:
        self._misses = 0  # sessions in a row that were unknown soon after they had been opened
        self._failed_checks = 0  # in a row

    def pause(self, *, holds_tasks: bool) -> float:
        """The seconds to wait before opening a session. A balancer that keeps each connection at one node lets
        :meth:`check` pass, and a later session may be lucky, so the worker then takes no risk with its tasks."""
        if self._failed_checks:
            return min(_PAUSE_FIRST * 2.0 ** min(self._failed_checks - 1, 16), _PAUSE_MAX)
        return _PAUSE_AFTER_MISS if self._misses >= _MISSES_TO_WARN and not holds_tasks else 0.0

    def note_left(self, url: str, age: float, failure: HiveError) -> None:
        """The worker has left a session that was ``age`` seconds old."""
        if age >= _YOUNG_SECONDS:
            self._misses = 0
        elif isinstance(failure, NotFoundError) and failure.field == "session_id":
            self._note_miss(url)

    def needs_new_incarnation(self, *, holds_tasks: bool) -> bool:
        """The node assigns tasks to a session at once. If the same incarnation registers again without them, they
        count as returned, and fail in the end. For a new incarnation, the node queues them again at no cost."""
        if holds_tasks:
            return self._failed_checks >= _FAILED_CHECKS_TO_GIVE_UP_TASKS
        return self._misses >= _MISSES_TO_SUSPECT

    def check(self, url: str, send_heartbeat: Callable[[], object]) -> bool:
        """Whether a new session may be used. Sends requests only if the routing is in doubt."""
        try:
            for _ in range(_CHECK_REQUESTS if self._misses >= _MISSES_TO_SUSPECT else 0):
                send_heartbeat()
        except NotFoundError:
            self._note_miss(url)
            self._failed_checks += 1
            return False
        except HiveError:
            pass  # says nothing about the routing; the session's next request meets the same failure
        self._failed_checks = 0
        return True

    def _note_miss(self, url: str) -> None:
        self._misses += 1
        if self._misses == _MISSES_TO_WARN:
            _log.warning(
                "the worker keeps losing new sessions url=%s: behind a load balancer, turn on sticky routing or give"
                " the worker the nodes' own URLs; otherwise check that no other worker has its name",
                url,
            )
