"""Loads the plugins that the manual's tests share with those of the Python package."""

import sys

from pages import REPOSITORY

sys.path.append(str(REPOSITORY / "python/tests"))
pytest_plugins = ["cpu_report", "run_length"]
