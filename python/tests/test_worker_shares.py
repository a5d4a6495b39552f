"""What a task's process gets of its share, on hive-worker and on Python's child processes.

scripts/dev/services/test-cgroups tests memory limits with a real kernel.
"""

import json
import os
import re
import signal
import subprocess
import sys
import threading

import pytest
from programs import ended_task, hivectl, running, shell
from raw_http import ask
from unprefixed import new_app
from waiting_for import SECONDS, eventually, is_alive

from hive_orchestration import Context, InvalidArgumentError
from hive_orchestration.resources import Share
from hive_orchestration.resources.lingering import Lingering
from hive_orchestration.testing import Server

CORE = max(os.sched_getaffinity(0))
POOLS = ("--resource", f"cpus=[{CORE}]", "--resource", "gpus=[GPU-aa,amd:3]", "--resource", "my-licences=3")
FUNCTIONS = """
import os, subprocess
from hive_orchestration import Hive

app = Hive("shop", processes=2)

@app.on_start
def note_gpus():
    os.environ["GPUS_AT_START"] = os.environ.get("CUDA_VISIBLE_DEVICES", "")

@app.task("process", prefix=False)
def process(argv):
    ended = subprocess.run(argv, stdout=subprocess.PIPE, text=True, check=True)
    return {"stdout": ended.stdout}
"""


@pytest.fixture
def node():
    with Server() as server:
        yield server


@pytest.fixture(params=["hive-worker", "python"])
def worker_command(request, tmp_path):
    """Both run tasks of type `process`."""
    if request.param == "hive-worker":
        return ("hive-worker",)
    (tmp_path / "functions.py").write_text(FUNCTIONS)
    return (sys.executable, "-m", "hive_orchestration", "worker", tmp_path / "functions.py")


def output_of(node, script, **options):
    task = node.client.create_task("process", shell(script), **options)
    assert ended_task(node, task)["state"] == "completed"
    return json.loads(hivectl(node, "task", "result", task, "--raw"))["stdout"]


def test_a_process_gets_its_share_and_the_next_one_does_not(node, worker_command):
    def variables(**resources):
        script = "env; grep Cpus_allowed_list /proc/self/status | tr -d '\\t' | tr : ="
        found = dict(re.findall(r"^(\w+)=(.*)$", output_of(node, script, resources=resources), re.MULTILINE))
        return {name: value for name, value in found.items() if re.search("RESOURCE|CPUS|Cpus|GPUS$|DEVICE|OMP", name)}

    hidden = {"CUDA_VISIBLE_DEVICES": "", "ROCR_VISIBLE_DEVICES": ""}
    with running(node, *worker_command, *POOLS, "--cgroup", "none", HIP_VISIBLE_DEVICES="3"):
        plain = variables()
        assert variables(cpus=0.5, **{"my-licences": 2}) == {
            **plain,
            **hidden,
            "Cpus_allowed_list": str(CORE),
            "HIVE_CPUS": str(CORE),
            "HIVE_RESOURCE_CPUS": "0.5",
            "HIVE_RESOURCE_CPUS_ITEMS": str(CORE),
            "HIVE_RESOURCE_MY_LICENCES": "2",
            "OMP_NUM_THREADS": "1",
        }
        assert variables() == plain
        assert variables(gpus="all") == {
            **plain,
            "CUDA_DEVICE_ORDER": "PCI_BUS_ID",
            "CUDA_VISIBLE_DEVICES": "GPU-aa",
            "GPU_DEVICE_ORDINAL": "0",
            "HIP_VISIBLE_DEVICES": "0",
            "HIVE_GPUS": "GPU-aa,amd:3",
            "HIVE_RESOURCE_GPUS": "2",
            "HIVE_RESOURCE_GPUS_ITEMS": "GPU-aa,amd:3",
            "ROCR_VISIBLE_DEVICES": "3",
        }


@pytest.mark.long
def test_usage_stands_beside_the_request_and_pools_have_bars(node, worker_command, tmp_path):
    hungry = f"{sys.executable} -Sc \"import time; b'x' * (150 << 20)\nwhile time.process_time() < 0.2: pass\""
    os.mkfifo(tmp_path / "gate")
    with running(node, *worker_command, *POOLS, "--cgroup", "none", "--name", "w"):
        task = node.client.create_task("process", shell(f"{hungry}; cat {tmp_path}/gate"), resources={"cpus": 0.5})
        with open(tmp_path / "gate", "w"):
            assert re.search(
                r"\ncpus +\[#{5}\.{5}\] 0.5 of 1\ngpus +\[\.{10}\] 0 of 2\n", hivectl(node, "worker", "get", "w")
            )
            assert re.search(r"cpus +\[#+\.+\] 0.5 of 1\n", hivectl(node, "top", "--once"))
        usage = ended_task(node, task)["usage"]
        assert 150 << 20 < usage["peak_memory_bytes"] < 250 << 20
        assert usage["cpu_ms"] >= 190
        shown = hivectl(node, "task", "get", task)
        assert re.search(rf"resources +cpus=0.5\ngranted +cpus=0.5 \[{CORE}\]\nused +1\S+ MiB peak memory, ", shown)
        small = node.client.create_task("process", shell("true"), resources={"cpus": 1})
        assert ended_task(node, small)["usage"]["peak_memory_bytes"] < 150 << 20


