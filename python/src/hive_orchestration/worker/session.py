"""A worker's registration: opened at any node, and anew, with all that the worker holds, whenever it is lost."""

from __future__ import annotations

import json
import logging
import math
import secrets
import threading
import time
from contextlib import suppress
from functools import partial
from typing import Any, Callable, Collection, Dict, List, Mapping, Optional, Sequence, Set

from ..context import Context
from ..errors import (
    AlreadyExistsError,
    FailedPreconditionError,
    HiveError,
    InternalError,
    InvalidArgumentError,
    NotFoundError,
    PermissionDeniedError,
    ResourceExhaustedError,
    UnavailableError,
)
from ..messages.entries import JOURNAL_LEVEL
from ..messages.exchange import API, Reply, Request, Steps, encode, get, in_path, once
from ..messages.long_integers import why_unreadable
from ..reports.encoding import name_of
from ..transport.blocking import BlockingConnections, Opened
from ..transport.retries import Nodes, NotReachedError
from ..transport.settings import Settings
from .routing import Routing

_log = logging.getLogger("hive_orchestration")

_ANSWER_SECONDS = 5.0
_ANSWER_SECONDS_MAX = 80.0
_CONNECT_SECONDS = 10.0
_SLOW_LINK_SECONDS = 120.0  # how long a link counts as slow after it has delayed a heartbeat
_GRACE_SECONDS = 2.0  # until a node has said what it is
_HEARTBEAT_SECONDS_MAX = 1.0  # a long grace must not delay the news of hung handlers
_SHORT_LIST_MAX = 8
_LIST_SECONDS = 1.0
_PAUSE_FIRST = 0.05
_PAUSE_MAX = 0.8
_WARN_AFTER_SECONDS = 3.0
_UPGRADE_PAUSE_FIRST = 0.5  # short, because a new cluster also needs a moment to agree on its level
_UPGRADE_PAUSE_MAX = 30.0


class _OlderClusterError(UnavailableError):
    """The cluster's rules level is below the one that this package needs."""


