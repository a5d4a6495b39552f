"""What a child process gets of its task's shares, and what it has used.

apps/executor/resources/confinement.cpp sets the same variables.
"""

import math
import os
import re
import sys
from collections.abc import Mapping
from contextlib import suppress

from . import Share

_THREAD_VARIABLES = (
    "OMP_NUM_THREADS",
    "MKL_NUM_THREADS",
    "OPENBLAS_NUM_THREADS",
    "NUMEXPR_NUM_THREADS",
    "RAYON_NUM_THREADS",
    "GOMAXPROCS",
)
_NO_GPUS = {"CUDA_VISIBLE_DEVICES": "", "ROCR_VISIBLE_DEVICES": ""}


class Confinement:
    """Applies shares to this process, until :meth:`lift`."""

    def __init__(self, shares: Mapping[str, Share], gpu_variables: Mapping[str, str] | None = None) -> None:
        """Sets the environment variables, and pins all threads. ``gpu_variables`` name the devices of the share."""
        variables = {**_variables(shares), **(gpu_variables or {})}
        self._variables_before = {name: os.environ.get(name) for name in variables}
        os.environ.update(variables)
        self._cores_before: set[int] = set()
        cores = shares["cpus"].items if "cpus" in shares else ()
        if cores and all(map(str.isdecimal, cores)) and hasattr(os, "sched_setaffinity"):
            self._cores_before = os.sched_getaffinity(0)
            _pin_threads(set(map(int, cores)))

    def lift(self) -> None:
        """Restores the environment and the affinity."""
        for name, value in self._variables_before.items():
            if value is None:
                os.environ.pop(name, None)
            else:
                os.environ[name] = value
        if self._cores_before:
            _pin_threads(self._cores_before)


class Meter:
    """Measures this process, and the children that it waits for, from now on."""

    def __init__(self) -> None:
        """Resets the process's peak memory, which only Linux can."""
        with suppress(OSError), open("/proc/self/clear_refs", "wb", buffering=0) as control:
            control.write(b"5")
        _, self._children_peak, self._seconds = _usage()

    def usage(self) -> dict[str, int]:
        """The ResourceUsage so far."""
        own_peak, children_peak, seconds = _usage()
        peak = max(own_peak, children_peak if children_peak > self._children_peak else 0)
        return {"peak_memory_bytes": peak, "cpu_ms": round((seconds - self._seconds) * 1000)}


def peak_memory_bytes() -> int:
    """The largest resident size of this process."""
    return _usage()[0]


def _usage() -> tuple[int, int, float]:
    """The peak memory of this process and of its children, and their CPU seconds."""
    import resource  # missing on Windows

    own, children = resource.getrusage(resource.RUSAGE_SELF), resource.getrusage(resource.RUSAGE_CHILDREN)
    unit = 1 if sys.platform == "darwin" else 1024
    seconds = own.ru_utime + own.ru_stime + children.ru_utime + children.ru_stime
    return own.ru_maxrss * unit, children.ru_maxrss * unit, seconds


def _pin_threads(cores: set[int]) -> None:
    """A pool may name cores that the machine lacks. The process then stays as it is."""
    with suppress(OSError, OverflowError):
        for thread in os.listdir("/proc/self/task"):
            with suppress(ProcessLookupError):
                os.sched_setaffinity(int(thread), cores)


def _variables(shares: Mapping[str, Share]) -> dict[str, str]:
    variables: dict[str, str] = {}
    for name, share in shares.items():
        variable = "HIVE_RESOURCE_" + re.sub(r"\W", "_", name).upper()
        variables[variable] = str(share.amount)
        if share.items:
            variables[variable + "_ITEMS"] = ",".join(share.items)
            if name in ("cpus", "gpus"):
                variables["HIVE_" + name.upper()] = ",".join(share.items)
    if "cpus" in shares:
        variables.update(dict.fromkeys(_THREAD_VARIABLES, str(math.ceil(shares["cpus"].amount))))
    if "gpus" not in shares:
        variables.update(_NO_GPUS)
    return variables
