"""Keeps the tasks of an ``eager()`` block, and answers a client's requests about them as a node would."""

import json
import logging
import math
import threading
import time
from collections import OrderedDict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any, NamedTuple
from urllib.parse import parse_qs

from ..base.forks import renew_in_children
from ..errors import FailedPreconditionError, InvalidArgumentError, NotFoundError
from ..messages.answers import JSON_TYPE
from ..messages.exchange import API, Reply, Request, encode
from ..messages.records import EAGER_PREFIX
from ..messages.states import FINAL_STATES
from ..transport import in_process
from .eager_keys import Mailbox, Start

_log = logging.getLogger("hive_orchestration")

TASKS_MAX = 100_000
BYTES_MAX = 64 * 1024 * 1024
LOG_BYTES_MAX = 1024 * 1024

_TASKS = f"{API}/tasks"
_ITEM_FILTERS = frozenset(("array_id", "state", "limit", "page_token", "with_payload", "with_result"))

Query = Mapping[str, Sequence[str]]


@dataclass
class _Kept:
    """One task. Its parts are stored as bytes, so that callers cannot change them and their size is known."""

    idempotency_key: str = ""
    unique_key: str = ""
    task: bytes = b""
    status: bytes = b""
    """Set while it is newer than the status in ``task``."""
    journal: bytes = b""
    output: bytes = b""
    """The published values and the stream's items."""
    log: bytearray = field(default_factory=bytearray)
    item_ids: list[str] = field(default_factory=list)

    def size(self) -> int:
        return len(self.task) + len(self.status) + len(self.journal) + len(self.output) + len(self.log)


class _Hold(NamedTuple):
    """The last task that has taken a unique key."""

    task_id: str
    outlasts_task: bool
    expires_at: float