@pytest.mark.sampled
def test_a_task_that_was_killed_for_memory_says_so_and_retries_with_more(node, worker_command, tmp_path):
    """A folder stands for the cgroup, and the task acts as the kernel."""
    (tmp_path / "cgroup.controllers").write_text("cpu memory\n")
    victim = "$$" if worker_command == ("hive-worker",) else "$PPID"
    script = f"""cd $(dirname $(grep -lx $HIVE_RESOURCE_MEMORY {tmp_path}/hive-*/memory.max)) && test -s cgroup.procs &&
        if [ $HIVE_RESOURCE_MEMORY -lt 100000000 ]; then echo 'oom_kill 1' > memory.events; kill -9 {victim}; fi"""
    with running(node, *worker_command, "--cgroup", tmp_path):
        task = node.client.create_task("process", shell(script), resources={"memory": "60MiB * attempt"}, backoff=0.01)
        status = ended_task(node, task)
    assert (status["state"], status["attempt"]) == ("completed", 2)
    assert status["past_attempts"][0]["text"] == "out of memory: killed at its limit of 60MiB"
    assert (tmp_path / "cgroup.subtree_control").read_text() == "+memory"


@pytest.mark.parametrize("name", ["memory.peak", "memory.max_usage_in_bytes"])
@pytest.mark.long
def test_peak_memory_is_that_of_the_cgroup(node, worker_command, tmp_path, name):
    (tmp_path / "cgroup.controllers").write_text("memory\n")
    with running(node, *worker_command, "--cgroup", tmp_path):
        script = shell(f"cd {tmp_path}/hive-*/ && echo 987654321 > {name}")
        task = node.client.create_task("process", script, resources={"memory": "60MiB"})
        assert ended_task(node, task)["usage"]["peak_memory_bytes"] == 987654321


@pytest.mark.sampled
def test_a_gpu_is_free_only_when_its_canceled_process_has_ended(node, worker_command, tmp_path):
    stubborn = f"trap '' TERM; echo $$ > {tmp_path}/new; mv {tmp_path}/new {tmp_path}/pid; exec sleep 60"
    grace = "300ms" if worker_command == ("hive-worker",) else "0.3"
    with running(node, *worker_command, "--resource", "gpus=[0]", "--kill-grace", grace):
        first = node.client.create_task("process", shell(stubborn), resources={"gpus": 1})
        eventually((tmp_path / "pid").exists, "the first task runs")
        look = f"cut -d' ' -f3 /proc/$(cat {tmp_path}/pid)/stat 2>/dev/null | tr -d 'Z\\n'"
        node.client.cancel_task(first)
        assert output_of(node, look, resources={"gpus": 1}) == ""


@pytest.mark.parametrize("ending", ["cancel", "timeout", "forced state"])
@pytest.mark.long
def test_a_gpu_is_not_used_while_a_process_runs_that_the_node_has_given_up(worker_command, tmp_path, ending):
    stubborn = f"exec 9> {tmp_path}/gpu; flock 9; trap '' TERM; touch {tmp_path}/held; sleep 60"
    grace = "1s" if worker_command == ("hive-worker",) else "1"
    command = (*worker_command, "--resource", "gpus=[0]", "--kill-grace", grace)
    with Server(environment={"HIVE_TASKS_CANCEL_GRACE_MS": "1"}) as node, running(node, *command):
        options = {"run_timeout": 1} if ending == "timeout" else {}
        first = node.client.create_task("process", shell(stubborn), resources={"gpus": 1}, max_attempts=1, **options)
        eventually(lambda: (tmp_path / "held").exists() or node.client.get_task(first).state == "failed", "it runs")
        second = node.client.create_task(
            "process", shell(f"flock -n {tmp_path}/gpu true"), resources={"gpus": 1}, max_attempts=1
        )
        if ending == "cancel":
            node.client.cancel_task(first)
        elif ending == "forced state":
            assert ask(node, "PATCH", f"/tasks/{first}", {"state": "failed", "force": True}).status == 200
        assert ended_task(node, second)["state"] == "completed"


