"""Reads the list of releases, and their files."""

import dataclasses
import pathlib
import subprocess
from collections.abc import Iterable

ROOT = pathlib.Path(__file__).resolve().parents[4]


@dataclasses.dataclass(frozen=True)
class Release:
    version: str
    commit: str
    storage_format: int
    rules_level: int  # 0: the release has no rules levels, schedules or expressions

    @property
    def has_journals_and_files(self) -> bool:
        return self.rules_level >= 20

    @property
    def has_workflows(self) -> bool:
        return self.rules_level >= 21

    @property
    def has_apps(self) -> bool:
        return self.rules_level >= 22

    @property
    def has_edition_2028(self) -> bool:
        return self.rules_level >= 23


def read_releases() -> dict[str, Release]:
    lines = (ROOT / "tests/releases/releases.txt").read_text(encoding="utf-8").splitlines()
    rows = [line.split() for line in lines if not line.startswith("#")]
    return {version: Release(version, commit, int(storage), int(level)) for version, commit, storage, level in rows}


def export(release: Release, paths: Iterable[str], folder: pathlib.Path) -> None:
    """Copies files and folders of the release from git into an existing folder."""
    archive = subprocess.check_output(["git", "archive", release.commit, *paths], cwd=ROOT)
    subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