class EagerStore:
    """The newest tasks of the open ``eager()`` blocks. Any thread may call it."""

    def __init__(self) -> None:
        self._tasks: OrderedDict[str, _Kept] = OrderedDict()
        self._bytes = 0
        self._blocks = 0
        self._ids_by_key: dict[str, str] = {}
        self._holds: dict[str, _Hold] = {}
        self._starts: dict[str, Start] = {}
        self._mailboxes: dict[str, Mailbox] = {}
        self._warned: set[str] = set()
        self.renew()
        renew_in_children(self)

    def renew(self) -> None:
        """In a forked process: another thread may have held the lock."""
        self.lock = threading.RLock()

    @contextmanager
    def keeping(self) -> Iterator[None]:
        """Keeps tasks until the outermost block ends."""
        with self.lock:
            self._blocks += 1
        in_process.answer_with(self.answer)  # It stays, because an eager id never means anything to a node.
        try:
            yield
        finally:
            with self.lock:
                self._blocks -= 1
                if not self._blocks:
                    self.clear()

    def clear(self) -> None:
        """Forgets all tasks, keys and entities."""
        with self.lock:
            self._tasks.clear()
            self._ids_by_key.clear()
            self._holds.clear()
            self._starts.clear()
            self._mailboxes.clear()
            self._warned.clear()
            self._bytes = 0

    def add(self, task: Mapping[str, Any]) -> None:
        """Keeps a new task, given in the form of the API. An array is dropped before any of its items."""
        with self.lock:
            if self._blocks:
                kept = self._tasks[task["id"]] = _Kept(task["spec"].get("idempotency_key", ""))
                if kept.idempotency_key:
                    self._ids_by_key.setdefault(kept.idempotency_key, task["id"])
                if array := self._tasks.get(task.get("array_task_id", "")):
                    array.item_ids.append(task["id"])
                unique = {} if "array_task_id" in task else task["spec"].get("unique", {})
                lasting, for_ms = str(unique.get("lasting")).lower(), unique.get("for_ms")
                if "key" in unique and lasting != "waiting":  # an eager task never waits
                    kept.unique_key = str(unique["key"])
                    expires_at = time.time() + for_ms / 1000 if for_ms and type(for_ms) in (int, float) else math.inf
                    self._holds[kept.unique_key] = _Hold(task["id"], lasting == "always", expires_at)
                self.update(task)

    def task_of_key(self, idempotency_key: str) -> dict[str, Any] | None:
        """The first task with this key, unless it has been dropped."""
        with self.lock:
            kept = self._tasks.get(self._ids_by_key.get(idempotency_key, ""))
        return None if kept is None else dict(json.loads(kept.task))

    def holder_of(self, unique_key: str) -> dict[str, Any] | None:
        """The task that holds this key now, unless it has been dropped."""
        with self.lock:
            if (hold := self._holds.get(unique_key)) is None or time.time() >= hold.expires_at:
                return None
            task = dict(json.loads(self._tasks[hold.task_id].task))
        return task if hold.outlasts_task or task["status"]["state"] not in FINAL_STATES else None

    def add_start(self, task_type: str, start: Start) -> None:
        """Lets messages to keys start tasks of this type."""
        self._starts[task_type] = start

    def update(self, task: Mapping[str, Any], journal: Mapping[str, Any] | None = None) -> None:
        """Replaces a task and its journal, unless it has been dropped."""
        with self._changing(task["id"]) as kept:
            if kept is not None:
                kept.task, kept.status = encode(task), b""
                kept.journal = kept.journal if journal is None else encode(journal)

    def set_status(self, task_id: str, status: Mapping[str, Any]) -> None:
        """Replaces the status of a running task, without the cost of encoding its payload again."""
        with self._changing(task_id) as kept:
            if kept is not None:
                kept.status = encode(status)

    def set_output(self, task_id: str, published: Mapping[str, Any], items: Sequence[Mapping[str, Any]]) -> None:
        """Keeps the published state and the stream of a task that ends, or waits for a message."""
        with self._changing(task_id) as kept:
            if kept is not None:
                kept.output = encode([published, items])

    def add_log(self, task_id: str, text: str) -> None:
        """Appends to a task's log, of which the end is kept."""
        with self._changing(task_id) as kept:
            if kept is not None:
                kept.log += text.encode(errors="replace")
                del kept.log[:-LOG_BYTES_MAX]

    def answer(self, request: Request) -> Reply | None:
        """The reply to a request about eager tasks; None for any other request. Raises HiveError."""
        path, _, query = request.path.partition("?")
        if path.startswith(f"{_TASKS}/{EAGER_PREFIX}"):
            task_id, _, part = path[len(_TASKS) + 1 :].partition("/")
            return self._read(request, task_id, part, parse_qs(query))
        if path == f"{_TASKS}/wait" and EAGER_PREFIX.encode() in (request.body or b""):
            task_ids = [one for one in json.loads(request.body or b"")["task_ids"] if one.startswith(EAGER_PREFIX)]
            return _reply({"items": [self._end_of(task_id) for task_id in task_ids]}) if task_ids else None
        if path == _TASKS and request.method == "GET":
            return self._list(parse_qs(query))
        if self._blocks and path == f"{API}/signals":
            return self._send(json.loads(request.body or b""))
        if self._blocks and path in (f"{API}/published", f"{API}/stream"):
            return self._read_key(request, parse_qs(query))
        return None

    def _send(self, body: Mapping[str, Any]) -> Reply | None:
        if body.get("start", {}).get("type") not in self._starts:
            return None
        new = Mailbox(body["unique_key"], lambda spec, waiting: self._starts[spec["type"]](spec, waiting))
        return _reply(self._mailboxes.setdefault(body["unique_key"], new).send(body))

    def _read_key(self, request: Request, query: Query) -> Reply:
        key = query["unique_key"][0]
        if request.wait or "after" in query:
            raise unsupported(f"eager mode cannot follow the key {key!r}")
        if (mailbox := self._mailboxes.get(key)) is None or mailbox.task is None:
            raise NotFoundError(f"no task has held the key {key!r}")
        kept = self._find(mailbox.task.id)
        return _reply(_output_of(json.loads(kept.task), kept, "published", query))

    @contextmanager
    def _changing(self, task_id: str) -> Iterator[_Kept | None]:
        with self.lock:
            kept = self._tasks.get(task_id)
            before = kept.size() if kept else 0
            yield kept
            self._bytes += (kept.size() if kept else 0) - before
            while len(self._tasks) > TASKS_MAX or self._bytes > BYTES_MAX:
                oldest_id, oldest = self._tasks.popitem(last=False)
                self._bytes -= oldest.size()
                self._ids_by_key.pop(oldest.idempotency_key, None)
                if (hold := self._holds.get(oldest.unique_key)) and hold.task_id == oldest_id:
                    del self._holds[oldest.unique_key]
                self._warn_once(f"eager mode drops its oldest tasks: it keeps {_limits()}")

    def _find(self, task_id: str) -> _Kept:
        with self.lock:
            kept = self._tasks.get(task_id)
        if kept is None:
            raise NotFoundError(
                f"there is no task {task_id}: eager mode keeps {_limits()}, until its block ends",
                next_step="look the task up inside the block, or keep the handle that submit returned",
            )
        return kept

    def _read(self, request: Request, task_id: str, part: str, query: Query) -> Reply:
        kept = self._find(task_id)
        if request.method != "GET" or part not in ("", "journal", "logs", "published", "stream"):
            parts = "a task, its journal, its log, its published state and its stream"
            raise unsupported(f"{task_id} ran in eager mode, which can only return {parts}")
        if part in ("published", "stream"):
            return _reply(_output_of(_ended(json.loads(kept.task)), kept, part, query))
        if part == "logs":
            return Reply(200, "text/plain", bytes(kept.log))
        task = _ended(json.loads(kept.task)) if request.wait else json.loads(kept.task)
        if (status := kept.status) and task["status"]["state"] == "running":
            task["status"] = json.loads(status)
        if part == "journal":
            return _reply({"journal": json.loads(kept.journal or b"{}"), "state": task["status"]["state"]})
        return _reply(task)

    def _end_of(self, task_id: str) -> dict[str, Any]:
        try:
            return {"task": _ended(json.loads(self._find(task_id).task))}
        except (NotFoundError, FailedPreconditionError) as failure:
            status = {"code": failure.code, "message": failure.message, "next": failure.next_step}
            return {"task_id": task_id, "status": status}

    def _list(self, query: Query) -> Reply | None:
        if self._blocks and "unique_key" in query:
            key = query["unique_key"][0]
            if held_by := self.holder_of(key):
                return _reply({"tasks": [held_by]})
            mailbox = self._mailboxes.get(key)
            holder = mailbox.holder() if mailbox else None
            return _reply({"tasks": [json.loads(self._find(holder.id).task)] if holder else []})
        owners = [one for name in ("array_id", "parent_task_id", "plan_id") for one in query.get(name, ())]
        if not any(owner.startswith(EAGER_PREFIX) for owner in owners):
            if self._tasks:
                self._warn_once("lists of tasks come from a node, and do not include eager tasks")
            return None
        if not query.keys() <= _ITEM_FILTERS:
            raise unsupported("eager mode can only list the items of an array, by array_id and status")
        item_ids = self._find(owners[0]).item_ids
        first, limit = int(query.get("page_token", ["0"])[0]), int(query["limit"][0])
        tasks: list[dict[str, Any]] = []
        for place in range(first, len(item_ids)):
            task = json.loads(self._find(item_ids[place]).task)
            if "state" not in query or task["status"]["state"] in query["state"]:
                if len(tasks) == limit:
                    return _reply({"tasks": tasks, "next_page_token": str(place)})
                tasks.append(_listed(task, query))
        return _reply({"tasks": tasks})

    def _warn_once(self, message: str) -> None:
        if message not in self._warned:
            self._warned.add(message)
            _log.warning(message)


