"""Refuses the paths that Windows or macOS would take for something else. hive's paths follow the rules of Linux."""

import os
import re
import unicodedata
from collections.abc import Iterable
from pathlib import Path

from ..base import system
from ..errors import InvalidArgumentError
from .listing import Entry

# A separator, a drive or a stream; an ending that Windows drops, as of ".. "; a device, also with an extension.
_UNFIT_FOR_WINDOWS = re.compile(
    r'[\x00-\x1f\\:<>"|?*]|[. ]\Z|\A(CON|PRN|AUX|NUL|CONIN\$|CONOUT\$|(COM|LPT)[1-9¹²³]) *(\.|\Z)', re.IGNORECASE
)


def check_path(path: str, *, is_glob: bool = False) -> None:
    """On Windows, raises InvalidArgumentError unless each name between the slashes is an ordinary one there."""
    if not system.IS_WINDOWS:
        return
    for name in path.split("/"):
        if name not in (".", "..") and _UNFIT_FOR_WINDOWS.search(re.sub(r"[*?]", "x", name) if is_glob else name):
            raise InvalidArgumentError(f"Windows does not allow the name {name!r} in the path {path!r}", field="path")


class DownloadNames:
    """Checks the entries of one download, which may come in several parts."""

    def __init__(self, root: Path) -> None:
        """``root``: the folder that they go to. Its name must have lower-case letters."""
        self._root = root
        self._paths: dict[str, str] = {}  # by their form in a file system that ignores case

    def check(self, entries: Iterable[Entry]) -> None:
        """Raises InvalidArgumentError if an entry could leave the folder, or would overwrite another."""
        if not (system.IS_WINDOWS or system.IS_MACOS):
            return
        for entry in entries:
            path = entry.get("path", "")
            check_path(path)
            check_path(entry.get("target", ""))
            composed = _composed(path)
            other = self._paths.setdefault(composed.casefold(), path)
            if other != path and (_composed(other) == composed or self._ignores_case()):
                raise InvalidArgumentError(f"{other!r} and {path!r} are one path on this file system", field="path")

    def _ignores_case(self) -> bool:
        return os.path.lexists(self._root.with_name(self._root.name.upper()))


def _composed(path: str) -> str:
    """macOS takes an accented letter and the letter followed by its accent for the same."""
    return unicodedata.normalize("NFC", path) if system.IS_MACOS else path
