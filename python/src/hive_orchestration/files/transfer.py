"""Uploads and downloads trees piece by piece. A transfer that is repeated continues where it stopped."""

import contextlib
import contextvars
import hashlib
import itertools
import os
import shutil
import threading
import time
from collections import deque
from collections.abc import Callable, Iterable
from concurrent.futures import Future, ThreadPoolExecutor, wait
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from ..base.time_limit import current_deadline, seconds_until
from ..context import Context, TaskStoppedError
from ..errors import (
    DataLossError,
    DeadlineExceededError,
    FailedPreconditionError,
    HiveError,
    InvalidArgumentError,
    NotLeaderError,
    PermissionDeniedError,
    ResourceExhaustedError,
    UnavailableError,
)
from ..messages.exchange import API, Reply, Request, change, get
from ..transport.blocking import BlockingConnections
from ..transport.retries import Nodes, check_deadline
from ..transport.settings import Settings
from ..values.references import Reference
from .listing import PIECE_BYTES, Entry, check_listing, is_single_file, list_local
from .local_names import DownloadNames
from .piece_cache import PieceCache

Progress = Callable[[int, int], None]
"""Gets the bytes that are done, and the total."""

_THREADS = 3
_REQUEST_SECONDS = 30.0
_PAUSE_SECONDS_MAX = 2.0
_LIMITED_PAUSE_SECONDS_MAX = 0.25  # a longer pause would leave much of a short time limit unused
_SLOW_SECONDS = 25.0  # a node gives up a response after 30 s, and a request after 60 s
_CANCEL_POLL_SECONDS = 0.1
_UPLOADS_MAX = 3
PASSING_ERRORS = (UnavailableError, NotLeaderError, DeadlineExceededError, ResourceExhaustedError)


@dataclass
class _Piece:
    path: Path
    offset: int
    size: int
    name: str = ""

    def read(self) -> bytes:
        with self.path.open("rb") as file:
            file.seek(self.offset)
            return file.read(self.size)


