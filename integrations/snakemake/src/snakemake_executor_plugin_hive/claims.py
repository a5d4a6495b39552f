"""Records which submitted job may write which outputs, for all runs in one working directory."""

import json
import os
import shutil
import uuid
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from .guard import CLAIM_VARIABLE, LOCK_FILE, MAY_RUN_FILE, names_in, try_lock

_OUTPUTS_FILE = "outputs.json"
_OWNED_FILE = "owned"


@dataclass(frozen=True)
class Claim:
    """One submitted job's right to write its outputs. The job's guard watches the folder, and holds the lock in it."""

    folder: Path
    outputs: list[Path]

    @property
    def is_taken_over(self) -> bool:
        """Whether another run has taken the outputs. Meaningful only until this run has released the claim."""
        return _OWNED_FILE not in names_in(self.folder)

    def take_over(self) -> None:
        """Tells the job to stop, and its Snakemake, if that still runs, to leave the outputs alone."""
        (self.folder / _OWNED_FILE).unlink(missing_ok=True)
        (self.folder / MAY_RUN_FILE).unlink(missing_ok=True)

    def try_release(self) -> bool:
        """Tells the job to stop. Returns True, and removes the folder, once no copy runs or can start."""
        (self.folder / MAY_RUN_FILE).unlink(missing_ok=True)
        with suppress(FileNotFoundError), (self.folder / LOCK_FILE).open("r+b") as lock:
            if not try_lock(lock):
                return False
        shutil.rmtree(self.folder, ignore_errors=True)
        return True


class Claims:
    """One run's view of the folder of claims. For one thread. Calls raise OSError."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder.absolute()
        self._run = uuid.uuid4().hex
        self._others: dict[str, Claim] = {}

    def create(self, outputs: Iterable[str]) -> Claim:
        """Returns a new claim of this run."""
        claim = Claim(self._folder / f"{self._run}-{uuid.uuid4().hex}", [_resolve(path) for path in outputs])
        claim.folder.mkdir(parents=True)
        for name in (LOCK_FILE, MAY_RUN_FILE, _OWNED_FILE):
            (claim.folder / name).touch()
        for path in (self._folder, claim.folder, claim.folder / LOCK_FILE):
            # Workers may run as any user who can write to the folder above, whatever our umask is.
            with suppress(OSError):  # another user owns it, or the file system has no modes
                mode = self._folder.parent.stat().st_mode
                path.chmod(mode if path.is_dir() else mode & 0o666)
        (claim.folder / _OUTPUTS_FILE).write_text(json.dumps([str(path) for path in claim.outputs]))
        return claim

    def conflicts(self, outputs: Iterable[str]) -> list[Claim]:
        """Returns the claims of other runs on these outputs, on paths inside them, or on folders around them."""
        self._read_others()
        if not self._others:
            return []
        paths = {_resolve(path) for path in outputs}
        with_parents = paths | {parent for path in paths for parent in path.parents}
        return [
            claim
            for claim in self._others.values()
            if any(path in with_parents or not paths.isdisjoint(path.parents) for path in claim.outputs)
        ]

    def _read_others(self) -> None:
        names = {name for name in names_in(self._folder) if not name.startswith(self._run)}
        names.discard(os.environ.get(CLAIM_VARIABLE, ""))  # a job may make its outputs with a nested Snakemake
        self._others = {name: claim for name, claim in self._others.items() if name in names}
        for name in names - self._others.keys():
            # A claim that is half written or half removed has no running job.
            with suppress(FileNotFoundError, NotADirectoryError, ValueError):
                outputs = json.loads((self._folder / name / _OUTPUTS_FILE).read_text())
                self._others[name] = Claim(self._folder / name, [Path(path) for path in outputs])


def _resolve(output: str) -> Path:
    """Does not follow an output that is a link, because a job replaces the link itself."""
    path = Path(output)
    return path.parent.resolve() / path.name
