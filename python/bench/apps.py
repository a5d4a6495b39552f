"""The app that the benchmarks measure."""

from typing import Any

from hive_orchestration import Hive


def new_app(**options: Any) -> Hive:
    """An app with these options."""
    return Hive("bench", **options)
