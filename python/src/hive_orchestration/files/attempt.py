"""The files of one attempt at a worker."""

import contextlib
import functools
import json
import os
import shutil
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from ..context import Context, TaskError
from ..errors import HiveError, NotFoundError, PermissionDeniedError
from ..reports.encoding import Report, to_json
from ..transport.settings import Settings
from ..values.references import file_refs_in
from .globs import find_matches
from .listing import list_chosen
from .local_names import check_path
from .piece_cache import PieceCache
from .renewal import Upload, is_watched, renew, upload_and_watch, watched_in
from .transfer import Progress, Transfer

_LOOKUP_SECONDS = 5.0

_piece_cache = functools.cache(PieceCache.of_user)


class AttemptFiles:
    """The folder of an attempt, with its declared inputs and outputs, and the files that its function downloads."""

    def __init__(self, task: Context, spec: Mapping[str, Any], settings: Settings) -> None:
        self._task = task
        self._spec = spec
        self._settings = settings
        self._uploads: list[Upload] = []
        self._input_paths: set[Path] = set()
        self.scratch = Path(tempfile.mkdtemp(prefix="hive-task-"))
        self.folder = self.scratch / "work"
        self.folder.mkdir()

    def transfer(self, progress: Progress | None = None) -> Transfer:
        """With the worker's credentials, and the rights of this attempt."""
        return Transfer(self._settings, self._task, _piece_cache(), progress)

    def stage_inputs(self) -> None:
        """Puts the declared inputs into the folder. Raises TaskError."""
        staged_at_ns = self.folder.stat().st_mtime_ns
        with self.transfer() as transfer:
            for one in self._spec.get("input_files", ()):
                if "file" not in one:
                    continue
                try:
                    check_path(one["path"])
                    transfer.get(one["file"]["tree"], self.folder / one["path"])
                except HiveError as failure:
                    raise TaskError(f"input '{one['path']}': {failure}", is_retryable=False) from None
                self._note_input(self.folder / one["path"], staged_at_ns)

    def _note_input(self, top: Path, time_ns: int) -> None:
        """Hides its paths from globs, and gives them one time: tools distrust an index that is older than its data."""
        has_glob = any(output.get("is_glob") for output in self._spec.get("outputs", ()))
        pending = [top]
        while pending:
            path = pending.pop()
            if has_glob:
                self._input_paths.add(path)
            if path.is_symlink():
                continue
            if path.is_dir():
                pending.extend(path.iterdir())
            with contextlib.suppress(OSError):  # not every file system allows it
                os.utime(path, ns=(time_ns, time_ns))

    def added_to(self, report: Report) -> Report:
        """Stores the outputs, and returns the attempt's last report with them and the files that its result names.

        Raises TaskError if an output of a completed attempt is missing or unfit, or if a File in its result is gone.
        """
        if report.kind not in ("completed", "failed"):
            return report
        has_completed = report.kind == "completed"
        named = file_refs_in(json.loads(report.result)) if b'"$file"' in report.result else []
        files = self._store_outputs(has_completed=has_completed) + [{"file": one} for one in self._without_data(named)]
        if not files:
            return report
        if has_completed:
            self._renew(to_json(files))
        return report.replace(body={**report.body, "files": files})

    def _without_data(self, files: list[dict[str, Any]]) -> list[dict[str, Any]]:
        """Leaves out what only looks like a file, because the node refuses a listed file that it lacks."""
        data = set()
        with self.transfer() as transfer:
            transfer.give_up_after(_LOOKUP_SECONDS)
            for tree in (file["tree"] for file in files if not is_watched(file["tree"])):
                try:
                    transfer.look_up(tree)
                except NotFoundError:
                    data.add(tree)
                except PermissionDeniedError:
                    continue
                except HiveError:
                    break
        return [file for file in files if file["tree"] not in data]

    def _renew(self, files: bytes) -> None:
        with self.transfer() as transfer:
            try:
                renew(transfer, watched_in(files))
            except HiveError as failure:
                raise TaskError(f"result: {failure}") from None  # a retry can store the file anew

    def _store_outputs(self, *, has_completed: bool) -> list[dict[str, Any]]:
        stored = []
        with self.transfer() as transfer:
            for output in self._spec.get("outputs", ()):
                if not (has_completed or output.get("is_always")):
                    continue
                try:
                    if file := self._store_output(transfer, output):
                        stored.append({"name": output["name"], "file": file})
                except (HiveError, OSError) as failure:
                    if has_completed:
                        raise TaskError(f"output '{output['name']}': {failure}", is_retryable=False) from None
        return stored

    def _store_output(self, transfer: Transfer, output: Mapping[str, Any]) -> dict[str, Any] | None:
        """The FileRef, or None if an optional output is missing. Raises HiveError or OSError."""
        path = output["path"]
        check_path(path, is_glob=bool(output.get("is_glob")))
        if output.get("is_glob"):
            root, matches = find_matches(self.folder, path, self._input_paths)
            entries = list_chosen(root, matches)
            missing = "" if entries else f"no file matches {path}"
        else:
            root, entries = self.folder / path, None
            missing = "" if root.exists() else f"the step did not create {path}"
        if missing and output.get("is_optional"):
            return None
        if missing:
            raise FileNotFoundError(missing)
        reference, upload = upload_and_watch(transfer, root, entries)
        self._uploads.append(upload)
        return file_refs_in(reference)[0]

    def close(self) -> None:
        """Removes the folder and the downloads."""
        shutil.rmtree(self.scratch, ignore_errors=True)
