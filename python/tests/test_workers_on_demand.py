"""The demand for workers, workers that leave by themselves, and `hivectl scale`."""

import itertools
import os
import re
import sys
import time

import pytest
from programs import ended_task, hivectl, program, running, shell
from unprefixed import new_app
from waiting_for import SECONDS, eventually

from hive_orchestration import Context, InvalidArgumentError
from hive_orchestration.testing import Server

FUNCTIONS = """
import subprocess
from hive_orchestration import Hive

app = Hive("shop")

@app.task("process", prefix=False)
def process(argv):
    subprocess.run(argv, check=True)
"""


def far_offset():
    """An offset with which a ten-minute schedule has just been due. Otherwise it could fire during the test."""
    return f"{int(time.time() - 1) % 600}s"


@pytest.fixture
def node():
    with Server() as server:
        yield server


def figures(node, *names, **kind):
    demand = node.client.get_demand(**kind)
    return tuple(demand[name] for name in names)


def test_demand_is_a_number_on_a_new_node_and_counts_running_tasks(node, tmp_path):
    names = ("tasks", "startable", "held", "due_soon", "workers", "workers_registered")
    assert figures(node, *names) == (0,) * 6
    os.mkfifo(tmp_path / "gate")
    task = node.client.create_task("process", shell(f"cat {tmp_path}/gate"))
    assert figures(node, *names, task_types=["process"]) == (1, 1, 0, 0, 1, 0)
    with running(node, "hive-worker"):
        with open(tmp_path / "gate", "w"):
            assert figures(node, *names, task_types=["process"]) == (1, 0, 1, 0, 1, 1)
            assert figures(node, *names) == (1, 0, 1, 0, 1, 1)
            assert figures(node, *names, task_types=["process"], resources={"fpgas": 1}) == (0,) * 6
        ended_task(node, task)
        assert figures(node, *names, task_types=["process"]) == (0, 0, 0, 0, 0, 1)
        assert figures(node, *names) == (0,) * 6


def test_demand_counts_only_what_the_described_worker_could_hold(node):
    create = node.client.create_task
    create("t", items=range(5), resources={"gpus": 0.5})
    create("t", resources={"memory": "1030MiB"})
    create("t", queue="long", run_timeout=7200)
    node.client.create_tasks([{"task_type": "t", "queue": "files", "outputs": {"a": "a.txt"}}])
    assert figures(node, "tasks", queues=["default"]) == (0,)
    with_gpu = {"queues": ["default"], "resources": {"gpus": [0]}}
    assert figures(node, "tasks", "workers", **with_gpu) == (5, 5)
    assert figures(node, "tasks", "workers", **with_gpu, grants_max=256) == (5, 3)
    for memory, count in (("1029MiB", 0), ("1030MiB", 1)):  # of one class
        assert figures(node, "tasks", queues=["default"], resources={"memory": memory}) == (count,)
    for lifetime, count in ((3600, 0), (7300, 1), (0, 1)):
        assert figures(node, "tasks", queues=["long"], lifetime=lifetime) == (count,)
    assert figures(node, "tasks", queues=["files"]) == (1,)
    with pytest.raises(InvalidArgumentError, match=r"resources\.memory"):
        node.client.get_demand(resources={"memory": "4 gigs"})


def test_demand_finds_a_short_task_behind_many_that_outlast_the_lifetime(node):
    node.client.create_tasks([{"task_type": "t", "run_timeout": 7200}] * 100 + [{"task_type": "t"}])
    assert figures(node, "tasks", "workers", lifetime=3600) == (1, 1)


def test_tasks_that_use_different_pools_share_a_worker(node):
    for request in ({"gpus": 1}, {"cpus": 8}, None):
        node.client.create_task("t", items=range(2), resources=request)
    kind = {"resources": {"gpus": 1, "cpus": 8}, "grants_max": 256}
    assert figures(node, "tasks", "workers", **kind) == (6, 2)
    assert figures(node, "workers", **{**kind, "grants_max": 0}) == (6,)


