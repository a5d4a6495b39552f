"""Which workers get a step, and what hive-worker does about its GPUs, its memory and its folder."""

import json
import re
import stat
import subprocess
import urllib.error
import urllib.request
from pathlib import Path

import pytest
from file_rig import program
from waiting_for import eventually

FAILING = "steps: [{name: a, run: 'echo half > part; exit 1', outputs: {out: out}, retry: {max_attempts: 1}}]"
COMMAND_FEATURES = ["background_wait", "guarded_steps", "guarded_inputs"]
WITHOUT_GLOBS = {"name": "own", "supports_files": True, "features": COMMAND_FEATURES, "grace_ms": 600_000}


def post(rig, path, body):
    url = f"{rig.nodes[0].url}/api/v1{path}"
    request = urllib.request.Request(url, json.dumps(body).encode(), {"Content-Type": "application/json"})
    with urllib.request.urlopen(request, timeout=30) as response:
        return json.load(response)


def start_worker(rig, *arguments):
    rig.start_worker("--name", "ready", *arguments)
    eventually(lambda: "ready" in rig.ctl("worker", "list"), "the worker has registered")


def kept_folder(rig):
    _, steps = rig.run(FAILING)
    return Path(re.findall(r"kept on its worker at (.*)\]", log_of(rig, steps["a"]))[0])


def log_of(rig, step):
    ended = rig.try_ctl("task", "logs", step["task_id"])
    return ended.stdout + ended.stderr


@pytest.mark.parametrize(("features", "is_stored"), [([], False), (["guarded_steps"], True)])
def test_only_the_results_of_workers_that_withhold_variables_are_cached(bare_rig, features, is_stored):
    rig = bare_rig
    session = post(rig, "/sessions", {"name": "own", "features": features, "grace_ms": 600_000})["session_id"]
    plan = rig.submit("steps: [{name: a, type: own, cache: true}]")
    (task,) = post(rig, f"/sessions/{session}/claim?wait=20s", {})["tasks"]
    report = {"task_id": task["task_id"], "attempt": task["attempt"], "completed": {}}
    post(rig, f"/sessions/{session}/reports", {"reports": [report]})
    ended = rig.try_ctl("task", "wait", plan)
    assert ended.returncode == 0
    for message in (ended.stderr, rig.explain(plan, "a")):
        assert ("feature 'guarded_steps'" in message) != is_stored
    assert bool(rig.json("cache", "list")) == is_stored


def test_a_glob_waits_for_a_worker_that_supports_it_but_an_expression_does_not(bare_rig):
    rig = bare_rig
    session = post(rig, "/sessions", {**WITHOUT_GLOBS, "slots": 8})
    plan = rig.submit("""
        steps:
          - {name: glob, run: touch a, outputs: {out: {glob: "*"}}}
          - {name: items, foreach: [1, 2], run: touch a, outputs: {out: {glob: "*"}}}
          - {name: path, run: touch 2, outputs: {out: "${{ 1 + 1 }}"}}""")
    tasks = post(rig, f"/sessions/{session['session_id']}/claim?wait=20s", {})["tasks"]
    assert [(task["step_name"], task["spec"]["outputs"][0]["path"]) for task in tasks] == [("path", "2")]
    for step in ("glob", "items"):
        assert "support for globs in outputs" in rig.explain(plan, step)
    rig.start_worker()
    eventually(lambda: {rig.steps(plan)[step]["state"] for step in ("glob", "items")} == {"completed"}, "both ran")


def test_an_idle_worker_without_a_needed_feature_does_not_meet_the_demand(bare_rig):
    post(bare_rig, "/sessions", WITHOUT_GLOBS)
    bare_rig.submit("steps: [{name: glob, run: touch a, outputs: {out: {glob: '*'}}}]")
    with urllib.request.urlopen(f"{bare_rig.nodes[0].url}/api/v1/demand", timeout=30) as response:
        demand = json.load(response)
    assert (demand["workers"], demand["workers_registered"]) == (1, 0)


def test_a_task_can_list_the_features_that_it_needs(bare_rig):
    post(bare_rig, "/sessions", {"name": "some", "features": ["a"], "grace_ms": 600_000})
    task = post(bare_rig, "/tasks", {"type": "t", "worker_features": ["b", "a"]})["task_id"]
    assert "feature 'b'" in bare_rig.ctl("task", "explain", task)
    session = post(bare_rig, "/sessions", {"name": "all", "features": ["c", "b", "a"], "grace_ms": 600_000})
    assert post(bare_rig, f"/sessions/{session['session_id']}/claim?wait=20s", {})["tasks"][0]["task_id"] == task


