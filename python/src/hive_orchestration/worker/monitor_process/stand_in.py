"""Acts for a worker whose pulse has stopped: keeps its session, finds the lock's holder, and kills a hung one."""

import marshal
import mmap
import os
import select
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
lazy import http.client
lazy import json
lazy import socket
lazy import ssl
lazy from _remote_debugging import RemoteUnwinder
lazy from typing import Any  # importing typing would cost a megabyte
lazy from urllib.parse import urlsplit

from . import (
    BLOCKED_REASON,
    GRACE_SECONDS,
    HUNG_STATUS,
    LOOK_SECONDS,
    NAMED_MAX,
    NAMING_SECONDS,
    STEP_FAILURE,
    ignore_signals,
    log,
    state_of,
)
from .board import (
    BEGUN_AT,
    BOARD_BYTES,
    CLAIMED,
    CLAIMED_AT,
    HELD,
    PULSE,
    RECALLED_AT,
    RECORDS_AT,
    SETTINGS_AT,
    SIGNALS,
    records_of,
)

_KEEP_SECONDS = 300.0
_TURN_SECONDS = 0.5
_REPORTS_MAX = 500
_CLAIM_PAUSE_SECONDS = 0.01


class _Handler:
    """A record of the board."""

    def __init__(self, native_id: int, thread_id: int, ends_at: float, hung_at: float, text: bytes) -> None:
        self.native_id, self.thread_id, self.ends_at, self.hung_at = native_id, thread_id, ends_at, hung_at
        lines = text.rstrip(b"\0").decode(errors="replace").split("\n", 3)
        run, self.function, task_type, step = [*lines, "", "", ""][:4]
        self.attempt = run.split('"')[3], int(run.rpartition(":")[2])
        self.name = f"task={self.attempt[0]} type={task_type} attempt={self.attempt[1]}" + (step and f" step={step}")


