"""Which GPUs a task's process sees, on hive-worker and on Python workers. The machines are made up."""

import json
import subprocess
import sys
from contextlib import contextmanager

import pytest
from gpu_machines import AMD, FIRST, LISTING, LOST, NO_DRIVER, NVIDIA, SECOND, SLICES, make_machine
from programs import ended_task, environment, hivectl, program, running, shell
from unprefixed import new_app
from waiting_for import SECONDS, eventually

from hive_orchestration import Context, InvalidArgumentError, Worker
from hive_orchestration.testing import Server

THIRD = "GPU-33333333-1111-2222-3333-444455556666"
CARDS = "".join(f"GPU {index}: A100 (UUID: {uuid})\n" for index, uuid in enumerate((FIRST, SECOND, THIRD)))
SLICES_FIRST = f"""\
GPU 0: A100 (UUID: {SECOND})
  MIG 3g.20gb     Device  0: (UUID: {SLICES[0]})
  MIG 3g.20gb     Device  1: (UUID: {SLICES[1]})
GPU 1: A100 (UUID: {FIRST})
GPU 2: A100 (UUID: {THIRD})
"""
FUNCTIONS = """
import functools, pathlib, subprocess
from hive_orchestration import Hive
from hive_orchestration.worker import options

options.find_gpus = functools.partial(options.find_gpus, pathlib.Path(__file__).parent)
app = Hive("shop", processes=2)

@app.task("process", prefix=False)
def process(argv):
    return {"stdout": subprocess.check_output(argv, text=True)}
"""


@pytest.fixture
def node():
    with Server() as server:
        yield server


@pytest.fixture(params=["hive-worker", "python"])
def command(request, tmp_path):
    """A worker that runs tasks of type `process` on the machine in ``tmp_path``."""
    if request.param == "hive-worker":
        return (program("hive-worker"), "--detect-root", tmp_path, "--cgroup", "none")
    (tmp_path / "functions.py").write_text(FUNCTIONS)
    return (sys.executable, "-m", "hive_orchestration", "worker", tmp_path / "functions.py", "--cgroup", "none")


@pytest.fixture
def worker_on(node, command, tmp_path, monkeypatch):
    @contextmanager
    def started(files, listing, *options, **variables):
        make_machine(tmp_path, monkeypatch, files, listing, **variables)
        with running(node, *command, *options):
            yield

    return started


def start(node, gpus, script="env"):
    return node.client.create_task("process", shell(script), resources={"gpus": gpus}, max_attempts=1)


def variables_of(node, task):
    assert ended_task(node, task)["state"] == "completed"
    lines = json.loads(hivectl(node, "task", "result", task, "--raw"))["stdout"].splitlines()
    return dict(line.split("=", 1) for line in lines if line.startswith(("CUDA_", "ROCR_", "HIP_", "HIVE_GPUS")))


@pytest.mark.long
def test_a_list_without_prefixes_names_amd_gpus_on_a_machine_without_others(node, worker_on):
    with worker_on(AMD, NO_DRIVER, "--resource", "gpus=[1,GPU-0123456789abcdef]", "--cuda-indexes"):
        assert variables_of(node, start(node, 2)) == {
            "HIVE_GPUS": "1,GPU-0123456789abcdef",
            "ROCR_VISIBLE_DEVICES": "1,GPU-0123456789abcdef",
            "HIP_VISIBLE_DEVICES": "0,1",
            "CUDA_VISIBLE_DEVICES": "0,1",
        }


@pytest.mark.sampled
def test_beside_nvidia_gpus_a_number_names_one_of_them(node, worker_on):
    with worker_on({**NVIDIA, **AMD}, CARDS, "--resource", "gpus=[1]"):
        seen = variables_of(node, start(node, 1))
    assert (seen["CUDA_VISIBLE_DEVICES"], seen["ROCR_VISIBLE_DEVICES"]) == ("1", "")


@pytest.mark.sampled
def test_a_task_with_an_amd_gpu_sees_no_nvidia_gpu(node, worker_on):
    with worker_on({**NVIDIA, **AMD}, CARDS, "--resource", "gpus=[amd:1]"):
        assert variables_of(node, start(node, 1)) == {
            "HIVE_GPUS": "amd:1",
            "ROCR_VISIBLE_DEVICES": "1",
            "HIP_VISIBLE_DEVICES": "0",
            "CUDA_VISIBLE_DEVICES": "",
        }


@pytest.mark.long
def test_a_task_with_two_gpus_waits_for_whole_cards(node, worker_on, tmp_path):
    with worker_on(NVIDIA, SLICES_FIRST):
        holder = start(node, 2, f"touch {tmp_path}/held; until [ -e {tmp_path}/go ]; do sleep 0.05; done; env")
        eventually((tmp_path / "held").exists, "the cards are in use")
        assert variables_of(node, start(node, 1))["CUDA_VISIBLE_DEVICES"] == SLICES[0]
        waiting = start(node, 2)
        assert "too few whole cards" in hivectl(node, "task", "explain", waiting)
        (tmp_path / "go").touch()
        for task in (holder, waiting):
            assert variables_of(node, task)["CUDA_VISIBLE_DEVICES"] == f"{FIRST},{THIRD}"
            assert node.client.get_task(task).attempt == 1
        assert variables_of(node, start(node, "all"))["HIVE_GPUS"] == ",".join([FIRST, THIRD, *SLICES])


