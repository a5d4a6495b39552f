"""What a Slurm job was given on this machine. apps/executor/resources/slurm.cpp does the same."""

import os
import re
from typing import NamedTuple

from .system_files import count_of


class SlurmAllocation(NamedTuple):
    """The tasks of a step share its CPUs and memory equally."""

    cpus: int
    memory_bytes: int  # 0: no limit
    gpus: int
    gpu_indexes: str  # among all GPUs of the machine, separated by commas


def find_slurm_allocation() -> SlurmAllocation | None:
    """None outside a job, and in a shell that salloc starts on a login node."""
    cpus, gpus = _number("SLURM_CPUS_ON_NODE"), _number("SLURM_GPUS_ON_NODE")
    if not os.environ.get("SLURM_JOB_ID") or not cpus:
        return None
    # A job inherits the variables of the job that submitted it, so several can be set.
    limits = (_number("SLURM_MEM_PER_NODE"), _number("SLURM_MEM_PER_CPU") * cpus, _number("SLURM_MEM_PER_GPU") * gpus)
    mebibytes, tasks = min(filter(None, (*limits, _resident_limit_mebibytes())), default=0), _tasks_on_node()
    indexes = os.environ.get("SLURM_STEP_GPUS") or os.environ.get("SLURM_JOB_GPUS") or ""
    return SlurmAllocation(max(1, cpus // tasks), (mebibytes << 20) // tasks, gpus, indexes)


def _number(variable: str) -> int:
    return count_of(os.environ.get(variable, ""))


def _resident_limit_mebibytes() -> int:
    """Slurm sets this limit, which Linux ignores, to a step's memory. A job that srun creates has no variable."""
    import resource  # missing on Windows

    limit = resource.getrlimit(resource.RLIMIT_RSS)[1]
    return 0 if limit == resource.RLIM_INFINITY else limit >> 20


def _tasks_on_node() -> int:
    """Slurm writes "2(x3),1" for two tasks on each of three nodes, and one on the fourth. A batch script is one."""
    node = _number("SLURM_NODEID")
    for tasks, nodes in re.findall(r"(\d+)(?:\(x(\d+)\))?", os.environ.get("SLURM_STEP_TASKS_PER_NODE", "")):
        node -= int(nodes or 1)
        if node < 0:
            return max(1, int(tasks))
    return 1
