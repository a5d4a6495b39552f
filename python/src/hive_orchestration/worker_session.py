"""A worker's registration: opened at any node, and anew, with all that the worker holds, whenever it is lost."""

from __future__ import annotations

import logging
import threading
import time
from typing import Any, Callable, Dict, List, Mapping, Optional, Sequence

from .blocking import BlockingConnections
from .context import Context
from .errors import (
    AlreadyExistsError,
    HiveError,
    InvalidArgumentError,
    NotFoundError,
    PermissionDeniedError,
    UnavailableError,
)
from .exchange import API, Request, Steps, get, in_path, once
from .retries import Nodes, NotReachedError
from .settings import Settings

_log = logging.getLogger("hive_orchestration")

_ANSWER_SECONDS = 5.0
_PAUSE_FIRST = 0.05
_PAUSE_MAX = 0.8
_WARN_AFTER_SECONDS = 3.0
_REFUSED_FOR_GOOD = (InvalidArgumentError, PermissionDeniedError, AlreadyExistsError)


class Session:
    """One registration at one node. Every method raises :class:`HiveError` when the session is lost."""

    def __init__(self, connections: BlockingConnections, url: str, answer: Mapping[str, Any]) -> None:
        self._connections = connections
        self.url = url
        self._path = f"{API}/sessions/{in_path(answer['session_id'], 'session_id')}"
        self._grace: float = answer["grace_ms"] / 1000
        self._silent_since: Optional[float] = None
        self.is_draining = False
        """Whether the node was asked for nothing new."""
        self.is_drained = False
        """Whether the answer to the last claim said that nothing new comes."""

    def is_silent(self) -> bool:
        """Whether requests have failed for so long that the node has given this session up."""
        return self._silent_since is not None and time.monotonic() - self._silent_since > self._grace

    def claim(self, most: int, running: Sequence[str], wait: float) -> Dict[str, Any]:
        """Waits for tasks, or for news of those that ``running`` names; for ``wait`` seconds at most."""
        body = f'{{"max":{most},"running":{held_text(running)}}}'.encode()
        return self._post(f"/claim?wait={wait:g}s", body, wait)

    def report(self, reports: Sequence[bytes], prefetch: int) -> List[Dict[str, Any]]:
        """Tells of tasks, and how many beyond its slots the worker wants. What became of each report, in order."""
        body = b'{"reports":[%b],"prefetch":%d}' % (b",".join(reports), prefetch)
        items: List[Dict[str, Any]] = self._post("/reports", body)["items"]
        return items

    def drain(self) -> None:
        """Asks for nothing new."""
        self._post("/drain", b"{}")
        self.is_draining = True

    def end(self) -> None:
        """Deregisters; what the worker still holds is queued again."""
        self._connections.send_to(self.url, Request("DELETE", self._path), _ANSWER_SECONDS)

    def _post(self, path: str, body: bytes, wait: float = 0.0) -> Dict[str, Any]:
        request = Request("POST", self._path + path, body)
        asked_at = time.monotonic()
        try:
            answer: Dict[str, Any] = self._connections.send_to(self.url, request, wait + _ANSWER_SECONDS).json()
        except HiveError:
            if self._silent_since is None:  # a node that holds its answer back for ``wait`` seconds is not silent
                self._silent_since = min(asked_at + wait, time.monotonic())
            raise
        self._silent_since = None
        return answer


class Registration:
    """The session that a worker has now. One thread opens it, others use it. ``held`` names what the worker has."""

    def __init__(self, settings: Settings, spec: bytes, held: Callable[[], Sequence[str]]) -> None:
        self._nodes = Nodes(settings.urls)
        self._connections = BlockingConnections(settings, self._nodes)
        self._spec = spec
        self._held = held
        self._changed = threading.Condition()
        self._session: Optional[Session] = None
        self.is_closed = False
        """Whether no session will be opened any more."""

    def open(self) -> Session:
        """The session; a new one, however long that takes, if there is none.

        Raises what the nodes refuse the worker for, and UnavailableError once this is closed.
        """
        session = self._session
        if session is None:
            session = self._open()
            with self._changed:
                self._session = session
                self._changed.notify_all()
        return session

    def wait_open(self, timeout: float) -> Optional[Session]:
        """The session; None if there is none within ``timeout`` seconds."""
        with self._changed:
            self._changed.wait_for(lambda: self._session is not None, timeout)
            return self._session

    def note_failure(self, session: Session, failure: HiveError) -> None:
        """A request of ``session`` failed. Returns after a pause if it may still live, as while a cluster elects a
        leader; else another one is to be opened."""
        is_gone = isinstance(failure, (NotFoundError, NotReachedError)) or session.is_silent()
        with self._changed:
            if not is_gone:
                self._changed.wait_for(lambda: self.is_closed, failure.retry_after or _PAUSE_FIRST)
                return
            if self._session is not session or self.is_closed:
                return
            self._session = None
        if not isinstance(failure, NotFoundError):
            self._nodes.leave(session.url)
        self._connections.interrupt()  # the claim, which may wait for seconds yet
        _log.info("the worker is registering again: %s", failure)

    def read_inputs(self, run: Context) -> List[Mapping[str, Any]]:
        """The results of all steps that ``run`` needs, whole."""
        return self._connections.run(_inputs_of(run.task_id, run.attempt))

    def drain(self) -> None:
        """Asks the node for nothing new, once a session."""
        session = self._session
        if session is None or session.is_draining:
            return
        try:
            session.drain()
        except HiveError as failure:
            self.note_failure(session, failure)

    def is_drained(self) -> bool:
        """Whether no node hands this worker anything more."""
        session = self._session
        return session is None or session.is_drained

    def end(self) -> None:
        """Deregisters, if the node can be reached, and ends attempts to register."""
        session = self._session
        self.close()
        try:
            if session is not None:
                session.end()
        except HiveError as failure:
            _log.warning("the worker stopped, but could not unregister: %s", failure)
        self._connections.close()

    def close(self) -> None:
        """Ends attempts to register."""
        with self._changed:
            self.is_closed = True
            self._changed.notify_all()

    def _open(self) -> Session:
        began = time.monotonic()
        pause = 0.0
        is_warned = False
        while not self.is_closed:
            url = self._nodes.current
            body = self._spec[:-1] + b',"running":' + held_text(self._held()).encode() + b"}"
            try:
                reply = self._connections.send_to(url, Request("POST", f"{API}/sessions", body), _ANSWER_SECONDS)
                return Session(self._connections, url, reply.json())
            except _REFUSED_FOR_GOOD:
                raise
            except HiveError as failure:
                self._nodes.leave(url)
                pause = min(max(pause * 2, _PAUSE_FIRST), _PAUSE_MAX)
                if not is_warned and time.monotonic() - began > _WARN_AFTER_SECONDS:
                    is_warned = True
                    _log.warning("the worker cannot register with any node; retrying: %s", failure)
            with self._changed:
                self._changed.wait_for(lambda: self.is_closed, pause)
        raise UnavailableError("the worker has stopped")


def _inputs_of(task_id: str, attempt: int) -> Steps[List[Mapping[str, Any]]]:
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
