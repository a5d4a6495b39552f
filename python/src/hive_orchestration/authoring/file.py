"""A file or folder as a value of tasks."""

import asyncio
import atexit
import functools
import os
import re
import secrets
import shutil
import tempfile
import threading
from collections.abc import Mapping
from pathlib import Path
from typing import IO, Any

from ..base.time_limit import current_deadline, seconds_until
from ..client import Client, get_client
from ..context import current_context
from ..errors import InvalidArgumentError, UnavailableError
from ..files.renewal import Upload, upload_and_watch, watch
from ..files.transfer import Progress, Transfer
from ..values.references import Referable, Reference, file_client, is_reference, names_files
from . import tasks

_NAME_BYTES_MAX = 255

_eager_paths: dict[str, Path] = {}


class File(Referable):
    """A file or folder that can be an argument, a result or a journal value.

    ``File(path)`` is uploaded when it is first passed on, with the content that it has then. Whoever receives it under
    the annotation ``File`` downloads a copy of their own with :meth:`path` or :meth:`open`. A file lives as long as a
    task that names it, and for at least a day. If it has been removed when it is passed on again, it is uploaded again;
    InvalidArgumentError is raised if its local content is gone or has changed. In a plan, it keeps its name.

    Transfers block. In ``async def``, await :meth:`upload` before you pass a file on, and :meth:`download` to read one.
    """

    def __init__(self, path: str | os.PathLike[str], *, client: Client | None = None) -> None:
        """``client``: where to upload it; default: the worker's node within a task, and else the default client."""
        self._begin(Path(path).absolute(), None, client)

    def _begin(self, path: Path | None, reference: Reference | None, client: Client | None) -> None:
        Referable.__init__(self)
        self._path = path
        self._name = _name_in(os.path.normpath(path)) if path else ""
        self._reference = reference
        self._client = client
        self._app_client: Client | None = file_client.get()
        self._upload: Upload | None = None
        self._lock = threading.Lock()

    @classmethod
    def of(cls, reference: Mapping[str, Any], *, client: Client | None = None) -> File:
        """The stored file with this JSON form, ``{"$file": HASH, "bytes": N}``, or with this FileRef of the API."""
        if isinstance(reference, Mapping) and "tree" in reference:
            reference = {"$file": reference["tree"], "bytes": reference.get("bytes", 0)}
        if not is_reference(reference):
            raise InvalidArgumentError(f'must be a file, {{"$file": HASH, "bytes": N}}, got {reference!r}')
        file = cls.__new__(cls)
        file._begin(_eager_paths.get(reference["$file"]), {key: reference[key] for key in ("$file", "bytes")}, client)
        if names_files.get():
            file._name = _name_in(reference.get("name") or reference.get("path"))
        return file

    def reference(self, progress: Progress | None = None) -> Reference:
        """The JSON form. Uploads a local file, once. ``progress`` gets the bytes that are done, and the total."""
        deadline = current_deadline()
        if not self._lock.acquire(timeout=-1 if deadline is None else seconds_until(deadline)):
            raise UnavailableError(f"another thread is still transferring {self!r}")
        try:
            if self._reference is None:
                assert self._path is not None
                if tasks.submit_hook is not None:  # inside eager(), without a node
                    name = secrets.token_hex(32)
                    _eager_paths[name] = self._path
                    return {"$file": name, "bytes": 0}
                with self._transfer(progress) as transfer:
                    self._reference, self._upload = upload_and_watch(transfer, self._path)
            watch(self._reference["$file"], self._upload)
            return self._with_name(self._reference)
        finally:
            self._lock.release()

    def path(self, progress: Progress | None = None) -> Path:
        """Where the content is on this machine. A download is removed when its task, or else the program, ends."""
        with self._lock:
            if self._path is None or (self._reference is not None and not self._path.exists()):
                files = current_context().attempt_files()
                folder = tempfile.mkdtemp(dir=files.scratch if files else _downloads(os.getpid()))
                self._path = self.save(Path(folder, self._name or "content"), progress)
            return self._path

    def open(self, mode: str = "r", encoding: str | None = None) -> IO[Any]:
        """Opens :meth:`path`, as text or with ``"rb"`` as bytes."""
        return self.path().open(mode, encoding=encoding)

    def save(self, path: str | os.PathLike[str], progress: Progress | None = None) -> Path:
        """Downloads the content to a new ``path``. After a failure, another call continues the download."""
        tree = (self._reference or self.reference())["$file"]
        with self._transfer(progress) as transfer:
            transfer.get(tree, Path(path))
        return Path(path)

    async def upload(self, progress: Progress | None = None) -> File:
        """Uploads the file on another thread, and returns it."""
        await asyncio.to_thread(self.reference, progress)
        return self

    async def download(self, progress: Progress | None = None) -> Path:
        """:meth:`path` on another thread."""
        return await asyncio.to_thread(self.path, progress)

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, File):
            return NotImplemented
        if self._reference is None or other._reference is None:
            return self._path == other._path
        return self._reference == other._reference

    __hash__ = None  # type: ignore[assignment]  # an upload changes what it equals

    def __reduce__(self) -> tuple[Any, ...]:
        if self._reference is None:
            return File, (self._path,)
        return File.of, (self._with_name(self._reference),)

    def __repr__(self) -> str:
        return f"File({str(self._path)!r})" if self._reference is None else f"File.of({self._reference})"

    def _with_name(self, reference: Reference) -> Reference:
        return {**reference, "name": self._name} if self._name and names_files.get() else dict(reference)

    def _transfer(self, progress: Progress | None) -> Transfer:
        files = None if self._client else current_context().attempt_files()
        self._app_client = self._app_client or file_client.get()
        client = self._client or self._app_client
        transfer: Transfer = (
            files.transfer(progress) if files else Transfer((client or get_client()).settings, progress=progress)
        )
        return transfer


def _name_in(path: object) -> str:
    """The last part of a path. Empty if it is no safe name for a download, or a plan would take it for a template."""
    name = Path(path).name if isinstance(path, str) else ""
    if name == ".." or re.search(r"\$\{\{|[\0\ud800-\udfff]", name):
        return ""
    return name if len(name.encode()) <= _NAME_BYTES_MAX else ""


@functools.cache
def _downloads(process: int) -> str:
    folder = tempfile.mkdtemp(prefix="hive-files-")

    @atexit.register
    def remove() -> None:
        if os.getpid() == process:  # not in a forked child
            shutil.rmtree(folder, ignore_errors=True)

    return folder