def test_a_subprocess_that_outlives_its_python_task_keeps_the_gpu(monkeypatch):
    monkeypatch.setattr("hive_orchestration.resources.lingering.RELEASE_SECONDS", 0)
    lingering, gpu = Lingering(), {"gpus": Share(1, ("0",))}
    with subprocess.Popen(["sh", "-c", "sleep 60 & echo $!"], stdout=subprocess.PIPE, start_new_session=True) as leader:
        left = int(leader.stdout.readline())
        leader.wait()
    try:
        lingering.await_group(leader.pid, gpu)
        assert lingering.find_conflict(gpu).startswith(f"process {left} of an earlier task")
        assert lingering.find_conflict({"gpus": Share(1, ("1",))}) == ""
    finally:
        os.kill(left, signal.SIGKILL)
    eventually(lambda: not lingering.find_conflict(gpu), "the GPU is free")


@pytest.mark.long
def test_a_python_task_with_a_gpu_has_a_process_of_its_own(node, tmp_path):
    (tmp_path / "functions.py").write_text(FUNCTIONS)
    with running(node, sys.executable, "-m", "hive_orchestration", "worker", tmp_path / "functions.py", *POOLS):
        gpus, pid = output_of(node, "echo $GPUS_AT_START $PPID", resources={"gpus": 1}).split()
        assert gpus == "GPU-aa"
        assert not is_alive(int(pid))
        assert is_alive(int(output_of(node, "echo $PPID", resources={"cpus": 1})))


def test_a_function_on_a_thread_sees_its_share(node):
    app = new_app(url=node.url, resources={"gpus": ["a"], "licences": 3})

    @app.task("look", prefix=False)
    def look(ctx: Context):
        return {name: [share.amount, share.items] for name, share in ctx.resources.items()}

    with app:
        task = node.client.create_task("look", resources={"licences": 2, "variants": [{"gpus": 2}, {"gpus": 0.25}]})
        assert node.client.get_task(task, wait=SECONDS).result == {"gpus": [0.25, ["a"]], "licences": [2, []]}
    with pytest.raises(InvalidArgumentError, match="only applies to process mode"):
        new_app(cgroup="/sys/fs/cgroup")


def test_a_missing_program_fails_also_with_a_share(node):
    with running(node, "hive-worker", *POOLS):
        task = node.client.create_task("process", {"argv": ["/no/such/program"]}, resources={"cpus": 1})
        assert ended_task(node, task)["state"] == "failed"
    assert "No such file or directory" in hivectl(node, "task", "get", task)


@pytest.mark.parametrize(("grants_max", "together"), [(3, 3), (0, 1)])
def test_tasks_with_a_request_run_beside_the_slots(node, tmp_path, grants_max, together):
    command = ("hive-worker", "--slots", "1", "--grants-max", grants_max, "--drain-timeout", "1ms")
    with running(node, *command, "--resource", "seats=4"):
        payload = shell(f"mktemp -p {tmp_path}; exec sleep 60")
        node.client.create_task("process", payload, items=range(9), resources={"seats": 1})
        eventually(lambda: len(os.listdir(tmp_path)) == together, "the tasks run")
        assert node.client.get_demand(task_types=["process"], resources={"seats": 1})["held"] == together


@pytest.mark.long
def test_short_tasks_that_are_prefetched_never_share_a_gpu(node, tmp_path):
    script = f"mkdir {tmp_path}/$HIVE_GPUS && rmdir {tmp_path}/$HIVE_GPUS"
    with running(node, "hive-worker", "--slots", "8", "--resource", "gpus=[0,1]"):
        array = node.client.create_task(
            "process", shell(script), items=range(150), resources={"gpus": 1}, max_attempts=1
        )
        assert ended_task(node, array)["state"] == "completed"


