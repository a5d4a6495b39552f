"""Translates a job's threads and resources into the options of a hive task."""

import math
from collections.abc import Mapping
from typing import Any

# Each job runs inside a Snakemake process of its own, which counts toward the task's memory limit.
_MEMORY_MB_MIN = 200
_GPU_RESOURCES = ("gpu", "gpus", "nvidia_gpu")
_OWN_RESOURCES = ("hive_queue", "hive_requires")


def task_options(threads: int, resources: Mapping[str, object], default_queue: str = "") -> dict[str, Any]:
    """Returns keywords for ``Client.create_task``. Raises ValueError for a resource that cannot be translated."""
    for name in resources:
        if name.startswith("hive_") and name not in _OWN_RESOURCES:
            raise ValueError(f"the resource {name} is unknown; use {' or '.join(_OWN_RESOURCES)}")
    request: dict[str, object] = {"cpus": max(threads, 1)}
    if memory_mb := _amount(resources, "mem_mb"):
        request["memory"] = f"{max(math.ceil(memory_mb), _MEMORY_MB_MIN)}MB"
    if gpus := max(_amount(resources, name) for name in _GPU_RESOURCES):
        request["gpus"] = f"{gpus:g}"
    capabilities = (name.strip() for name in str(resources.get("hive_requires") or "").split(","))
    return {
        "resources": request,
        "run_timeout": _amount(resources, "runtime") * 60,
        "queue": str(resources.get("hive_queue") or default_queue),
        "required_capabilities": [name for name in capabilities if name],
    }


def _amount(resources: Mapping[str, object], name: str) -> float:
    value = resources.get(name) or 0
    try:
        amount = float(str(value))
    except ValueError:
        amount = math.nan
    if not 0 <= amount < math.inf:
        raise ValueError(f"the resource {name} must be a number from 0, but is {value!r}")
    return amount