class Session:
    """One registration at one node. Every method raises :class:`HiveError` when the session is lost."""

    def __init__(
        self, connections: BlockingConnections, url: str, answer: Mapping[str, Any], timeouts: Dict[str, float]
    ) -> None:
        """The session owns ``connections``. ``timeouts`` outlives it, and has the timeout for each kind of
        request whose last try has run out of time."""
        self._timeouts = timeouts
        self.opened_at = time.monotonic()
        self._connections = connections
        self.url = url
        self._path = f"{API}/sessions/{in_path(answer['session_id'], 'session_id')}"
        self.grace: float = answer["grace_ms"] / 1000
        self.kept = {name_of(attempt) for attempt in answer.get("kept", ())}
        """The runs from earlier sessions that the node still leases to this worker."""
        self.warnings: Collection[str] = answer.get("warnings", ())
        self._silent_since: Optional[float] = None
        self._list_due_at = -math.inf
        self.heard_at = -math.inf
        """When the latest request was sent whose answer shows that the worker still has its tasks."""
        self.is_draining = False
        """Whether the node was asked for nothing new."""
        self.is_drained = False
        """Whether the answer to the last claim said that nothing new comes."""
        self.ended: Optional[Set[str]] = None
        """The runs that the node has ended, and that the worker still holds. None unless the node says so, and then it
        may refuse a heartbeat's news."""
        self._told_hung: Any = []

    @property
    def address(self) -> str:
        """The URL of the session."""
        return self.url + self._path

    def note_heard(self, sent_at: float) -> None:
        """The node has answered a request that was sent at this time, and that renews the worker's leases."""
        self.heard_at = max(self.heard_at, sent_at)

    def is_silent(self) -> bool:
        """Whether requests have failed for so long that the node has given this session up."""
        return self._silent_since is not None and time.monotonic() - self._silent_since > self.grace

    def claim(self, most: int, running: Collection[str], wait: float) -> Dict[str, Any]:
        """Waits for tasks, or for news of those that ``running`` names; for ``wait`` seconds at most.

        The node finds lost deliveries by that list. A long one is sent only once a second, and after a failure."""
        now = time.monotonic()
        if len(running) <= _SHORT_LIST_MAX or now >= self._list_due_at:
            self._list_due_at = now + _LIST_SECONDS
            body = f'{{"max":{most},"running":{held_text(list(running))}}}'.encode()
        else:
            wait = min(wait, _LIST_SECONDS)
            body = b'{"max":%d}' % most
        answer = _read_claim(self._send(self._post(f"/claim?wait={wait:g}s", body), wait))
        # A worker's token may not read the cluster's status, so only an assignment shows the level.
        if any(task.get("journal_level", 0) < JOURNAL_LEVEL for task in answer.get("tasks", ())):
            raise _OlderClusterError(f"its rules level is below {JOURNAL_LEVEL}")
        return answer

    def note_claimed(self, answer: Mapping[str, Any]) -> None:
        """Call once the worker holds the tasks of a claim's answer. Any sooner, it could end without them."""
        self.is_drained = bool(answer.get("is_draining"))

    def report_request(self, reports: Sequence[bytes], prefetch: int, claim: int) -> Request:
        """Reports, and how many tasks beyond its slots the worker wants. The answer has the outcome of each report in
        ``items``, and up to ``claim`` new ``tasks``."""
        body = b'{"reports":[%b],"prefetch":%d}' % (b",".join(reports), prefetch)
        return self._post(f"/reports?claim={claim}" if claim else "/reports", body)

    def send_ahead(self, request: Request) -> Optional[Opened]:
        """See :meth:`BlockingConnections.send_ahead`."""
        return self._connections.send_ahead(self.url, request)

    def report(self, request: Request, sent: Optional[Opened]) -> Dict[str, Any]:
        """The answer to a :meth:`report_request`."""
        return _read_claim(self._send(request, sent=sent))

    def heartbeat(self, timeout: float, hung: Sequence[Any] = (), *, is_blocked: bool = False) -> Dict[str, Any]:
        """The node answers at once, whatever the cluster is doing. ``hung``: all of the worker's hung handlers."""
        news: Dict[str, Any] = {}
        if self.ended is not None:
            if is_blocked:
                news["is_blocked"] = True
            if list(hung) != self._told_hung:
                news["hung"], self._told_hung = list(hung), None  # unknown until the answer
        request = Request("POST", self._path + "/heartbeat", encode(news))
        answer: Dict[str, Any] = self._connections.send_to(self.url, request, timeout).json()
        self._told_hung = news.get("hung", self._told_hung)
        self.ended = set(map(name_of, answer["ended"])) if "ended" in answer else None
        return answer

    def abandon(self) -> None:
        """Fail the requests that wait, and all later ones. The node keeps the worker's tasks for the grace."""
        self._connections.abort()

    def drain(self) -> None:
        """Asks for nothing new."""
        self._send(self._post("/drain", b"{}"))
        self.is_draining = True

    def end(self, connections: BlockingConnections, blocker: str = "") -> None:
        """Deregisters, also after :meth:`abandon`; what the worker still holds is queued again."""
        query = f"?blocker={blocker}" if blocker and self.ended is not None else ""
        connections.send_to(self.url, Request("DELETE", self._path + query), _ANSWER_SECONDS)

    def _post(self, path: str, body: bytes) -> Request:
        return Request("POST", self._path + path, body)

    def _send(self, request: Request, wait: float = 0.0, sent: Optional[Opened] = None) -> Reply:
        """A timeout doubles the next one, or a request that is too large for its link would be repeated for ever."""
        asked_at, timeouts = time.monotonic(), self._timeouts
        kind = _kind_of(request) if timeouts else ""
        timeout = timeouts.get(kind, _ANSWER_SECONDS)
        try:
            answer = self._connections.send_to(self.url, request, wait + timeout, sent)
        except ResourceExhaustedError:
            self._silent_since = None  # a full or busy node keeps this session, but may be unable to open another
            raise
        except HiveError:
            now = self._list_due_at = time.monotonic()
            if now - asked_at >= wait + timeout:
                timeouts[_kind_of(request)] = min(2 * timeout, _ANSWER_SECONDS_MAX)
            if self._silent_since is None:  # a node that holds its answer back for ``wait`` seconds is not silent
                self._silent_since = max(min(asked_at + wait, now), self.heard_at)
            raise
        if timeouts:
            timeouts.pop(kind, None)
        self._silent_since = None
        return answer