class Transfer:
    """A context manager for transfers. For a ``task``, they wait for the store until the task is stopped.

    One that is created under a time limit ends with that limit, also for a task.
    """

    def __init__(
        self,
        settings: Settings,
        task: Context | None = None,
        cache: PieceCache | None = None,
        progress: Progress | None = None,
    ) -> None:
        self.urls = settings.urls
        self._settings = settings
        self._seconds = settings.timeout
        self._deadline = current_deadline()
        self._waits_forever = task is not None and self._deadline is None
        self._nodes = Nodes(settings.urls)
        self._connections = BlockingConnections(settings, self._nodes, allows_slow_link=True)
        self._turn: contextlib.AbstractContextManager[object] = contextlib.nullcontext()
        self._one_at_a_time = threading.Lock()
        self._task = task
        self._cache = cache
        self._progress = progress
        self._told = ""

    @property
    def token(self) -> str:
        """The token of the next request."""
        return self._settings.token

    def __enter__(self) -> Transfer:
        return self

    def __exit__(self, *_: object) -> None:
        self._connections.close()

    def give_up_after(self, seconds: float) -> None:
        """Limits how long each request is tried, also for a task."""
        self._seconds, self._waits_forever = seconds, False

    def put(self, root: Path, entries: list[Entry] | None = None) -> Reference:
        """Uploads a file or folder. ``entries``: its :func:`list_local`, to which the pieces are added."""
        entries = list_local(root) if entries is None else entries
        for _ in range(_UPLOADS_MAX - 1):
            try:
                return self._upload(root, entries)
            except FailedPreconditionError as failure:
                if failure.field not in ("hash", "entries"):  # these say that the hold of a piece has ended
                    raise
        return self._upload(root, entries)

    def put_again(self, root: Path, entries: list[Entry]) -> bool:
        """Repeats an earlier :meth:`put`, and reads only the pieces that the store lacks.

        Returns whether it lacked any. Raises OSError or InvalidArgumentError if one of those has changed.
        """
        try:
            self._send(change("POST", "/files", {"entries": entries}))
        except FailedPreconditionError as failure:
            if failure.field != "entries":
                raise
            self._send_tree(root, entries)
            return True
        return False

    def look_up(self, tree: str) -> dict[str, Any]:
        """The ``entries`` of a tree, or the ``parts`` of a large folder. Each part is a tree with entries."""
        reply = self._read(f"/files/{tree}", accepts_parts=True)
        listing: dict[str, Any] = {"entries": [], "parts": [], **reply.json()}
        check_listing(listing["entries"])
        return listing

    def entries(self, tree: str) -> list[Entry]:
        """The listing of a tree that has no parts."""
        entries: list[Entry] = self._read(f"/files/{tree}").json().get("entries", [])
        check_listing(entries)
        return entries

    def get(self, tree: str, destination: Path) -> None:
        """Downloads a tree to a path that must not exist, and that appears only when it is whole."""
        if os.path.lexists(destination):
            raise FileExistsError(f"{destination} already exists")
        listing = self.look_up(tree)
        root = destination.with_name(
            f".hive-{hashlib.sha256(os.fsencode(tree + destination.name)).hexdigest()[:16]}.part"
        )
        (root.parent if is_single_file(listing["entries"]) else root).mkdir(parents=True, exist_ok=True)
        parts = [part["file"] for part in listing["parts"]]
        done, total = 0, sum(one.get("bytes", 0) for one in parts or listing["entries"])
        names = DownloadNames(root)

        def checked(entries: list[Entry]) -> list[Entry]:
            try:
                names.check(entries)
            except InvalidArgumentError:
                shutil.rmtree(root, ignore_errors=True)  # no later call can finish this download
                raise
            return entries

        links = [] if parts else self._unpack(tree, checked(listing["entries"]), root, done, total)
        for part in parts:
            links += self._unpack(part["tree"], checked(self.entries(part["tree"])), root, done, total)
            done += part.get("bytes", 0)
        for link in links:
            (root / link["path"]).unlink(missing_ok=True)
            (root / link["path"]).symlink_to(link["target"].replace("/", os.sep))  # Windows follows no "/"
        root.rename(destination)

    def _unpack(self, tree: str, entries: list[Entry], root: Path, done: int, total: int) -> list[Entry]:
        """Writes the files and folders, and returns the links. They come last, so that no write goes through one."""
        pieces = []
        for entry in entries:
            path = root / entry.get("path", "")
            (path if entry["kind"] == "folder" else path.parent).mkdir(parents=True, exist_ok=True)
            if entry["kind"] == "file":
                path.touch(0o777 if entry.get("is_executable") else 0o666)
                pieces += _pieces_of(path, entry.get("bytes", 0), entry.get("pieces", ()))
        self._run(lambda piece: self._fetch(tree, piece), pieces, done, total)
        return [entry for entry in entries if entry["kind"] == "link"]

    def _upload(self, root: Path, entries: list[Entry]) -> Reference:
        for entry in entries:
            if "pieces" in entry:
                entry["pieces"] = [self._hash(piece) for piece in _pieces_of(root / entry["path"], entry["bytes"])]
        return self._send_tree(root, entries)

    def _hash(self, piece: _Piece) -> str:
        self._raise_if_canceled()
        return hashlib.sha256(piece.read()).hexdigest()

    def _send_tree(self, root: Path, entries: list[Entry]) -> Reference:
        files = [entry for entry in entries if "pieces" in entry]
        by_name = {
            piece.name: piece
            for file in files
            for piece in _pieces_of(root / file["path"], file["bytes"], file["pieces"])
        }
        missing = [by_name[name] for name in self._announce(list(by_name.values()))]
        total = sum(file["bytes"] for file in files)
        self._run(self._store, missing, total - sum(piece.size for piece in missing), total)
        added = self._send(change("POST", "/files", {"entries": entries})).json()["file"]
        return {"$file": added["tree"], "bytes": added.get("bytes", 0)}

    def _announce(self, pieces: list[_Piece]) -> list[str]:
        """The names that the store lacks. All pieces go in one request, so a refused upload takes no space."""
        if not pieces:
            return []
        wanted = {"pieces": [{"hash": piece.name, "bytes": piece.size} for piece in pieces]}
        return list(self._send(change("POST", "/pieces", wanted)).json().get("missing", ()))

    def _store(self, piece: _Piece) -> None:
        self._send(Request("PUT", f"{API}/pieces/{piece.name}", piece.read()))

    def _fetch(self, tree: str, piece: _Piece) -> None:
        if hashlib.sha256(piece.read()).hexdigest() == piece.name:
            return
        data = self._cache.find(piece.name) if self._cache else None
        if data is None:
            data = self._read(f"/files/{tree}/pieces/{piece.name}").body
            if hashlib.sha256(data).hexdigest() != piece.name:
                raise DataLossError(f"a piece of file {tree} was damaged on its way from the node")
            if self._cache:
                self._cache.keep(piece.name, data)
        with piece.path.open("r+b") as file:
            file.seek(piece.offset)
            file.write(data)

    def _run(self, move: Callable[[_Piece], None], pieces: list[_Piece], done: int, total: int) -> None:
        """Moves a few pieces at a time, and starts no more after a failure."""
        waiting, variables = iter(pieces), contextvars.copy_context()

        def move_within_limit(piece: _Piece) -> None:
            variables.copy().run(move, piece)

        with ThreadPoolExecutor(_THREADS, "hive-files") as threads:
            window: deque[tuple[Future[None], int]] = deque()
            while True:
                self._raise_if_canceled()
                window.extend(
                    (threads.submit(move_within_limit, one), one.size)
                    for one in itertools.islice(waiting, _THREADS - len(window))
                )
                if self._progress:
                    self._progress(done, total)
                if not window:
                    return
                moved, size = window.popleft()
                while not wait([moved], _CANCEL_POLL_SECONDS).done:
                    self._raise_if_canceled()
                moved.result()
                done += size

    def _read(self, path: str, **query: bool) -> Reply:
        if self._task is not None:
            with contextlib.suppress(PermissionDeniedError):  # the worker's credentials may be a client's, too
                return self._send(get(f"/tasks/{self._task.task_id}{path}", {"attempt": self._task.attempt, **query}))
        return self._send(get(path, query))

    def _send(self, request: Request) -> Reply:
        ends_at, pause = self._deadline or time.monotonic() + self._seconds, 0.05
        while True:
            url = self._nodes.current
            try:
                reply = self._try(url, request)
            except PASSING_ERRORS as failure:
                is_full = isinstance(failure, ResourceExhaustedError) and bool(failure.field)
                if not self._waits_forever and (is_full or time.monotonic() + pause > ends_at):
                    raise
                self._nodes.leave(url)
                self._tell(failure if pause >= 1 else None)
            else:
                self._tell(None)
                return reply
            time.sleep(pause)
            self._raise_if_canceled()
            pause = min(2 * pause, _PAUSE_SECONDS_MAX if self._deadline is None else _LIMITED_PAUSE_SECONDS_MAX)

    def _try(self, url: str, request: Request) -> Reply:
        """Pieces that share a slow link can all run out of time, so after one such failure they take turns."""
        with self._turn:
            began_at = time.monotonic()
            try:
                return self._connections.send_to(url, request, self._seconds_for(request))
            except PASSING_ERRORS:
                if time.monotonic() - began_at >= _SLOW_SECONDS:
                    self._turn = self._one_at_a_time
                raise

    def _seconds_for(self, request: Request) -> float:
        if self._deadline is None:
            return min(self._seconds, _REQUEST_SECONDS)
        if request.method == "PUT":  # Another node would have to get the piece from its start.
            return seconds_until(self._deadline)
        return min(self._nodes.seconds_per_try(self._deadline), _REQUEST_SECONDS)

    def _raise_if_canceled(self) -> None:
        if self._deadline is not None:
            check_deadline(self._deadline)
        try:
            if self._task is not None:
                self._task.raise_if_canceled()
        except TaskStoppedError:
            self._connections.abort()  # on a slow link, the pieces under way can take minutes
            raise

    def _tell(self, failure: HiveError | None) -> None:
        message = f"waiting for the file store: {failure.message}" if failure else ""
        if self._task is not None and bool(message) != bool(self._told):
            self._told = message
            self._task.progress(0.0, message)


def _pieces_of(path: Path, size: int, names: Iterable[str] = itertools.repeat("")) -> list[_Piece]:
    offsets = range(0, size, PIECE_BYTES)
    return [
        _Piece(path, offset, min(PIECE_BYTES, size - offset), name)
        for offset, name in zip(offsets, names, strict=False)
    ]