def test_tasks_that_are_due_soon_use_the_free_slots_of_busy_workers(node):
    kind = {"task_types": ["process"], "slots": 2, "due_within": 700}
    with running(node, "hive-worker", "--slots", "2", "--drain-timeout", "1ms"):
        node.client.create_task("process", {"argv": ["sleep", "600"]})
        eventually(lambda: figures(node, "held", **kind) == (1,), "the task runs")
        for workers in (1, 2):
            node.client.create_task("process", shell("true"), delay=600)
            assert figures(node, "workers", "workers_registered", **kind) == (workers, 1)


def test_an_idle_worker_with_too_little_lifetime_left_does_not_replace_a_new_one(node):
    kind = {"task_types": ["process"], "lifetime": 7200}
    with running(node, "hive-worker", "--lifetime", "1h"):
        eventually(lambda: figures(node, "workers_registered", **kind) == (1,), "the worker has registered")
        node.client.create_task("process", shell("true"), run_timeout=5000)
        assert figures(node, "workers", "workers_registered", **kind) == (1, 0)


def test_demand_leaves_out_what_limits_and_pauses_hold_up(node):
    client = node.client
    client.set_limit("db", max_running=2)
    client.set_limit("api", rate=(1, 10), burst=1)
    for _ in range(9):
        client.create_task("narrow", limits=["db"])
        client.create_task("slow", limits=["api"])
    assert figures(node, "tasks", "workers", task_types=["narrow"], slots=8) == (2, 1)
    assert figures(node, "tasks", task_types=["slow"]) == (4,)
    client.pause_queue("default")
    assert figures(node, "tasks", "workers") == (0, 0)


def test_demand_leaves_out_tasks_whose_label_is_held(node):
    for team in ("web", "web", "data"):
        node.client.create_task("t", labels={"team": team})
    node.client.create_hold("label:team=web")
    assert figures(node, "tasks", "workers") == (1, 1)


def test_demand_counts_delays_schedules_and_sleeping_functions_that_are_due_soon(node):
    app = new_app(url=node.url)

    @app.workflow("nap", prefix=False)
    def nap(ctx: Context):
        ctx.sleep("rest", 600)

    with app:
        task = node.client.create_task("nap")
        eventually(lambda: node.client.get_task(task).state == "blocked", "the function sleeps")
    node.client.create_task("delayed", delay=600)
    hivectl(
        node, "schedule", "create", "often", "--every", "10m", "--offset", far_offset(), "--queue", "cron", "--", "true"
    )
    for kind in ({"task_types": ["nap"]}, {"task_types": ["delayed"]}, {"queues": ["cron"]}):
        assert figures(node, "due_soon", "workers", **kind, due_within=700) == (1, 1)
    assert figures(node, "due_soon", task_types=["nap", "delayed"]) == (0,)


