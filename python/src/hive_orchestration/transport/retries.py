"""Where a request goes next when it fails, and after which pause. Has neither a clock's thread nor a network."""

from __future__ import annotations

import dataclasses
import logging
import re
import time
from typing import Sequence

from ..base.time_limit import current_deadline, seconds_until
from ..errors import (
    DeadlineExceededError,
    HiveError,
    NotLeaderError,
    PermissionDeniedError,
    ResourceExhaustedError,
    UnavailableError,
)
from ..messages.exchange import Request, new_call_id, seconds_text

_log = logging.getLogger("hive_orchestration")

_PAUSE_FIRST = 0.05
_PAUSE_MAX = 0.8
_TRY_TIMEOUT = 10.0
_WARN_AFTER = 3.0
_LATE_SECONDS = 0.1  # the answer that there is nothing yet comes just after the caller's time
_RETRY_WAIT_SECONDS = 1.0
_WAIT_PARAMETER = re.compile(r"(?<=[?&]wait=)\d+ms")


def pause_after(pause: float) -> float:
    """The next pause after one that did not help; 0: there was none."""
    return min(max(pause * 2, _PAUSE_FIRST), _PAUSE_MAX)


class NotReachedError(UnavailableError):
    """The request did not leave this process: no connection."""


def check_deadline(deadline: float) -> None:
    """Raises UnavailableError if the deadline of a time limit has passed."""
    if time.monotonic() >= deadline:
        raise UnavailableError("the time ran out before everything was sent")


def untrusted_node(url: str, failure: Exception) -> HiveError:
    """For a node whose certificate does not hold: another try would find the same one."""
    return PermissionDeniedError(
        f"cannot verify the certificate of {url}: {failure}",
        next_step="set HIVE_CLIENT_TLS_AUTHORITY to the CA certificate; if the node's certificate does not list "
        "the URL's host, set HIVE_CLIENT_TLS_SERVER_NAME to a name that it does list",
    )


class Nodes:
    """The nodes of one cluster, and the one that answered last. Shared by all threads of a client."""

    def __init__(self, urls: Sequence[str]) -> None:
        self.urls = tuple(urls)
        self._current = 0

    @property
    def current(self) -> str:
        """Where to ask."""
        return self.urls[self._current]

    def leave(self, url: str) -> None:
        """``url`` does not answer: the next one is current, unless another thread has moved on already."""
        if self.current == url:
            self._current = (self._current + 1) % len(self.urls)

    def seconds_per_try(self, deadline: float) -> float:
        """Under a time limit, a frozen node must leave time to ask another one."""
        return seconds_until(deadline) / min(len(self.urls), 2)


class Tries:
    """The tries of one request within ``timeout`` seconds, and within the time of its caller. Each sends
    ``self.request``, which has a call id if it is a change that may be repeated."""

    def __init__(self, nodes: Nodes, request: Request, timeout: float) -> None:
        if request.is_repeatable and request.method != "GET" and not request.call_id:
            request = dataclasses.replace(request, call_id=new_call_id())
        self._nodes = nodes
        self.request = request
        self._timeout = timeout + max(request.wait, request.patience)
        self._try_timeout = _TRY_TIMEOUT
        self._pause_max = _PAUSE_MAX
        if (deadline := current_deadline()) is not None:
            check_deadline(deadline)
            self._timeout = round(seconds_until(deadline), 3)
            self._try_timeout = min(_TRY_TIMEOUT, nodes.seconds_per_try(deadline))
            self._pause_max = min(_PAUSE_MAX, max(self._timeout / 10, _PAUSE_FIRST))  # or it would give up early
        self._ends_at = min(time.monotonic() + self._timeout, request.ends_at + _LATE_SECONDS)
        self._failures = 0
        self._last_message = self._last_next_step = ""
        self._warns_at = time.monotonic() + request.wait + _WARN_AFTER
        self._has_lost_answer = False
        self.url = nodes.current

    def seconds(self) -> float:
        """How long this try may take: never 0, and not all that is left if another node could be asked instead."""
        left = max(self._ends_at - time.monotonic(), 0.001)
        return min(left, self._try_timeout + self.request.wait) if self.request.is_repeatable else left

    def pause_after(self, failure: HiveError) -> float:
        """Chooses the node for the next try and returns the seconds to wait before it.

        Raises ``failure`` when another try could do harm, or would fail as well, or when the time is over;
        DeadlineExceededError if that was the caller's.
        """
        failure._note_earlier_tries(has_lost_answer=self._has_lost_answer)
        if not self._may_repeat(failure):
            raise failure
        if isinstance(failure, (UnavailableError, NotLeaderError)):
            self._nodes.leave(self.url)
        self.url = self._nodes.current
        self._shorten_wait()
        self._failures += 1
        rounds = self._failures // len(self._nodes.urls)
        pause = min(_PAUSE_FIRST * 2.0 ** min(rounds - 1, 10), self._pause_max) if rounds else 0.0
        pause = max(pause, failure.retry_after)
        if time.monotonic() + pause >= self._ends_at:
            if self._last_message not in failure.message:  # the last try may have had too little time to show the cause
                message = f"{failure.message} (the try before: {self._last_message})"
                failure._reword(message=message, next_step=failure.next_step or self._last_next_step)
            if self._ends_at > self.request.ends_at:
                raise DeadlineExceededError(f"not finished within the timeout: {failure}") from failure
            if not failure.next_step:
                failure._reword(next_step=f"tried for {self._timeout:g} s; is a node running at HIVE_URL?")
            raise failure
        self._last_message, self._last_next_step = failure.message, failure.next_step
        if time.monotonic() >= self._warns_at:
            self._warns_at = self._ends_at
            _log.warning("%s; retrying for up to %.0f s", failure, self._ends_at - time.monotonic())
        return pause

    def _shorten_wait(self) -> None:
        """A proxy may end every long poll. A short one shows that the node is alive, and the caller then polls again."""
        if self.request.wait > _RETRY_WAIT_SECONDS:
            path = _WAIT_PARAMETER.sub(seconds_text(_RETRY_WAIT_SECONDS, "wait"), self.request.path)
            self.request = dataclasses.replace(self.request, path=path)

    def _may_repeat(self, failure: HiveError) -> bool:
        if isinstance(failure, ResourceExhaustedError) and failure.field:
            return False  # it is about what was asked for, such as a full queue, and not about the node
        if isinstance(failure, (NotReachedError, NotLeaderError, ResourceExhaustedError)):
            return True  # nothing was done
        self._has_lost_answer = True
        is_gateway_timeout = isinstance(failure, DeadlineExceededError) and failure.is_from_proxy
        return self.request.is_repeatable and (isinstance(failure, UnavailableError) or is_gateway_timeout)