class Registration:
    """The session that a worker has now. One thread opens it, others use it. ``held`` names what the worker has.
    ``on_opened`` gets the names that a new session has kept, before anything is reported in it."""

    def __init__(
        self,
        settings: Settings,
        spec: Mapping[str, Any],
        held: Callable[[], Sequence[str]],
        on_opened: Callable[[Set[str]], None],
    ) -> None:
        self._settings = settings
        self._nodes = Nodes(settings.urls)
        self._connections = BlockingConnections(settings, self._nodes, allows_slow_link=True)
        self._reads = BlockingConnections(settings, self._nodes, allows_slow_link=True)
        self._timeouts: Dict[str, float] = {}
        self._spec = dict(spec)
        self._logged: Set[str] = set()  # the node's warnings
        self._upgrade_pause = 0.0
        self._routing = Routing()
        self._lifetime_ms: int = spec.get("lifetime_ms", 0)
        self._began_at = time.monotonic()
        encode(spec)  # a value that is not JSON raises here, in the caller's thread
        self.can_move = len(settings.urls) > 1
        """Whether the worker knows another node to move to."""
        self._patience = _GRACE_SECONDS / 4  # how long a node may take to answer before the worker moves
        self._slow_patience = self._slow_until = 0.0
        self._held = held
        self._registered = b""  # the body that has opened the latest session
        self._on_opened = on_opened
        self._changed = threading.Condition()
        self._session: Optional[Session] = None
        self.is_closed = False
        """Whether no session will be opened any more."""

    def add_feature(self, name: str) -> None:
        """Declares one more feature. Call it before the first registration."""
        self._spec["features"] = [*self._spec.get("features", ()), name]

    def open(self) -> Session:
        """The session; a new one, however long that takes, if there is none.

        Raises what the nodes refuse the worker for, and UnavailableError once this is closed.
        """
        if (session := self._session) is not None:
            return session
        session = self._open_checked()
        for text in sorted(set(session.warnings) - self._logged):
            self._logged.add(text)
            _log.warning("the worker may not get the tasks that it is meant for: %s", text)
        self._on_opened(session.kept)
        with self._changed:
            if not self.is_closed:
                self._session = session
                self._changed.notify_all()
                return session
        self._deregister(session)  # the worker stopped while it was registering, so end() does not know this session
        raise UnavailableError("the worker has stopped")

    def is_current(self, session: Session) -> bool:
        """Whether the worker still uses ``session``. The node takes back what an earlier one delivers late."""
        return self._session is session and not self.is_closed

    def holds_leases(self) -> bool:
        """Whether the node has heard from the worker within the grace, and so cannot have taken its tasks back. An
        answer counts from when its request was sent, because it may have waited in a frozen process."""
        session = self._session
        return session is not None and time.monotonic() - session.heard_at < session.grace

    def ended_attempts(self) -> Optional[Set[str]]:
        """See :attr:`Session.ended`. None also while the node is silent."""
        session = self._session
        return session.ended if session is not None and self.holds_leases() else None

    def describe_session(self) -> Dict[str, Any]:
        """What another process needs to send this worker's heartbeats, and to open its next session."""
        session, credentials = self._session, self._settings.credentials
        return {
            "session_url": "" if session is None else session.address,
            "api_urls": [url + API for url in self._settings.urls],
            "registration": self._registered,
            "grace": self.grace,
            "timeout": self._patience_now() if self.can_move else _ANSWER_SECONDS,
            "headers": credentials.latest().headers,
            "tls": credentials.tls_settings,
        }

    def wait_open(self, timeout: float) -> Optional[Session]:
        """The session; None if there is none within ``timeout`` seconds."""
        if (session := self._session) is not None:
            return session
        with self._changed:
            self._changed.wait_for(lambda: self._session is not None, timeout)
            return self._session

    def note_failure(self, session: Session, failure: HiveError) -> None:
        """A request of ``session`` failed. Returns after a pause if it may still live, as while a cluster elects a
        leader; else another one is to be opened."""
        is_gone = isinstance(failure, (NotFoundError, NotReachedError)) or session.is_silent()
        if isinstance(failure, _OlderClusterError):
            self._deregister(session)  # the node queues the tasks again, for the workers of its own release
            self._leave(session, failure)
            self._await_upgrade(failure)
        elif is_gone:
            self._leave(session, failure)
        else:
            self.pause_within(session, failure.retry_after or _PAUSE_FIRST)

    def check_node(
        self, on_cancel: Callable[[Sequence[Mapping[str, Any]]], object], news: Callable[[], Mapping[str, Any]]
    ) -> bool:
        """After a pause, sends a heartbeat, and leaves a node that is silent or has lost the leader. A claim cannot
        tell: its node is silent anyway. ``on_cancel`` gets the attempts that the node wants stopped. Returns whether
        the node has confirmed the worker's leases. ``news`` gives the last arguments of :meth:`Session.heartbeat`.

        The leader last heard of the worker up to a quarter of the grace before the node froze. The pause takes an
        eighth and the timeout a quarter, which leaves more than a third to register elsewhere. A worker with only one
        node needs heartbeats too: for :meth:`holds_leases`, and while the answer to its claim crosses a slow link.
        """
        with self._changed:
            self._changed.wait_for(lambda: self._session is not None or self.is_closed)
            session = self._session
        share = 8 if self.can_move else 4
        if session is None or not self.pause_within(session, min(session.grace / share, _HEARTBEAT_SECONDS_MAX)):
            return False
        sent_at = time.monotonic()
        timeout = self._patience_now()
        try:
            answer = session.heartbeat(timeout if self.can_move else max(timeout, _ANSWER_SECONDS), **news())
        except HiveError as failure:
            if isinstance(failure, NotFoundError) or (self.can_move and isinstance(failure, UnavailableError)):
                if time.monotonic() - sent_at >= timeout and sent_at - session.opened_at < session.grace:
                    self._allow_for_slow_link(timeout)
                self._leave(session, failure)
            return False  # otherwise the claim meets the same failure
        on_cancel(answer.get("cancel", ()))
        if not answer.get("should_move"):
            session.note_heard(sent_at)
            return True
        if self.can_move:
            self._leave(session, UnavailableError(f"{session.url} cannot reach the leader"))
        return False

    def _patience_now(self) -> float:
        return max(self._patience, self._slow_patience if time.monotonic() < self._slow_until else 0.0)

    def _allow_for_slow_link(self, timeout: float) -> None:
        """A node that has only just answered is probably not frozen. The heartbeat may have waited behind a large
        request, which would start again after each move."""
        self._slow_patience = min(2 * timeout, _ANSWER_SECONDS_MAX)
        self._slow_until = time.monotonic() + _SLOW_LINK_SECONDS

    def pause_within(self, session: Session, seconds: float) -> bool:
        """Whether ``session`` is still in use after the pause."""
        with self._changed:
            return not self._changed.wait_for(lambda: self.is_closed or self._session is not session, seconds)

    def _leave(self, session: Session, failure: HiveError) -> None:
        with self._changed:
            if self._session is not session or self.is_closed:
                return
            self._session = None
            self._routing.note_left(session.url, time.monotonic() - session.opened_at, failure)
            if not isinstance(failure, NotFoundError):
                self._nodes.leave(session.url)
            self._changed.notify_all()
        session.abandon()
        _log.info("the worker is registering again: %s", failure)

    def read_inputs(self, run: Context) -> List[Mapping[str, Any]]:
        """The results of all steps that ``run`` needs, whole."""
        return self._reads.run(inputs_of(run.task_id, run.attempt))

    def fetch(self, steps: Steps[Any]) -> Any:
        """Carries out reads for a task, at any node."""
        return self._reads.run(steps)

    def drain(self) -> None:
        """Asks the node for nothing new, once a session."""
        session = self._session
        if session is None or session.is_draining:
            return
        try:
            session.drain()
        except HiveError as failure:
            self.note_failure(session, failure)

    @property
    def is_open(self) -> bool:
        """Whether the worker has a session."""
        return self._session is not None

    @property
    def grace(self) -> float:
        """The seconds of silence after which the node gives the worker up."""
        session = self._session
        return _GRACE_SECONDS if session is None else session.grace

    @property
    def age(self) -> float:
        """Seconds since the worker started."""
        return time.monotonic() - self._began_at

    def is_drained(self) -> bool:
        """Whether no node hands this worker anything more."""
        session = self._session
        return session is None or session.is_drained

    def is_drained_by_node(self) -> bool:
        """Whether the node has said that this worker drains, as it does when an operator asks."""
        session = self._session
        return session is not None and session.is_drained

    def end(self, blocker: str = "", *, keeps_session: bool = False) -> None:
        """Deregisters, if the node can be reached, and ends attempts to register. ``blocker``: the id of a task whose
        hung handler blocks the event loop. The node then runs it alone. ``keeps_session``: the monitor deregisters."""
        self.close()
        if keeps_session:
            self.abort()
        elif self._session is not None:
            self._deregister(self._session, blocker)
        self._connections.close()  # a registration that ends later still needs them to deregister
        self._reads.abort()  # a workflow's last poll of its journal may still be under way

    def close(self) -> None:
        """Ends attempts to register."""
        with self._changed:
            self.is_closed = True
            self._changed.notify_all()

    def abort(self) -> None:
        """As :meth:`close`, and fails the requests that are under way."""
        self.close()
        if (session := self._session) is not None:
            session.abandon()

    def _deregister(self, session: Session, blocker: str = "") -> None:
        try:
            session.end(self._connections, blocker)
        except HiveError as failure:
            _log.warning("the worker stopped, but could not unregister: %s", failure)
        finally:
            session.abandon()

    def _await_upgrade(self, failure: HiveError) -> None:
        """Pauses before the next registration, a little longer each time."""
        if not self._upgrade_pause:
            _log.warning("the worker waits until all nodes run release 1.4.0 or later: %s", failure)
        self._upgrade_pause = min(max(2 * self._upgrade_pause, _UPGRADE_PAUSE_FIRST), _UPGRADE_PAUSE_MAX)
        with self._changed:
            self._changed.wait_for(lambda: self.is_closed, self._upgrade_pause)

    def _open_checked(self) -> Session:
        """Opens sessions until the worker's requests reach one."""
        while True:
            holds_tasks = bool(self._held())
            with self._changed:
                self._changed.wait_for(lambda: self.is_closed, self._routing.pause(holds_tasks=holds_tasks))
            if self._routing.needs_new_incarnation(holds_tasks=holds_tasks):
                self._spec["incarnation"] = secrets.randbits(62)  # the node takes this for a restarted worker
            session = self._open()
            if self._routing.check(session.url, partial(session.heartbeat, self._patience_now())):
                return session
            session.abandon()

    def _open(self) -> Session:
        began = time.monotonic()
        pause = 0.0
        patience = self._patience_now()
        is_warned = False
        is_name_warned = False
        count = 0
        while not self.is_closed:
            url = self._nodes.current
            try:
                return self._open_at(url, patience)
            except HiveError as failure:
                if _is_from_older_cluster(failure):
                    is_warned = True
                    self._await_upgrade(failure)
                elif _is_name_in_use(failure):
                    if not is_name_warned:
                        _log.warning("the worker waits until its name is free: %s", failure)
                    is_warned = is_name_warned = True
                elif _is_refused_for_good(failure):
                    raise
                self._nodes.leave(url)
                if not is_warned and time.monotonic() - began > _WARN_AFTER_SECONDS:
                    is_warned = True
                    _log.warning("the worker cannot register with any node; retrying: %s", failure)
                count += 1
                if count % len(self._nodes.urls) == 0:
                    pause = min(max(pause * 2, _PAUSE_FIRST), _PAUSE_MAX)
                    patience = min(patience + self._patience, max(_ANSWER_SECONDS, self._patience_now()))
                    with self._changed:
                        self._changed.wait_for(lambda: self.is_closed, pause)
        raise UnavailableError("the worker has stopped")

    def _open_at(self, url: str, patience: float) -> Session:
        connect_seconds = 2 * patience if self.can_move else _CONNECT_SECONDS
        connections = BlockingConnections(self._settings, self._nodes, connect_seconds, allows_slow_link=True)
        try:
            probe_seconds = self._probe(connections, url, patience) if self.can_move else 0.0
            spec = dict(self._spec)
            if self._lifetime_ms:  # the node counts from the registration
                spec["lifetime_ms"] = max(1, self._lifetime_ms - int(self.age * 1000))
            body = encode({**spec, "running": json.loads(held_text(self._held()))})
            sent_at = time.monotonic()
            reply = connections.send_to(url, Request("POST", f"{API}/sessions", body), _ANSWER_SECONDS)
            session = Session(connections, url, reply.json(), self._timeouts)
            session.note_heard(sent_at)
            self._registered = body
        except BaseException:
            connections.close()
            raise
        self._patience = max(session.grace / 4, 2 * probe_seconds)  # a distant node is not a silent one
        return session

    @staticmethod
    def _probe(connections: BlockingConnections, url: str, timeout: float) -> float:
        """How long the node takes to answer. Registering can take seconds during an election, so its timeout is too
        long to skip a frozen node; and that node would still register the worker when it thaws."""
        began = time.monotonic()
        with suppress(NotFoundError, PermissionDeniedError):  # the registration explains a refusal
            connections.send_to(url, get("/whoami"), timeout)
        return time.monotonic() - began


