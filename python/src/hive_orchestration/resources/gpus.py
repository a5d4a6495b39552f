"""Finds the GPUs that this process may use. apps/executor/resources/gpus.cpp does the same."""

import os
import re
import subprocess
from pathlib import Path
from typing import NamedTuple

from .slurm import SlurmAllocation, find_slurm_allocation
from .system_files import count_of, find_system_value, read_system_file

LOST = ""
"""The name of a GPU that has an index, but cannot be used."""
AMD_PREFIX = "amd:"
"""Marks the items of a pool that are AMD's GPUs."""

_TOOL_SECONDS = 20.0


class MachineGpus(NamedTuple):
    """The GPUs of a machine. A GPU is its name, followed by those of its MIG devices."""

    nvidia: list[list[str]]  # those that this process can open, in the order of their PCI addresses
    has_nvidia: bool  # also if it can open none yet
    has_amd: bool
    offered: list[str]  # what the environment leaves to this process: the items of the pool "gpus"


def find_gpus(root: Path = Path("/")) -> MachineGpus:
    """Reads /proc, /sys and /dev below ``root``, and runs nvidia-smi if there is an NVIDIA driver."""
    has_driver = any(os.path.exists(root / name) for name in ("dev/nvidiactl", "dev/dxg"))
    nvidia = _nvidia_by_tool() if has_driver else None
    if nvidia is None:
        nvidia = _nvidia_by_driver(root)
    amd = _amd_by_driver(root)
    has_nvidia = bool(nvidia or _texts(root / "proc/driver/nvidia/gpus", "information"))
    return MachineGpus(nvidia, has_nvidia, bool(amd), _offered(nvidia, amd))


def is_mig_slice(item: str) -> bool:
    """Whether an item of the pool "gpus" is a part of a card."""
    return item.startswith("MIG-")


def _texts(folder: Path, name: str) -> list[str]:
    """By length first, so that 10 follows 9."""
    paths = sorted(folder.glob(f"*/{name}"), key=lambda path: (len(str(path)), path))
    return [read_system_file(path) for path in paths]


def _may_use(device: Path) -> bool:
    """A container or a batch job sees all GPUs in /proc and /sys, but may open only its own."""
    return os.access(device, os.R_OK | os.W_OK)


def _nvidia_by_tool() -> list[list[str]] | None:
    """Each GPU's UUID, followed by those of its MIG devices. None if the program gives no answer about the GPUs."""
    try:  # it fails if one GPU is lost, but still lists the others
        listing = subprocess.run(
            ["nvidia-smi", "-L"], stdin=subprocess.DEVNULL, capture_output=True, timeout=_TOOL_SECONDS, check=False
        ).stdout.decode(errors="replace")
    except OSError, subprocess.SubprocessError:
        return None
    gpus: list[list[str]] = []
    for line in listing.split("\n"):
        found = re.search(r"\(UUID: ([^)]*)\)", line)
        uuid = found[1] if found else ""
        if "the device handle for" in line:
            gpus.append([LOST])
        elif found and line.startswith("GPU "):  # integrated GPUs have UUIDs of another form
            gpus.append([uuid if uuid.startswith("GPU-") else str(len(gpus))])
        elif is_mig_slice(uuid) and gpus:
            gpus[-1].append(uuid)
    return gpus if gpus or listing.startswith("No devices") else None


def _nvidia_by_driver(root: Path) -> list[list[str]]:
    gpus: list[list[str]] = []
    for about in _texts(root / "proc/driver/nvidia/gpus", "information"):
        device = root / f"dev/nvidia{find_system_value(about, 'Device Minor:')}"
        is_excluded = "Yes" in (find_system_value(about, "GPU Excluded:"), find_system_value(about, "Blacklisted:"))
        if _may_use(device) and not is_excluded:
            uuid = find_system_value(about, "GPU UUID:")  # question marks until the GPU is first used
            gpus.append([uuid if uuid and "?" not in uuid else str(len(gpus))])
    return gpus


def _narrowed(gpus: list[list[str]], visible: str | None) -> list[list[str]]:
    """Applies a list of indices and UUIDs, as a batch system sets it. The first invalid entry ends the list."""
    if visible is None or not gpus:
        return gpus
    chosen: list[list[str]] = []
    for word in map(str.strip, visible.split(",")):
        if word.isdecimal() and int(word) < len(gpus):
            gpu = gpus[int(word)]
        elif word.startswith(("GPU-", "MIG-")):
            gpu = next((one for one in gpus if one[0].startswith(word)), [word])
        else:
            break
        if gpu not in chosen:
            chosen.append(gpu)
    return chosen


def _amd_by_driver(root: Path) -> list[list[str]]:
    gpus: list[list[str]] = []
    for about in _texts(root / "sys/class/kfd/kfd/topology/nodes", "properties"):
        device = root / f"dev/dri/renderD{find_system_value(about, 'drm_render_minor ')}"
        if count_of(find_system_value(about, "simd_count ")) and _may_use(device) and _may_use(root / "dev/kfd"):
            gpus.append([str(len(gpus))])
    return gpus


def _default_list(job: SlurmAllocation | None, gpus: list[list[str]], *, has_variable: bool) -> str | None:
    """The list that applies to a vendor whose variable is not set; None for all GPUs.

    Slurm unsets the variables for a job without GPUs, and can be configured to set none.
    """
    if job is None:
        return None
    if has_variable or not job.gpus:
        return ""
    # A cgroup that hides the other GPUs also renumbers the job's.
    return None if len(gpus) <= job.gpus else job.gpu_indexes


def _offered(nvidia: list[list[str]], amd: list[list[str]]) -> list[str]:
    job = find_slurm_allocation()
    for_cuda = os.environ.get("CUDA_VISIBLE_DEVICES")
    for_hip = os.environ.get("HIP_VISIBLE_DEVICES", None if nvidia else for_cuda)
    for_amd = os.environ.get("ROCR_VISIBLE_DEVICES", for_hip)
    # HIP's list selects from the GPUs that ROCR's has left. But batch systems give both the same list, meant once.
    if for_hip == for_amd:
        for_hip = None
    has_variable = for_cuda is not None or for_amd is not None
    if for_cuda is None:
        for_cuda = _default_list(job, nvidia, has_variable=has_variable)
    if for_amd is None:
        for_amd = _default_list(job, amd, has_variable=has_variable)
    items = [item for gpu in _narrowed(nvidia, for_cuda) for item in gpu[1:] or gpu if item != LOST]
    items.sort(key=is_mig_slice)  # the node assigns the first free items, and only whole cards work together
    if job is not None and items:  # Slurm's list for AMD names the same GPUs again
        return items
    return items + [AMD_PREFIX + gpu[0] for gpu in _narrowed(_narrowed(amd, for_amd), for_hip)]
