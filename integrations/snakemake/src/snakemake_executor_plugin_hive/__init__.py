"""Runs Snakemake's jobs on hive's workers. Snakemake finds this package by its name, and reads these three names."""

from .executor import Executor
from .settings import ExecutorSettings, common_settings

__all__ = ["Executor", "ExecutorSettings", "common_settings"]
