"""Reads the list of releases."""

import dataclasses
import pathlib

ROOT = pathlib.Path(__file__).resolve().parents[3]


@dataclasses.dataclass(frozen=True)
class Release:
    version: str
    storage_format: int
    rules_level: int  # 0: the release has no rules levels, and its nodes cannot share a cluster with later ones


def read_releases() -> dict[str, Release]:
    lines = (ROOT / "tests/releases/releases.txt").read_text(encoding="utf-8").splitlines()
    rows = [line.split() for line in lines if not line.startswith("#")]
    return {version: Release(version, int(storage), int(level)) for version, _commit, storage, level in rows}
