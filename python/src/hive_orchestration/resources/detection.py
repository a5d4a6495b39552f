"""Finds the pools that this process may offer. apps/executor/resources/detection.cpp does the same."""

import os
from pathlib import Path

from . import amount_texts
from .gpus import MachineGpus, find_gpus
from .slurm import find_slurm_allocation
from .system_files import count_of, find_system_value, own_cgroups, read_system_file


def detect_resources(root: Path = Path("/"), gpus: MachineGpus | None = None) -> dict[str, str]:
    """The pools that a worker offers by default. Reads /proc, /sys and /dev below ``root``."""
    pools = {"cpus": _cpus(root), "memory": _memory(root), "gpus": (gpus or find_gpus(root)).offered}
    return amount_texts({name: pool for name, pool in pools.items() if pool})


def _cpus(root: Path) -> list[int] | float:
    """A CPU quota or Slurm's number of CPUs names no cores, so the pool is then a sum."""
    cores = sorted(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else list(range(os.cpu_count() or 1))
    job = find_slurm_allocation()
    allowed = float(job.cpus if job else len(cores))
    for group in own_cgroups(root, "cpu"):
        texts = (read_system_file(group / name) for name in ("cpu.max", "cpu.cfs_quota_us", "cpu.cfs_period_us"))
        quota, period = map(count_of, [*" ".join(texts).split(), "", ""][:2])
        if quota and period:
            allowed = min(allowed, quota * 10_000 // period / 10_000)
    return allowed if allowed < len(cores) else cores


def _memory(root: Path) -> int:
    total = count_of(find_system_value(read_system_file(root / "proc/meminfo"), "MemTotal:")) * 1024
    names = ("memory.max", "memory.limit_in_bytes")
    limits = [count_of(read_system_file(group / name)) for group in own_cgroups(root, "memory") for name in names]
    if job := find_slurm_allocation():
        limits.append(job.memory_bytes)
    return min([total, *filter(None, limits)])