def test_a_command_must_leave_room_for_the_features_that_it_gets(bare_rig):
    def submit(*more):
        features = [*(f"f{number}" for number in range(13)), *more]
        task = {"type": "process", "payload": {"argv": ["true"]}, "worker_features": features}
        document = {"steps": [{"name": "a", "task": task}]}
        return post(bare_rig, "/plans", {"document": document})["plan_id"]

    with pytest.raises(urllib.error.HTTPError) as refusal:
        submit("last")
    answer = refusal.value.read().decode()
    assert "steps[0].task.worker_features" in answer
    assert "at most 15 entries" in answer
    for plan in (submit(), submit(*COMMAND_FEATURES)):
        bare_rig.ctl("task", "cancel", plan)
        post(bare_rig, f"/plans/{plan}/reruns", {"failed": True})


def test_a_request_for_no_gpus_hides_them_however_it_is_written(bare_rig):
    bare_rig.start_worker("--resource", "gpus=[0,1]")
    bare_rig.run("""
        x-run: &run echo "$HIVE_STEP=${CUDA_VISIBLE_DEVICES-unset}" >> $RUNS
        steps:
          - {name: computed, run: *run, resources: {gpus: "${{ 1 - 1 }}"}}
          - {name: unasked, run: *run}
          - {name: variant, run: *run, resources: {variants: [{gpus: 3}, {gpus: 0}]}}
          - {name: zero, run: *run, resources: {gpus: 0}}""")
    assert bare_rig.runs() == ["computed=", "unasked=unset", "variant=", "zero="]


@pytest.mark.long
def test_a_memory_request_that_is_not_enforced_gets_warnings_and_runs(bare_rig):
    start_worker(bare_rig, "--cgroup", "none")
    ended = bare_rig.try_submit("steps: [{name: a, run: 'true', resources: {memory: 32MiB}}]")
    assert "warning: step a: its memory request is not enforced" in ended.stderr
    step = bare_rig.wait(ended.stdout.split()[0])["a"]
    assert step["state"] == "completed"
    assert "the memory request is not enforced" in log_of(bare_rig, step)
    assert "memory requests are not enforced" in (bare_rig.folder / "worker-0/log").read_text()


@pytest.mark.long
def test_a_memory_kill_inside_a_pipe_fails_the_step_and_caches_nothing(bare_rig):
    group = bare_rig.write("group/memory.limit_in_bytes", "0").parent  # the step acts as the kernel
    start_worker(bare_rig, "--cgroup", str(group))
    ended = bare_rig.try_submit(f"""
        steps:
          - name: a
            run: (cd {group}/hive-*/ && echo oom_kill 1 > memory.oom_control; exit 137) | cat > out
            resources: {{memory: 32MiB}}
            retry: {{max_attempts: 1}}
            outputs: {{out: out}}
            cache: true""")
    assert "not enforced" not in ended.stderr
    step = bare_rig.wait(ended.stdout.split()[0])["a"]
    assert step["state"] == "failed"
    assert "out of memory" in step["reason_text"]
    assert bare_rig.totals().get("cache_entries", 0) == 0


@pytest.mark.long
def test_only_a_failed_folder_is_kept_and_it_outlasts_the_worker(bare_rig):
    worker = bare_rig.start_worker("--keep-failed", "1h")
    bare_rig.run("steps: [{name: a, run: touch out, outputs: {out: out}}]")
    folder = kept_folder(bare_rig)
    worker.terminate()
    assert worker.wait(30) == 0
    assert list(folder.parent.glob("hive-failed-*")) == [folder]
    assert (folder / "part").read_text() == "half\n"
    assert stat.S_IMODE(folder.stat().st_mode) == 0o700


@pytest.mark.long
def test_a_kept_folder_is_removed_when_its_time_is_over(bare_rig):
    bare_rig.start_worker("--keep-failed", "200ms")
    folder = kept_folder(bare_rig)
    eventually(lambda: not folder.exists(), "the folder is gone")


@pytest.mark.long
def test_the_oldest_kept_folders_make_room(bare_rig):
    bare_rig.start_worker("--keep-failed", "1h")
    oldest = kept_folder(bare_rig)
    bare_rig.run("failure_policy: continue\n" + FAILING.replace("name: a", f"name: a, foreach: {list(range(100))}"))
    eventually(lambda: not oldest.exists(), "the oldest folder is gone")
    assert 0 < len(list(oldest.parent.glob("hive-failed-*"))) <= 100


def test_a_worker_refuses_a_keep_time_that_is_no_duration(bare_rig):
    command = [program("hive-worker"), "--keep-failed", "long"]
    ended = subprocess.run(command, env=bare_rig.environment, capture_output=True, text=True, timeout=30, check=False)
    assert ended.returncode != 0
    assert "--keep-failed" in ended.stderr
