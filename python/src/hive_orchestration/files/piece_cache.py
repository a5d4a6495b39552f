"""The pieces that the workers of this user have downloaded, shared by their processes."""

import contextlib
import hashlib
import os
import shutil
import tempfile
from pathlib import Path

_BYTES_MAX = 10 << 30
_TRIMS_PER_FILL = 20


class PieceCache:
    """Keeps the most recently used pieces in a folder. Never raises: a piece that cannot be read is not there."""

    def __init__(self, folder: Path, bytes_max: int) -> None:
        self._folder = folder
        self._bytes_max = bytes_max
        self._bytes_until_trim = 0

    @classmethod
    def of_user(cls) -> PieceCache | None:
        """The cache in the temporary folder, with at most a quarter of its disk. None if it is not the user's own."""
        if not hasattr(os, "getuid"):
            return None
        folder = Path(tempfile.gettempdir(), f"hive-pieces-{os.getuid()}")
        with contextlib.suppress(OSError):
            folder.mkdir(mode=0o700, exist_ok=True)
            facts = folder.lstat()
            if facts.st_uid == os.getuid() and not facts.st_mode & 0o077:
                return cls(folder, min(_BYTES_MAX, shutil.disk_usage(folder).free // 4))
        return None

    def find(self, name: str) -> bytes | None:
        """The piece with this hash."""
        with contextlib.suppress(OSError):
            data = (self._folder / name).read_bytes()
            if hashlib.sha256(data).hexdigest() == name:
                os.utime(self._folder / name)
                return data
        return None

    def keep(self, name: str, data: bytes) -> None:
        """Adds a piece."""
        with contextlib.suppress(OSError):
            self._bytes_until_trim -= len(data)
            if self._bytes_until_trim <= 0:
                self._trim(len(data))
            (self._folder / name).write_bytes(data)

    def _trim(self, bytes_to_come: int) -> None:
        self._bytes_until_trim = self._bytes_max // _TRIMS_PER_FILL
        kept = bytes_to_come + self._bytes_until_trim
        pieces = [(path.stat(), path) for path in self._folder.iterdir()]
        for facts, path in sorted(pieces, key=lambda piece: -piece[0].st_mtime_ns):
            kept += facts.st_size
            if kept > self._bytes_max:
                path.unlink(missing_ok=True)
