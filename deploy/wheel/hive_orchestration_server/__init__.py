"""The programs of hive (hived, hivectl and hive-worker), installed by pip."""

import os
import signal
import sys
from pathlib import Path
from typing import NoReturn

__all__ = ["program"]

_PROGRAMS = ("hived", "hivectl", "hive-worker")


def program(name: str) -> Path:
    """Returns the path of the program `name`."""
    if name not in _PROGRAMS:
        raise ValueError(f"there is no program {name!r}; choose one of {', '.join(_PROGRAMS)}")
    return Path(__file__).parent / "bin" / name


def _run(name: str) -> NoReturn:
    # Python ignores these signals, and a program would inherit that.
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    signal.signal(signal.SIGXFSZ, signal.SIG_DFL)
    path = str(program(name))
    os.execv(path, [path, *sys.argv[1:]])


def hived() -> NoReturn:
    _run("hived")


def hivectl() -> NoReturn:
    _run("hivectl")


def hive_worker() -> NoReturn:
    _run("hive-worker")