def _kind_of(request: Request) -> str:
    """The last word of the path."""
    return request.path.partition("?")[0].rpartition("/")[2]


def _read_claim(reply: Reply) -> Dict[str, Any]:
    """Python refuses to read an integer of over 4,300 digits. That must fail one task, and not every claim."""
    try:
        answer: Dict[str, Any] = reply.json()
    except InternalError:
        answer = reply.lenient_json()
        for assignment in answer.get("tasks", ()):
            if why := why_unreadable(assignment):
                assignment["unreadable"] = why
    return answer


def _is_name_in_use(failure: HiveError) -> bool:
    """A live worker of another token has the name. After a crash and a new token, that ends with its grace."""
    return isinstance(failure, PermissionDeniedError) and failure.field in ("name", "spec.name")


def _is_from_older_cluster(failure: HiveError) -> bool:
    """Whether a registration was refused for a field that the node lacks, or that its cluster's level forbids."""
    if isinstance(failure, FailedPreconditionError):
        return failure.field.endswith(("workflows", "version", "is_guarded"))
    return failure.field == "rules_level" or "unknown field" in failure.message


def _is_refused_for_good(failure: HiveError) -> bool:
    if isinstance(failure, ResourceExhaustedError):
        return failure.field == "quota"  # otherwise the node is only busy or full
    return isinstance(failure, (InvalidArgumentError, PermissionDeniedError, AlreadyExistsError))


def inputs_of(task_id: str, attempt: int) -> Steps[List[Mapping[str, Any]]]:
    """The results of all steps that a step needs. With an ``attempt`` other than 0, only while that is current."""
    inputs: List[Any] = []
    place = {"first": 0, "first_item": 0}
    while True:
        answer = yield from once(get(f"/tasks/{in_path(task_id, 'task_id')}/inputs", {**place, "attempt": attempt}))
        more = answer["inputs"]
        if place["first_item"]:  # of an array, which did not fit one answer
            inputs[-1]["result"]["payload"] += more.pop(0)["result"]["payload"]
        inputs += more
        place = {"first": answer.get("next", 0), "first_item": answer.get("next_item", 0)}
        if not any(place.values()):
            return inputs


def held_text(names: Sequence[str]) -> str:
    """A list of TaskAttempts as JSON, from the names of runs."""
    return "[" + ",".join([f"{{{name}}}" for name in names]) + "]"
