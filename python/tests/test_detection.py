"""hive-worker and Python workers detect the same resources."""

import os
import subprocess
import sys

import pytest
from gpu_machines import (
    AMD,
    FIRST,
    LISTING,
    LOST,
    NO_DRIVER,
    NVIDIA,
    SECOND,
    SLICES,
    information,
    kfd_node,
    make_machine,
)
from programs import program

from hive_orchestration.resources.detection import detect_resources


@pytest.fixture
def detect(tmp_path, monkeypatch):
    """What both find on a machine with these files, whose nvidia-smi prints ``listing``."""

    def detected(files, listing=NO_DRIVER, **variables):
        make_machine(tmp_path, monkeypatch, files, listing, **variables)
        printed = subprocess.check_output([program("hive-worker"), "--detect", "--detect-root", tmp_path], text=True)
        assert dict(line.split("=") for line in printed.split()) == detect_resources(tmp_path)
        return detect_resources(tmp_path)

    return detected


def listed(*items):
    return f"[{','.join(map(str, items))}]"


def test_a_machine_without_limits_offers_its_affinity_mask_and_memory(detect):
    cores = os.sched_getaffinity(0)
    assert detect({}) == {"cpus": listed(*sorted(cores)), "memory": "8192000000"}
    os.sched_setaffinity(0, {max(cores)})
    try:
        assert detect({})["cpus"] == listed(max(cores))
    finally:
        os.sched_setaffinity(0, cores)


CGROUPS = {
    "version 2, limits of a parent": {
        "proc/self/cgroup": "0::/pod/worker\n",
        "sys/fs/cgroup/pod/memory.max": "1073741824\n",
        "sys/fs/cgroup/pod/cpu.max": "50000 100000\n",
        "sys/fs/cgroup/pod/worker/memory.max": "max\n",
        "sys/fs/cgroup/pod/worker/cpu.max": "max 100000\n",
    },
    "version 2, in a container": {
        "proc/self/cgroup": "0::/\n",
        "sys/fs/cgroup/memory.max": "1073741824\n",
        "sys/fs/cgroup/cpu.max": "25000 50000\n",
    },
    "version 1 beside version 2": {
        "proc/self/cgroup": "5:cpuset:/other\n4:memory:/job\n3:cpu,cpuacct:/job\n0::/other\n",
        "sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
        "sys/fs/cgroup/memory/job/memory.limit_in_bytes": "1073741824\n",
        "sys/fs/cgroup/cpu/cpu.cfs_quota_us": "-1\n",
        "sys/fs/cgroup/cpu/cpu.cfs_period_us": "100000\n",
        "sys/fs/cgroup/cpu/job/cpu.cfs_quota_us": "50000\n",
        "sys/fs/cgroup/cpu/job/cpu.cfs_period_us": "100000\n",
    },
    "version 1, in a container": {
        "proc/self/cgroup": "4:memory:/docker/abc\n3:cpuacct,cpu:/docker/abc\n",
        "sys/fs/cgroup/memory/memory.limit_in_bytes": "1073741824\n",
        "sys/fs/cgroup/cpu/cpu.cfs_quota_us": "50000\n",
        "sys/fs/cgroup/cpu/cpu.cfs_period_us": "100000\n",
    },
}


@pytest.mark.parametrize("layout", CGROUPS)
def test_cgroups_limit_what_is_offered(detect, layout):
    assert detect(CGROUPS[layout]) == {"cpus": "0.5", "memory": "1073741824"}


@pytest.mark.parametrize(
    ("visible", "gpus"),
    [
        (None, [FIRST, *SLICES]),
        ("0", [FIRST]),
        ("1, 0,0", [FIRST, *SLICES]),
        (FIRST[:12], [FIRST]),
        (SLICES[1], [SLICES[1]]),
        ("0,-1,1", [FIRST]),
        ("7,0", []),
        ("", []),
        ("NoDevFiles", []),
    ],
)
def test_nvidia_smi_lists_gpus_and_mig_devices(detect, visible, gpus):
    variables = {} if visible is None else {"CUDA_VISIBLE_DEVICES": visible}
    assert detect(NVIDIA, LISTING, **variables).get("gpus", "[]") == listed(*gpus)


OLD_SLICE = f"MIG-{FIRST}/7/0"


@pytest.mark.parametrize(
    ("listing", "variables", "gpus"),
    [
        (LOST + LISTING.partition("\n")[2], {}, SLICES),
        (LOST + LISTING.partition("\n")[2], {"CUDA_VISIBLE_DEVICES": "1"}, SLICES),
        (LOST + LISTING.partition("\n")[2], {"CUDA_VISIBLE_DEVICES": "0"}, []),
        (LOST * 2, {}, []),
        ("No devices found.\n", {}, []),
        ("No devices were found\n", {}, []),
        (f"GPU 0: Orin (nvgpu) (UUID: {FIRST[4:]})\n", {}, [0]),
        (f"GPU 0: A100 (UUID: {FIRST})\n  MIG 1g.5gb Device 0: (UUID: {OLD_SLICE})\n", {}, [OLD_SLICE]),
        (LISTING.replace("\n", "\r\n"), {}, [FIRST, *SLICES]),
    ],
)
@pytest.mark.sampled
def test_nvidia_smi_reports_lost_integrated_and_older_devices(detect, listing, variables, gpus):
    assert detect(NVIDIA, listing, **variables).get("gpus", "[]") == listed(*gpus)


