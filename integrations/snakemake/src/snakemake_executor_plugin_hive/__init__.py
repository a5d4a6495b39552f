"""Runs Snakemake's jobs on hive's workers. Snakemake finds this package by its name, and reads these three names."""

from importlib.util import find_spec

if find_spec("hive_orchestration") is None:
    raise ImportError("the hive executor needs hive's Python client: run 'pip install ./python' in hive's checkout")

from .executor import Executor
from .settings import ExecutorSettings, common_settings

__all__ = ["Executor", "ExecutorSettings", "common_settings"]