def _output_of(task: Mapping[str, Any], kept: _Kept, part: str, query: Query) -> dict[str, Any]:
    published, items = json.loads(kept.output or b"[{},[]]")
    answer = {"task_id": task["id"], "state": task["status"]["state"]}
    after = query.get("after", ["0"])[0]
    if part == "stream":
        if not after.isdecimal():
            raise InvalidArgumentError(f"is not the id of an item of {task['id']}", field="after")
        later = [item for item in items if int(item["id"]) > int(after)]
        return {**answer, "items": later, "next_after": later[-1]["id"] if later else after, "is_ended": True}
    values = [
        {"name": name, "value": published[name]} for name in sorted(published) if name in query.get("name", [name])
    ]
    return {**answer, "values": values, "revision": task["id"], "stream_after": items[-1]["id"] if items else "0"}


def _listed(task: dict[str, Any], query: Query) -> dict[str, Any]:
    if "with_payload" not in query:
        task["spec"].pop("payload", None)
    if "with_result" not in query:
        task.pop("result", None)
    return task


def _ended(task: dict[str, Any]) -> dict[str, Any]:
    if task["status"]["state"] not in FINAL_STATES:
        raise unsupported(f"{task['id']} is still running, and eager mode cannot wait for a task")
    return task


def _limits() -> str:
    return f"the newest {TASKS_MAX:,} tasks or {BYTES_MAX // 2**20} MiB"


def unsupported(message: str) -> FailedPreconditionError:
    """The error for a call that needs a node."""
    return FailedPreconditionError(message, next_step="test this with a node, such as the fixture hive_server")


def _reply(answer: Any) -> Reply:
    return Reply(200, JSON_TYPE, encode(answer))
