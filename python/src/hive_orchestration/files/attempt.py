"""The files of one attempt at a worker."""

from __future__ import annotations

import functools
import json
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
from .piece_cache import PieceCache
from .renewal import Upload, due_in, is_watched, renew, upload_and_watch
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
        self.scratch = Path(tempfile.mkdtemp(prefix="hive-task-"))
        self.folder = self.scratch / "work"
        self.folder.mkdir()

    def transfer(self, progress: Progress | None = None) -> Transfer:
        """With the worker's credentials, and the rights of this attempt."""
        return Transfer(self._settings, self._task, _piece_cache(), progress)

    def stage_inputs(self) -> None:
        """Puts the declared inputs into the folder. Raises TaskError."""
        with self.transfer() as transfer:
            for one in self._spec.get("input_files", ()):
                if "file" not in one:
                    continue
                try:
                    transfer.get(one["file"]["tree"], self.folder / one["path"])
                except HiveError as failure:
                    raise TaskError(f"input '{one['path']}': {failure}", is_retryable=False) from None

    def add_to(self, report: Report) -> None:
        """Stores the outputs, and lists them in the attempt's last report, with the files that its result names.

        Raises TaskError if an output of a completed attempt is missing or unfit, or if a File in its result is gone.
        """
        if report.kind not in ("completed", "failed"):
            return
        has_completed = report.kind == "completed"
        named = file_refs_in(json.loads(report.result)) if b'"$file"' in report.result else []
        files = self._store_outputs(has_completed=has_completed) + [{"file": one} for one in self._without_data(named)]
        if not files:
            return
        if has_completed:
            self._renew(to_json(files))
        report.body = {**report.body, "files": files}

    def _without_data(self, files: list[dict[str, Any]]) -> list[dict[str, Any]]:
        """Leaves out what only looks like a file, because the node refuses a listed file that it lacks."""
        data = set()
        with self.transfer() as transfer:
            transfer.give_up_after(_LOOKUP_SECONDS)
            for tree in (file["tree"] for file in files if not is_watched(file["tree"])):
                try:
                    transfer.entries(tree)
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
                renew(transfer, due_in(files))
            except HiveError as failure:
                raise TaskError(f"result: {failure}") from None  # a retry can store the file anew

    def _store_outputs(self, *, has_completed: bool) -> list[dict[str, Any]]:
        stored = []
        with self.transfer() as transfer:
            for output in self._spec.get("outputs", ()):
                path = self.folder / output["path"]
                if not (has_completed or output.get("is_always")) or (output.get("is_optional") and not path.exists()):
                    continue
                try:
                    reference, upload = upload_and_watch(transfer, path)
                    self._uploads.append(upload)
                    stored.append({"name": output["name"], "file": file_refs_in(reference)[0]})
                except (HiveError, OSError) as failure:
                    why = failure if path.exists() else f"the step did not create {output['path']}"
                    if has_completed:
                        raise TaskError(f"output '{output['name']}': {why}", is_retryable=False) from None
        return stored

    def close(self) -> None:
        """Removes the folder and the downloads."""
        shutil.rmtree(self.scratch, ignore_errors=True)