def test_a_task_waits_for_a_gpu_that_an_abandoned_attempt_still_uses(tmp_path):
    script = f"""cd {tmp_path}; [ $HIVE_ATTEMPT = 1 ] || exec test ! -e used
        trap 'sleep 0.5; rm used; exit' TERM; touch used; sleep 60 & wait"""
    command = ("hive-worker", "--name", "w", "--slots", "4", "--resource", "gpus=[0]")
    with Server() as node, running(node, *command) as worker:
        task = node.client.create_task("process", shell(script), resources={"gpus": 1}, max_attempts=1)
        eventually((tmp_path / "used").exists, "the first attempt runs")
        worker.send_signal(signal.SIGSTOP)
        try:
            eventually(lambda: node.client.get_worker("w").status == "lost", "the worker is lost")
        finally:
            worker.send_signal(signal.SIGCONT)
        assert ended_task(node, task)["state"] == "completed"


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.sampled
def test_a_python_task_waits_for_the_share_of_a_function_that_ignores_its_timeout(is_async, monkeypatch):
    pools = {"gpus": ["a"], "memory": "1.5GiB"}
    may_end, order = threading.Event(), []

    def hold(name):
        if name == "stuck":
            may_end.wait(SECONDS)
        order.append(name)

    async def hold_async(name):
        order.append(name)

    with Server(environment={"HIVE_TASKS_CANCEL_GRACE_MS": "1"}) as node:
        app = new_app(url=node.url, worker_name="w", slots=4, resources=pools)
        app.task("stuck", prefix=False)(hold)
        app.task("next", prefix=False)(hold_async if is_async else hold)
        client = node.client

        def start(name, **resources):
            return client.create_task("next", {"name": name}, resources=resources)

        with app:
            share = {"gpus": 0.6, "memory": "1GiB"}
            stuck = client.create_task("stuck", {"name": "stuck"}, resources=share, run_timeout=2, max_attempts=1)
            assert client.get_task(stuck, wait=SECONDS).state == "failed"
            assert client.get_task(start("beside", gpus=0.4, memory="0.5GiB"), wait=SECONDS).state == "completed"
            # A namesake makes the node forget the function, so that only the worker can protect its share.
            # The worker may register again before the namesake has its answer.
            answer = ask(node, "POST", "/sessions", {"name": "w"}).json()
            assert "session_id" in answer or answer["detail"] == "a newer session of this worker replaced this one"
            waiting = [start("gpu", gpus=0.5), start("memory", memory="513MiB")]
            eventually(lambda: all(client.get_task(one).state == "running" for one in waiting), "both have arrived")
            monkeypatch.setattr("hive_orchestration.worker.slots.PATIENCE_SECONDS", 0)
            eventually(lambda: "still uses its resources" in hivectl(node, "task", "get", waiting[0]), "it goes back")
            assert order == ["beside"]
            may_end.set()
            assert [client.get_task(one, wait=SECONDS).state for one in waiting] == ["completed"] * 2
    assert order[:2] == ["beside", "stuck"]


def test_a_canceled_function_that_still_runs_leaves_the_other_gpu_to_later_tasks():
    has_begun, may_end = threading.Event(), threading.Event()

    def train(ctx: Context, is_stuck):
        if is_stuck:
            has_begun.set()
            may_end.wait()
        return ctx.resources["gpus"].items

    with Server(environment={"HIVE_TASKS_CANCEL_GRACE_MS": "1"}) as node:
        client, app = node.client, new_app(url=node.url, slots=4, resources={"gpus": ["a", "b"]})
        app.task("train", prefix=False)(train)

        def start(gpus, is_stuck=False):
            return client.create_task("train", {"is_stuck": is_stuck}, resources={"gpus": gpus})

        with app:
            try:
                stuck = start(1, is_stuck=True)
                assert has_begun.wait(SECONDS)
                client.cancel_task(stuck)
                assert ended_task(node, stuck)["state"] == "canceled"
                assert client.get_task(start(1), wait=SECONDS).result == ["b"]
                both = start(2)
                assert f"has 1 of 2 gpus free, and has not yet stopped {stuck}." in hivectl(
                    node, "task", "explain", both
                )
            finally:
                may_end.set()
            assert client.get_task(both, wait=SECONDS).result == ["a", "b"]
            assert client.get_task(both).attempt == 1


@pytest.mark.parametrize("ending", ["report", "list"])
def test_an_http_worker_frees_the_gpu_of_an_abandoned_attempt(ending):
    """A late result frees it although it is refused. So does a list of attempts without it."""
    with Server(environment={"HIVE_TASKS_CANCEL_GRACE_MS": "1"}) as node:
        spec = {"name": "w", "slots": 2, "grace_ms": 60_000, "resources": {"gpus": "1"}}
        session = "/sessions/" + ask(node, "POST", "/sessions", spec).json()["session_id"]

        def claim(*held):
            return ask(node, "POST", f"{session}/claim?wait=200ms", {"running": held}).json()["tasks"]

        first = {"task_id": node.client.create_task("train", resources={"gpus": 1}), "attempt": 1}
        eventually(claim, "the first task arrives")
        second = node.client.create_task("train", resources={"gpus": 1})
        node.client.cancel_task(first["task_id"])
        eventually(lambda: claim(first) or node.client.get_task(first["task_id"]).state == "canceled", "it is canceled")
        assert node.client.get_task(second).state == "queued"
        if ending == "report":
            answer = ask(node, "POST", f"{session}/reports", {"reports": [{**first, "completed": {}}]}).json()
            assert answer["items"][0]["status"]["code"] == "failed_precondition"
            assert node.client.get_task(second).state == "leased"
        eventually(lambda: [task["task_id"] for task in claim()] == [second], "the second task arrives")