def test_demand_counts_the_items_and_first_steps_that_are_due_soon(node, tmp_path):
    client = node.client
    client.create_task("items", items=range(50), delay=600)
    client.create_task("bounded", items=["a", "b", "c"], max_parallel=2, delay=600)
    client.set_schedule("array", "scheduled", every=600, offset=far_offset(), items=range(7))
    for name, count in (("items", 50), ("bounded", 2), ("scheduled", 7)):
        assert figures(node, "due_soon", "workers", task_types=[name], slots=5, due_within=700) == (
            count,
            -(-count // 5),
        )
    (tmp_path / "plan.yaml").write_text("""
name: fan
steps:
  - {name: one, run: 'true'}
  - {name: three, run: 'true', foreach: [1, 2, 3]}
  - {name: later, run: 'true', needs: [one]}
  - {name: maybe, run: 'true', if: 1 > 2}
  - {name: pause, wait: 1s}
finally:
  - {name: last, run: 'true'}
""")
    hivectl(node, "plan", "define", str(tmp_path / "plan.yaml"))
    for count, action in ((4, ("--plan", str(tmp_path / "plan.yaml"))), (8, ("--definition", "fan"))):
        hivectl(node, "schedule", "create", action[0][2:], "--every", "10m", "--offset", far_offset(), *action)
        assert figures(node, "due_soon", task_types=["process"], due_within=700) == (count,)
    hivectl(node, "schedule", "trigger", "plan")  # its next run will be skipped
    assert figures(node, "due_soon", task_types=["process"], due_within=700) == (4,)


def test_hivectl_describes_a_worker_by_its_options(node):
    needs = {"queue": "q", "required_capabilities": ["c"], "worker_selector": {"rack": "7"}, "resources": {"gpus": 1}}
    task = node.client.create_task("t", run_timeout=60, **needs)
    node.client.create_task("t", delay=600, **needs)
    kind = ("demand", "--type", "t", "--queue", "q", "--capability", "c", "--label", "rack=7", "--resource", "gpus=2")
    assert hivectl(node, *kind, "--due-within", "1h", "--slots", "1", "--grants-max", "0", "--lifetime", "1h") == (
        "tasks      1 startable, 0 held, 1 due soon\nworkers    2 needed, 0 registered\n"
        f"no worker  for 1 task of type t (gpus=1), such as {task}\n"
    )
    assert "0 startable" in hivectl(node, "demand", "--type", "t", *kind[3:], "--lifetime", "30s")


@pytest.fixture(params=["hive-worker", "python"])
def worker_command(request, tmp_path):
    if request.param == "hive-worker":
        return ("hive-worker", "--drain-timeout", "10ms")
    (tmp_path / "functions.py").write_text(FUNCTIONS)
    return (sys.executable, "-m", "hive_orchestration", "worker", tmp_path / "functions.py", "--drain-timeout", "0.01")


@pytest.mark.sampled
def test_a_worker_is_not_idle_while_it_runs_a_task(node, worker_command):
    tasks = [node.client.create_task("process", shell(script)) for script in ("sleep 3", "true")]
    with running(node, *worker_command, "--slots", "1", "--idle-exit", "2s", HIVE_WORKER_NAME="given") as worker:
        assert worker.wait(SECONDS) == 0
    assert [(one.state, one.attempt) for one in map(node.client.get_task, tasks)] == [("completed", 1)] * 2
    assert node.client.get_worker("given").status == "gone"


@pytest.mark.sampled
def test_a_worker_finishes_its_task_after_its_lifetime_and_takes_no_longer_one(node, worker_command, tmp_path):
    os.mkfifo(tmp_path / "gate")
    too_long = node.client.create_task("process", shell("true"), run_timeout=60)
    task = node.client.create_task("process", shell(f"cat {tmp_path}/gate; sleep 0.3"))
    with running(node, *worker_command, "--name", "w", "--lifetime", "2s") as worker:
        eventually(lambda: node.client.get_task(task).state == "running", "the task runs")
        eventually(lambda: node.client.get_worker("w").status == "draining", "the lifetime is over")
        (tmp_path / "gate").write_text("")
        assert worker.wait(SECONDS) == 0
    states = [(one.state, one.attempt) for one in map(node.client.get_task, (task, too_long))]
    assert states == [("completed", 1), ("queued", 0)]


def lines_until(process, text):
    """The lines of `scale` without their times and the workers' suffixes, up to one with this text."""
    lines = []
    while not lines or text not in lines[-1]:
        line = process.stdout.readline()
        assert line, lines
        lines.append(re.sub(r"\.[0-9a-f]+\b", "", line.strip().partition("  ")[2]))
    return lines


def test_a_burst_scales_up_and_back_to_zero_without_interrupting_a_task(node):
    tasks = [node.client.create_task("process", shell("sleep 0.2")) for _ in range(9)]
    start = f"sleep 0.3; exec {program('hive-worker')} --slots 1 --idle-exit 2s"
    told = hivectl(node, "scale", "--max", "3", "--interval", "50ms", "--until-idle", "--", "sh", "-c", start)
    assert (told.count("  starting "), told.count(" has left\n")) == (3, 3)
    assert {(one.state, one.attempt) for one in map(node.client.get_task, tasks)} == {("completed", 1)}
    assert figures(node, "workers_registered", task_types=["process"]) == (0,)


def test_an_idle_worker_that_is_smaller_than_described_is_not_started_again(node):
    node.client.create_task("process", shell("true"), delay=600)
    words = ("scale", "--max", "3", "--slots", "2", "--due-within", "1h", "--interval", "20ms", "--")
    with running(node, "hivectl", *words, program("hive-worker"), "--slots", "1", "--idle-exit", "500ms") as scaler:
        assert lines_until(scaler, "has left") == ["starting scaled", "scaled has registered", "scaled has left"]


def test_workers_that_have_not_registered_count_until_their_timeout(node):
    needs = {"queue": "q", "required_capabilities": ["c"], "worker_selector": {"rack": "7"}, "resources": {"gpus": 1}}
    node.client.create_task("t", items=range(4), **needs)
    words = ("scale", "--max", "9", "--type", "t", "--queue", "q", "--capability", "c", "--label", "rack=7")
    words += ("--resource", "gpus=4", "--slots", "2", "--grants-max", "0", "--lifetime", "1h", "--due-within", "0s")
    words += ("--name", "job", "--interval", "10ms", "--start-timeout", "500ms")
    with running(node, "hivectl", *words, "--", "true") as scaler:
        lines = lines_until(scaler, "failed")
    assert lines == ["starting job", "starting job", "job failed: it did not register within 500ms"]


def test_scale_pauses_ever_longer_after_repeated_failures_and_probes_with_one_worker(node):
    node.client.create_task("process", shell("true"), items=range(2))
    words = ("scale", "--max", "5", "--interval", "100ms", "--failures-max", "2", "--pause", "2s", "--", "false")
    with running(node, "hivectl", *words) as scaler:
        assert lines_until(scaler, "pausing")[-2:] == [
            "scaled failed: the command exited with 1",
            "pausing for 2s after 2 failures",
        ]
        assert list(itertools.dropwhile(lambda line: "failed" in line, lines_until(scaler, "pausing"))) == [
            "starting scaled",
            "scaled failed: the command exited with 1",
            "pausing for 4s after 3 failures",
        ]


def test_a_worker_that_takes_none_of_the_waiting_tasks_is_a_failure(node):
    node.client.create_task("process", shell("true"))
    words = ("scale", "--max", "1", "--interval", "20ms", "--failures-max", "1", "--", program("hive-worker"))
    with running(node, "hivectl", *words, "--queue", "other", "--idle-exit", "3s") as scaler:
        assert "scaled has left without taking the waiting tasks" in lines_until(scaler, "pausing")[-2]


def test_scale_counts_the_workers_of_an_earlier_run_and_names_tasks_that_do_not_fit(node):
    node.client.create_task("process", shell("true"), resources={"fpgas": 1})
    told = hivectl(node, "scale", "--max", "1", "--until-idle", "--", "false")
    assert "starting no worker for 1 task of type process (fpgas=1)" in told
    with running(node, "hive-worker", "--name", "scaled.a1", "--queue", "other") as earlier:
        eventually(node.client.get_active_workers, "the worker has registered")
        node.client.create_task("process", shell("true"))
        with running(node, "hivectl", "scale", "--max", "1", "--interval", "20ms", "--", "true") as scaler:
            assert lines_until(scaler, "registered") == ["scaled has registered"]
            earlier.terminate()
            assert "has left" in lines_until(scaler, "starting")[0]


def test_scale_refuses_a_prefix_that_no_worker_could_register_with(node):
    assert "(field: --name)" in hivectl(node, "scale", "--max", "1", "--name", "x" * 101, "--until-idle", "--", "true")
