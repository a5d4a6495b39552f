"""The listing of a file or folder on this machine, and the checks before one is unpacked."""

import itertools
import os
import stat
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path, PurePath
from typing import Any

from ..base import system
from ..errors import InvalidArgumentError

Entry = dict[str, Any]

PIECE_BYTES = 4 << 20
_PATHS_MAX = 10_000
_BYTES_MAX = 100 << 30


def list_local(root: Path) -> list[Entry]:
    """The entries of a file or folder, without their pieces. Raises OSError or InvalidArgumentError."""
    return _checked(root, _walk(root, root) if root.is_dir() else [_entry(root, "", root.stat())])


def list_chosen(root: Path, paths: Iterable[Path]) -> list[Entry]:
    """The same for a folder with only these paths below ``root``. A link among them counts as its target."""

    def entries_of(path: Path) -> list[Entry]:
        name = path.relative_to(root)
        inner = list_local(path) or [{"path": "", "kind": "folder"}]
        return [{**entry, "path": (name / entry["path"]).as_posix()} for entry in inner]

    return _checked(root, (entry for path in paths for entry in entries_of(path)))


def _checked(root: Path, found: Iterable[Entry]) -> list[Entry]:
    entries = list(itertools.islice(found, _PATHS_MAX + 1))
    if len(entries) > _PATHS_MAX or sum(entry.get("bytes", 0) for entry in entries) > _BYTES_MAX:
        raise InvalidArgumentError(f"{root} has more than 10000 paths or 100 GiB", field="path")
    check_listing(entries)
    return entries


def _walk(root: Path, folder: Path) -> Iterator[Entry]:
    for path in folder.iterdir():
        facts = path.lstat()
        if stat.S_ISDIR(facts.st_mode) and any(path.iterdir()):
            yield from _walk(root, path)
        else:
            yield _entry(path, path.relative_to(root).as_posix(), facts)


def _entry(path: Path, name: str, facts: os.stat_result) -> Entry:
    if stat.S_ISREG(facts.st_mode):
        is_executable = bool(facts.st_mode & stat.S_IXUSR)
        return {"path": name, "kind": "file", "bytes": facts.st_size, "is_executable": is_executable, "pieces": []}
    if stat.S_ISDIR(facts.st_mode):
        return {"path": name, "kind": "folder"}
    if stat.S_ISLNK(facts.st_mode):
        target = os.readlink(path)  # Path would normalize it
        return {"path": name, "kind": "link", "target": target.replace("\\", "/") if system.IS_WINDOWS else target}
    raise InvalidArgumentError(f"{path} is not a file, a folder or a link", field="path")


def is_single_file(entries: Sequence[Entry]) -> bool:
    """Whether the tree is one file, not a folder."""
    return len(entries) == 1 and not entries[0].get("path") and entries[0]["kind"] == "file"


def check_listing(entries: Sequence[Entry]) -> None:
    """Raises InvalidArgumentError if unpacking the entries could touch, or link to, anything outside their folder."""
    if is_single_file(entries):
        return
    paths = {entry.get("path", "") for entry in entries}
    if len(paths) != len(entries):
        raise InvalidArgumentError("a path is listed twice", field="entries")
    for entry in entries:
        path = entry.get("path", "")
        names = path.split("/")
        if {"", ".", ".."} & set(names) or PurePath(path).parts != tuple(names):
            raise InvalidArgumentError(f"the path {path!r} leads out of the tree", field="entries")
        if any("/".join(names[:count]) in paths for count in range(1, len(names))):
            raise InvalidArgumentError(f"the path {path!r} leads through a link or a file", field="entries")
        if entry["kind"] == "link" and not _stays_within(PurePath(entry["target"]), len(names) - 1):
            raise InvalidArgumentError(f"the link {path!r} leads out of the tree", field="entries")


def _stays_within(target: PurePath, depth: int) -> bool:
    """A target may go up only at its start, where it passes real folders. Further on, a name could be another link."""
    ups = target.parts.count("..")
    return not target.anchor and ups <= depth and target.parts[:ups] == ("..",) * ups