class _StandIn:
    """Acts for a worker during one silence of its pulse."""

    def __init__(self, file: int, board: mmap.mmap, pid: int) -> None:
        self._file, self._board, self._pid = file, board, pid
        self._pulse = PULSE.unpack_from(board)
        self._settings = marshal.loads(memoryview(board)[SETTINGS_AT:RECORDS_AT])
        self._session: str = self._settings["session_url"]
        self._returned: set[int] = set()  # the places of records
        self._ended: dict[tuple[str, int], float] | None = None  # since when the node lists each; None if it cannot
        self._has_node = False  # whether the last heartbeat had an answer
        self._stacks: dict[int, str] | None = None

    def run(self) -> bool:
        """Returns when the worker runs again or is dead. True if this has killed it."""
        is_named, settings = False, self._settings
        while (state := self._state()) not in "XZ":
            seconds = time.monotonic() - self._pulse[0]
            if state in "Tt":  # the node must give a stopped worker up
                time.sleep(LOOK_SECONDS)
                continue
            if seconds < _KEEP_SECONDS:
                self._send_heartbeat()
                if self._ended is not None:  # an older node would send the tasks back here
                    self._return_unstarted()
            time.sleep(min(self._pulse[1], _TURN_SECONDS))
            if settings["parting"]:
                continue
            handlers = [_Handler(*record) for _, record in records_of(self._board) if record[0] != HELD]
            hung = [one for one in handlers if settings["kill_signal"] and self._is_hung(one)]
            if self._is_drain_over() and self._state() not in "XZTt":
                self._kill("which is blocked at the end of its drain", self._suspects(handlers)[0])
                return True
            must_name = not is_named and seconds >= NAMING_SECONDS
            if not (must_name or (hung and seconds >= settings["kill_grace"])) or self._state() in "XZTt":
                continue
            suspects, is_known = self._suspects(handlers)
            is_sole = is_known and len({one.attempt for one in suspects}) == 1
            is_certain = {one.attempt for one in suspects} <= {one.attempt for one in hung}
            # In an outage, a kill would lose the unsent results, and a fresh process would have nothing to do.
            if hung and ((is_certain and self._has_node) or seconds >= _KEEP_SECONDS) and self._state() not in "XZTt":
                blocker = suspects[0].attempt[0] if is_certain and is_sole else ""
                self._kill("which a hung handler blocks", [one for one in hung if one in suspects] or hung, blocker)
                return True
            if must_name:
                is_named = True
                verb = "blocks" if is_sole else "may be blocking"
                self._name("WARNING", f"a task {verb} the worker's process", suspects)
                if not is_known and settings["kill_signal"]:
                    rule = f"all tasks are hung, or one is after {_KEEP_SECONDS:g} s"
                    log(
                        "WARNING", f"no task is known to hold the interpreter lock, so the worker is killed once {rule}"
                    )
        return False

    def part(self) -> bool:
        """Call once the worker has died. Ends its session, if it has handed that over."""
        if self._settings["parting"]:
            reports, blocker = self._settings["parting"]
            self._send_heartbeat()
            self._leave([json.loads(one) for one in reports], blocker)
        return False

    def _state(self) -> str:
        """The state of the worker's process, or X once its pulse is back."""
        if self._settings["is_child"] and select.select([0], [], [], 0)[0]:  # it has died, or become a supervisor
            return "X"
        return state_of(f"/proc/{self._pid}")[0] if PULSE.unpack_from(self._board) == self._pulse else "X"

    def _is_drain_over(self) -> bool:
        """Whether the worker should have stopped its tasks, and has had the kill grace to do so."""
        first, second = SIGNALS.unpack_from(self._board, PULSE.size)
        stops_at = min(first + self._settings["drain_timeout"], second or float("inf"))
        return bool(first and time.monotonic() > max(stops_at, self._pulse[0]) + self._settings["kill_grace"])

    def _is_hung(self, handler: _Handler) -> bool:
        asked_at: float = time.monotonic() - self._settings["kill_grace"]
        if self._ended is None:
            return min(handler.hung_at, handler.ends_at + GRACE_SECONDS) < asked_at
        return min(handler.hung_at, self._ended.get(handler.attempt, handler.hung_at)) < asked_at

    def _suspects(self, handlers: Sequence[_Handler]) -> tuple[list[_Handler], bool]:
        """The handlers for which the lock may be held, and whether one of them holds it itself. Any other thread, such
        as that of a pool, may work for any of them. Of those that share a thread, the stack shows which one runs."""
        holder = self._holder()
        own = [one for one in handlers if one.native_id == holder]
        return [one for one in own if f" in {one.function}\n" in self._stack_of(one)] or own or [*handlers], bool(own)

    def _holder(self) -> int:
        """The native id of the thread that holds the lock, from the worker's memory; 0 if that cannot be read."""
        with suppress(Exception):  # the module is private, and the worker's memory can change while it reads
            unwinder = RemoteUnwinder(self._pid, only_active_thread=True)
            return int(unwinder.get_stack_trace()[0].threads[0].thread_id)
        return 0

    def _stack_of(self, handler: _Handler) -> str:
        if self._stacks is None:
            self._stacks = {}
            os.ftruncate(self._file, BOARD_BYTES)
            os.lseek(self._file, BOARD_BYTES, os.SEEK_SET)
            if self._settings["stack_signal"]:
                os.kill(self._pid, self._settings["stack_signal"])
                time.sleep(_TURN_SECONDS / 2)
            text = os.pread(self._file, BOARD_BYTES, BOARD_BYTES).decode(errors="replace")
            for part in text.split("hread 0x")[1:]:  # after "Thread", or "Current thread"
                self._stacks[int(part.split()[0], 16)] = part[part.find("\n") : part.rfind("\n") + 1]
        return self._stacks.get(handler.thread_id, "")

    def _name(self, level: str, message: str, handlers: Sequence[_Handler]) -> None:
        for handler in handlers[:NAMED_MAX]:
            log(level, f"{message} {handler.name}{self._stack_of(handler).rstrip()}")

    def _kill(self, why: str, blockers: Sequence[_Handler], known: str = "") -> None:
        """Kills the worker, and sends its unsent results, or those tasks would run again. ``known``: the id of the
        one task that has blocked it, which the node then runs alone."""
        self._name("ERROR", f"killing the worker's process, {why}", blockers)
        os.kill(self._pid, self._settings["kill_signal"])
        reports = [one for one in self._held().values() if "completed" in one]
        for task_id, attempt in {one.attempt for one in blockers if one.hung_at < time.monotonic()}:
            failed = {"message": STEP_FAILURE, "is_retryable": True}
            reports.append({"task_id": task_id, "attempt": attempt, "failed": failed, "journal": {"taken_signals": []}})
        self._leave(reports, known)

    def _leave(self, reports: Sequence[object], blocker: str) -> None:
        self._report(reports)
        query = f"?blocker={blocker}" if blocker and self._ended is not None else ""
        self._request("DELETE", self._session + query)  # so that the node requeues its tasks at once

    def _held(self) -> dict[int, dict[str, Any]]:
        """The attempts that the worker holds, by their places. One that it is just writing is left out."""
        held = {}
        for offset, record in records_of(self._board):
            with suppress(ValueError):
                if record[0] == HELD:
                    held[offset] = json.loads(record[4].rstrip(b"\0"))
        return held

    def _running(self) -> list[dict[str, Any]]:
        return [{"task_id": one["task_id"], "attempt": one["attempt"]} for one in self._held().values()]

    def _return_unstarted(self) -> None:
        """Returns the attempts that have not begun, and those in answers that the worker has not read. It first keeps
        the worker from starting any of them, unless it is just doing so."""
        if self._state() in "XZTt":
            return
        CLAIMED.pack_into(self._board, CLAIMED_AT, time.monotonic())
        held = self._held().items()
        recalled = {at: one for at, one in held if not self._board[at + BEGUN_AT] and at not in self._returned}
        for offset in recalled:
            self._board[offset + RECALLED_AT] = 1
        time.sleep(_CLAIM_PAUSE_SECONDS)
        unstarted = {at: one for at, one in recalled.items() if not self._board[at + BEGUN_AT]}
        attempts = list(unstarted.values())
        if self._state() not in "XZ":
            answer = self._request("POST", self._session + "/claim?wait=0s", {"running": self._running()})
            attempts += answer.get("tasks", ())
        returned = {"why": BLOCKED_REASON, "is_untouched": True}
        reports = [{"task_id": one["task_id"], "attempt": one["attempt"], "returned": returned} for one in attempts]
        if self._state() not in "XZ" and self._report(reports):
            self._returned.update(unstarted)

    def _report(self, reports: Sequence[object]) -> bool:
        """Returns whether the node has answered."""
        parts = [reports[first : first + _REPORTS_MAX] for first in range(0, len(reports), _REPORTS_MAX)]
        return all("items" in self._request("POST", self._session + "/reports", {"reports": part}) for part in parts)

    def _send_heartbeat(self) -> None:
        known, session = self._ended, self._session
        news, can_move = {} if known is None else {"is_blocked": True}, len(self._settings["api_urls"]) > 1
        answer = self._request("POST", self._session + "/heartbeat", news, self._settings["timeout"])
        is_gone = not self._session or answer.get("code") == "not_found"
        if is_gone or (can_move and answer.get("should_move", not answer)):
            answer = self._open_session()
        self._has_node = bool(answer) and "code" not in answer
        if "ended" not in answer:
            self._ended = None
            return
        attempts = [(one["task_id"], one["attempt"]) for one in answer["ended"]]
        self._ended = {attempt: (known or {}).get(attempt, time.monotonic()) for attempt in attempts}
        if known is None or session != self._session:  # only this answer has shown that the node takes is_blocked
            self._request("POST", self._session + "/heartbeat", {"is_blocked": True})

    def _open_session(self) -> Mapping[str, Any]:
        """Registers as the worker would, so that it keeps its attempts, and returns the answer to a first heartbeat.
        The worker's own next session replaces this one."""
        settings = self._settings
        settings["api_urls"].sort(key=self._session.startswith)  # the node that has failed comes last
        for url in settings["api_urls"] if (running := self._running()) else ():
            # A frozen node must get no registration, which would displace the worker's session when it thaws.
            if self._request("GET", url + "/whoami", None, settings["timeout"]) and self._state() not in "XZTt":
                body = {**json.loads(settings["registration"]), "running": running}
                if "session_id" in (answer := self._request("POST", url + "/sessions", body)):
                    self._session = f"{url}/sessions/{answer['session_id']}"
                    return self._request("POST", self._session + "/heartbeat", {})
        return {}

    def _request(self, method: str, target: str, body: object = None, timeout: float = 5.0) -> Mapping[str, Any]:
        """The answer to a request for this URL; empty if there is none."""
        settings, url = self._settings, urlsplit(target)
        if not url.netloc:  # there is no session
            return {}
        path = url.path + (url.query and f"?{url.query}")
        connection = http.client.HTTPConnection(url.netloc.rpartition("@")[2])
        try:
            address = url.hostname, url.port or (443 if url.scheme == "https" else 80)
            connection.sock = socket.create_connection(address, timeout)
            if url.scheme == "https":
                authority, certificate, key, server_name = settings["tls"]
                context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
                context.load_verify_locations(authority) if authority else context.load_default_certs()
                if certificate:
                    context.load_cert_chain(certificate, key or None)
                connection.sock = context.wrap_socket(connection.sock, server_hostname=server_name or url.hostname)
            connection.request(method, path, None if body is None else json.dumps(body), settings["headers"])
            return dict(json.load(connection.getresponse()))
        except OSError, TypeError, ValueError, http.client.HTTPException:
            return {}
        finally:
            connection.close()


def look(file: int, board: mmap.mmap, pid: int, *, has_died: bool = False) -> bool:
    """If the worker's pulse has stopped, stands in until that ends. Returns whether the worker was killed. Call it a
    last time when the worker ``has_died``.

    The stand-in is a fork, so that the memory for HTTP and TLS is freed afterwards."""
    pulse_at, patience = PULSE.unpack_from(board)
    is_silent = time.monotonic() - pulse_at >= patience and state_of(f"/proc/{pid}")[0] not in "XZ"
    if not (patience and (is_silent or has_died)):
        return False
    try:
        stand_in = os.fork()
    except OSError:
        return False
    if stand_in:
        return os.waitstatus_to_exitcode(os.waitpid(stand_in, 0)[1]) == HUNG_STATUS
    status = 0
    try:
        ignore_signals()
        act = _StandIn.part if has_died else _StandIn.run
        status = HUNG_STATUS if act(_StandIn(file, board, pid)) else 0
    finally:
        os._exit(status)
