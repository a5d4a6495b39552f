"""Makes sure that the files which this process passes on are still stored.

A node removes an upload that nothing names, and then takes its reference for ordinary data. So the JSON that goes to a
node is searched for the files of this process. Each is announced again, or looked up if it has no local source.

A check counts only for the token that made it, because a token with a scope cannot name the uploads of another.
"""

import contextlib
import functools
import math
import re
import time
import weakref
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from ..base.forks import lock_of_module
from ..base.running_loop import running_loop
from ..context import Context
from ..errors import InvalidArgumentError, NotFoundError, PermissionDeniedError
from ..messages.exchange import API, Request
from ..transport.settings import Settings
from ..values.references import Reference
from .listing import Entry, list_local
from .transfer import PASSING_ERRORS, Transfer

_NAMED = re.compile(rb'"(?:\$file|tree)": ?"([0-9a-f]{64})"')
_TRUSTED_SECONDS = 0.5  # half of the shortest files.hold_ms
_EVENT_LOOP_SECONDS = 2.0
_ROUNDS_MAX = 3
_TREES_MAX = 50_000


class FileGoneError(InvalidArgumentError):
    """A file is no longer stored, and cannot be uploaded again."""


@dataclass
class Upload:
    """What is needed to repeat an upload to the nodes at ``urls``, without reading what they still have."""

    urls: tuple[str, ...]
    root: Path
    entries: list[Entry]


class _Check(NamedTuple):
    at: float
    token: str


_UNCHECKED = _Check(-math.inf, "")

_lock = lock_of_module()
_checks: dict[str, _Check] = {}  # by tree, the least recently used first
_uploads: weakref.WeakValueDictionary[str, Upload] = weakref.WeakValueDictionary()


def watch(tree: str, upload: Upload | None, check: _Check = _UNCHECKED) -> None:
    """Notes that a File is passed on. Its ``upload`` is remembered for as long as the caller keeps it."""
    with _lock:
        _checks[tree] = max(_checks.pop(tree, _UNCHECKED), check)
        if len(_checks) > _TREES_MAX:
            del _checks[next(iter(_checks))]
        if upload is not None:
            _uploads[tree] = upload


def upload_and_watch(transfer: Transfer, root: Path, entries: list[Entry] | None = None) -> tuple[Reference, Upload]:
    """Uploads a file or folder, or only its ``entries``. It can be renewed while the caller keeps the Upload."""
    upload = Upload(transfer.urls, root, list_local(root) if entries is None else entries)
    token = transfer.token
    reference = transfer.put(root, upload.entries)
    watch(reference["$file"], upload, _Check(time.monotonic(), token))
    return reference, upload


def watched_in(text: bytes | None) -> list[str]:
    """The trees of this process that a JSON text names."""
    if not text or not _checks:
        return []
    return list(filter(is_watched, (tree.decode() for tree in dict.fromkeys(_NAMED.findall(text)))))


def is_watched(tree: str) -> bool:
    """Whether this process has passed the tree on as a File."""
    return tree in _checks


def _due(trees: list[str], token: str) -> list[str]:
    since = time.monotonic() - _TRUSTED_SECONDS
    return [tree for tree in trees if (check := _checks.get(tree)) and (check.at < since or check.token != token)]


def renew(transfer: Transfer, trees: list[str]) -> None:
    """Uploads again or looks up those trees that need a check. Raises FileGoneError."""
    for _ in range(_ROUNDS_MAX):  # while one upload waits for room, the others may expire
        if not sum(_renew_one(transfer, tree) for tree in _due(trees, transfer.token)):
            return


def _renew_one(transfer: Transfer, tree: str) -> bool:
    """Whether pieces had to be uploaded."""
    has_uploaded = False
    check, upload = _Check(time.monotonic(), transfer.token), _uploads.get(tree)
    try:
        if upload is not None and set(upload.urls) & set(transfer.urls):
            has_uploaded = _put_again(transfer, tree, upload)
        else:
            transfer.look_up(tree)
    except PermissionDeniedError:
        pass  # the caller may pass on a file that it may not read
    except PASSING_ERRORS:  # some are OSErrors too, but they say nothing about the file
        raise
    except (NotFoundError, InvalidArgumentError, OSError) as failure:
        why = "" if upload is None or isinstance(failure, NotFoundError) else f", and {upload.root} has changed"
        raise FileGoneError(
            f"file {tree} is no longer stored{why}", next_step="upload it again with a new File(path)"
        ) from failure
    watch(tree, None, check)
    return has_uploaded


def _put_again(transfer: Transfer, tree: str, upload: Upload) -> bool:
    """A lost source does no harm if the caller can read the tree, as a scoped worker can read its task's input."""
    try:
        return transfer.put_again(upload.root, upload.entries)
    except PASSING_ERRORS:
        raise
    except InvalidArgumentError, OSError:
        with contextlib.suppress(NotFoundError, PermissionDeniedError):
            transfer.look_up(tree)
            return False
        raise


def renewal_for(settings: Settings, request: Request) -> Callable[[], None] | None:
    """A function that renews the trees which a client's request names, or None if none needs a check."""
    trees = watched_in(request.body)
    is_due = trees and _due(trees, settings.token)
    return functools.partial(_renew_for_request, settings, request, trees) if is_due else None


def _renew_for_request(settings: Settings, request: Request, trees: list[str]) -> None:
    with Transfer(settings) as transfer:
        if request.path.partition("?")[0] != f"{API}/tasks":
            renew(transfer, trees)
            return
        # The node checks the files of new tasks, and refuses only those tasks of a batch whose files are gone.
        for tree in filter(_uploads.__contains__, trees):
            with contextlib.suppress(FileGoneError):
                renew(transfer, [tree])


def renew_for_journal(task: Context, text: bytes) -> None:
    """Renews the trees that a journal entry names. On an event loop, it does not wait long for an absent node."""
    if not (trees := watched_in(text)) or (files := task.attempt_files()) is None:
        return
    with files.transfer() as transfer:
        if running_loop() is not None:
            transfer.give_up_after(_EVENT_LOOP_SECONDS)
        with contextlib.suppress(*PASSING_ERRORS):
            renew(transfer, trees)
