"""Runs ``manage.py`` for ``hive_worker --dev``, and waits for a fix if the settings or models cannot be imported.

Such errors come before Django reaches the command, which therefore cannot catch them.
"""

import runpy
import sys
from typing import NoReturn

from ..development import ChangeWatcher


def repeat_arguments() -> list[str]:
    """The arguments of ``python`` that run the current command line again, through this module."""
    return ["-m", __name__, sys.path[0], *sys.argv]


def _run_script() -> NoReturn:
    _, sys.path[0], *sys.argv = sys.argv
    runpy.run_path(sys.argv[0], run_name="__main__")
    sys.exit()


if __name__ == "__main__":
    sys.exit(ChangeWatcher().run(_run_script))