def test_without_nvidia_smi_the_driver_lists_the_gpus_that_can_be_opened(detect):
    more = {
        "proc/driver/nvidia/gpus/0000:66:00.0/information": information("GPU-of-another-container", 2),
        "proc/driver/nvidia/gpus/0000:67:00.0/information": information("GPU-excluded", 3, excluded="Yes"),
        "proc/driver/nvidia/gpus/0000:68:00.0/information": information("GPU-????????-????-????-????-????????????", 4),
        "proc/driver/nvidia/gpus/0000:69:00.0/information": "GPU UUID: GPU-old\nDevice Minor: 5\nBlacklisted:\t Yes\n",
        **dict.fromkeys(("dev/nvidia3", "dev/nvidia4", "dev/nvidia5"), ""),
    }
    assert detect({**NVIDIA, **more})["gpus"] == listed(FIRST, SECOND, 2)


@pytest.mark.parametrize(
    ("variables", "gpus"),
    [
        ({}, "[amd:0,amd:1]"),
        ({"ROCR_VISIBLE_DEVICES": "1", "HIP_VISIBLE_DEVICES": "1", "CUDA_VISIBLE_DEVICES": "1"}, "[amd:1]"),
        ({"ROCR_VISIBLE_DEVICES": "GPU-0123456789abcdef"}, "[amd:GPU-0123456789abcdef]"),
        ({"HIP_VISIBLE_DEVICES": "1"}, "[amd:1]"),
        ({"CUDA_VISIBLE_DEVICES": "0"}, "[amd:0]"),
    ],
)
def test_the_kfd_topology_lists_amd_gpus(detect, variables, gpus):
    assert detect(AMD, **variables)["gpus"] == gpus


@pytest.mark.parametrize(
    ("files", "rocr", "others", "gpus"),
    [
        (AMD, "0,1", {"CUDA_VISIBLE_DEVICES": "1"}, ["amd:1"]),
        (AMD, "0,1", {"CUDA_VISIBLE_DEVICES": ""}, []),
        (AMD, "0,1", {"HIP_VISIBLE_DEVICES": "", "CUDA_VISIBLE_DEVICES": "0"}, []),
        (AMD, "1,0", {"HIP_VISIBLE_DEVICES": "1", "CUDA_VISIBLE_DEVICES": "0"}, ["amd:0"]),
        (AMD, "1", {"HIP_VISIBLE_DEVICES": "0", "CUDA_VISIBLE_DEVICES": "0"}, ["amd:1"]),  # as a task gets them
        (AMD, "0", {"HIP_VISIBLE_DEVICES": "1"}, []),
        (AMD, "", {"HIP_VISIBLE_DEVICES": "0"}, []),
        (AMD, "1", {"CUDA_VISIBLE_DEVICES": "1"}, ["amd:1"]),  # as Slurm sets them
        ({**NVIDIA, **AMD}, "1", {"CUDA_VISIBLE_DEVICES": ""}, ["amd:1"]),
    ],
)
def test_the_list_for_hip_selects_from_the_list_for_rocr(detect, files, rocr, others, gpus):
    assert detect(files, ROCR_VISIBLE_DEVICES=rocr, **others).get("gpus", "[]") == listed(*gpus)


def test_amd_gpus_need_the_compute_device(detect):
    assert "gpus" not in detect({name: text for name, text in AMD.items() if name != "dev/kfd"})


def test_an_apu_counts_and_a_gpu_that_failed_to_start_does_not(detect):
    apu = {name: text.replace("cores_count 0", "cores_count 8") for name, text in kfd_node(0, 44, 129).items()}
    assert detect({**apu, **kfd_node(1, 256, 0), "dev/kfd": "", "dev/dri/renderD129": ""})["gpus"] == "[amd:0]"


JOB = {"SLURM_JOB_ID": "7", "SLURM_CPUS_ON_NODE": "4096"}
ALL_MEBIBYTES = 7812.5


