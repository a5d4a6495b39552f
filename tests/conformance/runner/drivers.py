"""The drivers: programs that start a worker which performs the scenarios' actions."""

import json
import shlex
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from .errors import UsageError
from .scenarios import FEATURES

ROOT = Path(__file__).resolve().parents[3]
OWN_KINDS = (
    *("cpp", "cpp-app", "hive-worker"),
    *("python-threads", "python-async", "python-processes", "typescript", "http"),
)
_DESCRIBE_SECONDS = 120


@dataclass(frozen=True)
class Driver:
    """`task_command`: for a worker that runs commands, the program that performs a task's actions."""

    name: str
    command: list[str]
    task_type: str
    features: frozenset[str]
    task_command: list[str]


def describe(name: str, command: list[str]) -> Driver:
    """Asks a driver what it supports. Raises UsageError."""
    asked = shlex.join([*command, "describe"])
    try:
        ended = subprocess.run(
            [*command, "describe"],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=_DESCRIBE_SECONDS,
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired) as failure:
        raise UsageError(f"cannot run {asked}: {failure}") from None
    if ended.returncode != 0:
        raise UsageError(f"{asked} exited with status {ended.returncode}: {ended.stderr.strip()}")
    try:
        said = json.loads(ended.stdout)
    except ValueError:
        said = None
    match said:
        case {"task_type": str(task_type), "features": list(features)}:
            features = frozenset(map(str, features)) | (set() if "commands" in features else {"functions"})
            driver = Driver(name, command, task_type, features, said.get("command") or [])
        case _:
            form = '{"task_type": "TYPE", "features": [...]}'
            raise UsageError(f"{asked} must print {form}, but printed {ended.stdout[:200]!r}")
    if unknown := driver.features - FEATURES:
        raise UsageError(f"{asked}: there is no feature {min(unknown)!r}; use {', '.join(sorted(FEATURES))}")
    if ("commands" in driver.features) != bool(driver.task_command):
        raise UsageError(f'{asked} must print "command" together with the feature "commands", and only then')
    return driver


def own_driver(kind: str, hived: Path) -> Driver:
    """The driver of one of OWN_KINDS, with the programs that were built together with `hived`."""
    folder = ROOT / "tests/conformance/drivers"
    if kind == "cpp":
        command = [_built(hived.parents[1] / "tests/hive_conformance_driver")]
    elif kind == "cpp-app":
        command = [_built(hived.parents[1] / "tests/hive_conformance_app_driver")]
    elif kind == "hive-worker":
        command = [sys.executable, folder / "hive_worker_driver.py", _built(hived.with_name("hive-worker"))]
    elif kind.startswith("python-"):
        command = [sys.executable, folder / "python_driver.py", kind.removeprefix("python-")]
    else:
        if kind == "typescript" and subprocess.call([ROOT / "scripts/dev/setup/build-typescript"], stdout=sys.stderr):
            raise UsageError("the TypeScript package does not build")
        command = ["node", folder / f"{kind}_driver.mjs"]
    return describe(kind, [str(word) for word in command])


def _built(program: Path) -> Path:
    if not program.exists():
        raise UsageError(f"there is no {program}; run scripts/build --quick {program.name}")
    return program