@pytest.mark.long
def test_an_option_lets_a_task_have_a_card_and_a_slice(node, worker_on):
    with worker_on(NVIDIA, LISTING, "--combine-mig-slices"):
        assert variables_of(node, start(node, 2))["CUDA_VISIBLE_DEVICES"] == f"{FIRST},{SLICES[0]}"


def test_a_worker_with_threads_also_keeps_a_card_and_a_slice_apart(node):
    def look(ctx: Context):
        return ctx.resources["gpus"].items

    def worker(*, combines):
        made = new_app(url=node.url, resources={"gpus": [FIRST, SLICES[0]]}, combine_mig_slices=combines)
        made.task("look", prefix=False)(look)
        return made

    with worker(combines=False):
        task = node.client.create_task("look", resources={"gpus": 2}, max_attempts=1)
        eventually(lambda: "too few whole cards" in hivectl(node, "task", "explain", task), "it waits")
    with worker(combines=True):
        assert node.client.get_task(task, wait=SECONDS).result == [FIRST, SLICES[0]]
    with pytest.raises(InvalidArgumentError, match="only applies to process mode"):
        Worker(cuda_indexes=True)


ONE_SLICE = "".join(SLICES_FIRST.splitlines(keepends=True)[:2])
CONFINED = {name: text for name, text in NVIDIA.items() if name != "dev/nvidia1"}


@pytest.mark.parametrize(
    ("machine", "variables", "seen"),
    [
        ((NVIDIA, CARDS), {"CUDA_VISIBLE_DEVICES": f"2,{SECOND}"}, {THIRD: "2", SECOND: "1"}),
        ((CONFINED, NO_DRIVER), {}, {SECOND: "0"}),
        ((NVIDIA, ONE_SLICE), {}, {SLICES[0]: "0"}),
    ],
    ids=["inherited list", "cgroup", "only slice"],
)
@pytest.mark.sampled
def test_indexes_count_the_gpus_that_can_be_opened(node, worker_on, machine, variables, seen):
    with worker_on(*machine, "--cuda-indexes", CUDA_DEVICE_ORDER="FASTEST_FIRST", **variables):
        assert variables_of(node, start(node, "all")) == {
            "HIVE_GPUS": ",".join(seen),
            "CUDA_VISIBLE_DEVICES": ",".join(seen.values()),
            "CUDA_DEVICE_ORDER": "PCI_BUS_ID",
            "ROCR_VISIBLE_DEVICES": "",
        }


@pytest.mark.long
def test_a_worker_does_not_start_with_indexes_that_could_name_other_gpus(node, command, tmp_path, monkeypatch):
    for listing, item, why in [
        (SLICES_FIRST, FIRST, "a GPU is in MIG mode"),
        (LOST + CARDS, THIRD, "a GPU does not respond"),
        (SLICES_FIRST, "0", "a GPU is in MIG mode"),
        (LOST + CARDS, "1", "a GPU does not respond"),
        (CARDS, "GPU-4", "it does not name one of the GPUs"),
    ]:
        make_machine(tmp_path, monkeypatch, NVIDIA, listing)
        words = [*command, "--cuda-indexes", "--resource", f"gpus=[{item}]"]
        ended = subprocess.run(
            words, env=environment(node), capture_output=True, text=True, timeout=SECONDS, check=False
        )
        assert ended.returncode in (2, 11)
        assert f"{item} has no reliable index, because {why}" in ended.stderr


@pytest.mark.parametrize(("listing", "item"), [(CARDS, "2"), (ONE_SLICE, "0")], ids=["cards", "only slice"])
@pytest.mark.long
def test_a_listed_number_is_its_own_index(node, worker_on, listing, item):
    with worker_on(NVIDIA, listing, "--cuda-indexes", "--resource", f"gpus=[{item}]"):
        assert variables_of(node, start(node, 1))["CUDA_VISIBLE_DEVICES"] == item


def test_combining_slices_does_not_give_them_indexes(node, tmp_path, monkeypatch):
    make_machine(tmp_path, monkeypatch, NVIDIA, LISTING)
    words = [program("hive-worker"), "--detect-root", tmp_path, "--combine-mig-slices", "--cuda-indexes"]
    ended = subprocess.run(words, env=environment(node), capture_output=True, text=True, timeout=SECONDS, check=False)
    assert ended.returncode != 0
    assert "has no reliable index, because a GPU is in MIG mode" in ended.stderr


def test_hive_worker_has_one_slot_for_each_cpu_of_its_slurm_job(node):
    with running(node, "hive-worker", "--name", "w", SLURM_JOB_ID="7", SLURM_CPUS_ON_NODE="1"):
        eventually(lambda: "active" in hivectl(node, "worker", "list"), "the worker is there")
        assert node.client.get_worker("w").slots == 1
