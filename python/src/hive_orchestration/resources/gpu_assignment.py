"""Turns the items of a worker's pool "gpus" into devices for its tasks.

apps/executor/resources/gpu_assignment.cpp does the same.
"""

import re
from collections.abc import Sequence

from ..errors import InvalidArgumentError
from .gpus import AMD_PREFIX, LOST, MachineGpus, is_mig_slice

_CUDA_NAME = re.compile(r"\d+|(GPU|MIG)-.*")
_ROCM_NAME = re.compile(r"\d+|GPU-[0-9a-fA-F]{16}")


class GpuAssignment:
    """The rules for the GPUs of one worker. Thread-safe."""

    def __init__(self, machine: MachineGpus, pool: str, *, cuda_indexes: bool, combine_mig_slices: bool) -> None:
        """``pool``: as the worker offers it. Raises InvalidArgumentError if a GPU needs an index and has none."""
        items = re.findall(r"[^][, ]+", pool) if "[" in pool else []  # an amount has no items
        self._has_nvidia = machine.has_nvidia
        self._is_amd_implied = machine.has_amd and not machine.has_nvidia and AMD_PREFIX not in pool
        self._has_lone_slices = not combine_mig_slices and any(map(is_mig_slice, items))
        nvidia = [item for item in items if _CUDA_NAME.fullmatch(item) and not self._is_amd(item)]
        self._indexes = {item: _cuda_index_of(machine.nvidia, item) for item in nvidia if cuda_indexes}

    @property
    def features(self) -> list[str]:
        """The worker features that these GPUs need."""
        return ["lone_mig_slices"] if self._has_lone_slices else []

    def variables(self, items: Sequence[str]) -> dict[str, str]:
        """The environment variables that show a process these items, and hide all other GPUs."""
        nvidia = [self._indexes.get(item, item) for item in items if not self._is_amd(item)]
        amd = [item.removeprefix(AMD_PREFIX) for item in items if self._is_amd(item)]
        # AMD's runtimes apply the other variables to what ROCR_VISIBLE_DEVICES has left. CUDA would take those numbers
        # for its own GPUs.
        ordinals = ",".join(map(str, range(len(amd))))
        for_cuda = ",".join(nvidia) if nvidia or self._has_nvidia else ordinals
        variables = {"ROCR_VISIBLE_DEVICES": ",".join(amd), "CUDA_VISIBLE_DEVICES": for_cuda}
        if amd:
            variables.update(HIP_VISIBLE_DEVICES=ordinals, GPU_DEVICE_ORDINAL=ordinals)
        if nvidia:
            variables["CUDA_DEVICE_ORDER"] = "PCI_BUS_ID"
        return variables

    def _is_amd(self, item: str) -> bool:
        return item.startswith(AMD_PREFIX) or (self._is_amd_implied and _ROCM_NAME.fullmatch(item) is not None)


def _cuda_index_of(gpus: list[list[str]], item: str) -> str:
    """With CUDA_DEVICE_ORDER=PCI_BUS_ID, CUDA numbers the GPUs that a process can open in the order of ``gpus``.

    That does not hold beside MIG slices, which each driver version counts differently, or beside a lost GPU.
    """
    if len(gpus) == 1 and [item == "0" or name.startswith(item) for name in gpus[0][1:]] == [True]:
        return "0"
    matches = [index for index, gpu in enumerate(gpus) if gpu[0].startswith(item)]
    if any(gpu[1:] for gpu in gpus):
        why = "a GPU is in MIG mode; omit this option"
    elif [LOST] in gpus:
        why = "a GPU does not respond; reset it, or omit this option"
    elif item.isdecimal():
        return item
    elif len(matches) != 1:
        why = "it does not name one of the GPUs that nvidia-smi -L lists"
    else:
        return str(matches[0])
    named = f"GPU {item}" if item.isdecimal() else item
    raise InvalidArgumentError(f"{named} has no reliable index, because {why}", field="cuda_indexes")