@pytest.mark.parametrize(
    ("variables", "cpus", "mebibytes"),
    [
        ({"SLURM_CPUS_ON_NODE": "1", "SLURM_MEM_PER_NODE": "100"}, 1, 100),
        ({"SLURM_MEM_PER_NODE": "0"}, 4096, ALL_MEBIBYTES),
        ({"SLURM_MEM_PER_NODE": "9000"}, 4096, ALL_MEBIBYTES),
        ({"SLURM_CPUS_ON_NODE": "3", "SLURM_MEM_PER_CPU": "100"}, 3, 300),
        ({"SLURM_GPUS_ON_NODE": "2", "SLURM_MEM_PER_GPU": "100", "SLURM_MEM_PER_NODE": "900"}, 4096, 200),
        ({"SLURM_CPUS_ON_NODE": "2", "SLURM_MEM_PER_NODE": "600", "SLURM_STEP_TASKS_PER_NODE": "3"}, 1, 200),
        ({"SLURM_MEM_PER_NODE": "600", "SLURM_STEP_TASKS_PER_NODE": "3(x2),2", "SLURM_NODEID": "1"}, 1365, 200),
        ({"SLURM_MEM_PER_NODE": "600", "SLURM_STEP_TASKS_PER_NODE": "3(x2),2", "SLURM_NODEID": "2"}, 2048, 300),
        ({"SLURM_MEM_PER_NODE": "much", "SLURM_STEP_TASKS_PER_NODE": "0(x"}, 4096, ALL_MEBIBYTES),
        ({"SLURM_CPUS_ON_NODE": "", "SLURM_MEM_PER_NODE": "100"}, 4096, ALL_MEBIBYTES),  # salloc on a login node
    ],
)
def test_a_slurm_job_offers_only_its_cpus_and_memory(detect, variables, cpus, mebibytes):
    cores = sorted(os.sched_getaffinity(0))
    assert detect({}, **{**JOB, **variables}) == {
        "cpus": str(cpus) if cpus < len(cores) else listed(*cores),
        "memory": str(int(mebibytes * 2**20)),
    }


@pytest.mark.long
def test_a_job_that_srun_creates_has_its_memory_only_in_a_resource_limit(tmp_path, monkeypatch):
    make_machine(tmp_path, monkeypatch, {}, **JOB, PYTHONPATH=os.pathsep.join(sys.path))
    (tmp_path / "tasks.py").write_text("from unprefixed import task\n@task\ndef nothing(): pass\n")
    for command in ([program("hive-worker")], [sys.executable, "-m", "hive_orchestration", "worker", "tasks"]):
        limited = ["prlimit", f"--rss={200 << 20}", *command, "--detect"]
        assert f"memory={200 << 20}\n" in subprocess.check_output(limited, text=True, cwd=tmp_path)


ONE_GPU = {"SLURM_GPUS_ON_NODE": "1", "SLURM_JOB_GPUS": "1"}
CONFINED = {name: text for name, text in NVIDIA.items() if name != "dev/nvidia1"}


@pytest.mark.parametrize(
    ("files", "variables", "gpus"),
    [
        ({**NVIDIA, **AMD}, {}, []),
        (NVIDIA, {"SLURM_JOB_GPUS": "0,1"}, []),  # srun --gres=none
        (NVIDIA, {"CUDA_VISIBLE_DEVICES": "0"}, [FIRST]),  # set by the job's script
        (NVIDIA, ONE_GPU, [SECOND]),
        (NVIDIA, {**ONE_GPU, "SLURM_JOB_GPUS": "0,1", "SLURM_STEP_GPUS": "0"}, [FIRST]),
        (CONFINED, ONE_GPU, [SECOND]),
        (CONFINED, {**ONE_GPU, "CUDA_VISIBLE_DEVICES": "0"}, [SECOND]),
        (AMD, ONE_GPU, ["amd:1"]),
        ({**NVIDIA, **AMD}, {**ONE_GPU, "CUDA_VISIBLE_DEVICES": "1", "ROCR_VISIBLE_DEVICES": "1"}, [SECOND]),
        ({**NVIDIA, **AMD}, {**ONE_GPU, "ROCR_VISIBLE_DEVICES": "1"}, ["amd:1"]),
    ],
)
@pytest.mark.sampled
def test_a_slurm_job_offers_only_its_gpus(detect, files, variables, gpus):
    assert detect(files, **JOB, **variables).get("gpus", "[]") == listed(*gpus)


@pytest.mark.long
def test_options_replace_add_and_remove_pools(tmp_path):
    (tmp_path / "tasks.py").write_text("from unprefixed import task\n@task\ndef nothing(): pass\n")
    options = ["--resource", "cpus=1.5", "--resource", "memory=0", "--resource", "gpus=0", "--resource", "fpgas=[a,b]"]
    source = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    for command in ([program("hive-worker")], [sys.executable, "-m", "hive_orchestration", "worker", "tasks"]):
        printed = subprocess.check_output([*command, "--detect", *options], text=True, cwd=tmp_path, env=source)
        assert printed == "cpus=1.5\nfpgas=[a,b]\n"


@pytest.mark.parametrize(
    ("option", "value", "message"),
    [
        ("--resource", "gpus", "a resource is NAME=AMOUNT or NAME=[ITEMS]"),
        ("--resource", "gpus=[0,0]", "gpus lists an item twice"),
        ("--resource", "memory=4 gigs", "memory must be an amount"),
        ("--cgroup", "/no/such/folder", "is not a writable cgroup"),
        ("--idle-exit", "soon", "soon"),
    ],
)
def test_a_wrong_option_is_named(option, value, message):
    command = [program("hive-worker"), "--endpoint", "127.0.0.1:1", option, value]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=20, check=False)
    assert ended.returncode == 11
    assert option in ended.stderr
    assert message in ended.stderr
