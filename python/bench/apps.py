"""Chooses the API that the benchmarks measure."""

import os
from typing import Any

import hive_orchestration


def new_app(**options: Any) -> hive_orchestration.Worker:
    """An app of the edition. It is a plain worker if BENCH_API is ``released``, or if the package has no editions."""
    if os.environ.get("BENCH_API") == "released" or not hasattr(hive_orchestration, "Hive"):
        return hive_orchestration.Worker(**options)
    return hive_orchestration.Hive("bench", edition=2027, **options)
