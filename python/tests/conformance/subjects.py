"""The programs of the C++ and TypeScript workers that the tests in this folder start."""

import functools
import json
import signal
import subprocess
from contextlib import contextmanager
from pathlib import Path

import pytest

from hive_orchestration.testing import find_program

ROOT = Path(__file__).parents[3]


def cpp_program(name="hive_test_worker"):
    path = Path(find_program()).parents[1] / "tests" / name
    if not path.exists():
        pytest.skip(f"there is no {path}; build the target {name}")
    return path


@functools.cache
def _build_typescript():
    subprocess.run([ROOT / "scripts/dev/setup/build-typescript"], check=True)


def typescript_program(name):
    """The command that runs a program of typescript/tests/programs."""
    _build_typescript()
    return ["node", ROOT / "typescript/tests/programs" / f"{name}.js"]


def addresses_of(nodes):
    ports = [json.loads((node.folder / "data/ports.json").read_text())["clients"] for node in nodes]
    return {
        "HIVE_URL": ",".join(node.url for node in nodes),
        "HIVE_ENDPOINT": ",".join(f"127.0.0.1:{port}" for port in ports),
    }


@contextmanager
def frozen(processes):
    for process in processes:
        process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        for process in processes:
            process.send_signal(signal.SIGCONT)
